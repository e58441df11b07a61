/* The etcdserverpb.Watch service: one bidirectional stream with many watchers. Requests go to the watch hub
 * (kv/watch/watch.h), and responses are pulled from it as flow control allows. */
#include "grpc/service/services.h"

#include "base/failpoint.h"
#include "grpc/call_counts.h"
#include "grpc/frame.h"
#include "grpc/service/revocation.h"
#include "kv/watch/watch.h"

#define PULL_BYTES ((size_t)64 * 1024)
#define STALL_MS 30000
#define REAUTHORIZE_AT_ONCE 1000 /* watchers reauthorized per step */

struct watch_call {
    struct service_watcher watcher;
    struct call *call;
    struct services *services;
    struct watch_stream *stream;
    struct list node; /* in services->watching while it has output and the call is writable */
    struct watch_out out;
    bool ready, held;
    enum { DELAY_NONE, DELAY_RUNNING, DELAY_OVER } delay; /* injected by a failpoint */
    struct loop_timer delay_timer;
    struct loop_timer stall; /* runs while the hub has more than the client has accepted */

    struct list open;        /* in services->watches, or in services->to_reauthorize after an auth change */
    size_t reauthorize_left; /* watchers that remain to be reauthorized */
    bool authorized;         /* false during reauthorization; nothing is pulled then */
    uint64_t checked;        /* for revocation_end_call */
};

static void enlist(struct watch_call *watch)
{
    if (watch->ready && watch->delay != DELAY_RUNNING && list_empty(&watch->node) && call_writable(watch->call)) {
        list_push_back(&watch->services->watching, &watch->node);
    }
}

void service_watch_ready(struct watch_stream *stream, void *stream_arg)
{
    (void)stream;
    struct service_watcher *watcher = stream_arg;
    watcher->ready(watcher);
}

static void become_ready(struct service_watcher *watcher)
{
    struct watch_call *watch = container_of(watcher, struct watch_call, watcher);
    watch->ready = true;
    enlist(watch);
}

static void send_out(struct watch_call *watch)
{
    struct watch_out *out = &watch->out;
    struct call_part parts[64];
    size_t at = 0, count = 0;
    for (size_t i = 0; i <= out->cut_count; i++) {
        size_t end = i < out->cut_count ? out->cuts[i].at : out->bytes.len;
        if (end > at) {
            parts[count++] = (struct call_part){.bytes = bytes_of(out->bytes.data + at, end - at)};
            at = end;
        }
        if (i < out->cut_count) {
            parts[count++] = (struct call_part){.bytes = out->cuts[i].content, .owner = out->cuts[i].owner};
        }
        if (count > sizeof parts / sizeof parts[0] - 2 || i == out->cut_count) {
            call_send_framed(watch->call, parts, count);
            count = 0;
        }
    }
}

static void delay_over(struct loop_timer *timer)
{
    struct watch_call *watch = container_of(timer, struct watch_call, delay_timer);
    watch->delay = DELAY_OVER;
    enlist(watch);
}

/* A sleep would stop the whole member. As in etcd, only this stream falls behind while writes and compactions go on. */
static bool delayed_by_failpoint(struct watch_call *watch)
{
    if (watch->delay == DELAY_OVER) {
        watch->delay = DELAY_NONE;
        return false;
    }
    uint64_t ms = FAILPOINT_DELAY_MS(beforeSendWatchResponse);
    if (ms > 0) {
        watch->delay = DELAY_RUNNING;
        watch->delay_timer.fire = delay_over;
        loop_timer_set(watch->services->loop, &watch->delay_timer, loop_now_ms(watch->services->loop) + ms);
    }
    return ms > 0;
}

static void pull(struct watch_call *watch)
{
    const struct watch_hub *hub = core_watch(watch->services->core);
    uint64_t begun_ns = clock_monotonic_ns(), events = watch_stats(hub).events;
    watch->ready = watch_pull(watch->stream, &watch->out, PULL_BYTES);
    if (watch->out.total > 0) {
        send_out(watch);
        call_count_sent(watch->call, watch->out.messages, watch->out.total - watch->out.messages * FRAME_HEAD);
        client_counts_sent(&watch->services->counts, watch_stats(hub).events - events, clock_monotonic_ns() - begun_ns);
    }
    watch_out_reset(&watch->out);
    struct loop *loop = watch->services->loop;
    if (watch->ready) {
        loop_timer_set(loop, &watch->stall, loop_now_ms(loop) + STALL_MS);
    } else {
        loop_timer_stop(loop, &watch->stall);
    }
    if (watch->held && !watch_stream_full(watch->stream)) {
        watch->held = false;
        call_resume(watch->call);
    }
}

/* --- authorization ------------------------------------------------------------------------------------------------ */

static struct auth *users(const struct services *services)
{
    return kv_auth(core_kv(services->core));
}

/* Formats a cancel_reason the way grpc-go prints an error. */
static const char *reason_text(struct arena *arena, int error)
{
    return arena_printf(arena, "rpc error: code = %s desc = %s", grpc_code_name(error_code(error)), error_text(error));
}

static int permit(struct watch_call *watch, struct bytes key, struct bytes range_end)
{
    static const uint8_t first[1] = {0};
    struct auth_who who;
    int error = access_who(watch->services, watch->call, &who);
    key = key.len == 0 ? bytes_of(first, 1) : key;
    return error != 0 ? error : auth_permit(users(watch->services), &who, AUTH_READ, key, range_end);
}

/* Reauthorizes an existing watcher. It uses the stream's known user, because the token may have expired. */
static bool may_go_on(void *arg, struct bytes key, struct bytes range_end)
{
    struct watch_call *watch = arg;
    if (watch->call->user == NULL) { /* it began before authentication was enabled */
        return permit(watch, key, range_end) == 0;
    }
    const struct auth_who who = access_known(watch->services, watch->call);
    return auth_permit(users(watch->services), &who, AUTH_READ, key, range_end) == 0;
}

static void users_changed(struct services *services)
{
    uint64_t now = users(services)->enabled ? users(services)->revision : 0;
    if (now == services->watches_as_of) {
        return;
    }
    revocation_end_waiters(services, services->watches_as_of);
    services->watches_as_of = now;
    list_splice(&services->to_reauthorize, &services->watches);
    list_each(node, &services->to_reauthorize)
    {
        struct watch_call *watch = container_of(node, struct watch_call, open);
        watch->authorized = now == 0;
        watch->reauthorize_left = SIZE_MAX;
    }
}

/* Cancels the watchers whose permissions were revoked. etcd lets them continue. */
static void reauthorize_some(struct services *services)
{
    users_changed(services);
    while (!list_empty(&services->to_reauthorize) && !loop_late(services->loop, LOOP_WORK_NS)) {
        struct watch_call *watch = list_first(&services->to_reauthorize, struct watch_call, open);
        const char *reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
        if (revocation_end_call(services, watch->call, &watch->checked)) {
            continue;
        }
        if (!watch->authorized &&
            !watch_authorize(watch->stream, &watch->reauthorize_left, may_go_on, watch, reason, REAUTHORIZE_AT_ONCE)) {
            continue;
        }
        watch->authorized = true;
        list_remove(&watch->open);
        list_push_back(&services->watches, &watch->open);
    }
}

/* --- the stream --------------------------------------------------------------------------------------------------- */

bool service_watch_run(struct services *services)
{
    reauthorize_some(services);
    struct list now;
    list_init(&now);
    list_splice(&now, &services->watching);
    struct list *node;
    while ((node = list_pop_front(&now)) != NULL) {
        struct watch_call *watch = container_of(node, struct watch_call, node);
        if (watch->authorized && !delayed_by_failpoint(watch)) {
            pull(watch);
        }
        enlist(watch);
        if (loop_late(services->loop, LOOP_WORK_NS)) {
            break;
        }
    }
    list_splice(&now, &services->watching); /* streams that were not served go first next time */
    list_splice(&services->watching, &now);
    return !list_empty(&services->watching) || !list_empty(&services->to_reauthorize);
}

void service_watch_each(const struct services *services,
                        void (*visit)(void *arg, const char *peer, const struct watch_stream_info *facts), void *arg)
{
    const struct list *both[] = {&services->watches, &services->to_reauthorize};
    for (size_t i = 0; i < 2; i++) {
        list_each(node, both[i])
        {
            const struct watch_call *watch = container_of(node, struct watch_call, open);
            const struct watch_stream_info facts = watch_stream_info(watch->stream);
            visit(arg, watch->call->peer, &facts);
        }
    }
}

static void create(struct watch_call *watch, const Etcdserverpb__WatchCreateRequest *create)
{
    struct watch_request request = {
        .key = bytes_of(create->key.data, create->key.len),
        .range_end = bytes_of(create->range_end.data, create->range_end.len),
        .start_revision = create->start_revision,
        .watch_id = create->watch_id,
        .prev_kv = create->prev_kv,
        .progress_notify = create->progress_notify,
        .fragment = create->fragment,
    };
    for (size_t i = 0; i < create->n_filters; i++) {
        request.no_put |= create->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
        request.no_delete |= create->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    int error = request.start_revision < 0 ? 0 : permit(watch, request.key, request.range_end);
    if (error != 0) {
        watch_refuse(watch->stream, reason_text(&watch->call->message_arena, error));
    } else {
        watch_create(watch->stream, &request);
    }
}

static void on_message(struct call *call, const ProtobufCMessage *message)
{
    struct watch_call *watch = call->state;
    const Etcdserverpb__WatchRequest *request = (const Etcdserverpb__WatchRequest *)message;
    switch (request->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        create(watch, request->create_request);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        watch_cancel(watch->stream, request->cancel_request->watch_id);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        watch_progress(watch->stream);
        break;
    default: /* etcd ignores a request without one of the three */
        break;
    }
    arena_free(&call->message_arena); /* a stream may be idle for days before its next request */
    if (!watch->held && watch_stream_full(watch->stream)) {
        watch->held = true;
        call_hold(call);
    }
}

static void close_watch(struct watch_call *watch)
{
    list_remove(&watch->node);
    list_remove(&watch->open);
    loop_timer_stop(watch->services->loop, &watch->delay_timer);
    loop_timer_stop(watch->services->loop, &watch->stall);
    watch_stream_close(watch->stream);
    watch_out_free(&watch->out);
}

static void stalled(struct loop_timer *timer)
{
    struct watch_call *watch = container_of(timer, struct watch_call, stall);
    struct loop *loop = watch->services->loop;
    if (!watch_stream_hoards(watch->stream)) {
        loop_timer_set(loop, timer, loop_now_ms(loop) + STALL_MS);
        return;
    }
    close_watch(watch);
    call_fail_text(watch->call, GRPC_UNAVAILABLE,
                   "the client stopped reading a large watch response while memory was short: resume the watch");
}

void service_watch_fail(struct services *services, bool (*chosen)(const struct call *call), int error)
{
    struct list *both[] = {&services->watches, &services->to_reauthorize};
    for (size_t i = 0; i < 2; i++) {
        for (struct list *node = both[i]->next, *next; node != both[i]; node = next) {
            struct watch_call *watch = container_of(node, struct watch_call, open);
            next = node->next;
            if (chosen(watch->call)) {
                close_watch(watch);
                call_fail(watch->call, error);
            }
        }
    }
}

/* Runs in the write phase, after the services' hook, so it must request another event loop iteration. */
static void on_writable(struct call *call)
{
    struct watch_call *watch = call->state;
    enlist(watch);
    loop_again(watch->services->loop);
}

static void on_cancel(struct call *call, int reason)
{
    (void)reason;
    close_watch(call->state);
}

static void open_watch(void *service, struct call *call)
{
    static const struct call_handler handler = {
        /* No on_half_close: as in etcd, a client that stops sending keeps receiving events. */
        .on_message = on_message,
        .on_writable = on_writable,
        .on_cancel = on_cancel};
    struct services *services = service;
    struct watch_call *watch = arena_zalloc(&call->arena, sizeof *watch);
    watch->call = call;
    watch->services = services;
    list_init(&watch->node);
    watch->authorized = true;
    watch->checked = revocation_revision(services);
    /* Identify the user now, so that revocation also ends a stream without watchers. create() reports a bad token. */
    struct auth_who who;
    (void)access_who(services, call, &who);
    list_push_back(&services->watches, &watch->open);
    watch->stall.fire = stalled;
    watch->out.may_split = true;
    watch->watcher.ready = become_ready;
    watch->stream = watch_stream_open(core_watch(services->core), &watch->watcher, core_now_ms(services->core));
    call->state = watch;
    call->handler = &handler;
}

static const struct call_route routes[] = {
    {"/etcdserverpb.Watch/Watch", CALL_STREAM, CALL_NORMAL, &etcdserverpb__watch_request__descriptor,
     &etcdserverpb__watch_response__descriptor, NULL, open_watch},
};

void service_watch(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
