/* Size, write and read statistics per key prefix, collected incrementally for kedgepb.Insight and the metrics. */
#ifndef GRPC_SERVICE_OBSERVE_USAGE_H
#define GRPC_SERVICE_OBSERVE_USAGE_H

#include "base/containers/keymap.h"
#include "grpc/insight.pb-c.h"
#include "grpc/service/services.h"

struct usage_group; /* its message is first */

struct usage {
    struct services *services;
    struct arena *arena; /* groups and their names lie there; it must outlive them */
    struct bytes prefix; /* lives until done */
    unsigned depth;      /* as kv_usage_begin has it */
    /* All are there; or too_many, and then they are of no use. May free the usage. */
    void (*done)(struct usage *usage, bool too_many);

    Kedgepb__UsageGroup **groups; /* out */
    size_t count;
    Kedgepb__UsageGroup all;

    /* private */
    size_t capacity;
    struct service_task task;
    struct kv_usage walk;
    struct keymap by_name;
};

#define USAGE_GROUPS_MAX 100000

void usage_begin(struct usage *usage);  /* with the first five fields set, the rest zeroed */
void usage_cancel(struct usage *usage); /* no effect after done */
/* The largest first. Groups whose keys were all deleted are kept only in the order by writes. */
void usage_sort(struct usage *usage, Kedgepb__UsageRequest__Order order);

#endif
