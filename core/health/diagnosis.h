/* Computes the one-sentence health summary of a cluster from its members' health stats: the most severe problem and
 * the next step. It is a pure function, shared by the /status endpoint, kedgectl and the simulator.
 *
 * Any thread. */
#ifndef CORE_HEALTH_DIAGNOSIS_H
#define CORE_HEALTH_DIAGNOSIS_H

#include "base/arena.h"
#include "core/health/vitals.pb-c.h"

struct diagnosis_member {
    uint64_t id;
    const char *name; /* "" = it has never started */
    bool learner;
    const Kedgepb__Vitals *said; /* its health stats; NULL: it did not respond */
    int64_t clock_ahead_ms;      /* how far its clock was ahead of the caller's */
};

struct diagnosis {
    bool healthy;
    const char *sentence;
    const char *next; /* the suggested next step; "" = none */
};

/* The texts are allocated in the arena. */
struct diagnosis diagnose(struct arena *arena, const struct diagnosis_member *members, size_t count);

/* The leader that most of the responding members follow; 0 = none. */
uint64_t diagnosis_leader(const struct diagnosis_member *members, size_t count);

/* Whether the WAL disk is slow, given the average sync time and the age of the sync in progress. */
bool diagnosis_slow_disk(double ms, double waiting_ms);

#endif
