/* Prints counters, gauges and histograms for Prometheus. */
#include "grpc/metrics/metrics_format.h"

#include <inttypes.h>

void metrics_head(struct buffer *out, const char *name, const char *type, const char *help)
{
    buffer_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

/* A scrape has thousands of lines, so they are built without printf. */
static void put(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

/* Avoids printf for integers and for values that nine decimals represent exactly, which covers nearly all values. */
static void put_number(struct buffer *out, double value)
{
    char digits[32], *end = digits + sizeof digits, *at = end;
    uint64_t nanos = value >= 0 && value < 9e6 ? (uint64_t)(value * 1e9 + 0.5) : 0;
    uint64_t whole = value >= 0 && value < 1e15 ? (uint64_t)value : 0;
    if (value != (double)whole) {
        if (value != (double)nanos / 1e9) {
            buffer_printf(out, "%.15g", value);
            return;
        }
        unsigned decimals = 9;
        for (; nanos % 10 == 0; nanos /= 10) {
            decimals--;
        }
        for (; decimals > 0; nanos /= 10, decimals--) {
            *--at = (char)('0' + nanos % 10);
        }
        *--at = '.';
        whole = nanos;
    }
    do {
        *--at = (char)('0' + whole % 10);
        whole /= 10;
    } while (whole > 0);
    buffer_append(out, at, (size_t)(end - at));
}

/* `suffix` is appended to the name, for example "_sum" for a histogram. */
static void put_row(struct buffer *out, const char *name, const char *suffix, const char *labels, double value)
{
    put(out, name);
    put(out, suffix);
    if (*labels != '\0') {
        put(out, "{");
        put(out, labels);
        put(out, "}");
    }
    put(out, " ");
    put_number(out, value);
    put(out, "\n");
}

void metrics_row(struct buffer *out, const char *name, const char *labels, double value)
{
    put_row(out, name, "", labels, value);
}

static void put_bucket(struct buffer *out, const char *name, const char *labels, double bound, uint64_t count)
{
    put(out, name);
    put(out, "_bucket{");
    put(out, labels);
    put(out, *labels == '\0' ? "le=\"" : ",le=\"");
    if (bound >= 1e6) { /* the bound is a label value, so it must match Go's format exactly */
        buffer_printf(out, "%.6e", bound);
    } else if (bound > 0) {
        put_number(out, bound);
    } else {
        put(out, "+Inf");
    }
    put(out, "\"} ");
    put_number(out, (double)count);
    put(out, "\n");
}

void metrics_histogram(struct buffer *out, const char *name, const char *labels, const struct histogram *h)
{
    uint64_t sum = atomic_load_explicit(&h->sum, memory_order_relaxed), count = 0;
    double one = h->scale->one == 0 ? 1e9 : (double)h->scale->one;
    for (size_t i = 0; i <= h->scale->count; i++) {
        double bound = i < h->scale->count ? (double)histogram_bound(h->scale, i) / one : 0;
        count += atomic_load_explicit(&h->buckets[i], memory_order_relaxed);
        put_bucket(out, name, labels, bound, count);
    }
    put_row(out, name, "_sum", labels, (double)sum / one);
    put_row(out, name, "_count", labels, (double)count);
}

void metrics_counter(struct buffer *out, const char *name, const char *help, uint64_t value)
{
    metrics_head(out, name, "counter", help);
    buffer_printf(out, "%s %" PRIu64 "\n", name, value);
}

void metrics_gauge(struct buffer *out, const char *name, const char *help, double value)
{
    metrics_head(out, name, "gauge", help);
    buffer_printf(out, "%s %.15g\n", name, value);
}
