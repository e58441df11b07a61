/* The leader's side of POST /leases/batch: renews the leases that a follower forwarded together. */
#ifndef CORE_LEASE_BATCH_H
#define CORE_LEASE_BATCH_H

#include "core/core.h"

#define LEASE_BATCH_PATH "/leases/batch"
#define LEASE_BATCH_MAX 1024
#define LEASE_BATCH_RETRY (-1) /* in place of a TTL */

struct lease_batch {
    void (*done)(struct lease_batch *batch, struct bytes response); /* an encoded leasepb.LeaseBatchResponse */
    void *owner;
    struct arena *arena; /* holds the calls and the response; must live until done */

    /* private */
    struct core_lease_call *calls;
    int64_t *ttls;
    size_t count, waiting;
};

/* `request` is an encoded leasepb.LeaseBatchRequest. Returns 0 if done will be called in a later turn, ERR_MALFORMED
 * unless the request has 1 to LEASE_BATCH_MAX leases, or an error of core_lease_renew. */
int lease_batch_start(struct core *core, struct lease_batch *batch, struct bytes request);
/* Cancels the batch, so that done is not called. Has no effect on a batch that is zeroed or finished. */
void lease_batch_cancel(struct lease_batch *batch);

#endif
