/* Collects the times of a WAL segment's entries from the member's timeline (kv/usage/timeline.h). */
#include "core/backup/agent_impl.h"

#include "base/error.h"

static void add(struct moments *out, int64_t time_s, uint64_t index, int64_t revision)
{
    out->items[out->count++] = (struct backup_moment){.time_s = time_s, .index = index, .revision = revision};
}

/* Adds the seconds with writes from *next_s on, and advances it. False if there are more than fit or are durable. */
static bool add_seconds(struct moments *out, struct kv *kv, const struct moments_range *range, int64_t *next_s)
{
    for (;;) {
        struct moment m = {0};
        int error = kv_moment_at(kv, *next_s, &m);
        if ((error != 0 && error != ERR_ABSENT) || m.time_s < *next_s || m.index == UINT64_MAX) {
            return true;
        }
        if (m.index > range->durable_index || out->count + 3 > MOMENTS_MAX) {
            return false;
        }
        if (m.index <= range->end.index) { /* after a slow clock, archived seconds could otherwise fill the list */
            out->count = 0;
        }
        add(out, m.time_s, m.index, m.revision);
        /* A timeline starts again with a backend from a snapshot, so it may not know the writes before this moment. */
        if (m.late || (error == ERR_ABSENT && m.revision > range->end.revision)) {
            add(out, m.time_s, m.index, m.revision);
        }
        *next_s = m.time_s + 1;
    }
}

bool moments_collect(struct moments *out, struct kv *kv, const struct moments_range *range)
{
    const int64_t last_write_s = kv_last_write_s(kv);
    int64_t end_s = range->end.time_s;
    /* There is no archive yet, or a clock was wrong. */
    if (end_s <= 0 || end_s > range->now_s) {
        end_s = (last_write_s > 0 && last_write_s < range->now_s ? last_write_s : range->now_s) - 1;
    }
    int64_t next_s = end_s + 1;
    out->count = 0;
    if (!add_seconds(out, kv, range, &next_s) || kv_applied_index(kv) > range->durable_index) {
        return false;
    }
    /* Only a barrier shows that nothing was written after the last write that this member knows. */
    bool confirmed = range->current_s >= next_s && range->current_s <= range->now_s;
    const struct backup_moment end = {.time_s = confirmed ? range->current_s : next_s - 1,
                                      .index = kv_applied_index(kv),
                                      .revision = kv_revision(kv)};
    if (out->count == 0 || memcmp(&end, &out->items[out->count - 1], sizeof end) != 0) { /* twice would mean late */
        out->items[out->count++] = end;
    }
    return true;
}
