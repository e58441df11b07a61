/* Diagnoses and repairs a member's WAL and database at startup, before the member has a peer port. The server and the
 * simulator both run this procedure, at every start unless --self-heal is off.
 *
 * The rule: a member acts under its ID only if it still knows its term, its vote and every entry that it acknowledged.
 *
 *     the WAL, below the applied index    the WAL gets a checkpoint at the database's position
 *     the WAL, above the applied index    a peer's snapshot covers the hole
 *     the database                        it is rebuilt from a complete WAL, or from a peer's snapshot
 *     the end of the WAL, or everything   the member joins under a new ID
 *
 * After a crash at any point, the next start finishes the repair. Calls block, but never sleep. */
#ifndef CORE_MEMBER_HEAL_H
#define CORE_MEMBER_HEAL_H

#include "core/member/repair_log.h"
#include "core/self_heal.h"
#include "kv/kv.h"
#include "raft/wal/wal_salvage.h"

struct heal;

/* What the other members say about this one. */
struct heal_cluster {
    uint64_t cluster_id;
    uint64_t id;  /* of the member that has exactly this member's peer URLs; 0 if there is none */
    bool learner; /* that member is a learner, according to every peer that lists it */
    bool started; /* it has published its name, according to any peer */
    bool quorum;  /* a majority of the voters answered, so the above is not just the view of a stale peer */
};

/* The host's part. Functions return 0 or an error, and may set *reason to a heap-allocated text. heal->self has the
 * member's IDs, as far as they are known. */
struct heal_host {
    /* Opens and verifies the database, and keeps it open. log is NULL unless the WAL is intact; if it is, the host also
     * calls history_take_snapshot. ERR_ABSENT: there is no database, and none was created. ERR_CORRUPT_DATA: it is
     * damaged. Any other error ends the procedure with HEAL_FAILED. */
    int (*open_store)(struct heal *heal, const struct wal_contents *log, struct kv **kv, char **reason);
    void (*close_store)(struct heal *heal);
    /* Optional. Whether there is an older copy of the database from which open_store can continue with the WAL. */
    bool (*has_spare)(struct heal *heal);
    /* Durably moves the closed database, if there is one, into dir. */
    int (*set_store_aside)(struct heal *heal, const char *dir, bool keep_spare, char **reason);

    /* The next three talk to peers. ERR_AGAIN: it may work later. ERR_ABSENT: no other member is known.
     * ERR_NOT_CAPABLE: all peers answered, and none can help. */
    int (*look)(struct heal *heal, struct heal_cluster *out, char **reason);
    /* Fetches a snapshot at or above min_index, and builds a database from it under a temporary name. *kv is that
     * database, which the host keeps open. */
    int (*fetch)(struct heal *heal, uint64_t min_index, struct raft_position *at, struct kv **kv, char **reason);
    /* Asks a peer to remove old_id and to add a learner with this member's peer URLs. Safe to repeat. */
    int (*replace)(struct heal *heal, uint64_t old_id, char **reason);

    /* Durably renames the fetched database into place. From then on it is the open database, as after open_store. */
    int (*place)(struct heal *heal, struct raft_position at, char **reason);

    int64_t (*wall_ms)(struct heal *heal);
    /* Optional. A repair has begun or finished. */
    void (*report)(struct heal *heal, const struct repair_record *record);
};

enum heal_damage {
    HEAL_INTACT,
    HEAL_WAL_HOLE, /* the WAL is corrupt, but its end is intact */
    HEAL_STORE_CORRUPT,
    HEAL_STORE_MISSING,
    HEAL_STORE_OLD,     /* the WAL starts after the database's last applied entry */
    HEAL_STORE_DIFFERS, /* REPAIR_MARK_HASH */
    HEAL_WAL_END,       /* from here on, the member cannot keep its ID */
    HEAL_WAL_OLD,       /* the WAL ends before the database's last applied entry */
    HEAL_WAL_MISSING,
    HEAL_ENTRIES_LOST, /* REPAIR_MARK_LOST */
    HEAL_EMPTY,        /* there is no data, but the cluster knows the member */
    HEAL_REMOVED,      /* the data is intact, but of a removed member */
};

enum heal_result {
    /* Continue with an ordinary start, whose checks still refuse files that do not belong together. */
    HEAL_READY,
    /* The same, but as a new learner: heal->self has its IDs, and its empty WAL exists. The host takes the addresses of
     * the peers from the answer to the last `look`. */
    HEAL_JOINED,
    HEAL_WAIT,   /* call heal_run again later; `why` says what is missing */
    HEAL_STOP,   /* the member must not start; `why` says why it cannot be repaired */
    HEAL_LIMIT,  /* the same, because of the rate limit */
    HEAL_FAILED, /* the disk failed, is full or is in use; `why` has the error */
};

struct heal {
    /* Set by the host, which zeroes the rest. */
    const struct heal_host *host;
    enum self_heal mode; /* not SELF_HEAL_OFF */
    struct repair_log log;
    struct wal_config wal_config;
    const char *snap_dir;
    bool joins; /* --initial-cluster-state=existing: an empty directory may simply be that of a new member */

    /* Results. */
    struct wal_metadata self;
    enum heal_damage damage;
    char *cause; /* of the damage */
    char *why;
    int error;      /* with HEAL_FAILED */
    unsigned marks; /* enum repair_mark, for core_config */
    /* With HEAL_READY, what is already open, so that nothing is read twice. The host opens whatever is NULL, and creates
     * it if it is missing. wal is as wal_open_inspect left it: the host takes it and `contents`, and zeroes both here. */
    struct wal *wal;
    struct wal_contents contents;
    struct kv *kv; /* from open_store or fetch; always the host's */

    /* The database was marked as corrupt, but no peer could replace it, and it passed its verification. */
    bool kept_store;
    /* Valid while `salvaged` is set, also for the host's callbacks. */
    struct wal_salvage salvage;
    bool salvaged;

    /* private */
    bool diagnosed, doubts_mark, known_as_started;
    int64_t found_ms;
    struct repair_record begun[REPAIR_KINDS];
};

enum heal_result heal_run(struct heal *heal);
/* Call after any result, also to abandon a wait. Writes nothing. Databases stay open: they are the host's. */
void heal_free(struct heal *heal);

#endif
