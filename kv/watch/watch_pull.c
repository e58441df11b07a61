/* Encoding WatchResponses when the transport asks for them. A response = gRPC's 5-byte prefix, the header (the same for
 * all watchers of an item, encoded once), watch_id, fragment, and the shared bytes of the events. */
#include "base/canary.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "kv/watch/watch_impl.h"
#include <stdlib.h>

enum { TAG_WATCH_ID = 0x10, TAG_FRAGMENT = 0x38, TAG_EVENTS = 0x5a };

#define FRAGMENT_MARGIN (512 * 1024)
#define PREFIX 5
/* A pull may exceed its size by this factor before it splits a message. Ordinary responses then stay whole, so that
 * the status of a stream that fails does not follow half a message. */
#define SPLIT_FACTOR 8

/* --- output ------------------------------------------------------------------------------------------------------- */

void watch_out_reset(struct watch_out *out)
{
    for (size_t i = 0; i < out->cut_count; i++) {
        shared_unref(out->cuts[i].owner);
    }
    out->cut_count = out->total = out->messages = out->bytes.len = 0;
}

void watch_out_free(struct watch_out *out)
{
    watch_out_reset(out);
    buffer_free(&out->bytes);
    free(out->cuts);
    *out = (struct watch_out){0};
}

static void put_copy(struct watch_out *out, const void *data, size_t len)
{
    memcpy(buffer_reserve(&out->bytes, len), data, len);
    out->bytes.len += len;
    out->total += len;
}

static void put_shared(struct watch_out *out, struct shared *owner, size_t offset, size_t len)
{
    if (len < WATCH_SHARE_BYTES) {
        put_copy(out, owner->data + offset, len);
        return;
    }
    ARRAY_MAKE_ROOM(out->cuts, out->cut_count, out->cut_capacity, 8);
    out->cuts[out->cut_count++] = (struct watch_cut){
        .at = out->bytes.len, .content = bytes_of(owner->data + offset, len), .owner = shared_ref(owner)};
    out->total += len;
}

/* --- one response ------------------------------------------------------------------------------------------------- */

/* Advances *at to the first event that the watcher wants, and returns that event; NULL if there is none. */
static const struct watch_event *next_event(const struct watch_response *r, struct watch_place *at)
{
    for (; at->segment < r->item->segment_count; at->segment++, at->event = 0) {
        const struct watch_segment *segment = &r->item->segments[at->segment];
        if (segment->batch->rev < r->next_rev) {
            continue;
        }
        for (; at->event < segment->count; at->event++) {
            const struct watch_event *e = &segment->batch->events[segment->first + at->event];
            if (!(e->is_delete ? r->no_delete : r->no_put)) {
                return e;
            }
        }
    }
    return NULL;
}

static bool has_prev(const struct watch_response *r, const struct watch_place *at, const struct watch_event *e)
{
    return e->prev != NULL && r->item->segments[at->segment].batch->rev > r->prev_after;
}

static size_t event_len(const struct watch_response *r, const struct watch_place *at, const struct watch_event *e)
{
    if (!has_prev(r, at, e)) {
        return watch_event_len(e);
    }
    size_t body = e->body_len + e->prev->len;
    return 1 + varint_size(body) + body;
}

static void put_head(struct watch_out *out, const struct watch_response *r, size_t events_len, bool fragment)
{
    uint8_t head[PREFIX + WATCH_HEADER_BYTES + 16], *p = head + PREFIX;
    memcpy(p, r->header, r->header_len);
    p += r->header_len;
    if (r->watch_id != 0) {
        *p++ = TAG_WATCH_ID;
        p += varint_put(p, (uint64_t)r->watch_id);
    }
    if (fragment) {
        *p++ = TAG_FRAGMENT;
        *p++ = 1;
    }
    size_t len = (size_t)(p - head) - PREFIX + events_len;
    CHECK(len <= UINT32_MAX, "a watch response of %zu bytes", len);
    head[0] = 0;
    put_be32(head + 1, (uint32_t)len);
    put_copy(out, head, (size_t)(p - head));
    out->messages++;
}

static size_t head_len(const struct watch_response *r)
{
    return r->header_len + (r->watch_id == 0 ? 0 : 1 + varint_size((uint64_t)r->watch_id));
}

static void put_with_prev(struct watch_out *out, const struct watch_event *e)
{
    uint8_t head[16] = {TAG_EVENTS};
    put_copy(out, head, 1 + varint_put(head + 1, e->body_len + e->prev->len));
    put_shared(out, e->block, e->offset + e->head_len, e->body_len);
    put_shared(out, e->prev, 0, e->prev->len);
}

/* Writes the current message's events until `out` has max_bytes. Events that are adjacent in one block are written
 * together. */
static void put_events(struct watch_out *out, struct watch_response *r, size_t max_bytes)
{
    struct watch_place *at = &r->at;
    struct shared *block = NULL;
    size_t begin = 0, end = 0;
    for (; r->left_in_message > 0 && out->total < max_bytes; r->left_in_message--, r->left--, at->event++) {
        const struct watch_event *e = next_event(r, at);
        bool with_prev = has_prev(r, at, e);
        if (block != NULL && (with_prev || block != e->block || end != e->offset)) {
            put_shared(out, block, begin, end - begin);
            block = NULL;
        }
        if (with_prev) {
            put_with_prev(out, e);
            continue;
        }
        if (block == NULL) {
            block = e->block;
            begin = e->offset;
        }
        end = e->offset + watch_event_len(e);
    }
    if (block != NULL) {
        put_shared(out, block, begin, end - begin);
    }
}

/* The number of events from `at` on that fit into one fragment below the limit: at least one, and at most `max`. */
static size_t fragment_count(const struct watch_response *r, struct watch_place at, size_t max, size_t limit,
                             size_t *len)
{
    size_t count = 0, base = head_len(r) + 2;
    *len = 0;
    while (count < max) {
        const struct watch_event *e = next_event(r, &at);
        size_t more = event_len(r, &at, e);
        if (count > 0 && base + *len + more >= limit) {
            break;
        }
        *len += more;
        count++;
        at.event++;
    }
    return count;
}

static size_t fragment_bytes(const struct watch_hub *h)
{
    return h->config.max_request_bytes + FRAGMENT_MARGIN;
}

/* Writes the rest of the stream's response, if there is one. False if it continues in the next pull. */
static bool continue_response(struct watch_stream *s, struct watch_out *out, size_t max_bytes)
{
    struct watch_response *r = &s->response;
    size_t split_at = out->may_split && max_bytes < SIZE_MAX / SPLIT_FACTOR ? max_bytes * SPLIT_FACTOR : SIZE_MAX;
    while (r->left > 0) {
        if (out->total >= split_at) {
            watch_item_split(s);
            return false;
        }
        if (r->left_in_message == 0) {
            size_t len;
            r->left_in_message = fragment_count(r, r->at, r->left, fragment_bytes(s->hub), &len);
            put_head(out, r, len, r->left_in_message < r->left);
        }
        put_events(out, r, split_at);
    }
    return true;
}

/* A response must start above every revision that an earlier response or progress notification has covered. */
static void check_order(const struct watch_stream *s, const struct watcher *w, int64_t first)
{
    if (CANARY(WATCH_REPEATS) || CANARY(PROGRESS_AHEAD)) {
        return; /* leave the canary for the simulator to find */
    }
    CHECK(first > w->delivered, "watch %lld gets revision %lld after %lld", (long long)w->id, (long long)first,
          (long long)w->delivered);
    CHECK(first > s->delivered || w->progress_number >= s->delivered_number,
          "watch %lld gets revision %lld after progress %lld", (long long)w->id, (long long)first,
          (long long)s->delivered);
}

/* No client could receive the response. It would get the same one again if it only lost its stream. */
static void cancel_too_large(struct watch_stream *s, struct watcher *w, struct watch_out *out)
{
    static const char reason[] = "the events of one revision exceed the largest gRPC message; set fragment";
    const struct watch_control control = {
        .watch_id = w->id, .header_rev = s->head->rev, .canceled = true, .reason = reason};
    uint8_t message[WATCH_CONTROL_BYTES + sizeof reason];
    put_copy(out, message, watch_encode_control(s->hub, &control, message));
    out->messages++;
    watcher_end(w);
}

/* An event has no prev_kv if the previous revision is compacted by now, because etcd looks it up only when it sends. */
static void start_response(struct watch_stream *s, struct watcher *w, struct watch_out *out)
{
    const struct watch_source *source = &s->hub->config.source;
    struct watch_response *r = &s->response;
    r->watch_id = w->id;
    r->next_rev = w->next_rev;
    r->prev_after = w->prev_kv ? source->compacted(source->arg) : INT64_MAX;
    r->no_put = w->no_put;
    r->no_delete = w->no_delete;
    r->at = (struct watch_place){0};
    struct watch_place at = {0};
    size_t count = 0, len = 0;
    const struct watch_event *e;
    int64_t first = 0;
    for (; (e = next_event(r, &at)) != NULL; at.event++, count++) {
        if (count == 0) {
            first = r->item->segments[at.segment].batch->rev;
        }
        len += event_len(r, &at, e);
    }
    if (count == 0) {
        return;
    }
    check_order(s, w, first);
    w->delivered = r->item->segments[r->item->segment_count - 1].batch->rev;
    w->progress_due = false;
    s->hub->delivered += count;
    if (w->fragment && count >= 2 && head_len(r) + len >= fragment_bytes(s->hub)) {
        r->left = count;
    } else if (head_len(r) + len > s->hub->config.max_response_bytes) {
        cancel_too_large(s, w, out);
    } else {
        put_head(out, r, len, false);
        r->left = r->left_in_message = count;
    }
}

/* --- items -------------------------------------------------------------------------------------------------------- */

static bool held_by_sweep(const struct watch_hub *h, const struct watch_item *item)
{
    return item->catch_up && watch_item_last(item) == h->sweep.ring;
}

static bool may_go(const struct watch_hub *h, const struct watch_item *item)
{
    const struct watch_batch *last = watch_item_last(item);
    return last == NULL || (last->sealed && !held_by_sweep(h, item));
}

/* False if `out` is full. The next call continues where this one stopped. */
static bool pull_events(struct watch_stream *s, const struct watch_item *item, struct watch_out *out, size_t max_bytes)
{
    struct watch_group *g = item->group;
    s->response.item = item;
    s->response.header_len = watch_encode_header(s->hub, item->rev, s->response.header);
    if (s->cursor == NULL) {
        s->cursor = g->watchers.next;
        if (g->open == item) {
            g->open = NULL;
        }
    }
    while (s->cursor != &g->watchers) {
        if (out->total >= max_bytes) {
            return false;
        }
        struct watcher *w = container_of(s->cursor, struct watcher, in_group);
        s->cursor = s->cursor->next;
        start_response(s, w, out);
        if (!continue_response(s, out, max_bytes)) {
            return false;
        }
    }
    return true;
}

static void pull_progress(struct watch_stream *s, const struct watch_item *item, struct watch_out *out)
{
    struct watcher all = {.id = item->watch_id}, *w = &all;
    if (item->kind == WATCH_ITEM_PROGRESS_ALL) {
        CHECK(item->rev >= s->delivered, "progress %lld after %lld", (long long)item->rev, (long long)s->delivered);
        s->delivered = item->rev;
        s->delivered_number = item->number;
    } else {
        w = watcher_find(s, item->watch_id);
        if (w == NULL || w->serial != item->number) {
            return; /* the watcher was canceled, and its id may have been reused */
        }
        CHECK(item->rev >= w->delivered, "watch %lld gets progress %lld after %lld", (long long)w->id,
              (long long)item->rev, (long long)w->delivered);
        if (item->prompt && item->rev == w->delivered) {
            return;
        }
        w->delivered = item->rev;
    }
    struct watch_response r = {.watch_id = w->id};
    r.header_len = watch_encode_header(s->hub, item->rev, r.header);
    put_head(out, &r, 0, false);
}

/* Cancels the group's watchers, which need revisions that are compacted. */
static void pull_compacted(struct watch_stream *s, const struct watch_item *item, struct watch_out *out)
{
    struct watch_group *g = item->group; /* the item keeps the group alive */
    while (g->state != WATCH_DEAD) {
        struct watcher *w = list_first(&g->watchers, struct watcher, in_group);
        struct watch_control control = {.watch_id = w->id, .canceled = true, .compact_rev = item->rev};
        uint8_t message[WATCH_CONTROL_BYTES];
        put_copy(out, message, watch_encode_control(s->hub, &control, message));
        out->messages++;
        watcher_end(w);
    }
}

/* Keeps by_pull in order of the last pull, for eviction. Unparks the stream's groups once its buffer is half empty. */
static void note_pull(struct watch_stream *s)
{
    s->pulled_ms = s->hub->now_ms;
    list_remove(&s->by_pull);
    if (s->cost > 0) {
        list_push_back(&s->hub->by_pull, &s->by_pull);
    }
    if (!s->rewound && s->cost <= s->hub->config.stream_credit_bytes / 2) {
        watch_unpark(s);
    }
}

bool watch_pull(struct watch_stream *s, struct watch_out *out, size_t max_bytes)
{
    struct watch_item *item;
    bool more = false;
    while ((item = s->head) != NULL) {
        if (!continue_response(s, out, max_bytes) || out->total >= max_bytes) {
            more = true;
            break;
        }
        if (item->kind == WATCH_ITEM_BYTES) {
            put_copy(out, item->data, item->len);
            out->messages++;
        } else if (item->kind == WATCH_ITEM_PROGRESS || item->kind == WATCH_ITEM_PROGRESS_ALL) {
            pull_progress(s, item, out);
        } else if (item->kind == WATCH_ITEM_COMPACTED) {
            pull_compacted(s, item, out);
        } else if (item->group->state != WATCH_DEAD) {
            if (!may_go(s->hub, item)) {
                if (held_by_sweep(s->hub, item)) {
                    watch_touch(s, WATCH_BY_SWEEP); /* the sweep may be for other streams only */
                }
                break;
            }
            if (!pull_events(s, item, out, max_bytes)) {
                more = true;
                break;
            }
        }
        watch_item_pop(s);
    }
    s->idle = !more;
    note_pull(s);
    return more;
}
