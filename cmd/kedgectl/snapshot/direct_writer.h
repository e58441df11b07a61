/* Writes a new file with O_DIRECT, one chunk in the background while the caller fills the next. Bypassing the page
 * cache saves CPU time, and does not evict a member's database from it. At most WRITEBACK_BYTES are in the disk's queue
 * ahead of a WAL sync. */
#ifndef CMD_KEDGECTL_SNAPSHOT_DIRECT_WRITER_H
#define CMD_KEDGECTL_SNAPSHOT_DIRECT_WRITER_H

#include "base/bytes.h"

struct direct_writer;

/* fd is an empty file, which the caller must not use until direct_writer_end. NULL if O_DIRECT is unsupported. */
struct direct_writer *direct_writer_begin(int fd);
/* Returns 0 or an errno, which may be that of an earlier chunk. */
int direct_writer_write(struct direct_writer *w, struct bytes data);
/* Writes the rest and frees the writer. Ordinary writes to fd can follow. Returns 0 or an errno. */
int direct_writer_end(struct direct_writer *w);

#endif
