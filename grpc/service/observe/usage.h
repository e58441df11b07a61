/* Size, write and read statistics per key prefix, collected incrementally for kedgepb.Insight and the metrics. */
#ifndef GRPC_SERVICE_OBSERVE_USAGE_H
#define GRPC_SERVICE_OBSERVE_USAGE_H

#include "base/containers/keymap.h"
#include "grpc/insight.pb-c.h"
#include "grpc/service/services.h"

struct usage_group; /* starts with its Kedgepb__UsageGroup */

struct usage {
    struct services *services;
    struct arena *arena; /* holds the groups and their names */
    struct bytes prefix; /* must stay valid until `done` */
    unsigned depth;      /* see kv_usage_begin */
    bool live_only;      /* no history, so that deleted groups do not count against USAGE_GROUPS_MAX */
    /* Called when the walk ends. If too_many is true, the groups are incomplete. It may free the struct. */
    void (*done)(struct usage *usage, bool too_many);

    Kedgepb__UsageGroup **groups; /* the result */
    size_t count;
    Kedgepb__UsageGroup all;

    /* private */
    size_t capacity;
    struct service_task task;
    struct kv_usage walk;
    struct keymap by_name;
};

#define USAGE_GROUPS_MAX 100000

void usage_begin(struct usage *usage);  /* set the first six fields and zero the rest first */
void usage_cancel(struct usage *usage); /* no effect after done */
/* Sorts in descending order. Groups whose keys were all deleted are dropped, unless the order is WRITES or STORED. */
void usage_sort(struct usage *usage, Kedgepb__UsageRequest__Order order);

#endif
