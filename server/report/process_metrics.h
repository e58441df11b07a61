/* What this process has of the machine, on /metrics: memory, time, descriptors, under the names that Prometheus' own client
 * uses (metrics.tsv, group process).
 *
 * Thread: the loop's. */
#ifndef SERVER_REPORT_PROCESS_METRICS_H
#define SERVER_REPORT_PROCESS_METRICS_H

#include "grpc/metrics/metrics_endpoint.h"

struct process_metrics {
    struct metrics_source source;
    double started_s; /* since 1970 */
};

void process_metrics_add(struct process_metrics *process, struct metrics_endpoint *page);

#endif
