/* Tests the diagnosis, the gates (core/health/diagnosis.h) and liveness on simulated clusters, whose true state is known. */
#ifndef CHAOS_SIM_DIAGNOSE_H
#define CHAOS_SIM_DIAGNOSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim_diagnosis {
    const char *trouble;
    bool failed;
    char message[1000]; /* why it failed */
    char sentence[300]; /* the diagnosis, or a summary of the run */
    unsigned stops;     /* of members that were called safe to stop */
    unsigned refusals;  /* stops that the gate refused */
    unsigned outages;   /* refused stops that were carried out anyway, and lost the quorum */
};

/* Injects one fault, which the diagnosis must report as its only finding. */
extern const size_t sim_trouble_count;
void sim_diagnose(uint64_t seed, size_t trouble, struct sim_diagnosis *out);

/* Injects faults that leave a quorum able to work, and leaves them in place. The cluster must keep committing entries,
 * and must hold no election that the faults do not require. */
extern const size_t sim_lasting_count;
void sim_lasting(uint64_t seed, size_t index, struct sim_diagnosis *out);

/* Runs a cluster without faults. The load follows the time of day, and each hour begins with a rolling restart and
 * several leadership transfers. No second may have a finding. */
void sim_diagnose_health(uint64_t seed, unsigned seconds, struct sim_diagnosis *out);

/* Each trial injects random faults into a cluster of three or five, asks whether a member is safe to stop, and kills
 * it. If it was called safe, the other members must commit new entries. */
void sim_diagnose_stops(uint64_t seed, unsigned trials, struct sim_diagnosis *out);

#endif
