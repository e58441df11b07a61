/* Records which client wrote each revision, for kedgectl history. It covers only the newest writes that this member
 * served. The records are in memory, so a restart loses them. */
#ifndef GRPC_SERVICE_OBSERVE_WRITE_ATTRIBUTION_H
#define GRPC_SERVICE_OBSERVE_WRITE_ATTRIBUTION_H

#include "grpc/call.h"

/* The texts are printable and at most ESCAPE_NAME bytes long. */
struct author {
    const char *user;    /* "" = authentication was off */
    const char *name;    /* common name of the verified certificate; "" = none */
    const char *address; /* "10.0.0.4:53122" */
    const char *agent;   /* "grpc-go/1.82.0" */
};

/* Like call_client_key, but of bounded length, for keys that are stored. */
void author_key(const struct call *call, struct buffer *out);

/* The author of the deletions that the expiry of a lease causes. */
extern const struct author AUTHOR_CLUSTER;

/* What is known about a request that was applied after its call had ended. */
struct late_write {
    const char *method;          /* NULL if the request was not recorded, or was evicted */
    const struct author *author; /* NULL likewise, or if the author was evicted by newer clients */
    bool forgotten;              /* a newer request has evicted it */
};

struct write_attribution;
struct write_attribution *write_attribution_new(uint64_t seed);
void write_attribution_free(struct write_attribution *authors);

/* Revisions must be noted in ascending order. */
void write_attribution_note(struct write_attribution *authors, int64_t revision, const struct call *call);
void write_attribution_expiry(struct write_attribution *authors, int64_t revision);
/* Notes the author of a request that may be applied after its call has ended. `method` must be a constant. */
void write_attribution_doubt(struct write_attribution *authors, uint64_t request_id, const struct call *call,
                             const char *method);
/* Records that a request from write_attribution_doubt created this revision, and returns what is known about it. */
struct late_write write_attribution_late(struct write_attribution *authors, uint64_t request_id, int64_t revision);

/* NULL if the revision was not noted, or its author is forgotten. */
const struct author *write_attribution_find(const struct write_attribution *authors, int64_t revision);
#endif
