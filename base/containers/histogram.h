/* Latency histograms with Prometheus-style buckets. Any thread may record or read. */
#ifndef BASE_CONTAINERS_HISTOGRAM_H
#define BASE_CONTAINERS_HISTOGRAM_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_BUCKETS 24

/* The buckets' upper bounds: the table `bounds` or, if that is NULL, `first` doubled for each further bucket. */
struct histogram_scale {
    uint64_t first;
    size_t count; /* at most HISTOGRAM_BUCKETS; larger values go into one extra bucket */
    const uint64_t *bounds;
    uint64_t one; /* the value that /metrics shows as 1; 0 = 1e9, which shows nanoseconds as seconds */
};
extern const struct histogram_scale HISTOGRAM_DISK;     /* 1 ms to 8 s */
extern const struct histogram_scale HISTOGRAM_QUICK;    /* 0.1 ms to 3 s */
extern const struct histogram_scale HISTOGRAM_WORK;     /* 0.1 ms to 52 s */
extern const struct histogram_scale HISTOGRAM_SLOW;     /* 0.1 s to 7 min */
extern const struct histogram_scale HISTOGRAM_SNAPSHOT; /* 0.1 s to 51 s */
extern const struct histogram_scale HISTOGRAM_CALLS;    /* 5 ms to 10 s, as in gRPC's middleware */
uint64_t histogram_bound(const struct histogram_scale *scale, size_t bucket);

struct histogram {
    const struct histogram_scale *scale; /* set by the owner; the other fields start at zero */
    _Atomic uint64_t buckets[HISTOGRAM_BUCKETS + 1], sum;
};
void histogram_observe(struct histogram *histogram, uint64_t value);
uint64_t histogram_count(const struct histogram *histogram);

#endif
