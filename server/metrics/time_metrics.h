/* Latency histograms of the core, its threads and the services on /metrics, named as in metrics.tsv. Counters and
 * gauges are in server_metrics.h.
 *
 * Thread: the event loop. */
#ifndef SERVER_METRICS_TIME_METRICS_H
#define SERVER_METRICS_TIME_METRICS_H

#include "server/metrics/server_metrics.h"

void time_metrics_print(const struct server_metrics *metrics, struct buffer *out);

#endif
