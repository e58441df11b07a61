/* The decision of the start procedure (core/start/start.h): a pure function from facts to the next action.
 *
 * A member acts under its ID only if it still knows its term, its vote and every entry that it acknowledged:
 *
 *     what is corrupt or lost             repair
 *     the WAL, below the applied index    the WAL gets a checkpoint at the database's position
 *     the WAL, above the applied index    a peer's snapshot covers the gap; the member waits for one
 *     the database                        a peer's snapshot replaces it. Without one, a complete WAL is applied again:
 *                                         at once if it has no checkpoint, and otherwise after ten seconds
 *     the end of the WAL, or everything   the member joins under a new ID, as a learner that an operator has added. It
 *                                         asks for one only with --self-heal=replace, and otherwise refuses at once
 *
 * With --self-heal=off, it refuses instead of any repair. It also refuses if a peer reports it as removed, as a forced
 * start does. A member that waits or refuses keeps its data in place, and responds to no peer. */
#ifndef CORE_START_DECIDE_H
#define CORE_START_DECIDE_H

#include "core/member/wal_match.h"
#include "core/start/survey.h"

/* --- facts -------------------------------------------------------------------------------------------------------- */

/* In ascending order of severity. The most severe one that is found determines the repair. */
enum start_damage {
    START_INTACT,
    START_WAL_GAP, /* the WAL is corrupt, but its end is intact */
    START_BACKEND_CORRUPT,
    START_BACKEND_MISSING,
    START_BACKEND_OLD,     /* the WAL starts after the database's last applied entry */
    START_BACKEND_DIFFERS, /* MEMBER_HASH_DIFFERS */
    START_WAL_END,         /* from here on, the member cannot keep its ID */
    START_WAL_OLD,         /* the WAL ends before the database's last applied entry */
    START_WAL_MISSING,
    START_ENTRIES_LOST, /* MEMBER_LOST_ENTRIES */
    START_EMPTY,        /* there is no data */
    START_OUTCAST,      /* the data is intact, but the member may have been removed and replaced */
};

/* Files that are intact, but mixed up. That is an operator's mistake, so it is never repaired. */
enum start_mixup {
    START_NO_MIXUP,
    START_OTHER_DATABASE,  /* the database has other IDs than the WAL */
    START_OTHER_DIRECTORY, /* the flags describe another member of this data's cluster */
    START_OTHER_CLUSTER,   /* the data is a cluster of one, and the flags describe a member of a larger cluster */
    START_OTHER_HISTORY,   /* the database and the WAL disagree: start_files.agreement says how */
};

/* What the inspection found. */
struct start_files {
    struct marks marks;
    enum start_damage damage;
    enum start_mixup mixup;
    enum wal_match agreement;

    /* 0 = unknown. */
    struct wal_metadata self, stored; /* self: the IDs in the WAL; stored: those in the database */
    uint64_t configured_id;           /* the member of the database's list that fits the flags best */
    uint64_t history;

    bool has_wal, wal_intact;
    bool wal_complete; /* the WAL still has every entry that the database was built from */
    bool has_checkpoint;
    bool unused;           /* the WAL has only bootstrap entries: no peer or client has used the member */
    bool failed_bootstrap; /* `unused` is set, and the flags say to join */
    bool etcd_backend;     /* the database is still etcd's */
    bool backend_intact, has_keys;
    bool gap_covered;      /* the database has applied all entries that the gap destroyed */
    bool snapshot_pending; /* the WAL records a received snapshot that is not installed yet */
    bool has_spare;        /* there is an older copy of the database for etcd */
    bool has_peers;        /* another member is known, from the database or else the flags or the WAL */
    bool empty;            /* it has nothing to lose */
    bool alone;            /* it is the only voter of a restored cluster */
    struct takeover_state takeover;
    bool apart;      /* restored or forced data, which the other members in the flags may not share */
    bool may_repair; /* the rate limit allows another repair */

    bool backend_set_aside, wal_set_aside; /* by the current action */
};

/* The outcome of asking the peers for a snapshot or a replacement. */
enum start_help { START_NOT_ASKED, START_HELP_LATER, START_HELP_NEVER };

struct start_facts {
    const struct start_settings *settings;
    struct start_files files;

    /* These are reset after each wait. */
    unsigned surveys;
    struct survey survey;
    struct takeover_verdict takeover;
    bool pending;       /* the command ran on this host, and nothing has followed it */
    bool own_writes;    /* a cluster that has a learner for this member may lack its writes: takeover_has_own_writes */
    bool place_is_free; /* with TAKEOVER_JOIN: no earlier data directory can have used the expected member's ID */
    enum start_help help;
    bool checked;       /* start_host.check_cluster has accepted the cluster */
    uint64_t joiner_id; /* this member's ID, as check_cluster found it */

    bool prepared;         /* start_host.prepare has accepted the flags */
    bool known_as_started; /* some survey showed this member as started, so an empty directory means a loss */
    bool out_of_patience;  /* the member has waited too long for a peer's snapshot */
    bool reverifying;      /* the database is verified again, in spite of MEMBER_FOUND_CORRUPTION */
};

/* --- the decision ------------------------------------------------------------------------------------------------- */

enum start_action {
    /* These collect more facts. */
    START_SURVEY,
    START_PREPARE,
    START_CHECK_CLUSTER,
    START_REVERIFY,
    /* These change files. Each is safe against a crash, and the files are inspected again afterwards. */
    START_CONVERT,
    START_TAKE_SNAPSHOT,
    START_FOUND,
    START_JOIN, /* sets any old data aside first */
    START_DISCARD_BOOTSTRAP,
    START_FORCE,
    START_REBASE,
    START_DOWNLOAD,
    START_REPLAY,
    START_USE_SPARE,
    START_ASK_REPLACEMENT,
    /* These end a run of the procedure. */
    START_RESUME,
    START_WAIT,
    START_REFUSE,
};

/* Why the member waits or refuses. */
enum start_reason {
    START_NO_REASON,
    START_MIXED_UP,
    START_NOT_CONVERTIBLE,
    START_REPAIRS_OFF,
    START_FORCED_ALONE,
    START_QUORUM_RUNS,
    START_RATE_LIMIT,
    START_PREFERS_PEER,
    START_NO_SNAPSHOT,
    START_NO_REPLACEMENT,
    START_NO_QUORUM,
    START_UNCONFIRMED_LEARNER,
    START_NEEDS_NEW_ID,
    START_ONLY_INTACT_COPY,
    START_WRONG_WAL_DIR,
    START_FOREIGN_CLUSTER,
    START_UNPROVEN_CLUSTER,
    START_VOTER_EXPECTED,
    START_NOT_A_MEMBER,
    START_ADDED_NOT_FOUNDER,
    START_ALREADY_STARTED,
    START_NO_CLUSTER,
    START_FOUNDED_BEFORE,
    START_OVERTAKEN,
    START_OTHER_RESTORE,
    START_DISMISSED,
    /* start_decide never returns these; an action sets them. */
    START_REMOVED_CANNOT_FORCE,
    START_BAD_FLAGS,
};

/* What the operator can do. The server prints these steps, and the simulator's operator takes them. Of several, the
 * operator takes the first whose condition holds. */
enum start_advice {
    ADVICE_CORRECT = 1,         /* correct the flags, or put the right files in place */
    ADVICE_LIFT_LIMIT = 2,      /* move DATA_DIR/damaged elsewhere */
    ADVICE_REMOVE_DATABASE = 4, /* move the database away, so that the next start applies the whole WAL */
    ADVICE_START_OTHERS = 8,    /* start the other members */
    ADVICE_JOIN_FLAGS = 16,     /* start with --initial-cluster-state=existing and the cluster's member list */
    ADVICE_MOVE_DATA = 32,      /* to give up this member's data for a restore that expects it: move the data away */
    ADVICE_REPLACE = 64,        /* if the others have a quorum: `member replace`, and start with the same flags */
    ADVICE_REJOIN = 128, /* if they have one: remove any old ID, `member add`, and join with an empty directory */
    ADVICE_FORCE_SURVIVOR = 256, /* if a majority is lost for good: --force-new-cluster on a surviving member */
    ADVICE_FORCE_HERE = 512,     /* to keep this member's history instead: --force-new-cluster on this member */
    ADVICE_RESTORE_FILES = 1024, /* if the others are lost too: restore this member's files as a new cluster */
    ADVICE_RESTORE_BACKUP = 2048,
    ADVICE_ALLOW_FOUNDING = 4096, /* to found a new, empty cluster: create the --bootstrap-file */
};

struct start_decision {
    enum start_action action;
    enum start_reason reason; /* with START_WAIT and START_REFUSE */
    unsigned advice;          /* a set of enum start_advice, with the same two actions */
};

struct start_decision start_decide(const struct start_facts *facts);

/* Whether the rules of a restore (core/takeover.h) let the member join the surveyed cluster. */
bool start_joins_restore(const struct start_facts *facts);

/* Whether the member's database is intact, and no peer could replace it. */
bool start_has_only_intact_copy(const struct start_facts *facts);

/* --force-new-cluster is set, and has not taken effect yet. */
bool start_forces(const struct start_settings *settings, struct marks marks);

static inline bool start_is_about_restore(enum start_reason reason)
{
    return reason == START_OVERTAKEN || reason == START_OTHER_RESTORE || reason == START_DISMISSED;
}

/* One sentence without a full stop. NULL if the text must come from the peers or the host. */
const char *start_reason_text(enum start_reason reason);

#endif
