/* The load generator of check kubernetes: the requests that the API servers of a cluster of N nodes send to their store.
 * It is an open loop. Requests are due at fixed times, whatever the store does, and latency counts from then. */
#ifndef CMD_KEDGECTL_CHECK_KUBE_H
#define CMD_KEDGECTL_CHECK_KUBE_H

#include "cmd/common/session.h"

#define KUBE_MS UINT64_C(1000000)
#define KUBE_SECOND (1000 * KUBE_MS)
#define KUBE_MAX_API_SERVERS 15

struct kube_options {
    const char *prefix;
    unsigned nodes, api_servers, pods_per_node;
    unsigned pod_churn; /* pod lifecycles per second for every 1,000 nodes */
    bool dialect_138;
    bool list_storm, join_storm;
    uint64_t duration_ns;
    uint64_t compact_ns; /* 0 = never */
};

/* Durations, in buckets that are 1% wide. */
#define KUBE_BUCKETS 2000
struct kube_latency {
    uint64_t buckets[KUBE_BUCKETS], count, max_ns;
};
void kube_latency_add(struct kube_latency *l, uint64_t ns);
double kube_latency_ms(const struct kube_latency *l, double quantile); /* 0 without samples */

struct kube_result {
    struct kube_latency write, watch_lag, list;
    struct kube_latency get, consistent_list; /* of the controller, which reads one quiet resource often */
    struct kube_latency pod_get;              /* before a pod's status is patched, or the pod is deleted */
    struct kube_latency read;                 /* consistent lists that are scattered over the resources */
    struct kube_latency dispatch;             /* how late the generator itself noticed that a request was due */
    double seconds, generator_cpu;            /* CPU as a share of one core */
    uint64_t writes, bytes, conflicts, compactions, listed_keys, errors;
    uint64_t events, missed, out_of_order, watches_cancelled, reconnects;
    char first_error[256];
    const char *stopped; /* why the load ended early; NULL if it did not */
    bool overloaded;     /* the reason is that the store fell too far behind */
};

/* Creates the objects, runs the load, waits for the requests in flight and revokes its leases. The caller deletes the
 * keys. Progress goes to standard error. */
void kube_run(struct session *s, const struct kube_options *options, struct kube_result *out);

#endif
