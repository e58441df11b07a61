/* Observes a simulated cluster as kedgectl status does: it keeps each member's health stats and collects them. */
#ifndef CHAOS_SIM_OBSERVER_H
#define CHAOS_SIM_OBSERVER_H

#include "chaos/sim/diagnose.h"
#include "chaos/sim/sim_impl.h"
#include "core/health/diagnosis.h"
#include "core/health/vitals.h"

struct observer {
    struct sim *sim;
    struct sim_result result;
    struct sim_diagnosis *out;
    struct vitals vitals[SIM_MEMBERS_MAX];
    unsigned lives[SIM_MEMBERS_MAX]; /* the run of each member that its vitals belong to */

    /* The last observation; valid until the next one. */
    struct arena arena;
    struct diagnosis_member members[SIM_MEMBERS_MAX];
    struct diagnosis diagnosis;
};

/* Starts a cluster under load and without faults, and waits until it has a leader. */
struct observer *observer_new(uint64_t seed, unsigned members, struct sim_diagnosis *out);
void observer_free(struct observer *observer);

/* Lets a second pass, and observes the cluster. */
void observer_second(struct observer *observer);
struct gate observer_ready(struct observer *observer);
/* Gives the leader an empty entry, if there is a leader. */
void observer_propose(struct observer *observer);
/* Asks as kedgectl does. If the member looks safe to stop, a second passes while the others store a new entry. */
struct gate observer_safe_to_stop(struct observer *observer, const struct sim_member *member);

/* Records the first failure, with the last diagnosis. */
void observer_fail(struct observer *observer, const char *expected);
const char *observer_name(const struct sim_member *member);

/* Faults that stay. */
void observer_kill(struct sim_member *member);
void observer_cut(const struct sim_member *from, const struct sim_member *to);

#endif
