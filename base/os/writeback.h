/* Paced writeback for large files that share a disk with the WAL. Otherwise the kernel accumulates dirty pages and
 * writes them all at once, which stalls WAL syncs until it is done. */
#ifndef BASE_OS_WRITEBACK_H
#define BASE_OS_WRITEBACK_H

#include <sys/types.h>

/* The number of bytes to write between two waits for the disk. */
#define WRITEBACK_BYTES ((off_t)2 << 20)

/* Call it for each WAL sync, from any thread. Writers pause only while the WAL is in use. */
void writeback_note_wal_sync(void);

/* Waits until the bytes from `from` to `end` are written. If the WAL is in use, then sleeps as long again.
 * Returns 0 or an errno; a later sync does not report that error again. The file is not durable before fsync. */
int writeback_file(int fd, off_t from, off_t end);
/* For urgent files: starts writing the bytes from `from` to `end`, and waits for the previous chunk, from `before` to
 * `from`. The disk is then never idle, and a WAL sync never waits for more than two chunks. */
int writeback_quickly(int fd, off_t before, off_t from, off_t end);

/* Writes a whole new file with pacing. Bypasses the page cache if possible, because the file is not read soon. */
int writeback_write(int fd, const void *data, size_t len);

#endif
