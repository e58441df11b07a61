/* Merges the members' usage, and computes rates. Only counters of the same process are ever subtracted. */
#include "cmd/kedgectl/status/top_usage.h"

#include <stdlib.h>

static const Kedgepb__UsageResponse *usage_of(const struct top_part *part)
{
    return (const Kedgepb__UsageResponse *)part->message;
}

static struct bytes name_of(const Kedgepb__UsageGroup *group)
{
    return bytes_of(group->name.data, group->name.len);
}

static const Kedgepb__UsageGroup *find(const Kedgepb__UsageResponse *r, const Kedgepb__UsageGroup *wanted)
{
    if (wanted == NULL) {
        return r->all;
    }
    for (size_t i = 0; i < r->n_groups; i++) {
        if (bytes_equal(name_of(r->groups[i]), name_of(wanted))) {
            return r->groups[i];
        }
    }
    return NULL;
}

/* --- totals ------------------------------------------------------------------------------------------------------- */

/* Older releases report less, so they are the second choice. */
static bool is_better_source(const Kedgepb__UsageResponse *a, const Kedgepb__UsageResponse *b)
{
    const bool a_current = a->counters != NULL && !a->counters->behind;
    const bool b_current = b->counters != NULL && !b->counters->behind;
    return a_current != b_current ? a_current : a->header->revision > b->header->revision;
}

/* The writes are those of the member that has counted the most. */
static Kedgepb__UsageGroup *merge_group(struct top_answer *answer, const Kedgepb__UsageResponse *source,
                                        const Kedgepb__UsageGroup *group)
{
    Kedgepb__UsageGroup *merged = arena_alloc(&answer->arena, sizeof *merged);
    *merged = group == NULL ? *source->all : *group;
    for (size_t i = 0; i < answer->part_count; i++) {
        const Kedgepb__UsageResponse *r = usage_of(&answer->parts[i]);
        const Kedgepb__UsageGroup *other = r == source || !merged->counted ? NULL : find(r, group);
        if (other == NULL) {
            continue;
        }
        merged->reads += other->reads;
        merged->read_bytes += other->read_bytes;
        merged->resets += other->resets;
        if (other->writes > merged->writes) {
            merged->writes = other->writes;
            merged->written_bytes = other->written_bytes;
        }
    }
    return merged;
}

/* The limit can cut a group from the source's response that is busy on another member. */
static void add_groups_read_elsewhere(struct top_answer *answer, Kedgepb__UsageResponse *merged)
{
    for (size_t i = 0; i < answer->part_count; i++) {
        const Kedgepb__UsageResponse *r = usage_of(&answer->parts[i]);
        for (size_t g = 0; g < r->n_groups; g++) {
            if (r->groups[g]->reads > 0 && find(merged, r->groups[g]) == NULL) {
                merged->groups[merged->n_groups++] = merge_group(answer, r, r->groups[g]);
            }
        }
    }
}

static int busier(const void *a, const void *b, void *by_reads)
{
    const Kedgepb__UsageGroup *x = *(Kedgepb__UsageGroup *const *)a, *y = *(Kedgepb__UsageGroup *const *)b;
    const uint64_t vx = *(bool *)by_reads ? x->reads : x->writes, vy = *(bool *)by_reads ? y->reads : y->writes;
    return vx != vy ? (vx < vy ? 1 : -1) : bytes_compare(name_of(x), name_of(y));
}

Kedgepb__UsageResponse *top_usage_merge(struct top_answer *answer, Kedgepb__UsageRequest__Order order)
{
    const Kedgepb__UsageResponse *source = usage_of(&answer->parts[0]);
    bool by_reads = order == KEDGEPB__USAGE_REQUEST__ORDER__READS;
    size_t capacity = 1;
    for (size_t i = 0; i < answer->part_count; i++) {
        const Kedgepb__UsageResponse *r = usage_of(&answer->parts[i]);
        source = is_better_source(r, source) ? r : source;
        capacity += r->n_groups;
    }
    Kedgepb__UsageResponse *merged = arena_alloc(&answer->arena, sizeof *merged);
    *merged = *source;
    merged->counters = NULL;
    merged->missing = arena_printf(&answer->arena, "%s", answer->missing == NULL ? "" : answer->missing);
    merged->all = merge_group(answer, source, NULL);
    merged->groups = arena_alloc(&answer->arena, capacity * sizeof(Kedgepb__UsageGroup *));
    for (size_t i = 0; i < source->n_groups; i++) {
        merged->groups[i] = merge_group(answer, source, source->groups[i]);
    }
    if (by_reads && source->group_count > source->n_groups) {
        add_groups_read_elsewhere(answer, merged);
    }
    if (by_reads || order == KEDGEPB__USAGE_REQUEST__ORDER__WRITES) {
        qsort_r(merged->groups, merged->n_groups, sizeof(Kedgepb__UsageGroup *), busier, &by_reads);
    }
    return merged;
}

/* --- rates -------------------------------------------------------------------------------------------------------- */

/* One member's counters of a group, at two times. */
struct interval {
    const Kedgepb__UsageGroup *from, *to;
    double seconds;
};

static bool continues(const Kedgepb__UsageGroup *from, const Kedgepb__UsageGroup *to)
{
    return from != NULL && to != NULL && from->counted && to->counted && from->resets == to->resets &&
           to->writes >= from->writes && to->written_bytes >= from->written_bytes && to->reads >= from->reads &&
           to->read_bytes >= from->read_bytes;
}

/* False if the counters cannot be compared. Only falling counters reveal the restart of an older release. */
static bool interval_of(const struct top_part *now, const struct top_part *before, const Kedgepb__UsageGroup *group,
                        struct interval *out)
{
    if (before == NULL) {
        return false;
    }
    const Kedgepb__UsageResponse *from = usage_of(before), *to = usage_of(now);
    *out = (struct interval){find(from, group), find(to, group), top_seconds(now, before)};
    if (from->counters != NULL && to->counters != NULL && from->counters->started_ms == to->counters->started_ms) {
        out->seconds = ((double)to->counters->now_ms - (double)from->counters->now_ms) / 1000;
    } else if (from->counters != NULL || to->counters != NULL || !continues(from->all, to->all)) {
        return false;
    }
    return out->seconds > 0 && continues(out->from, out->to);
}

/* A member that catches up applies old writes, and one that installs a snapshot skips writes. */
static bool kept_up(const Kedgepb__UsageCounters *from, const Kedgepb__UsageCounters *to)
{
    return from == NULL || (!from->behind && !to->behind && from->snapshots == to->snapshots);
}

/* A follower does not always know that it lags, so the member with the highest revisions counts. */
struct top_rate top_usage_writes(const struct top_answer *now, const struct top_answer *before,
                                 const Kedgepb__UsageGroup *group)
{
    struct top_rate rate = {TOP_UNKNOWN, 0, 0};
    uint64_t highest = 0;
    for (const struct top_part *to = now->parts; to < now->parts + now->part_count; to++) {
        const struct top_part *from = top_part_of(before, to->member_id);
        struct interval in;
        if (!interval_of(to, from, group, &in) || !kept_up(usage_of(from)->counters, usage_of(to)->counters)) {
            continue;
        }
        const uint64_t revisions =
            (uint64_t)usage_of(from)->header->revision + (uint64_t)usage_of(to)->header->revision;
        if (revisions >= highest) {
            highest = revisions;
            rate = (struct top_rate){TOP_COMPLETE, (double)(in.to->writes - in.from->writes) / in.seconds,
                                     (double)(in.to->written_bytes - in.from->written_bytes) / in.seconds};
        }
    }
    return rate;
}

struct top_rate top_usage_reads(const struct top_answer *now, const struct top_answer *before,
                                const Kedgepb__UsageGroup *group)
{
    struct top_rate rate = {TOP_UNKNOWN, 0, 0};
    size_t known = 0;
    for (const struct top_part *to = now->parts; to < now->parts + now->part_count; to++) {
        struct interval in;
        if (interval_of(to, top_part_of(before, to->member_id), group, &in)) {
            rate.per_s += (double)(in.to->reads - in.from->reads) / in.seconds;
            rate.bytes_per_s += (double)(in.to->read_bytes - in.from->read_bytes) / in.seconds;
            rate.extent = ++known == now->part_count && now->missing == NULL ? TOP_COMPLETE : TOP_PARTIAL;
        }
    }
    return rate;
}
