/* Invariants of the watch hub that hold between calls. */
#include "base/check.h"
#include "kv/watch/watch_impl.h"

static void check_ring(const struct watch_hub *h)
{
    CHECK(h->fanned <= h->published, "%lld was fanned out, %lld published", (long long)h->fanned,
          (long long)h->published);
    CHECK(h->ring.first + (int64_t)h->ring.count == h->published + 1, "the ring ends at %lld, %lld was published",
          (long long)h->ring.first + (long long)h->ring.count - 1, (long long)h->published);
    CHECK(h->fanned == h->published || h->ring.first <= h->fanned + 1, "what is to be fanned out has left the ring");
    CHECK(h->fanned < h->published || h->backlog == 0);
    CHECK(h->fan.batch == NULL || h->fan.batch->rev == h->fanned + 1);
}

/* A stream's costs equal the sums over its queued items. */
static size_t check_queue(const struct watch_stream *s)
{
    size_t events = 0, control = 0, pending = 0;
    const struct watch_item *last = NULL;
    for (const struct watch_item *item = s->head; item != NULL; last = item, item = item->next) {
        events += item->kind == WATCH_ITEM_EVENTS ? item->cost : 0;
        control += item->kind == WATCH_ITEM_BYTES ? item->cost : 0;
        for (uint32_t i = 0; i < item->segment_count; i++) {
            pending += item->segments[i].count;
        }
    }
    CHECK(s->tail == (last == NULL ? &s->head : &last->next), "a stream's queue ends elsewhere");
    CHECK(events == s->cost && control == s->control_cost, "a stream's queue costs %zu, %zu were counted", events,
          s->cost);
    return pending;
}

struct watch_counts {
    size_t streams, watchers, ended, slow, pending;
};

static void check_stream(const struct watch_stream *s, struct watch_counts *all)
{
    size_t watchers = 0, slow = 0;
    list_each(node, &s->watchers)
    {
        const struct watcher *w = container_of(node, struct watcher, in_stream);
        CHECK(w->group != NULL && w->group->stream == s && w->group->state != WATCH_DEAD);
        CHECK(w->group->from <= w->next_rev, "a watcher needs revision %lld, but its group starts at %lld",
              (long long)w->next_rev, (long long)w->group->from);
        slow += w->group->state == WATCH_LAGGING;
        watchers++;
    }
    CHECK(watchers == s->watcher_count && slow == s->lagging_count, "%zu watchers, %zu slow; %zu, %zu were counted",
          watchers, slow, s->watcher_count, s->lagging_count);
    CHECK(watch_in_sweep(s) || s->lag.parked || s->lag.queue != NULL ||
              (list_empty(&s->lag.linked) && list_empty(&s->lag.unlinked)),
          "a stream with unsynced watchers waits for nothing");
    all->streams += !s->closed;
    all->watchers += watchers;
    all->ended += s->ended_count;
    all->slow += slow;
    all->pending += check_queue(s);
}

static void check_streams(const struct watch_hub *h)
{
    struct watch_counts all = {0};
    list_each(node, &h->streams)
    {
        check_stream(container_of(node, struct watch_stream, all), &all);
    }
    list_each(node, &h->closing)
    {
        check_stream(container_of(node, struct watch_stream, all), &all);
    }
    CHECK(all.streams == h->stream_count && all.watchers == h->watchers && all.slow == h->slow_watchers);
    CHECK(all.watchers + all.ended == h->by_id.count, "%zu watch ids are taken, %zu are known",
          all.watchers + all.ended, h->by_id.count);
    CHECK(all.pending == h->pending, "%zu events wait, %llu were counted", all.pending, (unsigned long long)h->pending);
}

void watch_check(const struct watch_hub *h, bool whole)
{
    check_ring(h);
    CHECK(h->sending <= h->held);
    CHECK(h->slow_watchers <= h->watchers && h->watchers <= h->by_id.count);
    if (whole) {
        heap_check(&h->progress);
        check_streams(h);
    }
}
