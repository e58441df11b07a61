/* Writes the start of a new file past the page cache (O_DIRECT), one piece in the background while the caller fills
 * the next. This saves the CPU time of filling the page cache, and does not evict a member's database from it. At most
 * WRITEBACK_BYTES are in the disk's queue ahead of a WAL sync. */
#ifndef CMD_KEDGECTL_SNAPSHOT_DIRECT_WRITER_H
#define CMD_KEDGECTL_SNAPSHOT_DIRECT_WRITER_H

#include "base/bytes.h"

struct direct_writer;

/* fd is an empty file, which the caller leaves alone until the end. NULL if the file system has no direct writes. */
struct direct_writer *direct_writer_begin(int fd);
/* Returns 0 or an errno, which may be that of an earlier piece. */
int direct_writer_write(struct direct_writer *w, struct bytes data);
/* Writes the rest and frees the writer. Ordinary writes to fd can follow. Returns 0 or an errno. */
int direct_writer_end(struct direct_writer *w);

#endif
