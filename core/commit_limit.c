/* Adapts the size of backend commits to the disk. */
#include "core/commit_limit.h"

#include <stdbool.h>

#define STALL_MS 20
/* Finding the disk's limit again costs a stall of up to about 100 ms. That must stay well below 1 % of the time. */
#define HOLD_MS 30000

void commit_limit_init(struct commit_limit *limit)
{
    *limit = (struct commit_limit){.bytes = COMMIT_LIMIT_MIN_BYTES};
}

void commit_limit_restart(struct commit_limit *limit, uint64_t now_ms)
{
    if (now_ms >= limit->hold_until_ms) {
        limit->bytes = COMMIT_LIMIT_MIN_BYTES;
    }
}

void commit_limit_begin(struct commit_limit *limit, size_t bytes, uint64_t now_ms)
{
    limit->last_bytes = bytes;
    limit->begun_ms = now_ms;
    limit->ended_ms = UINT64_MAX;
    if (bytes >= limit->bytes && now_ms >= limit->hold_until_ms) {
        size_t grown = limit->bytes + limit->bytes / 4;
        limit->bytes = grown < COMMIT_LIMIT_MAX_BYTES ? grown : COMMIT_LIMIT_MAX_BYTES;
    }
}

void commit_limit_idle(struct commit_limit *limit, uint64_t now_ms)
{
    if (limit->ended_ms == UINT64_MAX) {
        limit->ended_ms = now_ms;
    }
}

/* A write just after the commit counts too, because a throttled disk may have no allowance left for it. */
static bool stalled_by_commit(const struct commit_limit *limit, uint64_t begun_ms, uint64_t now_ms)
{
    return now_ms >= begun_ms + STALL_MS && now_ms >= limit->begun_ms + STALL_MS &&
           (begun_ms <= limit->ended_ms || begun_ms - limit->ended_ms <= STALL_MS);
}

void commit_limit_saved(struct commit_limit *limit, uint64_t begun_ms, uint64_t now_ms)
{
    size_t half = limit->last_bytes / 2;
    /* A commit far below the limit, or far above any limit, says nothing about it. */
    if (limit->last_bytes < limit->bytes / 4 || half >= COMMIT_LIMIT_MAX_BYTES ||
        !stalled_by_commit(limit, begun_ms, now_ms)) {
        return;
    }
    if (half < limit->bytes) {
        limit->bytes = half > COMMIT_LIMIT_MIN_BYTES ? half : COMMIT_LIMIT_MIN_BYTES;
    }
    /* A hold is not extended, or unrelated stalls could keep a fast disk at the minimum forever. */
    if (now_ms >= limit->hold_until_ms) {
        limit->hold_until_ms = now_ms + HOLD_MS;
    }
}
