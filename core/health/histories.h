/* Groups members by their history (core/fence.h), and says how to end a conflict between histories. The diagnosis and
 * the server log share this.
 *
 * Any thread. */
#ifndef CORE_HEALTH_HISTORIES_H
#define CORE_HEALTH_HISTORIES_H

#include "base/arena.h"
#include "core/health/vitals.pb-c.h"
#include "kv/lineage.pb-c.h"

/* The members that are known to run on one history. */
struct history_side {
    const Kedgepb__History **members; /* the highest revision first */
    size_t count;
    size_t voters; /* among `members` */
    bool has_quorum;
};

struct histories {
    struct history_side *sides; /* the oldest first */
    size_t count;
};

/* If a member is described several times, the first description counts. The result points to the descriptions. */
struct histories histories_of(struct arena *arena, const Kedgepb__History *const *descriptions, size_t count);
/* The histories that these members run on or have met. There is a conflict only if the result has at least two. */
struct histories histories_reported(struct arena *arena, const Kedgepb__Vitals *const *members, size_t count);

/* Both texts are printable. */
const char *histories_describe(struct arena *arena, struct histories histories);
const char *histories_advice(struct arena *arena, struct histories histories);

/* The command that puts the member's unlisted_peer_urls into the member list. */
const char *histories_update_command(struct arena *arena, const Kedgepb__History *member);

/* The state of a restored member that waits for a majority, and what to do about it. */
const char *histories_waiting(struct arena *arena, const Kedgepb__History *restored);
const char *histories_waiting_advice(struct arena *arena, const Kedgepb__History *restored);

#endif
