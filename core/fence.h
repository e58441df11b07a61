/* The identity of a member's history, and its conflicts with members of other histories.
 *
 * Two bootstraps with the same flags have the same cluster ID, member IDs, terms and indexes, so Raft cannot tell their
 * logs apart. The history ID can (kv/cluster/lineage.h). A member takes it from its history file, or else from its
 * database, and then writes the file (core/member/history_file.h).
 *
 * The host keeps members of different histories apart (raft/peer/identity.h), and reports each refusal here.
 *
 * Thread: the core's. */
#ifndef CORE_FENCE_H
#define CORE_FENCE_H

#include "core/core.h"

/* A conflict ends when the host has not reported it for this long, or when the other member is removed. */
#define CORE_CONFLICT_MS 3000

/* Describes this member's history. The result is in the arena. */
Kedgepb__History *core_history_describe(const struct core *core, struct arena *arena);

enum core_conflict_flag {
    CORE_CONFLICT_NEW = 1,
    CORE_CONFLICT_WARNED = 2,    /* see MEMBER_WAS_WARNED */
    CORE_CONFLICT_OVERTAKEN = 4, /* see MEMBER_WAS_OVERTAKEN */
    CORE_CONFLICT_RESTART = 8,   /* the member must restart before its next turn, and repeat its start decision */
    CORE_CONFLICT_UNWARNED = 16, /* MEMBER_WAS_WARNED no longer holds */
};

struct core_conflict {
    unsigned flags; /* for marks_note_conflict */
    struct takeover_verdict verdict;
};

/* The member that `other` describes was refused, or has refused this one, because their identities conflict. `other` is
 * copied. The result points into it and into the arena.
 *
 * The only voter of a bootstrapped cluster yields to an older history: it must have lost its disk, and had no peer to
 * ask before it bootstrapped again. The only voter from `snapshot restore` yields to a quorum that lists it, until its
 * first write. Both report CORE_DAMAGE_DIVERGED or CORE_DAMAGE_UNSEEN_WRITES from inside this call. */
struct core_conflict core_history_conflict(struct core *core, const Kedgepb__History *other, struct arena *arena);

/* Whether a member of another history is told that it was removed, which stops it. A restore never does that. A recovery
 * first needs that member's description from core_history_conflict, unless its history is unknown (0). */
bool core_stops_other_history(const struct core *core, uint64_t id, uint64_t history);
/* `other` has told this member that it was removed. True: the host sets MEMBER_WAS_DISMISSED, and restarts it. */
bool core_is_dismissed_by(const struct core *core, const Kedgepb__History *other, struct arena *arena);
/* Whether a restore holds this place for a member that has not started in it yet. */
bool core_expects(const struct core *core, uint64_t id);
/* Whether this run started on data from `kedgeutl restore` or `recover` that no write had followed. */
bool core_is_newly_restored(const struct core *core);
bool core_awaits_majority(const struct core *core); /* see takeover_awaits_majority */

/* The current conflicts, one for each member. The result is in the arena. */
Kedgepb__History **core_history_conflicts(const struct core *core, struct arena *arena, size_t *count);

#endif
