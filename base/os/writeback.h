/* Paced writeback for large files that share a disk with the WAL. Otherwise the kernel accumulates dirty pages and
 * writes them all at once, which stalls WAL syncs until it is done. */
#ifndef BASE_OS_WRITEBACK_H
#define BASE_OS_WRITEBACK_H

#include <sys/types.h>

/* As much as is written before the disk is waited for. */
#define WRITEBACK_BYTES ((off_t)2 << 20)

/* Waits until the file's bytes from `from` to `end` are on the disk. 0 or an errno: a write that failed is told here and by
 * no later sync. Then leaves the disk to others for as long as that took. The file is not durable before fsync. */
int writeback_file(int fd, off_t from, off_t end);
/* For whoever is waited for: the disk begins with the bytes from `from` to `end`, and those from `before` to `from`, the piece
 * before, are waited for. So the disk is never idle, and a log's sync never has more than two pieces before it. */
int writeback_quickly(int fd, off_t before, off_t from, off_t end);

/* Writes all of a new file, in the same way; past the page cache, as far as the file system can: nobody reads it soon. */
int writeback_write(int fd, const void *data, size_t len);

#endif
