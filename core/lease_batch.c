/* Renews each lease of a forwarded batch as for a local client, and responds once all have a result. */
#include "core/lease_batch.h"

#include "base/error.h"
#include "base/pb/pb.h"
#include "kv/lease.pb-c.h"

static void renewed(struct core_lease_call *call, int error)
{
    struct lease_batch *batch = call->owner;
    batch->ttls[call - batch->calls] = error == 0 ? call->ttl_s : error == ERR_LEASE_NOT_FOUND ? 0 : LEASE_BATCH_RETRY;
    if (--batch->waiting == 0) {
        Leasepb__LeaseBatchResponse response = LEASEPB__LEASE_BATCH_RESPONSE__INIT;
        response.ttls = batch->ttls;
        response.n_ttls = batch->count;
        batch->done(batch, pb_pack(&response.base, batch->arena));
    }
}

int lease_batch_start(struct core *core, struct lease_batch *batch, struct bytes request)
{
    const Leasepb__LeaseBatchRequest *leases = (const Leasepb__LeaseBatchRequest *)pb_unpack(
        &leasepb__lease_batch_request__descriptor, request, batch->arena, NULL);
    if (leases == NULL || leases->n_ids == 0 || leases->n_ids > LEASE_BATCH_MAX) {
        return ERR_MALFORMED;
    }
    batch->count = batch->waiting = leases->n_ids;
    batch->calls = arena_zalloc(batch->arena, batch->count * sizeof *batch->calls);
    batch->ttls = arena_alloc(batch->arena, batch->count * sizeof *batch->ttls);
    for (size_t i = 0; i < batch->count; i++) {
        batch->calls[i] = (struct core_lease_call){.done = renewed, .owner = batch, .id = leases->ids[i]};
        int error = core_lease_renew_passed_on(core, &batch->calls[i]);
        if (error != 0) {
            lease_batch_cancel(batch);
            return error;
        }
    }
    return 0;
}

void lease_batch_cancel(struct lease_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        core_lease_cancel(&batch->calls[i]);
    }
}
