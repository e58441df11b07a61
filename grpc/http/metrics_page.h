/* /metrics on the client and the metrics ports: rows (metrics_rows.h) from whoever has some. A source is
 * registered once, before the ports open, and prints its rows at each request, in a turn of their own.
 *
 * Thread: the loop's. */
#ifndef GRPC_HTTP_METRICS_PAGE_H
#define GRPC_HTTP_METRICS_PAGE_H

#include "base/list.h"
#include "base/net/http1.h"
#include "grpc/http/metrics_rows.h"

struct metrics_source {
    struct list node;
    void (*print)(struct metrics_source *source, struct buffer *out);
    bool names_keys; /* its rows tell how keys begin, which is not for everybody */
};

/* Zeroed = none yet. */
struct metrics_page {
    struct list sources;
    uint64_t served;
    size_t longest; /* of those that were served */
};

void metrics_page_init(struct metrics_page *page);
void metrics_page_add(struct metrics_page *page, struct metrics_source *source);
/* Answers, some turns later. names_keys: may whoever asks see how keys begin? */
void metrics_page(struct metrics_page *page, struct http1_request *request, bool names_keys);

#endif
