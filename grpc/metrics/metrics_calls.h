/* The grpc_server_* metrics: calls and messages per method (metrics.tsv, beside.md "gRPC rows").
 *
 * Thread: event loop only. */
#ifndef GRPC_METRICS_METRICS_CALLS_H
#define GRPC_METRICS_METRICS_CALLS_H

#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/server.h"

struct metrics_calls {
    struct metrics_source source;
    const struct server *server;
    bool extensive; /* --metrics=extensive: also report call durations */
};

void metrics_calls_add(struct metrics_calls *calls, struct metrics_endpoint *page);

#endif
