/* Write latency by stage. Every sixteenth write is sampled, and the most recent samples are kept.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_STAGES_H
#define GRPC_SERVICE_OBSERVE_STAGES_H

#include "grpc/call.h"

enum stage {
    STAGE_WAIT,   /* for requests before it */
    STAGE_LOG,    /* until it was in this member's own log; 0 if the others were quicker */
    STAGE_AGREE,  /* from there until a quorum had it */
    STAGE_APPLY,  /* until it was applied, and its answer made */
    STAGE_ANSWER, /* until the answer was out */
    STAGE_COUNT,
};
extern const char *const stage_names[STAGE_COUNT];

enum { STAGES_KEPT = 256 };

struct stages {
    uint32_t us[STAGE_COUNT][STAGES_KEPT]; /* rings */
    uint64_t count, seen;
};

/* A call is over. */
void stages_observe(struct stages *stages, const struct call *call);
/* So many percent of them took this in milliseconds, or less; 0 = nothing was written yet. */
double stages_ms(const struct stages *stages, enum stage stage, unsigned percent);

#endif
