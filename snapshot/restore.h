/* Restores a snapshot into the data directory of one member of a new cluster, as `etcdutl snapshot restore` does
 * (wal.md "etcdutl snapshot restore"), but in kedge's format. A dry run reads every page and record in the same way,
 * reports whether the restore would succeed, and writes nothing.
 *
 * The input can have any format of snapshot/input.h. Keys, leases, users, alarms and versions are kept. The
 * membership is replaced. The WAL starts with one entry per new member, and the consistent index is that of the last
 * entry.
 *
 * The directory is built under a temporary name, synced, and renamed at the very end: DIR.part becomes DIR. If DIR
 * already exists and is empty (it may be a mount point), DIR/restore.part/member becomes DIR/member. A separate
 * wal_dir is renamed first. The next restore removes the leftovers of an interrupted one.
 *
 * Any thread, one at a time. The work is incremental, and only the last step syncs. */
#ifndef SNAPSHOT_RESTORE_H
#define SNAPSHOT_RESTORE_H

#include "snapshot/input.h"
#include "snapshot/status.h"

struct wal_config;

/* A member from --initial-cluster. The caller has validated the name and URLs (base/text/url.h), which are used as
 * is. */
struct snapshot_restore_member {
    const char *name;
    const char *const *peer_urls;
    size_t peer_url_count;
};

struct snapshot_restore_config {
    const char *file;
    struct snapshot_source *source; /* bbolt data to read instead of the file; or NULL */
    const struct age_keys *keys;    /* for an encrypted one; NULL = none */
    bool map_file;                  /* for tools: see snapshot_input_map */
    bool skip_hash_check;           /* take a bbolt file that has no SHA-256 at its end, or a wrong one */

    /* Authentication that is enabled in the file is turned off. Users and roles are kept in any case. */
    bool disable_auth;
    /* Adds this to the latest revision and marks all revisions up to the result as compacted, so that no client sees
     * a revision twice with different data. 0 = revisions continue where the file ends. */
    uint64_t bump_revision;
    /* Restores the state at this revision, which must be between the file's last compaction and its end. Leases that
     * have ended since are granted again (kv/recovery/as_of_revision.h). Users, roles and alarms are the file's. 0 =
     * the latest. */
    int64_t at_revision;
    bool no_leases; /* drop leases but keep their keys, for inspecting old data */

    uint64_t parent_lineage; /* of the backup (kv/cluster/lineage.h); 0 = unknown */

    bool no_keys; /* does not count keys, which takes memory for each */
    bool dry_run; /* nothing of what follows is looked at */

    const char *data_dir; /* absent, or an empty directory */
    const char *wal_dir;  /* absent; NULL = DATA_DIR/member/wal */
    const char *name;     /* one of members */
    const struct snapshot_restore_member *members;
    size_t member_count;
    const char *token;

    /* For the simulator, in place of the directory: an empty store and a place for the WAL, which stay the caller's. The
     * .snap file goes into data_dir on the WAL's file system. */
    struct backend *into;
    const struct wal_config *wal;
};

/* What a bump of "auto" is: what etcd's documentation recommends, a week of 1,500 writes a second. A single file always
 * gets exactly this, so that members restored from it at different times come out the same. A destination can call for a
 * multiple of it (backup_bump). */
#define SNAPSHOT_RESTORE_BUMP_AUTO UINT64_C(1000000000)

/* What was found in the file; complete after SNAPSHOT_DONE. */
struct snapshot_restore_result {
    enum snapshot_input_kind kind;
    bool hash_checked; /* the SHA-256 at the end was there and is right */
    bool hash_missing; /* the restore failed because the file has no trailing SHA-256 */
    /* As `snapshot status` says; but for the revision only of a dry restore: the others take longer than all the
     * rest. */
    struct snapshot_status status;
    int64_t revision;         /* the current one after the restore: status.revision, or a compaction's, or bumped */
    int64_t source_revision;  /* the same before the bump */
    int64_t compact_revision; /* -1 = never compacted */
    uint64_t leases, users, roles, alarms, old_members;
    bool auth_enabled;
    bool kubernetes; /* it has keys under /registry/: clients that cannot bear revisions to go back */
    uint64_t
        fingerprint; /* of the restored data: members with different ones refuse each other (kv/cluster/lineage.h) */
    /* Not of a dry restore: */
    uint64_t cluster_id, member_id;
};

struct snapshot_restore;

/* The texts and the members must live until snapshot_restore_free. */
struct snapshot_restore *snapshot_restore_new(const struct snapshot_restore_config *config);

/* Restores about `rows` records. SNAPSHOT_MORE; SNAPSHOT_DONE: the directory is complete, durable and has its final
 * name. ERR_ABSENT: no such file; ERR_CORRUPT_DATA: the file is refused; ERR_INVALID: the directory or a member is
 * refused; ERR_DISK_FULL, ERR_IO, ERR_LOCKED (the database is in use). An error leaves nothing behind. */
int snapshot_restore_step(struct snapshot_restore *r, size_t rows);

/* After an error: what is wrong, in which file and where, in etcd's words where it has some. */
const char *snapshot_restore_reason(const struct snapshot_restore *r);
const struct snapshot_restore_result *snapshot_restore_result(const struct snapshot_restore *r);
/* Bytes of the file read so far, and in all. */
void snapshot_restore_progress(const struct snapshot_restore *r, uint64_t *done, uint64_t *all);
/* Without SNAPSHOT_DONE before, removes what was written. NULL is allowed. */
void snapshot_restore_free(struct snapshot_restore *r);

#endif
