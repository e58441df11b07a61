/* One sentence about a cluster, the worst that is wrong with it, from what its members say of themselves. A pure function:
 * the server's page, kedgectl and the simulator, which knows what it has broken, ask the same one.
 *
 * Any thread. */
#ifndef CORE_HEALTH_DIAGNOSIS_H
#define CORE_HEALTH_DIAGNOSIS_H

#include "base/arena.h"
#include "core/health/vitals.pb-c.h"

struct diagnosis_member {
    uint64_t id;
    const char *name; /* "" = it was never started */
    bool learner;
    const Kedgepb__Vitals *said; /* NULL: it did not answer */
    int64_t clock_ahead_ms;      /* of the clock of who asks, when it answered */
};

struct diagnosis {
    bool healthy;
    const char *sentence;
    const char *next; /* what to do about it, or to look at; "" = nothing */
};

/* Texts lie in the arena. */
struct diagnosis diagnose(struct arena *arena, const struct diagnosis_member *members, size_t count);

/* Whom most of those that answered follow; 0 = nobody. */
uint64_t diagnosis_leader(const struct diagnosis_member *members, size_t count);

/* Of the log's disk: a sync takes so long on average, or has taken so long already. */
bool diagnosis_slow_disk(double ms, double waiting_ms);

#endif
