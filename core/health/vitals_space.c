/* The health stats about what fills the database. */
#include "core/health/flood.h"
#include "core/health/vitals.h"
#include "kv/usage/volume.h"

bool vitals_quota_at_risk(const struct vitals *v)
{
    const struct kv_stats kv = kv_stats(core_kv(v->core));
    struct arena arena = {0};
    bool flooded = flood_kind_of(vitals_flood(v, &arena), kv.size_bytes, kv.quota_bytes) != FLOOD_NONE;
    arena_free(&arena);
    uint64_t full_in_s = growth_forecast(&v->growth, kv.quota_bytes).full_in_s;
    return flooded || (full_in_s > 0 && full_in_s < GROWTH_FULL_S) ||
           (kv.quota_bytes > 0 && kv.size_bytes >= kv.quota_bytes / 100 * NEAR_QUOTA_PERCENT);
}

Kedgepb__Space *vitals_space(const struct vitals *v, struct arena *arena)
{
    Kedgepb__Space *space = vitals_new(arena, Space, space);
    space->live_bytes = kv_live_bytes(core_kv(v->core));
    space->history_bytes = kv_history_bytes(core_kv(v->core));
    if (v->largest.live_bytes + v->largest.history_bytes > 0) {
        Kedgepb__LargestGroup *group = space->largest = vitals_new(arena, LargestGroup, largest_group);
        group->name = (ProtobufCBinaryData){v->largest.prefix.len, (uint8_t *)(uintptr_t)v->largest.prefix.name};
        group->direct = v->largest.direct;
        group->live_bytes = v->largest.live_bytes;
        group->history_bytes = v->largest.history_bytes;
    }
    return space;
}
