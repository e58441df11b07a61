/* Catches up unsynced watchers. A group lags because it started at a past revision, because its stream was over its
 * buffer limit, or because memory was short. All groups that can continue share one sweep. It starts at their lowest
 * revision, reads the backend's history and then the ring of recent events, and encodes each wanted event once. When
 * the sweep reaches the fan-out's position, between two batches, its groups become live.
 *
 * A stream enters the sweep when that reaches its lowest group, and leaves it at the first revision that its buffer has
 * no room for. Without streams, the sweep skips ahead to the next one, so it reads only history that a watcher needs. A
 * stream that the sweep has passed waits for the next sweep. */
#include "base/canary.h"
#include "base/check.h"
#include "base/error.h"
#include "kv/watch/watch_impl.h"
#include <stdlib.h>

/* The most groups that rejoin in one pause of the fan-out. More would delay the synced watchers too long. */
#define REJOIN_GROUPS 4096
/* The budget for reading one record of history, adding one group to a sweep, and queueing one event for a group. */
#define ROW_WORK 4
#define GROUP_WORK 2
#define OFFER_WORK 2
/* Copying this many bytes of a record costs one more unit. */
#define COPY_BYTES 1024

static int64_t compacted(const struct watch_hub *h)
{
    return h->config.source.compacted(h->config.source.arg);
}

/* The oldest revision that can be read from history. */
static int64_t oldest_readable(const struct watch_hub *h)
{
    return h->kept_from != 0 && h->kept_from < compacted(h) ? h->kept_from : compacted(h);
}

/* --- lagging and rejoining ---------------------------------------------------------------------------------------- */

/* Merges a group without queued items into its stream's live group on the same range. Its watchers skip the events that
 * the other group has already queued. */
static void merge(struct watch_group *g)
{
    struct watch_stream *s = g->stream;
    struct watch_group *into = s->last_group;
    if (g->items > 0 || into == g) {
        return;
    }
    if (into == NULL || into->state != WATCH_LIVE || into->target != g->target) {
        s->last_group = g;
        return;
    }
    for (size_t left = g->count; left > 0; left--) { /* dropping the last watcher frees the group */
        struct watcher *w = list_first(&g->watchers, struct watcher, in_group);
        if (w->next_rev <= s->hub->fanned) {
            w->next_rev = s->hub->fanned + 1;
        }
        watch_group_drop(g, w);
        watch_group_add(into, w);
    }
}

/* Hands a group that has caught up back to the fan-out. Its queued items stay valid. */
static void make_live(struct watch_group *g)
{
    struct watch_hub *h = g->stream->hub;
    CHECK(g->next_rev <= h->fanned + 1, "a group at %lld rejoins at %lld", (long long)g->next_rev,
          (long long)h->fanned);
    watch_group_count(g, false, g->count);
    list_remove(&g->lag);
    watch_schedule(g->stream);
    g->open = NULL; /* new events need a new item, queued after any progress response */
    g->state = WATCH_LIVE;
    watch_group_move(g, &h->live);
    watch_group_link(g);
    merge(g);
}

/* --- the sweep ---------------------------------------------------------------------------------------------------- */

/* Moves out the watchers that start at or after the compacted revision, to spare them. False if none is left. */
static bool keep_later_watchers(struct watch_group *g, int64_t compact_rev)
{
    size_t left = g->count;
    list_each(node, &g->watchers)
    {
        struct watcher *w = container_of(node, struct watcher, in_group);
        if (w->next_rev >= compact_rev) {
            left--;
            watcher_move(w); /* moving the last watcher frees the group */
        }
        if (left == 0) {
            return false;
        }
    }
    return true;
}

/* The group's queued events are still delivered first, because a queued progress response may have promised them. */
static void cancel_compacted(struct watch_group *g, int64_t compact_rev)
{
    list_remove(&g->lag);
    watch_group_unlink(g);
    watch_schedule(g->stream);
    g->compacted = true;
    struct watch_item *item = watch_item_new(g->stream, WATCH_ITEM_COMPACTED);
    item->group = g;
    item->rev = compact_rev;
    g->items++;
    g->open = NULL;
    watch_wake(g->stream);
}

static void drop_partial(struct watch_hub *h)
{
    if (h->sweep.partial != NULL) {
        watch_batch_unref(h->sweep.partial);
        h->sweep.partial = NULL;
    }
}

static void seal_partial(struct watch_hub *h)
{
    if (h->sweep.partial != NULL) {
        h->sweep.partial->sealed = true;
        drop_partial(h);
    }
}

static void drop_ring_batch(struct watch_hub *h)
{
    if (h->sweep.ring != NULL) {
        watch_batch_unref(h->sweep.ring);
        h->sweep.ring = NULL;
    }
}

static void unlink_at_position(struct watch_group *g)
{
    watch_group_lag(g, watch_group_position(g, g->stream->lag.reached));
}

void watch_sweep_abort(struct watch_hub *h)
{
    const struct watch_batch *unfinished = h->sweep.ring != NULL ? h->sweep.ring : h->sweep.partial;
    while (!list_empty(&h->sweep.entering)) {
        unlink_at_position(list_first(&h->sweep.entering, struct watch_group, lag));
    }
    while (!list_empty(&h->sweep.streams)) {
        struct watch_stream *s = list_first(&h->sweep.streams, struct watch_stream, lag.in_sweep);
        list_each(node, &s->lag.linked)
        {
            struct watch_item *open = container_of(node, struct watch_group, lag)->open;
            if (open != NULL) {
                watch_item_take_back(open, unfinished);
            }
        }
        watch_leave_sweep(s, h->sweep.at.main);
    }
    drop_partial(h);
    drop_ring_batch(h);
    watch_flush_touched(h, WATCH_BY_SWEEP);
}

/* The next stream that this sweep will reach, or NULL. */
static struct watch_stream *next_stream(const struct watch_hub *h)
{
    struct heap_node *node = heap_min(&h->waiting[h->sweep.number % 2]);
    return node == NULL ? NULL : container_of(node, struct watch_stream, lag.in_queue);
}

/* Moves a sweep without streams to the next one, or starts the next sweep. False if no stream waits. */
static bool sweep_skip(struct watch_hub *h)
{
    struct watch_sweep *s = &h->sweep;
    seal_partial(h);
    drop_ring_batch(h);
    s->rejoining = 0;
    s->number += next_stream(h) == NULL;
    const struct watch_stream *next = next_stream(h);
    s->active = next != NULL;
    if (next != NULL) {
        int64_t oldest = oldest_readable(h) < h->ring.first ? oldest_readable(h) : h->ring.first;
        s->at = (struct watch_position){.main = next->lag.from > oldest ? next->lag.from : oldest};
    }
    return s->active;
}

/* The sweep is past an entering group only if it had to skip compacted history. */
static void enter_group(struct watch_hub *h, struct watch_group *g)
{
    h->sweep.work += GROUP_WORK;
    g->next_rev = watch_group_position(g, g->stream->lag.reached);
    if (g->next_rev >= h->sweep.at.main) {
        list_remove(&g->lag);
        list_push_back(&g->stream->lag.linked, &g->lag);
        watch_group_unlink(g);
        watch_group_link(g);
    } else if (keep_later_watchers(g, oldest_readable(h))) {
        cancel_compacted(g, compacted(h));
    }
}

/* Does the group take an event of this revision? A stream takes all of a revision, or leaves the sweep before it. */
static bool takes_event(struct watch_group *g, int64_t rev)
{
    struct watch_stream *s = g->stream;
    if (!watch_in_sweep(s)) {
        unlink_at_position(g); /* so that it costs nothing at the next event */
        return false;
    }
    if (g->next_rev > rev || g->from > rev) {
        return false;
    }
    if (s->lag.accepted != rev && s->cost >= s->hub->config.stream_credit_bytes) {
        s->lag.parked = true;
        watch_leave_sweep(s, CANARY(WATCH_REPEATS) ? rev - 1 : rev);
        watch_wake(s);
        return false;
    }
    s->lag.accepted = rev;
    return true;
}

/* Offers one event to the sweep's groups, and returns whether any wants it. With batch NULL, it only finds that out. */
static bool offer_targets(struct watch_hub *h, int64_t rev, struct watch_batch *batch, uint32_t event)
{
    bool wanted = false;
    h->sweep.wants_prev = false;
    for (size_t i = 0; i < h->sweep.targets.count; i++) {
        list_each(node, &h->sweep.targets.at[i]->groups)
        {
            struct watch_group *g = container_of(node, struct watch_group, in_target);
            h->sweep.work++;
            if (!takes_event(g, rev)) {
                continue;
            }
            wanted = true;
            h->sweep.wants_prev |= g->want_prev > 0;
            if (batch != NULL) {
                h->sweep.work += OFFER_WORK;
                watch_offer(g, batch, event, WATCH_BY_SWEEP);
                h->sweep.work += watch_look_up_work(h);
            }
        }
    }
    return wanted;
}

/* Appends the prev_kv of the event that offer_targets has just matched, if it is wanted and exists. Returns false if the
 * source has to wait for it. Without this, watch_offer would wait for the disk. */
static bool look_up_prev(struct watch_hub *h, struct bytes key, int64_t rev, struct buffer *prev)
{
    const struct watch_source *source = &h->config.source;
    if (!h->sweep.wants_prev || source->try_key_at == NULL) {
        return true;
    }
    h->source_waits = source->try_key_at(source->arg, key, rev - 1, prev) == ERR_AGAIN;
    h->looked_up += prev->len;
    return !h->source_waits;
}

static bool visit_row(void *arg, int64_t main, int64_t sub, bool tombstone, struct bytes row)
{
    struct watch_hub *h = arg;
    struct bytes key;
    bool created = false;
    CHECK(watch_row_key(row, &key, &created), "the row %lld in the store is unreadable", (long long)main);
    if (h->sweep.partial != NULL && h->sweep.partial->rev != main) {
        seal_partial(h);
    }
    h->sweep.work += ROW_WORK;
    h->sweep.targets.count = 0;
    watch_index_match(&h->lag, key, &h->sweep.targets);
    if (offer_targets(h, main, NULL, 0)) {
        struct buffer prev = {0};
        if ((tombstone || !created) && !look_up_prev(h, key, main, &prev)) {
            h->sweep.retry = (struct watch_position){main, sub};
            return false;
        }
        if (h->sweep.partial == NULL) {
            h->sweep.partial = watch_batch_new(h, main);
        }
        struct watch_batch *batch = h->sweep.partial;
        if (tombstone) {
            watch_batch_delete(batch, key, buffer_bytes(&prev));
        } else {
            watch_batch_put(batch, key, row, created, buffer_bytes(&prev));
        }
        buffer_free(&prev);
        h->sweep.work += row.len / COPY_BYTES;
        offer_targets(h, main, batch, batch->count - 1);
    }
    return h->sweep.work < h->sweep.budget && !list_empty(&h->sweep.streams);
}

/* Reads history up to the ring's first revision, or the next stream's. False if the source has to wait. */
static bool sweep_history(struct watch_hub *h)
{
    struct watch_sweep *s = &h->sweep;
    int64_t to = h->ring.first - 1 < h->fanned ? h->ring.first - 1 : h->fanned;
    const struct watch_stream *next = next_stream(h);
    to = next != NULL && next->lag.from <= to ? next->lag.from - 1 : to;
    size_t budget = (s->budget - s->work) / ROW_WORK + 1;
    enum watch_rows result = h->config.source.rows(h->config.source.arg, &s->at, to, budget, visit_row, h);
    if (h->source_waits) { /* visit_row has not taken its record */
        s->at = s->retry;
        return false;
    }
    if (result == WATCH_ROWS_END) {
        seal_partial(h);
        s->at = (struct watch_position){.main = to + 1};
    } else if (s->partial != NULL && s->at.main > s->partial->rev) {
        seal_partial(h);
    }
    h->source_waits = result == WATCH_ROWS_WAIT;
    return !h->source_waits;
}

/* Completes a matched event of the ring with its prev_kv, if that is wanted. False if the source has to wait. */
static bool complete_ring_event(struct watch_hub *h, struct watch_event *e)
{
    struct buffer prev = {0};
    if (e->prev_state != WATCH_PREV_UNKNOWN || !offer_targets(h, h->sweep.at.main, NULL, 0)) {
        return true;
    }
    bool ready = look_up_prev(h, watch_event_key(e), h->sweep.at.main, &prev);
    if (prev.len > 0) {
        watch_event_set_prev(h->sweep.ring, e, buffer_bytes(&prev));
    }
    buffer_free(&prev);
    return ready;
}

/* Offers one batch of the ring, as far as the budget allows. A reference keeps the batch even if the ring drops it. */
static void sweep_ring(struct watch_hub *h)
{
    struct watch_sweep *s = &h->sweep;
    if (s->ring == NULL) {
        s->ring = watch_batch_ref(watch_ring_get(&h->ring, s->at.main));
        s->ring_event = 0;
    }
    while (s->ring_event < s->ring->count && s->work < s->budget) {
        s->targets.count = 0;
        watch_index_match(&h->lag, watch_event_key(&s->ring->events[s->ring_event]), &s->targets);
        if (!complete_ring_event(h, &s->ring->events[s->ring_event])) {
            return;
        }
        offer_targets(h, s->at.main, s->ring, s->ring_event++);
        s->work++;
    }
    if (s->ring_event == s->ring->count) {
        drop_ring_batch(h);
        s->at.main++;
    }
}

/* Makes one group live. False if the fan-out has to run first. */
static bool sweep_rejoin(struct watch_hub *h)
{
    struct watch_sweep *s = &h->sweep;
    if (h->fan.batch != NULL || s->rejoining == REJOIN_GROUPS) {
        s->rejoining = 0;
        return false;
    }
    CHECK(s->at.main == h->fanned + 1, "unsynced watchers rejoin at the wrong position");
    struct watch_stream *stream = list_first(&s->streams, struct watch_stream, lag.in_sweep);
    make_live(list_first(&stream->lag.linked, struct watch_group, lag));
    s->rejoining++;
    s->work += ROW_WORK;
    return true;
}

size_t watch_sweep_step(struct watch_hub *h, size_t budget)
{
    struct watch_sweep *s = &h->sweep;
    s->work = 0;
    s->budget = budget;
    if (h->source_waits || (h->publishing && h->open == NULL)) {
        return 0;
    }
    while (s->work < budget && !h->source_waits) {
        s->work++;
        if (list_empty(&s->streams) && !sweep_skip(h)) {
            break;
        }
        struct watch_stream *next = next_stream(h);
        if (!list_empty(&s->entering)) {
            enter_group(h, list_first(&s->entering, struct watch_group, lag));
        } else if (next != NULL && next->lag.from <= s->at.main) {
            watch_enter_sweep(next);
            watch_evict(h); /* it works only between two revisions, and a slice seldom ends there */
        } else if (s->ring != NULL || (s->at.main >= h->ring.first && s->at.main <= h->fanned)) {
            seal_partial(h);
            sweep_ring(h);
        } else if (s->at.main > h->fanned) {
            seal_partial(h);
            if (!sweep_rejoin(h)) {
                break;
            }
        } else if (s->at.main < oldest_readable(h)) {
            watch_sweep_abort(h); /* the next sweep cancels the groups whose history is compacted */
        } else if (!sweep_history(h)) {
            break;
        }
    }
    if (s->partial == NULL && s->ring == NULL) { /* items of an unfinished batch cannot be pulled yet */
        watch_flush_touched(h, WATCH_BY_SWEEP);
    }
    return s->work;
}

static bool overlaps(const struct watch_target *t, struct bytes key, struct bytes end)
{
    bool starts_before_end = end.len == 0 || bytes_compare(t->key, end) < 0;
    return starts_before_end &&
           (t->unbounded || (t->single ? bytes_compare(t->key, key) >= 0 : bytes_compare(t->end, key) > 0));
}

void watch_lag_range(struct watch_hub *h, struct bytes key, struct bytes end)
{
    list_each(node, &h->streams)
    {
        struct watch_stream *s = container_of(node, struct watch_stream, all);
        list_each(in_stream, &s->watchers)
        {
            struct watch_group *g = container_of(in_stream, struct watcher, in_stream)->group;
            if (g->state == WATCH_LIVE && overlaps(g->target, key, end)) {
                watch_group_lag(g, CANARY(WATCH_REPEATS) ? h->fanned : h->fanned + 1);
            }
        }
    }
}

/* --- history that is kept for a bulk delete's watchers ------------------------------------------------------------ */

/* The linked groups already have all revisions below `reached`. */
static bool any_needs_history(const struct watch_hub *h, const struct list *groups, int64_t reached)
{
    list_each(node, groups)
    {
        int64_t next_rev = watch_group_position(container_of(node, struct watch_group, lag), reached);
        if (next_rev >= h->kept_from && next_rev <= h->kept_to) {
            return true;
        }
    }
    return false;
}

/* Does any group still need a revision from kept_from to kept_to? */
static bool history_is_needed(const struct watch_hub *h)
{
    const struct list *entering = &h->sweep.entering;
    if (!list_empty(entering) &&
        any_needs_history(h, entering, list_first(entering, struct watch_group, lag)->stream->lag.reached)) {
        return true;
    }
    list_each(node, &h->streams)
    {
        const struct watch_stream *s = container_of(node, struct watch_stream, all);
        if (s->lag.parked && watch_is_stalled(s)) {
            continue;
        }
        int64_t reached = watch_in_sweep(s) ? h->sweep.at.main : s->lag.reached;
        if (any_needs_history(h, &s->lag.linked, reached) || any_needs_history(h, &s->lag.unlinked, 0)) {
            return true;
        }
    }
    return false;
}

void watch_keep_history(struct watch_hub *h, int64_t revision)
{
    if (h->kept_from == 0 || !history_is_needed(h)) {
        h->kept_from = revision;
    }
    h->kept_to = revision;
}

bool watch_holds_compaction(struct watch_hub *h, int64_t revision)
{
    if (h->kept_from == 0 || revision < h->kept_from) {
        return false;
    }
    if (history_is_needed(h)) {
        return true;
    }
    h->kept_from = h->kept_to = 0;
    return false;
}
