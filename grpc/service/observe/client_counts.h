/* Counters of client requests and their results, for the metrics that etcd has in addition to gRPC's
 * (grpc/call_counts.h).
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_CLIENT_COUNTS_H
#define GRPC_SERVICE_OBSERVE_CLIENT_COUNTS_H

#include "core/times.h"
#include "grpc/call.h"
#include "grpc/gateway_clients.h"

/* The number of client-api-version values that get their own metrics. Clients can send any string, so further values
 * count as "unknown". */
#define CLIENT_VERSIONS 16

struct client_counts {
    struct client_version {
        char name[32];
        uint64_t unary, streams;
    } versions[CLIENT_VERSIONS];                /* the first is "unknown" */
    uint64_t watches_failed, keepalives_failed; /* streams that failed because of the client's input */
    struct histogram events, per_event,
        other_out; /* time to send watch output: per batch, per event, and without events */
    struct gateway_clients json_clients;
};

void client_counts_init(struct client_counts *counts);
/* Counts a new call. version.data is NULL if the client sent no version. */
void client_counts_begin(struct client_counts *counts, const struct call *call, struct bytes version);
/* Counts a finished call. The durations of ranges go into `times`, next to those of the core's own requests. */
void client_counts_end(struct client_counts *counts, struct core_times *times, const struct call *call,
                       enum grpc_code code);
/* Records the duration of a read-only txn. `error` is 0 on success. */
void client_counts_read_txn(struct core_times *times, const struct call *call, int error);
/* Records the time taken to send a watch stream's output, which contained `events` events (possibly 0). */
void client_counts_sent(struct client_counts *counts, uint64_t events, uint64_t took_ns);

#endif
