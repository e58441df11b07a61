/* The file system interface under the WAL and the .snap files. wal_fs_posix() is the real one. In the simulator's
 * (chaos/sim), a crash loses or tears unsynced writes, and any call can be made to fail.
 *
 * The durability rules, which an implementation that simulates crashes must follow exactly:
 *   - written bytes, allocated zeroes and a new length are durable once sync() returns 0. Until then any subset of
 *     the written 512-byte sectors may survive, in any order; length and content may survive independently.
 *   - creating, renaming or removing a name is durable once sync_dir() of its directory returns 0. Until then each
 *     such operation may or may not have happened, but a rename is atomic.
 *   - a file whose name is durable but whose content was never synced may hold anything, or be empty.
 *   - after a failed sync all writes since the last successful one are in doubt; the WAL never retries it.
 *
 * Functions return 0 or a negative errno value (-EIO, -ENOSPC, -EDQUOT, -ENOENT, -EEXIST, -EAGAIN, …) instead of a code
 * from base/error.h, so that messages can quote the system's error. Paths are '/'-separated and belong to the caller.
 * Calls on different files may come from different threads; calls on one file never overlap. */
#ifndef RAFT_WAL_WAL_FS_H
#define RAFT_WAL_WAL_FS_H

#include "base/bytes.h"
#include <sys/uio.h>

enum {
    WAL_FS_WRITE = 1,       /* open for reading and writing; the default is read-only */
    WAL_FS_CREATE = 2,      /* create if absent, mode 0600 */
    WAL_FS_TRUNCATE = 4,    /* truncate to length 0 */
    WAL_FS_SHARED_MODE = 8, /* with CREATE: mode 0666 less the umask (.snap files) */
    WAL_FS_APPEND = 16,     /* a hint: each write continues the previous one into zeroed space, and is synced */
    WAL_FS_DIRECT = 32,     /* bypass the page cache; buffer, length and offset must be multiples of WAL_FS_BLOCK */
};

/* The alignment of direct I/O. It is a multiple of the logical block size of all common devices. */
enum { WAL_FS_BLOCK = 4096 };

/* An open file. Each implementation embeds this as the first field of its own struct. */
struct wal_file {
    const struct wal_fs *fs;
    /* The average size of recent entries: a hint from the writer of a WAL_FS_APPEND file. It never changes what the file
 * holds. */
    size_t entry_bytes;
};

struct wal_fs {
    /* Directories. make_dir uses mode 0700, and returns -EEXIST if the directory exists. list calls `each` with a view
     * of every name except "." and "..", in any order. rename replaces a target file, and can also move directories. */
    int (*make_dir)(const struct wal_fs *fs, const char *path);
    int (*remove_dir)(const struct wal_fs *fs, const char *path); /* -ENOTEMPTY unless it is empty */
    int (*list)(const struct wal_fs *fs, const char *path, void (*each)(void *arg, const char *name), void *arg);
    int (*rename)(const struct wal_fs *fs, const char *from, const char *to);
    int (*unlink)(const struct wal_fs *fs, const char *path);
    int (*sync_dir)(const struct wal_fs *fs, const char *path);

    /* Files. */
    int (*open)(const struct wal_fs *fs, const char *path, unsigned flags, struct wal_file **out);
    void (*close)(struct wal_file *file); /* releases the lock; writes nothing */
    int (*size)(struct wal_file *file, uint64_t *out);
    /* Reads up to len bytes; *got is less only at the end of the file. */
    int (*read)(struct wal_file *file, void *data, size_t len, uint64_t offset, size_t *got);
    /* Writes everything, growing the file if necessary. After a failure, any part may have been written. The call may
     * modify `iov`. */
    int (*write)(struct wal_file *file, struct iovec *iov, size_t count, uint64_t offset);
    /* Reserves offset..offset+len, growing the file with zeroes. Writes in that range then do not run out of space, as
     * far as the file system can guarantee it. -EOPNOTSUPP: the file has grown without a reservation, which is
     * usable. */
    int (*allocate)(struct wal_file *file, uint64_t offset, uint64_t len);
    /* Makes offset..offset+len, inside the file, read as zeroes and keep its space, without writing it. Optional: if it
     * is NULL or returns -EOPNOTSUPP, the caller overwrites the nonzero bytes instead. */
    int (*zero)(struct wal_file *file, uint64_t offset, uint64_t len);
    int (*truncate)(struct wal_file *file, uint64_t len); /* may also grow the file with zeroes */
    int (*sync)(struct wal_file *file);                   /* fdatasync: content and length */
    /* Locks the whole file exclusively until it is closed, with F_OFD_SETLK like etcd, so that the two exclude each
     * other. Needs WAL_FS_WRITE. -EAGAIN if it is already locked, even by this process. */
    int (*lock)(struct wal_file *file);
    /* True if `path` no longer leads to the file. Optional: NULL where only the member can change its files. */
    bool (*is_missing)(struct wal_file *file, const char *path);
    /* When the file was last modified, in milliseconds since 1970; 0 = unknown. Optional. */
    int64_t (*modified_ms)(const struct wal_fs *fs, const char *path);
};

/* The real one. Never freed. */
const struct wal_fs *wal_fs_posix(void);

#endif
