/* Write latency by stage. Every sixteenth write is sampled, and the most recent samples are kept.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_STAGES_H
#define GRPC_SERVICE_OBSERVE_STAGES_H

#include "grpc/call.h"

enum stage {
    STAGE_WAIT,   /* waiting for earlier requests */
    STAGE_LOG,    /* writing to the local WAL; 0 if the other members formed a quorum first */
    STAGE_AGREE,  /* from then until a quorum has the entry */
    STAGE_APPLY,  /* applying the entry and building the response */
    STAGE_ANSWER, /* sending the response */
    STAGE_COUNT,
};
extern const char *const stage_names[STAGE_COUNT];

enum { STAGES_KEPT = 256 };

struct stages {
    uint32_t us[STAGE_COUNT][STAGES_KEPT]; /* one ring buffer of samples per stage */
    uint64_t count, seen;
};

/* Call it for every finished call. */
void stages_observe(struct stages *stages, const struct call *call);
/* The given percentile of the stage's duration, in milliseconds. Returns 0 if there are no samples yet. */
double stages_ms(const struct stages *stages, enum stage stage, unsigned percent);

#endif
