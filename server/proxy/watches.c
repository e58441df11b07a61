/* The watch streams of the proxy's clients (watches.h). */
#include "server/proxy/watches.h"
#include "base/pb/pb.h"
#include "base/random.h"
#include "server/proxy/call_log.h"
#include "server/proxy/namespace.h"
#include "server/proxy/watches_impl.h"
#include <stdlib.h>

#define NO_ID (-1) /* watch ID of a response that belongs to no single watcher */

/* --- responses ---------------------------------------------------------------------------------------------------- */

static void send_response(struct viewer *viewer, const Etcdserverpb__WatchResponse *head, struct shared *events)
{
    struct arena arena = {0};
    const struct call_part parts[] = {{.bytes = pb_pack(&head->base, &arena)},
                                      {.bytes = shared_bytes(events), .owner = events}};
    call_log_response(viewer->call, parts, events == NULL ? 1 : 2);
    call_send(viewer->call, parts, events == NULL ? 1 : 2);
    arena_free(&arena);
}

static void note_sent(struct viewer *viewer, int64_t revision)
{
    if (revision > viewer->sent_revision) {
        viewer->sent_revision = revision;
    }
}

void watch_stream_send(struct watcher *w, const Etcdserverpb__WatchResponse *answer, struct shared *events)
{
    Etcdserverpb__WatchResponse head = *answer;
    w->viewer->header = *answer->header;
    w->viewer->header.base.n_unknown_fields = 0; /* the unknown fields are freed with the response */
    if (answer->n_events > 0) {
        note_sent(w->viewer, answer->events[answer->n_events - 1]->kv->mod_revision);
    } else if (!answer->created && !answer->canceled) {
        note_sent(w->viewer, answer->header->revision);
    }
    head.watch_id = w->id;
    head.n_events = 0;
    send_response(w->viewer, &head, events);
}

/* --- watchers ----------------------------------------------------------------------------------------------------- */

static struct watcher *find(const struct viewer *viewer, int64_t id)
{
    struct keymap_node *node = keymap_find(&viewer->by_id, bytes_of(&id, sizeof id));
    return node == NULL ? NULL : container_of(node, struct watcher, id_node);
}

static int64_t choose_id(struct viewer *viewer)
{
    while (find(viewer, viewer->next_id) != NULL) {
        viewer->next_id++;
    }
    return viewer->next_id++;
}

/* A client resumes all of a stream's watches from a progress response. Each watch has an upstream watch of its own, so one
 * may have passed that revision meanwhile, and a new one may not have reached it. */
static bool fits_all_watchers(const struct viewer *viewer, int64_t revision)
{
    list_each(node, &viewer->watchers)
    {
        const struct watcher *w = container_of(node, struct watcher, mine);
        if (w->begun && w->upstream != NULL && w->next <= revision) {
            return false;
        }
    }
    return revision >= viewer->sent_revision;
}

/* If no revision fits the whole stream, each watcher gets a notification of its own. */
static void answer_progress(struct viewer *viewer)
{
    if (viewer->asked > 0) {
        return;
    }
    Etcdserverpb__WatchResponse answer = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    answer.header = &viewer->progress;
    answer.watch_id = NO_ID;
    if (fits_all_watchers(viewer, viewer->progress.revision)) {
        note_sent(viewer, viewer->progress.revision);
        send_response(viewer, &answer, NULL);
        return;
    }
    list_each(node, &viewer->watchers)
    {
        struct watcher *w = container_of(node, struct watcher, mine);
        if (w->progressed && w->upstream != NULL) {
            viewer->progress.revision = w->next - 1;
            watch_stream_send(w, &answer, NULL);
        }
    }
}

void viewer_end(struct watcher *w)
{
    if (w->upstream != NULL) {
        upstream_leave(w);
        w->viewer->all->watchers--;
        w->viewer->asked -= w->asked;
        w->asked = false;
        w->upstream = NULL;
    }
}

static void free_watcher(struct watcher *w)
{
    viewer_end(w);
    if (w->begun) {
        keymap_remove(&w->viewer->by_id, &w->id_node);
    }
    list_remove(&w->mine);
    free(w);
}

void watch_stream_created(struct watcher *w, const Etcdserverpb__WatchResponse *answer)
{
    struct viewer *viewer = w->viewer;
    w->id = answer->canceled ? NO_ID : w->id != 0 ? w->id : choose_id(viewer);
    w->begun = !answer->canceled;
    if (w->begun) {
        keymap_insert(&viewer->by_id, &w->id_node, bytes_of(&w->id, sizeof w->id));
    }
    call_resume(viewer->call);
    watch_stream_send(w, answer, NULL);
    if (answer->canceled) {
        free_watcher(w);
    }
}

void viewer_progressed(struct watcher *w, const Etcdserverpb__ResponseHeader *header)
{
    struct viewer *viewer = w->viewer;
    if (w->asked) {
        w->asked = false;
        w->progressed = true;
        viewer->asked--;
        if (header->revision < viewer->progress.revision) {
            viewer->progress = *header;
        }
        answer_progress(viewer);
    }
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

/* Holds the next request until the member responds to this one, because clients match create responses by order. */
static void create(struct viewer *viewer, Etcdserverpb__WatchCreateRequest *request)
{
    if (request->watch_id != 0 && find(viewer, request->watch_id) != NULL) {
        Etcdserverpb__WatchResponse refusal = ETCDSERVERPB__WATCH_RESPONSE__INIT;
        refusal.header = &viewer->header;
        refusal.watch_id = NO_ID;
        refusal.created = refusal.canceled = true;
        refusal.cancel_reason = (char *)(uintptr_t) "mvcc: duplicate watch ID provided on the WatchStream";
        send_response(viewer, &refusal, NULL);
        return;
    }
    struct watcher *w = mem_zalloc(sizeof *w);
    *w = (struct watcher){.viewer = viewer,
                          .id = request->watch_id,
                          .next = request->start_revision,
                          .progress = request->progress_notify,
                          .prev_kv = request->prev_kv};
    viewer->all->watchers++;
    list_push_back(&viewer->watchers, &w->mine);
    call_hold(viewer->call);
    upstream_begin(w, request);
}

static void cancel(struct viewer *viewer, int64_t id)
{
    struct watcher *w = find(viewer, id);
    if (w != NULL) {
        Etcdserverpb__WatchResponse answer = ETCDSERVERPB__WATCH_RESPONSE__INIT;
        answer.header = &viewer->header;
        answer.watch_id = id;
        answer.canceled = true;
        send_response(viewer, &answer, NULL);
        free_watcher(w);
    }
}

/* The client gets one progress response, with the lowest revision among its watchers. A lagging member does not
 * respond, and the client then asks again. */
static void ask_progress(struct viewer *viewer)
{
    if (viewer->asked == 0) {
        viewer->progress.revision = INT64_MAX;
    }
    list_each(node, &viewer->watchers)
    {
        struct watcher *w = container_of(node, struct watcher, mine);
        if (w->upstream != NULL) {
            viewer->asked += !w->asked;
            w->asked = true;
            upstream_ask_progress(w->upstream);
        }
    }
}

static void on_message(struct call *call, const ProtobufCMessage *message)
{
    struct viewer *viewer = call->state;
    Etcdserverpb__WatchRequest *request = (Etcdserverpb__WatchRequest *)(uintptr_t)message;
    call_log_request(call, message);
    switch (request->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        if (viewer->all->prefix.len > 0) {
            namespace_add_prefix(&call->message_arena, viewer->all->prefix, &request->base);
        }
        create(viewer, request->create_request);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        cancel(viewer, request->cancel_request->watch_id);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        ask_progress(viewer);
        break;
    default:
        break;
    }
    arena_free(&call->message_arena); /* the next request may not come for days */
}

/* --- streams ------------------------------------------------------------------------------------------------------ */

/* A resumed upstream watch delivers its backlog at once, which can end the stream and free its watchers. */
static void on_writable(struct call *call)
{
    struct viewer *viewer = call->state;
    struct upstream **held = NULL;
    size_t count = 0;
    list_each(node, &viewer->watchers)
    {
        const struct watcher *w = container_of(node, struct watcher, mine);
        if (w->upstream != NULL && w->upstream->held) {
            held = mem_realloc(held, (count + 1) * sizeof(struct upstream *));
            held[count++] = w->upstream;
        }
    }
    for (size_t i = 0; i < count; i++) {
        upstream_resume(held[i]);
    }
    free(held);
}

static void free_watchers(struct viewer *viewer)
{
    while (!list_empty(&viewer->watchers)) {
        free_watcher(list_first(&viewer->watchers, struct watcher, mine));
    }
    keymap_free(&viewer->by_id);
}

static void on_cancel(struct call *call, int reason)
{
    (void)reason;
    free_watchers(call->state);
}

void viewer_fail(struct viewer *viewer, enum grpc_code code, const char *text)
{
    free_watchers(viewer);
    call_finish(viewer->call, code, text);
}

void watches_open(struct watches *watches, struct call *call)
{
    /* A client that half-closes its stream keeps receiving events. */
    static const struct call_handler handler = {
        .on_message = on_message, .on_writable = on_writable, .on_cancel = on_cancel};
    struct viewer *viewer = arena_zalloc(&call->arena, sizeof *viewer);
    viewer->all = watches;
    viewer->call = call;
    list_init(&viewer->watchers);
    keymap_init(&viewer->by_id, watches->kinds.seed);
    etcdserverpb__response_header__init(&viewer->header);
    etcdserverpb__response_header__init(&viewer->progress);
    call->state = viewer;
    call->handler = &handler;
}

/* --- metrics ------------------------------------------------------------------------------------------------------ */

static void print(struct metrics_source *source, struct buffer *out)
{
    const struct watches *watches = container_of(source, struct watches, source);
    metrics_gauge(out, "etcd_grpc_proxy_watchers_coalescing_total", "Total number of current watchers coalescing",
                  (double)(watches->watchers - watches->upstreams));
    metrics_counter(out, "etcd_grpc_proxy_events_coalescing_total", "Total number of events coalescing",
                    watches->shared);
}

void watches_init(struct watches *watches, struct metrics_endpoint *page)
{
    keymap_init(&watches->kinds, random_entropy());
    watches->source.print = print;
    metrics_endpoint_add(page, &watches->source);
}
