/* Setup and cleanup for the check commands, which all have the flags --prefix, --auto-compact and --auto-defrag. */
#ifndef CMD_KEDGECTL_CHECK_CHECK_H
#define CMD_KEDGECTL_CHECK_CHECK_H

#include "cmd/common/session.h"
#include <stdio.h>

#define CHECK_CLEANUP_MS 30000 /* the timeout of each deletion, compaction and defragmentation */

/* Returns 0 if the prefix has no keys, or prints an error and returns an exit status. */
int check_expect_no_keys(struct session *s, const char *quote);
/* Deletes all keys with the prefix. Returns NULL or an error message. */
const char *check_delete_keys(struct session *s, uint64_t timeout_ms, int64_t *revision);
/* Compacts and defragments if the flags ask for it, and reports that to `out`. Returns an exit status. */
int check_tidy(struct session *s, int64_t deleted_at, FILE *out);

/* After this call the first such signal only makes check_interrupted true. A second one ends the program. */
void check_catch_signal(int number);
bool check_interrupted(void);

#endif
