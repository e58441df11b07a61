/* The latency histogram of check kubernetes (see kube.h). */
#include "cmd/kedgectl/check/kube.h"
#include <math.h>

#define GROWTH 1.01

void kube_latency_add(struct kube_latency *l, uint64_t ns)
{
    size_t bucket = ns <= 1000 ? 0 : (size_t)(log((double)ns / 1000) / log(GROWTH));
    l->buckets[bucket < KUBE_BUCKETS ? bucket : KUBE_BUCKETS - 1]++;
    l->count++;
    l->max_ns = ns > l->max_ns ? ns : l->max_ns;
}

double kube_latency_ms(const struct kube_latency *l, double quantile)
{
    uint64_t wanted = (uint64_t)ceil((double)l->count * quantile), seen = 0;
    double max_ms = (double)l->max_ns / 1e6;
    for (size_t i = 0; i + 1 < KUBE_BUCKETS; i++) {
        seen += l->buckets[i];
        if (seen >= wanted) {
            return fmin(pow(GROWTH, (double)i + 1) / 1000, max_ms);
        }
    }
    return max_ms;
}
