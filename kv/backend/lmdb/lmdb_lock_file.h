/* Where LMDB keeps its table of readers. It maps that file and writes to it: where a page of it has no block and the
 * disk none to give, the kernel ends the process by SIGBUS. So the blocks are reserved beforehand. A file system that
 * copies on write needs new ones for each write: there, and on a full disk, the file stands in memory. It is for this
 * process alone, which has the store locked. */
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
