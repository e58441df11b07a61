/* LMDB's lock file, which holds its reader table. Every read writes to it through a memory map. On a frozen file system
 * that would block the core thread, and on a full one it could raise SIGBUS. The file is therefore kept in memory. Only
 * this process uses it, because it holds the lock on the backend. Without a usable /dev/shm, the file is next to the
 * backend, and its blocks are preallocated. */
#ifndef KV_BACKEND_LMDB_LMDB_LOCK_FILE_H
#define KV_BACKEND_LMDB_LMDB_LOCK_FILE_H

#include <stddef.h>

struct lmdb_lock_file {
    char *open_as;   /* the path to give to LMDB, which appends "-lock" for its lock file */
    char *directory; /* the directory of open_as in /dev/shm; NULL = the lock file is on disk */
};

/* Creates the lock file, and tries to preallocate `bytes` for it. Call lmdb_lock_file_opened afterwards. */
void lmdb_lock_file_begin(struct lmdb_lock_file *lock, const char *backend, size_t bytes);
/* Call it after mdb_env_open, even if that failed. Removes the temporary names in /dev/shm. */
void lmdb_lock_file_opened(struct lmdb_lock_file *lock);

#endif
