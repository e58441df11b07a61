/* Distributed tracing (beside.md "Tracing"): a call that its client traces, or that is drawn by lot, becomes spans when it
 * is over: the call, in it what etcd names ("put", with the key), and in that its stages (enum call_stage). Until then
 * nothing is done for it, and for a call that is not sampled nothing but to find that out.
 *
 * Thread: the loop's. */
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
