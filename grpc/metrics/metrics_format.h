/* Prints metrics in the Prometheus text format. */
#ifndef GRPC_METRICS_METRICS_FORMAT_H
#define GRPC_METRICS_METRICS_FORMAT_H

#include "base/bytes.h"
#include "base/containers/histogram.h"

/* Of a metric with labels: its head once, then its rows. labels: `a="b",c="d"`, "" = none. A value that
 * comes from a caller goes through escape_label. */
void metrics_head(struct buffer *out, const char *name, const char *type, const char *help);
void metrics_row(struct buffer *out, const char *name, const char *labels, double value);
void metrics_histogram(struct buffer *out, const char *name, const char *labels, const struct histogram *histogram);

/* Metrics without labels, head and row. */
void metrics_counter(struct buffer *out, const char *name, const char *help, uint64_t value);
void metrics_gauge(struct buffer *out, const char *name, const char *help, double value);

#endif
