/* /metrics on the client and the metrics ports: rows in Prometheus' text format, from whoever has some. A source is
 * registered once, before the ports open, and prints its rows at each request, in a turn of their own.
 *
 * Thread: the loop's. */
#ifndef GRPC_HTTP_METRICS_PAGE_H
#define GRPC_HTTP_METRICS_PAGE_H

#include "base/histogram.h"
#include "base/list.h"
#include "base/net/http1.h"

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

/* Of a metric with labels: its head once, then its rows. labels: `a="b",c="d"`, "" = none. */
void metrics_head(struct buffer *out, const char *name, const char *type, const char *help);
void metrics_row(struct buffer *out, const char *name, const char *labels, double value);
void metrics_histogram(struct buffer *out, const char *name, const char *labels, const struct histogram *histogram);

/* The value of a label that is not known beforehand, with what has a meaning there escaped; what is no ASCII too. */
void metrics_label(struct buffer *out, struct bytes value);

/* Metrics without labels, head and row. */
void metrics_counter(struct buffer *out, const char *name, const char *help, uint64_t value);
void metrics_gauge(struct buffer *out, const char *name, const char *help, double value);

#endif
