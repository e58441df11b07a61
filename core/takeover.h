/* The rules by which a cluster from `kedgeutl restore` or `recover` takes the place of the old one
 * (docs/internals/backup-and-restore.md; chaos/model checks them).
 *
 *   1. A restore or a recovery stands once it has acknowledged a write, or has a second voter. Until then it is pending.
 *   2. A recovery that stands dismisses the old members. A restore dismisses nobody.
 *   3. A dismissal is durable: the member never runs on its old data again. It joins by rule 5, or waits, or refuses.
 *   4. A clock can only delay: a write that merely looks newer than the command never ends a restore.
 *   5. A member gives up newer writes only on a command that came after them. It then sets its data aside, and joins
 *      under the new ID that the command has reserved. If that place was removed, it keeps its data and refuses.
 *   6. A restore never stops a quorum. A quorum overtakes a pending restore or recovery, for good.
 *   7. With --require-majority, every member is restored as a voter, so Raft itself waits for a majority.
 *
 * Members exchange ages instead of times, so the offsets of their clocks cancel. The start procedure decides with all
 * that its survey has found. A running member decides with each peer that it refuses, but only whether to restart.
 *
 * Any thread. Nothing here does I/O. */
#ifndef CORE_TAKEOVER_H
#define CORE_TAKEOVER_H

#include "kv/kv.h"
#include "kv/lineage.pb-c.h"
#include "raft/types.h"

/* What a member knows besides its database. Times are by its own clock, and 0 means unknown. */
struct takeover_state {
    uint64_t address; /* takeover_address of its configured peer URLs */
    int64_t write_ms; /* of the last client write in its log; equals command_ms until there is one */
    int64_t command_ms;
    int64_t set_back_ms;       /* the clock's step since the command, as NTP makes on a new host; < 0 = forward */
    uint64_t source, replaced; /* as in struct takeover_file */
    bool reconsidered;         /* this run follows a restart for a conflict, which has changed nothing */
};

uint64_t takeover_address(const char *const *peer_urls, size_t count);
/* Compares two readings of the wall clock minus a monotonic one. */
int64_t takeover_set_back_ms(int64_t then_ms, int64_t now_ms);
/* Whether a restore must not drop this entry. Elections, lease expiry, compactions and alarms do not count. */
bool takeover_is_client_write(const struct raft_entry *entry);
/* Whether the member belongs to a restored cluster, and has yet to see a majority of it. */
bool takeover_awaits_majority(const struct takeover_state *state, const struct kv *kv);

/* --- descriptions ------------------------------------------------------------------------------------------------- */

/* A member's name, or its ID if it has no name that fits into a description. */
char *takeover_name(const char *name, uint64_t id, struct arena *arena);
/* restored: the member's history began with a takeover. */
Kedgepb__Standing__Place takeover_place_of(const struct kv_member *member, bool restored);
/* A description that has only a member list. */
Kedgepb__History *takeover_describe_members(const struct kv_member *members, size_t count, bool restored,
                                            struct arena *arena);
/* Describes all that a member's files say. The caller adds its history ID and its leader. kv may be NULL. */
Kedgepb__History *takeover_describe(const struct takeover_state *state, const struct kv *kv, uint64_t member_id,
                                    uint64_t cluster_id, int64_t wall_ms, struct arena *arena);
/* The place that the lister's cluster has for the member's host. */
Kedgepb__Standing__Place takeover_place(const Kedgepb__History *lister, const Kedgepb__History *member);

/* --- the decision ------------------------------------------------------------------------------------------------- */

/* A description with a standing. It was made between these two times, by the clock of the member that decides. */
struct takeover_party {
    const Kedgepb__History *description;
    int64_t from_ms, until_ms;
    /* For a peer. */
    bool is_removed; /* this member's cluster lists the peer's ID as removed */
    bool removes;    /* the reverse; only the start procedure knows it */
};

static inline struct takeover_party takeover_party_of(const Kedgepb__History *description, int64_t from_ms,
                                                      int64_t until_ms)
{
    return (struct takeover_party){.description = description, .from_ms = from_ms, .until_ms = until_ms};
}

struct takeover_facts {
    struct takeover_party own;
    bool running;
    bool alone; /* it is the only voter of a restored cluster */
    bool overtaken;
    bool cannot_join; /* it is running, and may not restart yet in order to join */
    const struct takeover_party *peers;
    size_t peer_count;
};

/* Of several restores that expect a member, the one with the first of these outcomes counts. */
enum takeover_outcome {
    TAKEOVER_NONE,
    TAKEOVER_JOIN,
    TAKEOVER_UNSURE,    /* ask again */
    TAKEOVER_DECLINE,   /* a restore expects this member, which must not join it */
    TAKEOVER_OVERTAKEN, /* this member's restore must never serve again */
    TAKEOVER_HELD,      /* this only voter must not serve while a peer has a later write or restore */
    TAKEOVER_LEFT_OUT,  /* a later restore serves, and has no place for this member */
};

enum takeover_objection {
    OBJECTION_NONE,
    OBJECTION_UNSURE,
    OBJECTION_LEADER,
    OBJECTION_LATER_WRITES,
    OBJECTION_UNKNOWN_AGE,
    OBJECTION_OTHER_RESTORE,
    OBJECTION_OTHER_VOTERS,
    OBJECTION_MORE_VOTERS,
    OBJECTION_LOWER_REVISION,
};

struct takeover_verdict {
    enum takeover_outcome outcome;
    const struct takeover_party *restore; /* a member of the restore in question; NULL for this member's own */
    enum takeover_objection objection;
    const char *subject; /* the name of the member that the objection is about */
};

struct takeover_verdict takeover_decide(const struct takeover_facts *facts);
/* Whether the member must stop for good. is_removed: the recovery lists the member's ID as removed. */
bool takeover_dismisses(const Kedgepb__History *recovery, const Kedgepb__History *member, bool is_removed);
/* Whether a restore on either side may have left the member with writes that the peer's cluster lacks, and that no
 * command has dropped. */
bool takeover_has_own_writes(const struct takeover_party *member, const struct takeover_party *peer);
/* Whether the member may lose such writes if it joins as the learner that a peer lists for it. */
bool takeover_learner_drops_writes(const struct takeover_facts *facts);
/* Whether the peer proves that its cluster has no learner for the member yet. A follower's list may be outdated. */
bool takeover_has_no_learner(const Kedgepb__History *peer, const Kedgepb__History *member);
/* The earliest time at which the party's command can have run; 0 = unknown. */
int64_t takeover_command_ms(const struct takeover_party *party);
/* The same for its last write. The party may lack a description. */
int64_t takeover_write_ms(const struct takeover_party *party);
/* Why the verdict is not to join: one sentence without a full stop. */
const char *takeover_explain(const struct takeover_verdict *verdict, struct arena *arena);

#endif
