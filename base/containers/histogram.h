/* Latency histograms with Prometheus-style buckets. Any thread may record or read. */
#ifndef BASE_CONTAINERS_HISTOGRAM_H
#define BASE_CONTAINERS_HISTOGRAM_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_BUCKETS 24

/* Upper bounds: the first, and each the double of the one before; or a table. */
struct histogram_scale {
    uint64_t first;
    size_t count; /* at most HISTOGRAM_BUCKETS; what is more has a bucket of its own */
    const uint64_t *bounds;
    uint64_t one; /* what a page shows as 1; 0 = 1e9: nanoseconds are observed, seconds shown */
};
extern const struct histogram_scale HISTOGRAM_DISK;     /* 1 ms to 8 s */
extern const struct histogram_scale HISTOGRAM_QUICK;    /* 0.1 ms to 3 s */
extern const struct histogram_scale HISTOGRAM_WORK;     /* 0.1 ms to 52 s */
extern const struct histogram_scale HISTOGRAM_SLOW;     /* 0.1 s to 7 min */
extern const struct histogram_scale HISTOGRAM_SNAPSHOT; /* 0.1 s to 51 s */
extern const struct histogram_scale HISTOGRAM_CALLS;    /* 5 ms to 10 s, as gRPC's middleware has them */
uint64_t histogram_bound(const struct histogram_scale *scale, size_t bucket);

struct histogram {
    const struct histogram_scale *scale; /* set by the owner; the rest begins at zero */
    _Atomic uint64_t buckets[HISTOGRAM_BUCKETS + 1], sum;
};
void histogram_observe(struct histogram *histogram, uint64_t value);
uint64_t histogram_count(const struct histogram *histogram);

#endif
