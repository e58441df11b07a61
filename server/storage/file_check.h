/* Notices that a file which the member writes is no longer at its path. Writes to such a file succeed, but the next
 * start does not find them. The thread that writes a file also checks it, between two jobs, so the member's own renames
 * never count. */
#ifndef SERVER_STORAGE_FILE_CHECK_H
#define SERVER_STORAGE_FILE_CHECK_H

#include "base/net/loop.h"
#include <stdatomic.h>

#define FILE_CHECK_MS 1000

/* Zero-initialize it. */
struct file_check {
    atomic_bool missing; /* any thread may read it */
    uint64_t due_ns;
};

bool file_check_due(const struct file_check *check);
/* Records a check's result: the missing file's path, which it frees, or NULL. Logs a change and wakes the loop. */
void file_check_report(struct file_check *check, struct loop *loop, char *missing_path);

#endif
