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

/* The member that `other` describes was refused, or has refused this one, because their identities conflict. `other` is
 * copied. Returns true if the conflict is new.
 *
 * The only voter of a bootstrapped cluster yields to an older history: it must have lost its disk, and had no peer to
 * ask before it bootstrapped again. The only voter of a restored cluster yields to the only voter of a later restore.
 * It reports CORE_DAMAGE_DIVERGED from inside this call. */
bool core_history_conflict(struct core *core, const Kedgepb__History *other);

/* The current conflicts, one for each member. The result is in the arena. */
Kedgepb__History **core_history_conflicts(const struct core *core, struct arena *arena, size_t *count);

#endif
