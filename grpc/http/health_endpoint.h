/* /health, /livez and /readyz (http.tsv; grpc.md "Other HTTP"). */
#ifndef GRPC_HTTP_HEALTH_ENDPOINT_H
#define GRPC_HTTP_HEALTH_ENDPOINT_H

#include "base/net/http/http1.h"
#include "core/core.h"
#include "grpc/metrics/metrics_endpoint.h"

/* Checks that need a linearizable read respond in a later event loop iteration, within 5 s. */
void health_endpoint(struct core *core, struct http1_request *request);

/* Adds the results of the process's health checks to /metrics. `source` must outlive `page`. */
void health_metrics_add(struct metrics_source *source, struct metrics_endpoint *page);

#endif
