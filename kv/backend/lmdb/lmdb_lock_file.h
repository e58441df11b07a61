/* LMDB's lock file, which holds its reader table. Every read writes to it through a memory map. On a frozen file system
 * that would block the core thread, and on a full one it could raise SIGBUS. The file is therefore kept in memory. Only
 * this process uses it, because it holds the lock on the backend. Without a writable /dev/shm, the file is next to the
 * backend, and its blocks are preallocated. */
#ifndef KV_BACKEND_LMDB_LMDB_LOCK_FILE_H
#define KV_BACKEND_LMDB_LMDB_LOCK_FILE_H

#include <stddef.h>

struct lmdb_lock_file {
    char *open_as;   /* the name by which LMDB is to open the store; its lock file is that with "-lock" */
    char *directory; /* in memory: of open_as; NULL: it stands beside the store */
};

/* `bytes` are reserved for it, if they can be. lmdb_lock_file_opened follows. */
void lmdb_lock_file_begin(struct lmdb_lock_file *lock, const char *backend, size_t bytes);
/* LMDB has opened both files, or failed to: names in memory are not needed any more. */
void lmdb_lock_file_opened(struct lmdb_lock_file *lock);

#endif
