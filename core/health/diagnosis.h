/* Diagnoses a cluster from its members' health stats, and decides the gates for rolling restarts. These are pure
 * functions, shared by the /status endpoint, kedgectl and the simulator.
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
    const Kedgepb__Vitals *vitals; /* its health stats; NULL: it did not respond */
    int64_t clock_ahead_ms;        /* how far its clock was ahead of the caller's */
    const char *refused;           /* the TLS error that kept the caller from asking it; NULL or "" = none */
};

struct diagnosis {
    bool healthy;                /* there is no finding, and no member is restarting */
    Kedgepb__Severity severity;  /* of the first finding */
    const char *sentence;        /* of the first finding, or a summary if there is none */
    const char *next;            /* the suggested next step; "" = none */
    Kedgepb__Finding **findings; /* the most severe first */
    size_t finding_count;
    char **notes; /* sentences that are worth knowing, but describe no problem */
    size_t note_count;
};

struct gate {
    bool open;
    const char *reason; /* a sentence that says why it is open or closed */
};

/* The texts are allocated in the arena. */
struct diagnosis diagnose(struct arena *arena, const struct diagnosis_member *members, size_t count);

/* The severity of the most severe finding that names the member. */
Kedgepb__Severity diagnosis_member_severity(const struct diagnosis *diagnosis, uint64_t id);

/* Open if there is a leader, every member responds and has caught up, and no finding is critical. A finding
 * about the data of removed members does not count. */
struct gate gate_ready(struct arena *arena, const struct diagnosis_member *members, size_t count);

struct gate_entry {
    uint64_t index;
    uint64_t age_ms; /* from its commit until the members were asked */
};

/* Open if the voters other than `id` form a quorum that has caught up, can write and is connected, and that has stored
 * and applied the entry.
 *
 * Only a new entry shows that a member accepts entries now. So the caller asks with a zeroed entry first. If that opens
 * the gate, it takes gate_next_index, proposes an entry that changes nothing, and asks again with new health stats. */
struct gate gate_safe_to_stop(struct arena *arena, const struct diagnosis_member *members, size_t count, uint64_t id,
                              struct gate_entry entry);
uint64_t gate_next_index(const struct diagnosis_member *members, size_t count);

/* The leader that most of the responding members follow; 0 = none. */
uint64_t diagnosis_leader(const struct diagnosis_member *members, size_t count);

/* Whether the WAL disk is slow, given the average sync time and the age of the sync in progress. */
bool diagnosis_slow_disk(double ms, double waiting_ms);

#endif
