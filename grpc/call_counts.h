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
    uint64_t started, received, sent;    /* calls started; messages received and sent */
    uint64_t received_bytes, sent_bytes; /* total size of those messages */
    uint64_t handled[CALL_CODES];        /* finished calls, by gRPC status code */
    struct histogram took;               /* time from a call's headers to its end */
};

/* These functions do nothing for a call without counters, such as an in-process call. */
void call_count_started(struct call *call, struct call_counts *counts);
void call_count_received(const struct call *call, size_t bytes);
void call_count_sent(const struct call *call, size_t messages, size_t bytes);
void call_count_over(const struct call *call, enum grpc_code code, uint64_t now_ns);

#endif
