/* The process's resource usage on /metrics: memory, CPU time and file descriptors. The names are those of the
 * Prometheus client library (metrics.tsv, group process).
 *
 * Thread: the event loop. */
#ifndef SERVER_PROCESS_PROCESS_METRICS_H
#define SERVER_PROCESS_PROCESS_METRICS_H

#include "grpc/metrics/metrics_endpoint.h"

struct process_metrics {
    struct metrics_source source;
    double started_s; /* Unix time */
};

void process_metrics_add(struct process_metrics *process, struct metrics_endpoint *page);

#endif
