/* Distributed tracing (beside.md "Tracing"). When a call that the client traces or that is randomly sampled ends, it
 * produces nested spans: the call, etcd's operation span ("put", with the key), and its stages (enum call_stage). No
 * work is done before the call ends, and an unsampled call costs only the sampling decision.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_TRACE_H
#define GRPC_SERVICE_OBSERVE_TRACE_H

#include "base/random.h"
#include "grpc/call.h"
#include "grpc/service/observe/trace_export.h"

struct trace {
    struct trace_export *to; /* NULL = nothing is traced */
    uint32_t per_million;    /* of the calls whose client says nothing about it */
    struct random random;
};

/* Who called: the header traceparent, as the W3C's Trace Context has it. */
struct trace_parent {
    uint8_t trace_id[16], span_id[8];
    bool sampled;
};
/* False if this is none. */
bool trace_parent_read(struct bytes header, struct trace_parent *out);

/* trace_export_finish. */
static inline bool trace_finish(struct trace *trace)
{
    return trace->to == NULL || trace_export_finish(trace->to);
}

void trace_call(struct trace *trace, const struct call *call, enum grpc_code code, struct bytes text);

#endif
