/* Does the sentence (core/health/diagnosis.h) name what is wrong? The simulator knows, for it has broken it: three members at
 * work are well for a while, then one thing happens to them and stays so. */
#ifndef CHAOS_SIM_DIAGNOSE_H
#define CHAOS_SIM_DIAGNOSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim_diagnosis {
    const char *trouble;
    bool failed;        /* the run itself, a healthy cluster that was called ill, or a trouble that was not named */
    char message[1000]; /* why */
    char sentence[300]; /* the first one that names it */
};

extern const size_t sim_trouble_count;
void sim_diagnose(uint64_t seed, size_t trouble, struct sim_diagnosis *out);

/* Nothing is wrong with them, for so long: they must be healthy in each second. As in a real day there is less to do from
 * hour to hour until it is night, and each hour an operator restarts a member, once a day one after the other. Only while
 * it is away, and its place taken, may that be said, and nothing else. */
void sim_diagnose_health(uint64_t seed, unsigned seconds, struct sim_diagnosis *out);

#endif
