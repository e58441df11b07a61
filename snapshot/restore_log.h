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
    const struct snapshot_restore_member **members; /* sorted by ID */
    uint64_t *ids;                                  /* parallel to `members` */
    uint64_t cluster_id, member_id;
    struct backend_op *rows; /* the records of table `members` */
    size_t row_count;
    struct raft_ids retired;    /* with a takeover: the IDs that count as removed */
    struct backend_op marks[3]; /* records that tie the backend to this WAL (kv/recovery/backend_meta.h) */
    struct raft_position at;    /* the checkpoint, which is also the backend's applied position */
    char reason[700];
};

/* The config must outlive `log`. */
void restore_log_init(struct restore_log *log, const struct snapshot_restore_config *config);
/* Takes the key of a record of the snapshot's current or removed members. */
void restore_log_retire(struct restore_log *log, struct bytes key);
struct backend_op restore_log_removed_row(struct restore_log *log, uint64_t id);
/* Writes and syncs the WAL and its .snap file. Returns 0, ERR_DISK_FULL or ERR_IO. */
int restore_log_write(struct restore_log *log, const struct wal_config *wal, const char *snap_dir);
void restore_log_free(struct restore_log *log);

#endif
