/* Walks the key groups in the background, and passes the largest to the health stats. */
#include "grpc/service/observe/largest_group.h"

#include "core/health/vitals.h"

/* A walk may visit every key, so the pause between walks grows with the index. */
#define REVISIONS_PER_S 200000
#define GROUPS_PER_S 2000

static void walked(struct usage *usage, bool too_many)
{
    struct largest_group *search = container_of(usage, struct largest_group, usage);
    struct kv_group largest = {0};
    for (size_t i = 0; i < usage->count && !too_many; i++) {
        const Kedgepb__UsageGroup *group = usage->groups[i];
        if (group->bytes + group->history_bytes > largest.bytes + largest.history_bytes) {
            largest = (struct kv_group){.name = bytes_of(group->name.data, group->name.len),
                                        .bytes = group->bytes,
                                        .history_bytes = group->history_bytes,
                                        .direct = group->direct};
        }
    }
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
