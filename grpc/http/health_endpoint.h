/* /health, /livez and /readyz (http.tsv; grpc.md "Other HTTP"). */
#ifndef GRPC_HTTP_HEALTH_ENDPOINT_H
#define GRPC_HTTP_HEALTH_ENDPOINT_H

#include "base/net/http/http1.h"
#include "core/core.h"
#include "grpc/metrics/metrics_endpoint.h"

/* Checks that need a linearizable read respond in a later event loop iteration, within 5 s. They fail at once
 * with start_refusal, unless that is 0 (services.start_refusal). */
void health_endpoint(struct core *core, int start_refusal, struct http1_request *request);

/* Adds the results of the process's health checks to /metrics. `source` must outlive `page`. */
void health_metrics_add(struct metrics_source *source, struct metrics_endpoint *page);

#endif
