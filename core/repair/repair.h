/* The parts of self-repair that need a running cluster: replacing another member, promoting this one, and comparing
 * hashes (docs/internals/cluster.md, "Self-repair").
 *
 * The core also watches for signs that this member's data is wrong, and reports them through
 * core_env.damaged, at most once in a run:
 *   CORE_DAMAGE_HASH          a quorum of the other voters agrees on other data. Each has this member's history and an
 *                             independent backend (kv/cluster/provenance.h). Raft keeps running, so that the host can
 *                             transfer leadership before it restarts.
 *   CORE_DAMAGE_DIVERGED      the leader's log contradicts an entry that this member has committed; or this member has
 *                             founded a second cluster (core/fence.h). The core ignores its peers from then on.
 *   CORE_DAMAGE_UNSEEN_WRITES that second cluster may have writes, and the first may have a learner for this member.
 *   CORE_DAMAGE_LOST_ENTRIES  the leader knows of acknowledged entries that the log lacks; or the log has only the
 *                             bootstrap entries, and a peer knows this member as started; or this member yields to an
 *                             older history (core/fence.h). The core ignores its peers from then on. It reports this
 *                             even if self_heal is off.
 * For this, core_env.peer_call must serve GET /members, and also GET /members/hashkv unless self_heal is off.
 *
 * Thread: the core's. */
#ifndef CORE_REPAIR_REPAIR_H
#define CORE_REPAIR_REPAIR_H

#include "core/core.h"

/* --- replacing another member ------------------------------------------------------------------------------------- */

/* A member is replaced only after no peer has heard from it for this many election timeouts. */
#define CORE_REPLACE_SILENCE 30

/* Has this member received a message from `id`, or been connected to it, within CORE_REPLACE_SILENCE election timeouts?
 * Also true while this member has not been running for that long, since it cannot know. */
bool core_heard_recently(const struct core *core, uint64_t id);

enum core_replace_result {
    CORE_REPLACE_DONE,     /* the old ID is removed; new_id is a learner with these URLs that has never started */
    CORE_REPLACE_LATER,    /* ask again: the obstacle may be temporary */
    CORE_REPLACE_DECLINED, /* this member will not do it unless an operator changes something */
};

/* The caller owns this, zeroes it, and sets the fields up to `owner`. */
struct core_replacement {
    uint64_t old_id;
    char *const *peer_urls; /* the old member's, in any order; copied */
    size_t peer_url_count;
    void (*done)(struct core_replacement *replacement); /* may free it */
    void *owner;

    /* out */
    enum core_replace_result result;
    uint64_t new_id;    /* with CORE_REPLACE_DONE */
    const char *reason; /* otherwise: a static text for the requester's log */
};

/* Removes the old ID and adds a learner with its peer URLs. Each step follows from the current membership, so the
 * request can be repeated at any point and on any member. True: `done` follows, never from inside this call, and at the
 * latest inside core_stop. False: the result is filled in already.
 *
 * For an ID that is already removed, a learner is added only if this member has the record of an interrupted replacement
 * with the same peer URLs (kv/cluster/replacements.h). Another member may have the record if this one declines. */
bool core_replace(struct core *core, struct core_replacement *replacement);
/* Prevents the call of `done`. The replacement itself continues. Has no effect on one that is not in progress. */
void core_replace_cancel(struct core *core, struct core_replacement *replacement);

/* --- this member -------------------------------------------------------------------------------------------------- */

/* Compares this member's hash with the other members', in the background. No effect if self_heal is off. */
void core_compare_hash(struct core *core);

/* True if this member's backend must not be copied to repair another:
 *   - it is known to be corrupt, or a CORRUPT alarm may be about it and no comparison has cleared it;
 *   - it differs from a running member's, and no majority of independent copies backs it;
 *   - it was downloaded because its hash differed, and has not been compared yet. */
bool core_backend_suspect(const struct core *core);

/* The current members whose data differed from this member's when they were last compared. */
struct core_hash_difference {
    uint64_t *members;
    size_t count;
    int64_t revision;
    bool backed; /* a majority of independent copies agrees with this member */
};
struct core_hash_difference core_hash_difference(const struct core *core, struct arena *arena);

/* True until a member with core_config.promote_self is a voter. */
bool core_promotes_self(const struct core *core);

enum core_repair_outcome {
    CORE_REPAIR_PROMOTED, /* core_config.promote_self: this member is a voter */
    /* The rebuilt backend agrees with the peers, and the CORRUPT alarms that this disproves are cleared. */
    CORE_REPAIR_HASH_AGREES,
    /* A backend from a peer's snapshot differs too. The host must stop the member, and not rebuild again. The server
     * exits when it logs the event (server/log/log_maintenance.c). */
    CORE_REPAIR_HASH_DIFFERS_AGAIN,
};

/* Each outcome is reported at most once, from inside a turn or a completed job. Call this before the first turn. */
void core_on_repair(struct core *core, void (*notify)(void *arg, enum core_repair_outcome outcome), void *arg);

#endif
