/* Counters of client requests and their results, for the metrics that etcd has in addition to gRPC's
 * (grpc/call_counts.h).
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_CLIENT_COUNTS_H
#define GRPC_SERVICE_OBSERVE_CLIENT_COUNTS_H

#include "core/times.h"
#include "grpc/call.h"
#include "grpc/gateway_clients.h"

/* Clients say by metadata which version they have. That is any text, and each has a row: what comes after so many
 * others counts as unknown. */
#define CLIENT_VERSIONS 16

struct client_counts {
    struct client_version {
        char name[32];
        uint64_t unary, streams;
    } versions[CLIENT_VERSIONS];                /* the first is "unknown" */
    uint64_t watches_failed, keepalives_failed; /* streams that ended for what the client had sent */
    struct histogram events, per_event,
        other_out; /* how long it took to send what a watch stream had; without events */
    struct gateway_clients json_clients;
};

void client_counts_init(struct client_counts *counts);
/* A call begins. version: data NULL = it has not said any. */
void client_counts_begin(struct client_counts *counts, const struct call *call, struct bytes version);
/* A call is over. Reads go into times, where the core's own requests are. */
void client_counts_end(struct client_counts *counts, struct core_times *times, const struct call *call,
                       enum grpc_code code);
/* A txn that only reads was answered with this error, or 0. */
void client_counts_read_txn(struct core_times *times, const struct call *call, int error);
/* A watch stream was given so many events, or other answers. */
void client_counts_sent(struct client_counts *counts, uint64_t events, uint64_t took_ns);

#endif
