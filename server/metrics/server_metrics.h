/* The server's etcd_* metrics, named as in metrics.tsv (beside.md "Metrics" says when each one changes). Add new
 * server metrics here. gRPC metrics are in grpc/metrics/metrics_calls.h, process metrics in process_metrics.h, and
 * latency histograms in time_metrics.h.
 *
 * Thread: the event loop. */
#ifndef SERVER_METRICS_SERVER_METRICS_H
#define SERVER_METRICS_SERVER_METRICS_H

#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/services.h"
#include "server/cluster/peers.h"
#include "server/log/log_events.h"

struct server_metrics {
    struct metrics_source source;
    const struct member *member;
    const struct peers *peers;
    const struct log_events *events;
    const struct services *services;
};

/* Call after member_start and peers_start. */
void server_metrics_add(struct server_metrics *metrics, struct metrics_endpoint *page);

#endif
