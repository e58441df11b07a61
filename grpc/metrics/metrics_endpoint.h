/* /metrics on the client and metrics ports. Each source of metrics is registered once, before the ports open. On
 * every scrape it prints its metrics (metrics_format.h) in a loop iteration of its own.
 *
 * Thread: event loop only. */
#ifndef GRPC_METRICS_METRICS_ENDPOINT_H
#define GRPC_METRICS_METRICS_ENDPOINT_H

#include "base/containers/list.h"
#include "base/net/http/http1.h"
#include "grpc/metrics/metrics_format.h"

struct metrics_source {
    struct list node;
    void (*print)(struct metrics_source *source, struct buffer *out);
    bool names_keys; /* its metrics reveal key prefixes or clients, so only authorized callers get them */
};

/* Set it up with metrics_endpoint_init. */
struct metrics_endpoint {
    struct list sources;
    uint64_t served;
    size_t longest; /* size of the longest response so far */
};

void metrics_endpoint_init(struct metrics_endpoint *page);
void metrics_endpoint_add(struct metrics_endpoint *page, struct metrics_source *source);
/* Responds in a later event loop iteration. names_keys: whether the caller may see key prefixes. */
void metrics_endpoint(struct metrics_endpoint *page, struct http1_request *request, bool names_keys);

#endif
