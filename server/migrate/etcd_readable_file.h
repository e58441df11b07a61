/* Replaces the file `db` of an etcd-readable data directory (server/migrate/etcd_readable.h). A snapshot is written
 * incrementally to a temporary file, which is renamed to `db` once it is complete and synced.
 *
 * Thread: any, one at a time. */
#ifndef SERVER_MIGRATE_ETCD_READABLE_FILE_H
#define SERVER_MIGRATE_ETCD_READABLE_FILE_H

#include "server/storage/generation.h"
#include "snapshot/export.h"

#define READABLE_BACKEND "tmp.store"

struct etcd_readable_file {
    uint64_t index, bytes; /* of the last snapshot that this process wrote; 0 = none */
    int failed;            /* after ERR_IO: the errno */
    bool ending;           /* set by the owner: no WAL write is waiting for the disk any more */

    /* private */
    const struct generation_config *config;
    int held; /* descriptor of that snapshot; holds etcd's file lock until the process exits */
    struct {
        struct snapshot_export *export;
        struct buffer chunk;
        char *path;
        int fd;
        uint64_t index, written;
    } next;
};

void etcd_readable_file_init(struct etcd_readable_file *file, const struct generation_config *config);
/* Starts a snapshot of the view. index is the last entry that the view includes. */
void etcd_readable_file_begin(struct etcd_readable_file *file, struct backend_read *view, uint64_t index);
/* Writes the next chunk. Returns SNAPSHOT_MORE, SNAPSHOT_DONE, ERR_IO or ERR_CORRUPT_DATA. */
int etcd_readable_file_step(struct etcd_readable_file *file);
/* Cleans up, and removes an incomplete snapshot. Safe to call if none was started. */
void etcd_readable_file_end(struct etcd_readable_file *file);
/* Gives up the lock on the last snapshot. */
void etcd_readable_file_release(struct etcd_readable_file *file);

#endif
