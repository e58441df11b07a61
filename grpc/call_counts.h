/* Per-method call counters, stored with the method's route (grpc/routes.h). Transports update them, and /metrics
 * reads them.
 *
 * Thread: event loop only. */
#ifndef GRPC_CALL_COUNTS_H
#define GRPC_CALL_COUNTS_H

#include "base/containers/histogram.h"
#include "grpc/call.h"

#define CALL_CODES 17

struct call_counts {
    uint64_t started, received, sent;    /* calls; messages */
    uint64_t received_bytes, sent_bytes; /* of these messages */
    uint64_t handled[CALL_CODES];        /* calls that are over, by their gRPC code */
    struct histogram took;               /* from a call's headers to its end */
};

/* Each does nothing for a call without counts: one inside the process. */
void call_count_started(struct call *call, struct call_counts *counts);
void call_count_received(const struct call *call, size_t bytes);
void call_count_sent(const struct call *call, size_t messages, size_t bytes);
void call_count_over(const struct call *call, enum grpc_code code, uint64_t now_ns);

#endif
