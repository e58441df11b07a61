/* Cancels a request at any stage, when its caller has gone. */
#include "core/core_impl.h"

void core_cancel(struct core *core, struct core_request *request)
{
    core->clock_ns = core_clock_ns(core);
    switch (request->state) {
    case REQUEST_NONE:
        return;
    case REQUEST_WAITING:
        core->stats.proposals_failed_total += request->kind != 0;
        propose_unqueue(request->waiting);
        propose_take(core, request->id);
        return;
    case REQUEST_PROPOSED:
        core->stats.proposals_failed_total += request->kind != 0;
        abandoned_add(core, request);
        propose_take(core, request->id);
        return;
    case REQUEST_PROMOTE:
        promote_cancel(core, request);
        return;
    case REQUEST_READING:
        read_cancel(core, request);
        return;
    default:
        break;
    }
    list_remove(&request->node);
    request->state = REQUEST_NONE;
}
