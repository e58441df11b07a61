/* The one way to put a file or a directory in place: it is written under a temporary name, synced, renamed, and the
 * rename is synced. After a crash, the final name has the old content or the complete new one. The WAL does the same
 * through its own file layer (raft/wal/wal_fs.h), which the simulator replaces. */
#ifndef BASE_OS_ATOMIC_FILE_H
#define BASE_OS_ATOMIC_FILE_H

enum atomic_file_mode {
    ATOMIC_FILE_REPLACE,
    ATOMIC_FILE_REPLACE_LARGE, /* frees the old file gradually, to spare the WAL (deferred_unlink.h) */
    ATOMIC_FILE_NEW,           /* fails with EEXIST if the name is taken */
};

/* fd: open on `temporary`; -1 if the caller has synced the content. Returns 0, or -1 with errno. After a failure,
 * `temporary` may or may not still exist. */
int atomic_file_commit(int fd, const char *temporary, const char *path, enum atomic_file_mode mode);

/* Reports the errors of close(2), but keeps `fd` and its flock. Mounts of object storage may ignore fsync and upload at
 * close. Call it after the last write. Returns 0, or -1 with errno. */
int atomic_file_flush(int fd);

/* Opens the complete file that `fd` has written for reading. Returns a descriptor to close, or -1 with errno. */
int atomic_file_read_back(int fd, const char *temporary);

#endif
