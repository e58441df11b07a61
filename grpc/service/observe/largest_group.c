/* Walks the key groups in the background, and passes the largest to the health stats. */
#include "grpc/service/observe/largest_group.h"

#include "core/health/vitals.h"
#include "kv/usage/traffic.h"

/* A walk may visit every key, so the pause between walks grows with the index. */
#define REVISIONS_PER_S 200000
#define GROUPS_PER_S 2000

static uint64_t stored(struct kv_group group)
{
    return group.bytes + group.history_bytes;
}

/* The first row of top --depth. Raises *rival to the size of the second. Siblings are adjacent in the walk's order. */
static struct kv_group largest_at(const struct usage *usage, unsigned depth, uint64_t *rival)
{
    struct kv_group largest = {0};
    for (size_t i = 0; i < usage->count;) {
        struct kv_group sum = {0};
        for (const size_t first = i; i < usage->count; i++) {
            const Kedgepb__UsageGroup *group = usage->groups[i];
            bool direct;
            const struct bytes name = traffic_group(bytes_of(group->name.data, group->name.len), 0, depth, &direct);
            if (i > first && !bytes_equal(name, sum.name)) {
                break;
            }
            sum.name = name;
            sum.direct = direct;
            sum.bytes += group->bytes;
            sum.history_bytes += group->history_bytes;
        }
        const uint64_t smaller = stored(sum) > stored(largest) ? stored(largest) : stored(sum);
        *rival = smaller > *rival ? smaller : *rival;
        largest = stored(sum) > stored(largest) ? sum : largest;
    }
    return largest;
}

/* The longest prefix that holds a quarter of the data, and no less than any prefix outside it. There may be none. */
static struct kv_group dominant_group(const struct usage *usage)
{
    static const unsigned depths[] = {1, 2, 0}; /* from coarse to fine */
    uint64_t least = (usage->all.bytes + usage->all.history_bytes) / 4;
    struct kv_group dominant = {0};
    for (size_t i = 0; i < sizeof depths / sizeof depths[0]; i++) {
        const struct kv_group group = largest_at(usage, depths[i], &least);
        if (stored(group) < least || (dominant.name.len > 0 && !bytes_has_prefix(group.name, dominant.name))) {
            break;
        }
        dominant = group;
    }
    return dominant;
}

static void walked(struct usage *usage, bool too_many)
{
    struct largest_group *search = container_of(usage, struct largest_group, usage);
    const struct kv_group largest = too_many ? (struct kv_group){0} : dominant_group(usage);
    vitals_set_largest(usage->services->vitals, &largest);
    arena_free(&search->arena);
    search->walking = false;
    search->idle_s = 0;
}

void largest_group_second(struct largest_group *search, struct services *services)
{
    if (search->walking) {
        return;
    }
    uint64_t pause_s =
        kv_stats(core_kv(services->core)).revisions / REVISIONS_PER_S + search->usage.count / GROUPS_PER_S;
    search->idle_s++;
    if (!vitals_quota_at_risk(services->vitals)) {
        vitals_set_largest(services->vitals, &(struct kv_group){0});
    } else if (search->idle_s > pause_s) {
        search->walking = true;
        search->usage =
            (struct usage){.services = services, .arena = &search->arena, .prefix = bytes_str(""), .done = walked};
        usage_begin(&search->usage);
    }
}

void largest_group_close(struct largest_group *search)
{
    if (search->walking) {
        usage_cancel(&search->usage);
    }
    arena_free(&search->arena);
}
