/* A file system in memory behind raft/wal/wal_fs.h, for tests: any call can be made to fail, and a crash leaves what
 * the header says it may leave. */
#ifndef TESTS_SUPPORT_MEMORY_FS_H
#define TESTS_SUPPORT_MEMORY_FS_H

#include "raft/wal/wal_fs.h"

struct memory_fs;

struct memory_fs *memory_fs_new(void);
struct memory_fs *memory_fs_copy(const struct memory_fs *m); /* all files as they are now, durable */
void memory_fs_free(struct memory_fs *m);
const struct wal_fs *memory_fs_vtable(struct memory_fs *m);

/* The call with this number (from 1, counted since the last call of this function) fails with a negative errno, and
 * those after it too if `from_then_on`. 0: none fails. A failed write may leave half of its bytes. */
void memory_fs_fail(struct memory_fs *m, uint64_t call, int negative_errno, bool from_then_on);
uint64_t memory_fs_calls(const struct memory_fs *m);          /* since memory_fs_fail was last called */
const char *memory_fs_failed_call(const struct memory_fs *m); /* name of the function that failed last, or "" */

/* For who looks at the files from outside: calls neither count nor fail as long as it is quiet. */
void memory_fs_quiet(struct memory_fs *m, bool quiet);

/* Dates the writes from now on. Without a clock, their times are unknown. A copy keeps the times, but not the clock. */
void memory_fs_set_clock(struct memory_fs *m, int64_t (*wall_ms)(const void *arg), const void *arg);

/* Space in bytes over all files (allocated or written); UINT64_MAX at first. */
void memory_fs_space(struct memory_fs *m, uint64_t bytes);
uint64_t memory_fs_used(const struct memory_fs *m);
/* An allocation grows its file by at most this much. That saves time where the disk never fills. */
void memory_fs_limit_allocations(struct memory_fs *m, uint64_t bytes);

/* Power loss: what was not synced survives in part, decided by the seed. Files that were open may only be
 * closed after it (wal_abandon does that). */
void memory_fs_crash(struct memory_fs *m, uint64_t seed);
/* The process dies, the machine doesn't: everything written stays. */
void memory_fs_kill(struct memory_fs *m);

/* Whole files, durable at once. get: a view until the next call, empty with a NULL pointer if absent. */
void memory_fs_put(struct memory_fs *m, const char *path, struct bytes content);
struct bytes memory_fs_get(struct memory_fs *m, const char *path);
/* The names in a directory, sorted, separated by spaces; heap. */
char *memory_fs_names(struct memory_fs *m, const char *dir);
/* What is sure to survive a power loss; empty if the name is not durable. */
struct bytes memory_fs_get_durable(struct memory_fs *m, const char *path);
/* The path of each file, from number 0 on; NULL after the last. A view until the next change. */
const char *memory_fs_path(const struct memory_fs *m, size_t number);

/* Damage by the medium to a file that exists. It is durable at once, and whoever has the file open sees it. */
void memory_fs_overwrite(struct memory_fs *m, const char *path, size_t offset, struct bytes with); /* never grows it */
void memory_fs_shorten(struct memory_fs *m, const char *path, size_t len);
void memory_fs_unreadable(struct memory_fs *m, const char *path, size_t offset, size_t len); /* reads fail with -EIO */
void memory_fs_set_unreadable_errno(struct memory_fs *m, int negative_errno);                /* in place of -EIO */
void memory_fs_lose(struct memory_fs *m, const char *path); /* whoever has it open keeps it */
/* Did one of the first three hit this file, also under an earlier name? */
bool memory_fs_damaged(const struct memory_fs *m, const char *path);

#endif
