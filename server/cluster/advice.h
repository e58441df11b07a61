/* Recovery instructions for a member that cannot start on its data. Commands are in backticks and contain this
 * member's names and addresses. tests/e2e/repair/advice_test.py runs them. */
#ifndef SERVER_CLUSTER_ADVICE_H
#define SERVER_CLUSTER_ADVICE_H

#include "server/config/config.h"

/* How to rejoin the cluster with an empty data directory. id is this member's old ID, or 0 if it has already been
 * removed. The text starts with a verb. */
const char *advice_rejoin(struct arena *arena, const struct config *c, uint64_t id);

/* Returns the command that restores `file`, a snapshot or backup directory, into a new data directory. NULL gives a
 * placeholder. Pass c->data_dir itself to restore the member's database and WAL, which keeps the latest writes. */
const char *advice_restore_command(struct arena *arena, const struct config *c, const char *file);

/* How to start a new cluster from `file` (see advice_restore_command). The text starts with a verb. */
const char *advice_restore(struct arena *arena, const struct config *c, const char *file);
/* Whether `kedgeutl restore` and `kedgeutl recover` can work from this member's configuration. */
bool advice_uses_config_file(const struct config *c);

#endif
