/* Prompt progress notifications (--watch-progress=prompt).
 *
 * For a consistent read, kube-apiserver fetches the store's revision and waits until its watch has reached it. It asks
 * for progress at most every 100 ms, so a read that arrives just after a request would wait for the next one. A
 * request therefore opens a window in which the stream's progress_notify watchers are notified after each such read.
 * Writes alone cause no notifications, because each one costs the API server CPU. */
#include "base/canary.h"
#include "kv/watch/watch_impl.h"

/* The client's 100 ms start before its request arrives, so it can send the next request when the window ends. */
#define WINDOW_MS 100
/* Reads within this interval share a notification. */
#define INTERVAL_MS 5
/* The interval grows by 1 ms for this many streams and watchers, which bounds the core thread's share. */
#define VISITS_PER_MS 100

void watch_progress_wanted(struct watch_hub *h)
{
    h->prompt.wanted = h->published;
}

/* Is a client waiting for a revision above `rev`, and has the fan-out passed `rev`? */
static bool is_behind(const struct watch_hub *h, int64_t rev)
{
    return rev < h->prompt.wanted && rev < h->fanned;
}

void watch_prompt_request(struct watch_stream *s)
{
    struct watch_hub *h = s->hub;
    if (!h->config.prompt_progress || list_empty(&s->progress_watchers)) {
        return;
    }
    /* The hub's clock dates from its last step and may be stale, so the next round sets the end of the window. */
    s->prompt.until_ms = 0;
    h->prompt.retry = true;
    watch_progress_wanted(h);
    if (list_empty(&s->prompt.node)) {
        list_push_back(&h->prompt.streams, &s->prompt.node);
    }
}

/* Returns false if a watcher has to be notified in a later round. */
static bool notify_stream(struct watch_stream *s, size_t *visits)
{
    struct watch_hub *h = s->hub;
    if (s->prompt.queued > 0 || s->cost >= h->config.stream_credit_bytes) {
        return false;
    }
    bool complete = true;
    list_each(node, &s->progress_watchers)
    {
        struct watcher *w = container_of(node, struct watcher, in_progress);
        ++*visits;
        if (w->group->state != WATCH_LIVE && !CANARY(PROGRESS_AHEAD)) {
            complete = false;
        } else if (w->delivered < h->fanned) {
            watch_queue_progress(s, WATCH_ITEM_PROGRESS, w->id, w->serial)->prompt = true;
            s->prompt.queued++;
        }
    }
    return complete;
}

uint64_t watch_prompt_deadline(const struct watch_hub *h)
{
    bool wanted = !list_empty(&h->prompt.streams) && (h->prompt.retry || is_behind(h, h->prompt.rev));
    return wanted ? h->prompt.next_ms : UINT64_MAX;
}

void watch_prompt_step(struct watch_hub *h)
{
    /* In the middle of a batch, some watchers already have events above `fanned`. */
    if (h->now_ms < watch_prompt_deadline(h) || h->fan.batch != NULL) {
        return;
    }
    size_t visits = 0;
    h->prompt.rev = h->fanned;
    h->prompt.retry = false;
    list_each(node, &h->prompt.streams)
    {
        struct watch_stream *s = container_of(node, struct watch_stream, prompt.node);
        if (s->prompt.until_ms == 0) {
            s->prompt.until_ms = h->now_ms + WINDOW_MS;
        }
        if (h->now_ms >= s->prompt.until_ms) {
            list_remove(node);
        } else if (is_behind(h, s->prompt.rev)) {
            visits++;
            if (notify_stream(s, &visits)) {
                s->prompt.rev = h->fanned;
            } else {
                h->prompt.retry = true;
            }
        }
    }
    if (visits > 0) {
        h->prompt.next_ms = h->now_ms + INTERVAL_MS + visits / VISITS_PER_MS;
    }
}
