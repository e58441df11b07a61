#include "server/scrub/schedule.h"

#define AFTER_START_MS ((int64_t)10 * 60 * 1000)
#define RETRY_MS ((int64_t)6 * 3600 * 1000)

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

int64_t scrub_due_ms(const struct scrub_schedule *s, int64_t now_ms)
{
    if (s->interval_ms == 0) {
        return INT64_MAX;
    }
    if (s->attempted_ms != 0) {
        return s->attempted_ms + least(s->interval_ms, RETRY_MS);
    }
    int64_t share_ms = s->interval_ms / s->count;
    int64_t phase_ms = (int64_t)(s->cluster_id % (uint64_t)s->interval_ms) + s->rank * share_ms;
    /* A last scrub in the future means that the clock was wrong. It must not postpone the next scrub. */
    int64_t earliest_ms = s->scrubbed_ms > now_ms + s->interval_ms ? 0 : s->scrubbed_ms + s->interval_ms / 2;
    int64_t wait_ms = ((phase_ms - earliest_ms) % s->interval_ms + s->interval_ms) % s->interval_ms;
    /* Stagger the members, which are all overdue at once after an outage or an upgrade. */
    int64_t settled_ms = s->started_ms + least(share_ms, AFTER_START_MS) * (s->rank + 1);
    return earliest_ms + wait_ms > settled_ms ? earliest_ms + wait_ms : settled_ms;
}
