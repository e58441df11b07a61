/* The histograms of the server on /metrics, under the names of metrics.tsv: how long it takes what the core, its threads
 * and the services do. Its figures are in server_metrics.h.
 *
 * Thread: the loop's. */
#ifndef SERVER_REPORT_TIME_METRICS_H
#define SERVER_REPORT_TIME_METRICS_H

#include "server/report/server_metrics.h"

void time_metrics_print(const struct server_metrics *metrics, struct buffer *out);

#endif
