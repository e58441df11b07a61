/* etcd_…: what the server knows of itself, under the names of metrics.tsv (moments: beside.md "Metrics"). The place where
 * a metric of the server is added; calls have grpc/metrics/metrics_calls.h, the process has
 * process_metrics.h, and how long things took is in time_metrics.h.
 *
 * Thread: the loop's. */
#ifndef SERVER_REPORT_SERVER_METRICS_H
#define SERVER_REPORT_SERVER_METRICS_H

#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/services.h"
#include "server/cluster/peers.h"
#include "server/report/log_events.h"

struct server_metrics {
    struct metrics_source source;
    const struct member *member;
    const struct peers *peers;
    const struct log_events *news;
    const struct services *services;
};

/* member and peers have started. */
void server_metrics_add(struct server_metrics *metrics, struct metrics_endpoint *page);

#endif
