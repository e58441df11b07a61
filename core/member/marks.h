/* The marks: what one run of a member must tell the next. They decide whether it keeps its ID and its data.
 *
 * A mark is an empty file in DATA_DIR/member, so it has no content that could be corrupted, and it disappears when an
 * operator replaces the data. Callers report events and ask questions. The table in marks.c has one row for each mark,
 * with the events that set and clear it and the questions that it answers. Any combination may be found on disk,
 * because crashes, older releases and operators leave others than this code does.
 *
 * Any thread. Calls with a repair_log block on the disk, and their changes are durable. */
#ifndef CORE_MEMBER_MARKS_H
#define CORE_MEMBER_MARKS_H

#include "core/member/repair_log.h"

struct marks {
    unsigned private_bits;
};

/* --- questions ---------------------------------------------------------------------------------------------------- */

enum mark_question {
    /* The database must be rebuilt. The member keeps its ID. */
    MEMBER_FOUND_CORRUPTION = 1 << 0, /* even if the database opens */
    MEMBER_HASH_DIFFERS = 1 << 1,     /* from that of a quorum */
    /* The database was rebuilt. */
    MEMBER_IS_UNVERIFIED = 1 << 2, /* it compares hashes with the peers that respond before it serves */
    MEMBER_REPLAYED = 1 << 3,      /* from the member's own files, not from a peer's snapshot */

    /* Its ID. */
    MEMBER_NEEDS_NEW_ID = 1 << 4,    /* either of the next two: it never votes under its ID again, unless forced */
    MEMBER_LOST_ENTRIES = 1 << 5,    /* the WAL lacks acknowledged entries, or is being set aside */
    MEMBER_HAS_DIVERGED = 1 << 6,    /* it has writes that its peers lack, so it never asks to be replaced */
    MEMBER_ASKED = 1 << 7,           /* it has asked a peer to replace it */
    MEMBER_IS_JOINING = 1 << 8,      /* it has decided to give up its old data, and the new WAL may not exist yet */
    MEMBER_PROMOTES_SELF = 1 << 9,   /* as a learner, once it has caught up */
    MEMBER_WAS_REMOVED = 1 << 10,    /* from the cluster */
    MEMBER_MUST_ASK_PEERS = 1 << 11, /* before it runs on intact data, because it may have been replaced */
    MEMBER_WAS_FORCED = 1 << 12,     /* --force-new-cluster has taken effect, so the flag is ignored */

    /* Other histories (core/takeover.h). */
    MEMBER_MET_OTHER_HISTORY = 1 << 13,
    MEMBER_WAS_OVERTAKEN = 1 << 14, /* its pending restore never serves */
    MEMBER_WAS_DISMISSED = 1 << 15, /* by a recovery: it never runs on this data again, unless forced */
    MEMBER_RECONSIDERED = 1 << 16,  /* its last run has restarted in order to join a restore */
    MEMBER_KEEPS_WRITES = 1 << 17,  /* it has bootstrapped a second cluster, whose writes a learner does not drop */
    /* It has met the leader of another history, which had no learner for it. One that appears later is therefore the
     * operator's answer to that conflict, and the member gives up its writes for it. */
    MEMBER_WAS_WARNED = 1 << 18,

    MEMBER_IS_UNFIT_FOR_ETCD = 1 << 19, /* etcd ignores marks, and would vote and serve with wrong data */
};

bool marks_say(struct marks marks, enum mark_question question);

/* The marks that hold even with --self-heal=off: those that keep a member from using its ID. */
struct marks marks_without_repairs(struct marks marks);

struct mark_text {
    const char *file;    /* its name in DATA_DIR/member */
    const char *meaning; /* continues "The member " */
};
/* The first mark that answers the question with yes: among `marks`, or among all if that is NULL. There must be one. */
struct mark_text marks_explain(const struct marks *marks, enum mark_question question);

/* --- events ------------------------------------------------------------------------------------------------------- */

enum mark_event {
    /* These set marks. */
    ON_CORRUPTION = 1 << 0,
    ON_HASH_MISMATCH = 1 << 1,
    ON_LOSS = 1 << 2,       /* also before the data is set aside, since it is incomplete meanwhile */
    ON_DIVERGENCE = 1 << 3, /* also while a forced start writes entries that no leader wrote */
    ON_UNSEEN_WRITES = 1 << 4,
    ON_REMOVAL = 1 << 5,
    ON_ASKING = 1 << 6,
    ON_LEAVING = 1 << 7,         /* the member gives up its data to join a cluster */
    ON_REPLACING_VOTER = 1 << 8, /* its next ID takes the place of a voter */
    ON_REPLAY = 1 << 9,
    ON_DOWNLOAD = 1 << 10, /* a peer's snapshot is about to become the database */
    ON_FORCE_USED = 1 << 11,
    ON_CONFLICT = 1 << 12, /* the member has met another history */
    ON_WARNING = 1 << 13,
    ON_RECONSIDERING = 1 << 14,
    ON_OVERTAKEN = 1 << 15,
    ON_DISMISSAL = 1 << 16,

    /* These clear marks. After the first four, the member has other data, or takes its data as it is. */
    ON_FOUNDING = 1 << 17,
    ON_JOINING = 1 << 18,
    ON_BOOTSTRAP_DISCARDED = 1 << 19,
    ON_FORCING = 1 << 20,
    ON_HISTORY_ADOPTED = 1 << 21, /* a member without entries follows its restore to a new history ID */
    ON_DATABASE_SET_ASIDE = 1 << 22,
    ON_DATABASE_VERIFIED = 1 << 23,
    ON_PEER_CHOSEN = 1 << 24, /* a download takes the place of a replay */
    ON_RUNNING = 1 << 25,     /* the start procedure is done */
    ON_FORCE_RELEASED = 1 << 26,
    ON_PROMOTION = 1 << 27,
    ON_HASH_MATCH = 1 << 28,
    ON_EARLY_LEARNER = 1 << 29, /* a learner is no answer to the warning: the member still served when it appeared */
};

/* The marks after a set of events. Nothing is written. */
struct marks marks_after(struct marks marks, unsigned events);

int marks_read(const struct repair_log *log, struct marks *out);

/* Records a set of events with one sync, so a crash may keep any part of it. Where the order matters, use several
 * calls. `known` is NULL, or has the marks that are on disk and is kept up to date. */
int marks_note(const struct repair_log *log, struct marks *known, unsigned events);

/* --- what every host does for its running core -------------------------------------------------------------------- */

enum repair_kind marks_repair_for(enum core_damage damage);

/* For core_env.damaged, before the restart. Sets the marks for that repair, and records it as needed. A corrupt WAL has
 * no mark, because the next start finds it by reading. Fails only if a mark cannot be set. */
int marks_note_damage(const struct repair_log *log, enum core_damage damage, uint64_t member_id, int64_t wall_ms,
                      const char *cause);

/* The member has learned that it was removed. Without the mark, the next start finds out again. */
void marks_note_removal(const struct repair_log *log, enum self_heal self_heal);

/* For core_on_repair. If a mark stays, the next run merely repeats the step, with the same outcome. */
void marks_note_repair(const struct repair_log *log, struct marks *known, enum core_repair_outcome outcome);

/* For the flags of core_history_conflict. Returns true if the host must restart the member now. */
bool marks_note_conflict(const struct repair_log *log, unsigned flags, enum self_heal self_heal);

#endif
