/* Turns the members' Usage responses into the cluster's figures. Every member applies every write, so sizes and writes
 * come from one member. Each read is served by one member, so reads are summed. */
#ifndef CMD_KEDGECTL_STATUS_TOP_USAGE_H
#define CMD_KEDGECTL_STATUS_TOP_USAGE_H

#include "cmd/kedgectl/status/top.h"
#include "grpc/insight.pb-c.h"

struct top_rate {
    enum { TOP_UNKNOWN, TOP_PARTIAL, TOP_COMPLETE } extent;
    double per_s, bytes_per_s;
};

/* Merges the sample's parts, of which there is at least one. The result is in the sample's arena. */
Kedgepb__UsageResponse *top_usage_merge(struct top_answer *answer, Kedgepb__UsageRequest__Order order);
/* A group's rates between two samples; NULL = those of all groups together. */
struct top_rate top_usage_writes(const struct top_answer *now, const struct top_answer *before,
                                 const Kedgepb__UsageGroup *group);
struct top_rate top_usage_reads(const struct top_answer *now, const struct top_answer *before,
                                const Kedgepb__UsageGroup *group);

#endif
