/* Updates the per-method call counters. */
#include "grpc/call_counts.h"

void call_count_started(struct call *call, struct call_counts *counts)
{
    call->counts = counts;
    if (counts != NULL) {
        counts->started++;
    }
}

void call_count_received(const struct call *call, size_t bytes)
{
    if (call->counts != NULL) {
        call->counts->received++;
        call->counts->received_bytes += bytes;
    }
}

void call_count_sent(const struct call *call, size_t messages, size_t bytes)
{
    if (call->counts != NULL) {
        call->counts->sent += messages;
        call->counts->sent_bytes += bytes;
    }
}

void call_count_over(const struct call *call, enum grpc_code code, uint64_t now_ns)
{
    struct call_counts *counts = call->counts;
    if (counts != NULL && (size_t)code < CALL_CODES) {
        counts->handled[code]++;
        histogram_observe(&counts->took, now_ns - call->stage_ns[CALL_RECEIVED]);
    }
}
