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
    uint32_t per_million;    /* sampling rate for calls without a traceparent header */
    struct random random;
};

/* The caller's context from the traceparent header (W3C Trace Context). */
struct trace_parent {
    uint8_t trace_id[16], span_id[8];
    bool sampled;
};
/* Returns false if the header is not a valid traceparent. */
bool trace_parent_read(struct bytes header, struct trace_parent *out);

/* Like trace_export_finish, and returns true if tracing is disabled. */
static inline bool trace_finish(struct trace *trace)
{
    return trace->to == NULL || trace_export_finish(trace->to);
}

void trace_call(struct trace *trace, const struct call *call, enum grpc_code code, struct bytes text);

#endif
