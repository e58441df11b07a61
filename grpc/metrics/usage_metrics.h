/* The kedge_prefix_* metrics: usage of the largest key prefixes. A scrape returns the values collected after the
 * previous scrape, so a scrape never waits, and nothing is collected without scrapes. */
#ifndef GRPC_METRICS_USAGE_METRICS_H
#define GRPC_METRICS_USAGE_METRICS_H

#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/observe/usage.h"

struct usage_metrics {
    struct metrics_source source;
    struct services *services;
    struct usage usage;
    struct arena arena;
    bool gathering;
    uint64_t gathered_ms;
    struct buffer rows; /* the formatted metrics */
};

void usage_metrics_init(struct usage_metrics *metrics, struct services *services, struct metrics_endpoint *page);
void usage_metrics_close(struct usage_metrics *metrics); /* before services_close */

#endif
