/* Prompt progress notifications (--watch-progress=prompt).
 *
 * For a consistent read, kube-apiserver fetches the store's revision and waits until its watch has reached it. It asks
 * for progress at most every 100 ms, so a read that arrives just after a request would wait for the next one. A
 * request therefore opens a window in which the stream's progress_notify watchers are notified after each read of their
 * key. Writes and other reads cause no notifications, because each one costs the API server CPU. */
#include "base/canary.h"
#include "base/crc32c.h"
#include "kv/watch/watch_impl.h"

/* The client's 100 ms start before its request arrives, so it can send the next request when the window ends. */
#define WINDOW_MS 100
/* Reads within this interval share a notification. */
#define INTERVAL_MS 1
/* The interval grows by 1 ms for this many watchers, which bounds the core thread's share. */
#define VISITS_PER_MS 100

unsigned watch_slot(struct bytes key)
{
    if (key.len > 0 && key.data[key.len - 1] == '/') {
        key.len--;
    }
    return crc32c(0, key.data, key.len) % WATCH_SLOTS;
}

void watch_progress_wanted(struct watch_hub *h, uint64_t slots)
{
    for (; slots != 0; slots &= slots - 1) {
        int slot = __builtin_ctzll(slots);
        if (h->prompt.wanted[slot] < h->published) {
            h->prompt.wanted[slot] = h->published;
            h->prompt.pending = true;
        }
    }
}

void watch_prompt_request(struct watch_stream *s)
{
    struct watch_hub *h = s->hub;
    if (!h->config.prompt_progress || list_empty(&s->progress_watchers)) {
        return;
    }
    /* The hub's clock dates from its last step and may be stale, so the next round sets the end of the window. */
    s->prompt.until_ms = 0;
    h->prompt.pending = true;
    s->prompt.asked = h->published;
    if (list_empty(&s->prompt.node)) {
        list_push_back(&h->prompt.streams, &s->prompt.node);
    }
}

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Returns false if the watcher has to be notified in a later round. */
static bool notify(struct watch_stream *s, struct watcher *w, bool has_room)
{
    struct watch_hub *h = s->hub;
    int64_t wanted = higher(h->prompt.wanted[w->slot], s->prompt.asked);
    int64_t reached = higher(higher(w->delivered, w->prompted), s->prompt.answered);
    if (reached >= wanted) {
        return true;
    }
    if (!has_room || (w->group->state != WATCH_LIVE && !CANARY(PROGRESS_AHEAD))) {
        return false;
    }
    if (reached < h->fanned) {
        watch_queue_progress(s, WATCH_ITEM_PROGRESS, w->id, w->serial)->prompt = true;
        w->prompted = h->fanned;
        s->prompt.queued++;
        h->prompt.sent++;
    }
    return h->fanned >= wanted;
}

/* Returns false if a watcher has to be notified in a later round. */
static bool notify_stream(struct watch_stream *s, size_t *visits)
{
    bool has_room = s->prompt.queued == 0 && s->cost < s->hub->config.stream_credit_bytes, complete = true;
    list_each(node, &s->progress_watchers)
    {
        ++*visits;
        complete &= notify(s, container_of(node, struct watcher, in_progress), has_room);
    }
    return complete;
}

uint64_t watch_prompt_deadline(const struct watch_hub *h)
{
    bool wanted = !list_empty(&h->prompt.streams) && h->prompt.pending;
    return wanted ? h->prompt.next_ms : UINT64_MAX;
}

void watch_prompt_step(struct watch_hub *h)
{
    /* In the middle of a batch, some watchers already have events above `fanned`. */
    if (h->now_ms < watch_prompt_deadline(h) || h->fan.batch != NULL) {
        return;
    }
    size_t visits = 0;
    uint64_t sent = h->prompt.sent;
    h->prompt.pending = false;
    list_each(node, &h->prompt.streams)
    {
        struct watch_stream *s = container_of(node, struct watch_stream, prompt.node);
        if (s->prompt.until_ms == 0) {
            s->prompt.until_ms = h->now_ms + WINDOW_MS;
        }
        if (h->now_ms >= s->prompt.until_ms) {
            list_remove(node);
        } else if (!notify_stream(s, &visits)) {
            h->prompt.pending = true;
        }
    }
    /* A small round that changed nothing must not delay the next one. */
    h->prompt.next_ms = h->now_ms + visits / VISITS_PER_MS;
    if (h->prompt.pending || h->prompt.sent > sent) {
        h->prompt.next_ms += INTERVAL_MS;
    }
}
