/* Appends to a file with O_DIRECT. A put waits for the WAL, and the page cache's writeback would take a tenth of the
 * time of a small write and its fdatasync.
 *
 * The file's space is already allocated (wal_fs.allocate) and reads as zeroes. A window of the file is kept in memory,
 * so that a partly filled block can be written again as it fills.
 *
 * The first write into a window continues with zeroes to the window's end. Later syncs in that window then have no
 * extent to update. The zeroes double the bytes written, so large entries go without them (storage.md "Bytes written").
 *
 * If the file system has no direct I/O, the same writes go through the page cache. */
#ifndef RAFT_WAL_WAL_FS_APPEND_H
#define RAFT_WAL_WAL_FS_APPEND_H

#include "base/bytes.h"
#include <sys/uio.h>

enum { WAL_FS_WINDOW = 256 << 10 };

/* Zero it before use. Like the file, it is used by one thread at a time. */
struct wal_fs_append {
    bool direct, refused; /* the descriptor has O_DIRECT set; the file system does not support O_DIRECT */
    bool fresh;           /* the window has not been written to its end */
    size_t entry_bytes;   /* set by the caller before a write (wal_file.entry_bytes) */
    uint8_t *window;      /* NULL = none yet */
    size_t len;           /* the window's length, in whole blocks */
    uint64_t at;          /* the window's file offset, a multiple of WAL_FS_WINDOW */

    /* Set with the first window. */
    size_t sector;             /* the alignment that direct writes need */
    size_t physical_sector;    /* the device must read one to change a part of it */
    size_t zeroes_below_bytes; /* larger entries go without zeroes */
};

/* Returns true if it handled the write, with 0 or a negative errno value in *error. Returns false if the write extends
 * past the file's last whole block, so the caller must write it normally. */
bool wal_fs_append(struct wal_fs_append *a, int fd, const struct iovec *iov, size_t count, uint64_t offset, int *error);
/* Turns O_DIRECT off and discards the window. Call it before any other operation on the file, except a sync. */
void wal_fs_append_end(struct wal_fs_append *a, int fd);

#endif
