/* Records which client wrote each revision, for kedgectl history. It covers only the newest writes that this member
 * served. The records are in memory, so a restart loses them. */
#ifndef GRPC_SERVICE_OBSERVE_WRITE_ATTRIBUTION_H
#define GRPC_SERVICE_OBSERVE_WRITE_ATTRIBUTION_H

#include "grpc/call.h"

struct author {
    const char *user;    /* "" = authentication was off */
    const char *name;    /* common name of the verified certificate; "" = none */
    const char *address; /* "10.0.0.4:53122" */
    const char *agent;   /* "grpc-go/1.82.0" */
};

struct write_attribution;
struct write_attribution *write_attribution_new(uint64_t seed);
void write_attribution_free(struct write_attribution *authors);

/* Ascending revisions. */
void write_attribution_note(struct write_attribution *authors, int64_t revision, const struct call *call);
/* The call ends, and nobody knows yet what comes of its request; and then something has come of it. */
void write_attribution_doubt(struct write_attribution *authors, uint64_t request_id, const struct call *call);
void write_attribution_late(struct write_attribution *authors, uint64_t request_id, int64_t revision);

/* NULL: nobody who is still known. */
const struct author *write_attribution_find(const struct write_attribution *authors, int64_t revision);
#endif
