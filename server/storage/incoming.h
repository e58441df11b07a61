/* Saves another member's snapshot as SNAP_DIR/INDEX.snap.db, where generation_build expects it.
 *
 * A snapshot with an outline (snapshot/bbolt/outline.h) is converted while it arrives. The file is then a kedge
 * database, and the data reaches the disk only once. Any other snapshot is saved as it is. So is every snapshot with
 * --etcd-readable, because etcd must be able to recover from the file.
 *
 * Any thread, one at a time. Writing, saving and freeing wait for the disk. */
#ifndef SERVER_STORAGE_INCOMING_H
#define SERVER_STORAGE_INCOMING_H

#include "server/storage/generation.h"

struct incoming;

/* The config must live until incoming_free. */
struct incoming *incoming_new(const struct generation_config *config, struct raft_position at);
/* Takes the next bytes. Returns 0, ERR_CORRUPT_DATA, ERR_DISK_FULL or ERR_IO. An error is final. */
int incoming_write(struct incoming *in, struct bytes data);
/* Makes the file durable under its final name. If a file has that name already, it stays unless `replace` is set: a
 * running member may have opened it as its next database. The errors are those of incoming_write. */
int incoming_save(struct incoming *in, bool replace);
/* After an error: what is wrong, with the file's path. Valid until incoming_free. */
const char *incoming_reason(const struct incoming *in);
/* Removes the file unless it was saved. NULL is allowed. */
void incoming_free(struct incoming *in);

#endif
