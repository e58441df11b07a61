/* Limits the memory of queued events. A stream that is not pulled keeps batches alive after the ring has dropped them.
 * Above the limit, the least recently pulled streams release theirs, and read them from history later.
 *
 * Eviction must not prevent progress, although one revision may exceed the limit. So only a stalled stream loses its
 * first events, and each such loss doubles the time after which it counts as stalled. */
#include "base/canary.h"
#include "kv/watch/watch_impl.h"

#define STALLED_MS ((uint64_t)1000)

/* The time in which a stream had nothing to pull does not count. */
bool watch_is_stalled(const struct watch_stream *s)
{
    uint64_t since_ms = s->pulled_ms > s->woken_ms ? s->pulled_ms : s->woken_ms;
    return !s->idle && s->hub->now_ms >= since_ms + (STALLED_MS << s->stalls);
}

static bool over_limit(const struct watch_hub *h)
{
    return h->held > h->ring.bytes + h->sending + h->config.held_bytes;
}

/* Returns the link to the first item that the stream has to release. */
static struct watch_item **skip_kept_items(struct watch_stream *s)
{
    struct watch_item **at = &s->head;
    while (*at != NULL && (*at)->kind != WATCH_ITEM_EVENTS) {
        at = &(*at)->next;
    }
    if (*at == NULL) {
        return at;
    }
    bool stalled = CANARY(WATCH_STARVES) ? s->hub->now_ms >= s->pulled_ms + STALLED_MS : watch_is_stalled(s);
    if (stalled && s->cursor == NULL) {
        s->stalls++;
        return at;
    }
    /* Other groups' items of the same batch stay too, because releasing them would not free it. */
    const struct watch_batch *batch = watch_item_last(*at);
    for (; *at != NULL && (*at)->kind == WATCH_ITEM_EVENTS && watch_item_last(*at) == batch; at = &(*at)->next) {
        (*at)->group->open = NULL; /* a kept item must not grow */
    }
    return at;
}

/* Removes unstarted events from a stream's queue, and makes their groups lag from the first removed revision. Progress
 * responses after them would be premature, so they are removed too. */
static void rewind_stream(struct watch_stream *s)
{
    struct watch_hub *h = s->hub;
    h->evictions++;
    struct watch_item **at = skip_kept_items(s), *item;
    bool removed = false;
    while ((item = *at) != NULL) {
        removed |= item->kind == WATCH_ITEM_EVENTS;
        if (!removed || item->kind == WATCH_ITEM_BYTES || item->kind == WATCH_ITEM_COMPACTED) {
            at = &item->next;
            continue;
        }
        *at = item->next;
        if (item->kind == WATCH_ITEM_EVENTS && item->group->state != WATCH_DEAD &&
            item->group->evicted != h->evictions && item->segment_count > 0 && !item->group->compacted) {
            item->group->evicted = h->evictions;
            watch_park(item->group, item->segments[0].batch->rev);
        }
        watch_item_free(s, item);
    }
    s->tail = at;
    s->rewound = (s->rewound || removed) && s->cost > 0;
}

/* A stream that kept its first events has left by_pull, and may have stalled since. */
static void list_stalled_streams(struct watch_hub *h)
{
    list_each(node, &h->streams)
    {
        struct watch_stream *s = container_of(node, struct watch_stream, all);
        if (s->cost > 0 && list_empty(&s->by_pull) && watch_is_stalled(s)) {
            list_push_front(&h->by_pull, &s->by_pull);
        }
    }
    h->stall_check_ms = h->now_ms + STALLED_MS;
}

uint64_t watch_evict_deadline(const struct watch_hub *h)
{
    return over_limit(h) ? h->stall_check_ms : UINT64_MAX;
}

void watch_evict(struct watch_hub *h)
{
    if (h->now_ms >= watch_evict_deadline(h)) {
        list_stalled_streams(h);
    }
    if (h->fan.batch != NULL || h->sweep.partial != NULL || h->sweep.ring != NULL) {
        return; /* an item may be half built */
    }
    while (over_limit(h) && !list_empty(&h->by_pull)) {
        struct watch_stream *s = list_first(&h->by_pull, struct watch_stream, by_pull);
        list_remove(&s->by_pull);
        rewind_stream(s);
    }
}

bool watch_stream_hoards(const struct watch_stream *s)
{
    const struct watch_hub *h = s->hub;
    return s->sending != NULL && h->sending > s->sending->sending_bytes + h->config.held_bytes;
}
