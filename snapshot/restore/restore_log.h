/* The membership of a restored cluster: member IDs, the records of the `members` bucket, and a new WAL with one
 * entry per member followed by a snapshot record (wal.md "etcdutl snapshot restore"). Private to
 * this directory. */
#ifndef SNAPSHOT_RESTORE_RESTORE_LOG_H
#define SNAPSHOT_RESTORE_RESTORE_LOG_H

#include "base/arena.h"
#include "raft/wal/wal.h"
#include "snapshot/restore/restore.h"

struct restore_log {
    struct arena arena;
    const struct snapshot_restore_config *config;
    struct snapshot_restore_member *source_voters; /* those of the source that have a name */
    size_t source_voter_count;
    const struct snapshot_restore_member *chosen;   /* row_count members, in their original order */
    const struct snapshot_restore_member **members; /* sorted by ID */
    uint64_t *ids;                                  /* parallel to `members` */
    uint64_t cluster_id, member_id;
    struct backend_op *rows; /* the records of table `members` */
    size_t row_count;
    struct raft_ids dismissed;  /* for table `members_removed` */
    struct backend_op marks[3]; /* records that tie the backend to this WAL (kv/recovery/backend_meta.h) */
    struct raft_position at;    /* the checkpoint, which is also the backend's applied position */
    char reason[700];
};

/* The config must outlive `log`. */
void restore_log_init(struct restore_log *log, const struct snapshot_restore_config *config);
/* Takes the value of a record of the source's members. */
void restore_log_note_member(struct restore_log *log, struct bytes value);
/* Takes the key of a record of the source's members, or of its removed ones. */
void restore_log_note_id(struct restore_log *log, struct bytes key);
/* Sets the other fields. Call it after the last record. */
void restore_log_plan(struct restore_log *log);
/* Writes and syncs the WAL, its .snap file and any takeover file. source: see struct takeover_file. Returns 0,
 * ERR_DISK_FULL or ERR_IO. */
int restore_log_write(struct restore_log *log, const struct wal_config *wal, const char *snap_dir, uint64_t source);
void restore_log_free(struct restore_log *log);

#endif
