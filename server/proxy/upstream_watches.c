/* Upstream watches: the proxy's watches on the members, which identical client watches share (watches.h). */
#include "base/buffer_move.h"
#include "base/error.h"
#include "base/pb/pb.h"
#include "server/proxy/metadata.h"
#include "server/proxy/namespace.h"
#include "server/proxy/watches_impl.h"
#include <stdlib.h>

/* --- grouping identical watches ----------------------------------------------------------------------------------- */

static struct bytes key_of(const struct call *call, const Etcdserverpb__WatchCreateRequest *create, struct arena *arena)
{
    struct client_metadata metadata[METADATA_MAX];
    struct buffer key = {0};
    pb_append(&key, &create->base);
    size_t count = metadata_identity(call, metadata);
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&key, "%c%s=", 0, metadata[i].name);
        buffer_append(&key, metadata[i].value.data, metadata[i].value.len);
    }
    return buffer_move_bytes(&key, arena);
}

static struct kind *kind_of(struct viewer *viewer, const Etcdserverpb__WatchCreateRequest *asked)
{
    struct watches *all = viewer->all;
    struct arena arena = {0};
    Etcdserverpb__WatchCreateRequest create = *asked;
    create.start_revision = create.watch_id = 0;
    create.prev_kv = false;
    create.progress_notify = true;
    struct bytes key = key_of(viewer->call, &create, &arena);
    struct keymap_node *found = keymap_find(&all->kinds, key);
    if (found != NULL) {
        arena_free(&arena);
        return container_of(found, struct kind, node);
    }
    struct kind *kind = mem_zalloc(sizeof *kind);
    struct bytes packed = pb_pack(&create.base, &arena);
    kind->create = (Etcdserverpb__WatchCreateRequest *)pb_unpack(create.base.descriptor, packed, &arena, NULL);
    kind->arena = arena;
    list_init(&kind->upstreams);
    keymap_insert(&all->kinds, &kind->node, key);
    return kind;
}

/* --- opening and closing ------------------------------------------------------------------------------------------ */

static const struct client_handler members_side;

static struct watcher *first_of(const struct upstream *t)
{
    return list_first(&t->watchers, struct watcher, among);
}

static void ask_member(struct upstream *t)
{
    const struct watcher *w = first_of(t);
    struct client_metadata metadata[METADATA_MAX];
    struct client_call_options options = {.metadata = metadata, .state = t};
    options.metadata_count = metadata_of(w->viewer->call, metadata);
    Etcdserverpb__WatchCreateRequest create = *t->kind->create;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    create.start_revision = w->next;
    create.prev_kv = t->prev_kv;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    t->far = client_open(t->all->members->client, "/etcdserverpb.Watch/Watch", &members_side, &options);
    client_send_message(t->far, &request.base);
    client_hold(t->far, t->held);
}

static void on_time(struct loop_timer *timer)
{
    ask_member(container_of(timer, struct upstream, timer));
}

static void enter(struct upstream *t, struct watcher *w)
{
    w->upstream = t;
    list_push_back(&t->watchers, &w->among);
    t->count++;
}

static struct upstream *new_upstream(struct watches *all, struct kind *kind, struct watcher *w)
{
    struct upstream *t = mem_zalloc(sizeof *t);
    *t = (struct upstream){.all = all, .kind = kind, .prev_kv = w->prev_kv, .timer.fire = on_time};
    etcdserverpb__response_header__init(&t->header);
    list_init(&t->watchers);
    list_push_back(&kind->upstreams, &t->node);
    all->upstreams++;
    enter(t, w);
    return t;
}

void upstream_begin(struct watcher *w, const Etcdserverpb__WatchCreateRequest *create)
{
    ask_member(new_upstream(w->viewer->all, kind_of(w->viewer, create), w));
}

static void free_upstream(struct loop_later *later)
{
    struct upstream *t = container_of(later, struct upstream, freeing);
    arena_free(&t->received);
    free(t->fragments);
    free(t);
}

/* The struct is freed at the end of the event loop iteration, so callers may still use it. */
static void close_upstream(struct upstream *t)
{
    struct loop *loop = t->all->members->loop;
    t->closing = true;
    t->all->upstreams--;
    list_remove(&t->node);
    if (list_empty(&t->kind->upstreams)) {
        keymap_remove(&t->all->kinds, &t->kind->node);
        arena_free(&t->kind->arena);
        free(t->kind);
    }
    loop_timer_stop(loop, &t->timer);
    if (t->far != NULL) {
        client_cancel(t->far);
    }
    loop_later(loop, &t->freeing, free_upstream);
}

void upstream_leave(struct watcher *w)
{
    struct upstream *t = w->upstream;
    list_remove(&w->among);
    if (--t->count == 0) {
        close_upstream(t);
    }
}

/* --- splitting and merging ---------------------------------------------------------------------------------------- */

/* Moves the watcher to a new upstream watch of its own, which continues from the watcher's revision. */
static struct upstream *by_itself(struct watcher *w)
{
    struct upstream *before = w->upstream;
    list_remove(&w->among);
    struct upstream *own = new_upstream(before->all, before->kind, w);
    if (--before->count == 0) {
        close_upstream(before);
    }
    return own;
}

/* Whether t will deliver every event that the watchers of `other` still need. */
static bool covers(const struct upstream *t, const struct upstream *other)
{
    return t != other && t->begun && !t->held && t->next <= other->next && (t->prev_kv || !other->prev_kv);
}

static void join(struct upstream *t)
{
    list_each(node, &t->kind->upstreams)
    {
        struct upstream *other = container_of(node, struct upstream, node);
        if (!covers(other, t)) {
            continue;
        }
        bool asked = false;
        list_each(one, &t->watchers)
        {
            struct watcher *w = container_of(one, struct watcher, among);
            list_remove(&w->among);
            enter(other, w);
            asked = asked || w->asked;
        }
        t->count = 0;
        close_upstream(t);
        if (asked) {
            upstream_ask_progress(other);
        }
        return;
    }
}

void upstream_ask_progress(struct upstream *t)
{
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    if (t->begun) { /* otherwise the request is sent once the watch is created */
        client_send_message(t->far, &request.base);
    }
}

void upstream_resume(struct upstream *t)
{
    if (t->held && !t->closing) {
        t->held = false;
        if (t->far != NULL) {
            client_hold(t->far, false);
        }
    }
}

/* --- responses from the members ----------------------------------------------------------------------------------- */

/* Handles the response to a create request. If the member rejects a resumed watch, the stream fails with Unavailable.
 * The client then reconnects, with a new token if needed, as it would after losing a member. */
static void begun(struct upstream *t, const Etcdserverpb__WatchResponse *answer)
{
    struct watcher *w = first_of(t);
    if (answer->canceled && w->begun) {
        viewer_fail(w->viewer, GRPC_UNAVAILABLE, answer->cancel_reason);
        return;
    }
    if (!w->begun) {
        w->next = w->next == 0 ? t->header.revision + 1 : w->next;
        watch_stream_created(w, answer);
    }
    t->begun = !answer->canceled;
    if (t->begun) {
        t->next = w->next;
        w->leaderless_since_ms = 0;
        if (w->asked) {
            upstream_ask_progress(t);
        }
        join(t);
    }
}

/* A watcher whose next revision is not compacted gets its own upstream watch. The others are canceled. */
static void canceled(struct upstream *t, const Etcdserverpb__WatchResponse *answer)
{
    while (!list_empty(&t->watchers)) {
        struct watcher *w = first_of(t);
        if (answer->compact_revision > 0 && w->next >= answer->compact_revision) {
            ask_member(by_itself(w));
        } else {
            watch_stream_send(w, answer, NULL);
            viewer_end(w);
        }
    }
}

/* Handles a progress notification. t->next stays as it is: a lower value is valid too, and lets more watches join. */
static void progressed(struct upstream *t, const Etcdserverpb__WatchResponse *answer)
{
    list_each(node, &t->watchers)
    {
        struct watcher *w = container_of(node, struct watcher, among);
        if (w->next > t->header.revision + 1) {
            continue; /* this watcher is already further ahead, or starts at a future revision */
        }
        w->next = t->header.revision + 1;
        if (answer->watch_id < 0) {
            viewer_progressed(w, &t->header);
        } else if (w->progress) {
            watch_stream_send(w, answer, NULL);
        }
    }
}

static struct shared *encode(const Etcdserverpb__WatchResponse *answer, size_t from, bool prev_kv)
{
    Etcdserverpb__WatchResponse events = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    struct arena arena = {0};
    events.n_events = answer->n_events - from;
    events.events = answer->events + from;
    if (!prev_kv) {
        Mvccpb__Event *copies = arena_alloc(&arena, events.n_events * sizeof *copies);
        events.events = arena_alloc(&arena, events.n_events * sizeof *events.events);
        for (size_t i = 0; i < events.n_events; i++) {
            copies[i] = *answer->events[from + i];
            copies[i].prev_kv = NULL;
            events.events[i] = &copies[i];
        }
    }
    size_t size = pb_size(&events.base);
    struct shared *encoded = shared_new(size);
    pb_write(&events.base, encoded->data, size);
    arena_free(&arena);
    return encoded;
}

/* Sends the events that w has not seen. `encoded` caches the whole batch, without and with prev_kv. */
static void send_events(struct watcher *w, const Etcdserverpb__WatchResponse *answer, struct shared *encoded[2])
{
    size_t from = 0;
    while (from < answer->n_events && answer->events[from]->kv->mod_revision < w->next) {
        from++;
    }
    if (from > 0 && from < answer->n_events) {
        struct shared *rest = encode(answer, from, w->prev_kv);
        watch_stream_send(w, answer, rest);
        shared_unref(rest);
    } else if (from == 0) {
        struct shared **all = &encoded[w->prev_kv];
        *all = *all == NULL ? encode(answer, 0, w->prev_kv) : *all;
        watch_stream_send(w, answer, *all);
    }
}

/* Each watcher gets all fragments at once. A client drops whatever arrives between two of them. */
static void pass_on(struct upstream *t)
{
    const Etcdserverpb__WatchResponse *last = t->fragments[t->fragment_count - 1];
    struct shared **encoded = arena_zalloc(&t->received, 2 * t->fragment_count * sizeof *encoded);
    int64_t next = last->events[last->n_events - 1]->kv->mod_revision + 1;
    t->all->shared += t->count - 1;
    list_each(node, &t->watchers)
    {
        struct watcher *w = container_of(node, struct watcher, among);
        if (t->count > 1 && !call_writable(w->viewer->call)) {
            struct upstream *own = by_itself(w);
            own->held = true;
            ask_member(own);
            continue;
        }
        for (size_t i = 0; i < t->fragment_count; i++) {
            send_events(w, t->fragments[i], encoded + 2 * i);
        }
        w->next = w->next > next ? w->next : next;
    }
    for (size_t i = 0; i < 2 * t->fragment_count; i++) {
        shared_unref(encoded[i]);
    }
    t->fragment_count = 0;
    t->next = t->next > next ? t->next : next;
    if (t->count == 1 && !call_writable(first_of(t)->viewer->call)) {
        t->held = true;
        client_hold(t->far, true);
    } else {
        join(t);
    }
}

static void take_events(struct upstream *t, const Etcdserverpb__WatchResponse *answer)
{
    t->fragments = mem_realloc(t->fragments, (t->fragment_count + 1) * sizeof *t->fragments);
    t->fragments[t->fragment_count++] = answer;
    if (!answer->fragment) {
        pass_on(t);
    }
}

static bool events_have_keys(const Etcdserverpb__WatchResponse *answer)
{
    for (size_t i = 0; i < answer->n_events; i++) {
        if (answer->events[i]->kv == NULL) {
            return false;
        }
    }
    return true;
}

static void on_message(struct client_call *far, struct bytes message)
{
    struct upstream *t = client_call_state(far);
    Etcdserverpb__WatchResponse *answer = (Etcdserverpb__WatchResponse *)pb_unpack(
        &etcdserverpb__watch_response__descriptor, message, &t->received, NULL);
    if (answer != NULL && answer->header != NULL && events_have_keys(answer)) {
        t->header = *answer->header;
        t->header.base.n_unknown_fields = 0; /* the unknown fields are freed with the message */
        if (t->all->prefix.len > 0) {
            namespace_strip_prefix(t->all->prefix, &answer->base);
        }
        if (answer->created) {
            begun(t, answer);
        } else if (answer->canceled) {
            canceled(t, answer);
        } else if (answer->n_events == 0) {
            progressed(t, answer);
        } else {
            take_events(t, answer);
        }
    }
    if (t->fragment_count == 0) {
        arena_free(&t->received);
    }
}

static bool may_retry(const struct upstream *t, struct watcher *w, enum grpc_code code, const char *text)
{
    if (!w->begun) {
        return false;
    }
    if (members_is_loss(code, text)) {
        return true;
    }
    return !t->begun && members_may_be_electing(t->all->members, text, &w->leaderless_since_ms);
}

/* If the member was lost, its watchers move to another member. Any other error goes to their clients. */
static void on_end(struct client_call *far, enum grpc_code code, const char *text)
{
    struct upstream *t = client_call_state(far);
    t->far = NULL;
    while (!t->closing) {
        struct watcher *w = first_of(t);
        if (may_retry(t, w, code, text)) {
            struct loop *loop = t->all->members->loop;
            loop_timer_set(loop, &by_itself(w)->timer, loop_now_ms(loop) + MEMBERS_RETRY_DELAY_MS);
        } else {
            viewer_fail(w->viewer, code, text);
        }
    }
}

static const struct client_handler members_side = {.on_message = on_message, .on_end = on_end};
