/* Prints metrics in the Prometheus text format. */
#ifndef GRPC_METRICS_METRICS_FORMAT_H
#define GRPC_METRICS_METRICS_FORMAT_H

#include "base/bytes.h"
#include "base/containers/histogram.h"

/* For a metric with labels: call metrics_head once, then metrics_row for each sample. labels is `a="b",c="d"`, or ""
 * for none. Label values that come from clients must go through escape_label. */
void metrics_head(struct buffer *out, const char *name, const char *type, const char *help);
void metrics_row(struct buffer *out, const char *name, const char *labels, double value);
void metrics_histogram(struct buffer *out, const char *name, const char *labels, const struct histogram *histogram);

/* These print a whole metric without labels: its HELP and TYPE lines and its sample. */
void metrics_counter(struct buffer *out, const char *name, const char *help, uint64_t value);
void metrics_gauge(struct buffer *out, const char *name, const char *help, double value);

#endif
