/* The membership of a restored cluster: member IDs, the records of the `members` bucket, and a new WAL with one
 * entry per member followed by a snapshot record (wal.md "etcdutl snapshot restore"). Private to
 * snapshot/restore*.c. */
#ifndef SNAPSHOT_RESTORE_LOG_H
#define SNAPSHOT_RESTORE_LOG_H

#include "base/arena.h"
#include "raft/wal/wal.h"
#include "snapshot/restore.h"

struct restore_log {
    struct arena arena;
    const struct snapshot_restore_config *config;
    const struct snapshot_restore_member **members; /* by ascending id */
    uint64_t *ids;                                  /* theirs */
    uint64_t cluster_id, member_id;
    struct backend_op *rows; /* of table members */
    size_t row_count;
    struct backend_op marks[3]; /* by which the store knows this log (kv/recovery/backend_meta.h) */
    struct raft_position at;    /* of the checkpoint: the store's position */
    char reason[700];
};

/* The config lives as long. */
void restore_log_init(struct restore_log *log, const struct snapshot_restore_config *config);
/* Writes the log and its .snap file, synced. 0, ERR_DISK_FULL, ERR_IO. */
int restore_log_write(struct restore_log *log, const struct wal_config *wal, const char *snap_dir);
void restore_log_free(struct restore_log *log);

#endif
