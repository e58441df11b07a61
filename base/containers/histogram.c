/* Prometheus-style latency histograms. */
#include "base/containers/histogram.h"

#define MS ((uint64_t)1000000)

static const uint64_t call_bounds_ns[] = {5 * MS,   10 * MS,   25 * MS,   50 * MS,   100 * MS,  250 * MS,
                                          500 * MS, 1000 * MS, 2500 * MS, 5000 * MS, 10000 * MS};

const struct histogram_scale HISTOGRAM_DISK = {.first = MS, .count = 14};
const struct histogram_scale HISTOGRAM_QUICK = {.first = MS / 10, .count = 16};
const struct histogram_scale HISTOGRAM_WORK = {.first = MS / 10, .count = 20};
const struct histogram_scale HISTOGRAM_SLOW = {.first = 100 * MS, .count = 13};
const struct histogram_scale HISTOGRAM_SNAPSHOT = {.first = 100 * MS, .count = 10};
const struct histogram_scale HISTOGRAM_CALLS = {.count = sizeof call_bounds_ns / sizeof call_bounds_ns[0],
                                                .bounds = call_bounds_ns};

uint64_t histogram_bound(const struct histogram_scale *scale, size_t bucket)
{
    return scale->bounds != NULL ? scale->bounds[bucket] : scale->first << bucket;
}

void histogram_observe(struct histogram *h, uint64_t value)
{
    size_t bucket = 0;
    while (bucket < h->scale->count && value > histogram_bound(h->scale, bucket)) {
        bucket++;
    }
    atomic_fetch_add_explicit(&h->buckets[bucket], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum, value, memory_order_relaxed);
}

uint64_t histogram_count(const struct histogram *h)
{
    uint64_t count = 0;
    for (size_t i = 0; i <= h->scale->count; i++) {
        count += atomic_load_explicit(&h->buckets[i], memory_order_relaxed);
    }
    return count;
}
