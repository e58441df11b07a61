/* LMDB's lock file, which holds its reader table. LMDB writes to it through a memory map, so a page without a disk
 * block raises SIGBUS on a full disk. The blocks are therefore preallocated. On a copy-on-write file system or a
 * full disk, the file is kept in memory instead. Only this process uses it, because it holds the lock on the
 * backend. */
#ifndef KV_BACKEND_LMDB_LMDB_LOCK_FILE_H
#define KV_BACKEND_LMDB_LMDB_LOCK_FILE_H

#include <stddef.h>

struct lmdb_lock_file {
    char *open_as; /* the name by which LMDB is to open the store; its lock file is that with "-lock" */
    char *folder;  /* in memory: of open_as; NULL: it stands beside the store */
};

/* `bytes` are reserved for it, if they can be. lmdb_lock_file_opened follows. */
void lmdb_lock_file_begin(struct lmdb_lock_file *lock, const char *store, size_t bytes);
/* LMDB has opened both files, or failed to: names in memory are not needed any more. */
void lmdb_lock_file_opened(struct lmdb_lock_file *lock);

#endif
