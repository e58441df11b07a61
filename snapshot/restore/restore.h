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
#ifndef SNAPSHOT_RESTORE_RESTORE_H
#define SNAPSHOT_RESTORE_RESTORE_H

#include "base/os/boot.h"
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

/* Makes the restored member take the place of a cluster, so that the other members need no restore of their own. Each
 * of them gets a place under a new ID, and decides whether it joins (core/takeover.h). */
struct snapshot_takeover {
    uint64_t cluster_id;
    int64_t command_ms; /* wall clock: the other members give up only writes from before this time */
    struct boot boot;   /* at that time */
    uint64_t term;      /* the Raft term to continue with */
    /* With --require-majority, a random history ID: all members are voters, and must know it before their first vote.
     * With 0, the restored member is the only voter, and the others are learners. */
    uint64_t history;
    uint64_t replaced; /* the history of this host's old data; 0 = unknown */
    /* For a recovery: the source's present and former members count as removed, and so do the founders, which hosts
     * without data could become again. The cluster ID is listed with them, which tells every member, also a later one,
     * that its cluster dismisses those members. */
    bool dismisses;
    bool overrules; /* it also replaces restores and recoveries that stand: TAKEOVER_SOURCE_OVERRULES */
    const uint64_t *founders;
    size_t founder_count;
    /* The members are only a guess. If the source's voters include all of them, the others are added. */
    bool completes_members;
    /* Optional. Returns NULL, or why the restore must not go on with these members. */
    const char *(*check_members)(const void *arg, const struct snapshot_restore_member *members, size_t count);
    const void *arg;
};

struct snapshot_restore_config {
    const char *file;
    struct snapshot_source *source; /* bbolt data to read instead of the file; or NULL */
    const struct age_keys *keys;    /* for an encrypted file; NULL = none */
    bool map_file;                  /* for tools: see snapshot_input_map */
    bool skip_hash_check;           /* accept a bbolt file whose trailing SHA-256 is missing or wrong */
    /* The file is a temporary kedge database. The restore may move it into the data directory instead of copying its
     * records, so it may be gone afterwards, even after an error. */
    bool may_take_file;

    /* Turns authentication off in the restored data. Users and roles are kept either way. */
    bool disable_auth;
    /* Adds this to the latest revision and marks all revisions up to the result as compacted, so that no client sees
     * a revision twice with different data. 0 = revisions continue where the file ends. */
    uint64_t bump_revision;
    int64_t bump_to; /* if this is above the latest revision, a bump ends here instead */
    /* Restores the state at this revision, which must be between the file's last compaction and its end. Leases that
     * have ended since are granted again (kv/recovery/as_of_revision.h). Users, roles and alarms are the file's. 0 =
     * the latest. */
    int64_t at_revision;
    bool no_leases; /* drop leases but keep their keys, for inspecting old data */

    uint64_t parent_lineage; /* the backup's lineage (kv/cluster/lineage.h); 0 = unknown */
    int64_t fork_revision;   /* the last revision that the source shares with that lineage; 0 = the restored one */

    bool no_keys; /* skip counting keys, which takes memory per key */
    bool dry_run; /* only verify; the fields below are ignored */

    const char *data_dir; /* must not exist, or be an empty directory */
    const char *wal_dir;  /* must not exist; NULL = DATA_DIR/member/wal */
    const char *name;     /* the name of this member, one of `members` */
    const struct snapshot_restore_member *members;
    size_t member_count;
    const char *token;
    const struct snapshot_takeover *takeover; /* NULL = every member is a voter, and is restored separately */
    /* If set, the directories may be in use by a stopped member. When the new data is complete, the old data moves to
     * damaged/ASIDE in each of them. */
    const char *aside;
    /* Optional. Changes the finished files before they are put in place. Returns NULL, or a heap-allocated error. */
    char *(*finish_files)(const char *snap_dir, const char *wal_dir);

    /* The simulator passes an empty backend and a WAL location, which it owns, instead of a data directory. The .snap
     * file goes into data_dir on the WAL's file system. */
    struct backend *into;
    const struct wal_config *wal;
};

/* The amount for --bump-revision=auto. etcd's documentation recommends it: a week of 1,500 writes per second. A restore
 * from a backup destination may use a multiple (backup_bump). */
#define SNAPSHOT_RESTORE_BUMP_AUTO UINT64_C(1000000000)

/* A value for bump_to above the highest known revision. It follows the clock where it can, and is then never ahead of it.
 * So it also passes the revisions of lost members, and of an earlier restore that has left no trace. */
int64_t snapshot_restore_revision_above(int64_t highest, int64_t wall_ms);

/* The directory in an existing data directory in which the new data is built. */
#define SNAPSHOT_RESTORE_STAGE "restore.part"

/* What was found in the file; complete after SNAPSHOT_DONE. */
struct snapshot_restore_result {
    enum snapshot_input_kind kind;
    bool hash_checked; /* the trailing SHA-256 was present and correct */
    bool hash_missing; /* the restore failed because the file has no trailing SHA-256 */
    /* The figures of `snapshot status`. A real restore skips the hash and the key count, which would take longer than
     * the restore itself. */
    struct snapshot_status status;
    int64_t revision;         /* the current revision after the restore, including any bump */
    int64_t source_revision;  /* the current revision before the bump */
    int64_t compact_revision; /* -1 = never compacted */
    uint64_t leases, users, roles, alarms, old_members;
    bool auth_enabled;
    bool kubernetes; /* it has keys under /registry/, so its clients cannot tolerate revisions that go back */
    uint64_t
        fingerprint; /* of the restored data: members with different ones refuse each other (kv/cluster/lineage.h) */
    /* Not set by a dry run. */
    uint64_t cluster_id, member_id;
    const struct snapshot_restore_member *members; /* valid until snapshot_restore_free */
    size_t member_count;
};

struct snapshot_restore;

/* The strings and members in the config must live until snapshot_restore_free. */
struct snapshot_restore *snapshot_restore_new(const struct snapshot_restore_config *config);

/* Restores about `rows` records. SNAPSHOT_MORE; SNAPSHOT_DONE: the directory is complete, durable and has its final
 * name. ERR_ABSENT: no such file; ERR_CORRUPT_DATA: the file is refused; ERR_INVALID: the directory or a member is
 * refused; ERR_DISK_FULL, ERR_IO, ERR_LOCKED (the database is in use). An error leaves nothing behind. */
int snapshot_restore_step(struct snapshot_restore *r, size_t rows);

/* After an error: the message, with file and position, in etcd's words if etcd has the same error. */
const char *snapshot_restore_reason(const struct snapshot_restore *r);
const struct snapshot_restore_result *snapshot_restore_result(const struct snapshot_restore *r);
/* Bytes of the file read so far, and in total. */
void snapshot_restore_progress(const struct snapshot_restore *r, uint64_t *done, uint64_t *all);
/* Removes what was written, unless a step returned SNAPSHOT_DONE. NULL is allowed. */
void snapshot_restore_free(struct snapshot_restore *r);

#endif
