/* Forwards the gRPC proxy's requests to the members. */
#include "server/proxy/forward.h"
#include "base/pb/pb.h"
#include "grpc/service/services.h"
#include "server/proxy/call_log.h"
#include "server/proxy/metadata.h"
#include "server/proxy/namespace.h"
#include <stdlib.h>

/* One forwarded call. It lives in the arena of the client's call. */
struct passage {
    struct forward *forward;
    struct call *call;       /* from the client; NULL once it has ended, which also ends `far` */
    struct client_call *far; /* to the member; NULL once it has ended */
    struct bytes answer;     /* the response, for a unary call */
    bool answered;
    bool translated; /* its keys get the --namespace prefix */
};

/* --- from the members --------------------------------------------------------------------------------------------- */

/* Removes the namespace's prefix from a response. False if the response cannot be parsed. */
static bool translate(const struct passage *p, struct arena *arena, struct bytes *message)
{
    ProtobufCMessage *answer = pb_unpack(p->call->route->response, *message, arena, NULL);
    if (answer == NULL) {
        return false;
    }
    namespace_strip_prefix(p->forward->prefix, answer);
    *message = pb_pack(answer, arena);
    return true;
}

static void fail_untranslated(struct passage *p)
{
    struct call *call = p->call;
    p->call = NULL;
    client_cancel(p->far);
    call_finish(call, GRPC_INTERNAL, "the proxy cannot parse the member's response to remove the --namespace prefix");
}

static void on_message(struct client_call *far, struct bytes message)
{
    struct passage *p = client_call_state(far);
    bool unary = p->call->route->kind == CALL_UNARY;
    struct arena arena = {0};
    if (p->translated && !translate(p, unary ? &p->call->arena : &arena, &message)) {
        fail_untranslated(p);
    } else if (unary) {
        p->answer = p->translated ? message : arena_copy(&p->call->arena, message);
        p->answered = true;
    } else {
        const struct call_part part = {.bytes = message};
        call_log_response(p->call, &part, 1);
        call_send(p->call, &part, 1);
        if (!call_writable(p->call)) {
            client_hold(far, true);
        }
    }
    arena_free(&arena);
}

static void on_headers(struct client_call *far)
{
    struct passage *p = client_call_state(far);
    if (p->call->route->kind != CALL_UNARY) {
        call_headers(p->call);
    }
}

static void on_room(struct client_call *far)
{
    struct passage *p = client_call_state(far);
    if (p->call->route->kind == CALL_STREAM) {
        call_resume(p->call);
    }
}

static void send_request(struct passage *p);

static void on_end(struct client_call *far, enum grpc_code code, const char *text)
{
    struct passage *p = client_call_state(far);
    struct call *call = p->call;
    p->far = NULL;
    if (call == NULL) {
        return;
    }
    if (code == GRPC_OK && p->answered) {
        if (!ordering_take(&p->forward->ordering, call, (ProtobufCMessage *)(uintptr_t)call->request, p->answer)) {
            send_request(p);
            return;
        }
        call_log_response(call, &(struct call_part){.bytes = p->answer}, 1);
        call_reply_encoded(call, p->answer, false);
    } else {
        call_finish(call, code, text);
    }
}

static const struct client_handler members_side = {
    .on_message = on_message, .on_headers = on_headers, .on_writable = on_room, .on_end = on_end};

/* --- from the client ---------------------------------------------------------------------------------------------- */

static void on_client_message(struct call *call, const ProtobufCMessage *message)
{
    struct passage *p = call->state;
    call_log_request(call, message);
    if (p->translated) {
        namespace_add_prefix(&call->message_arena, p->forward->prefix, (ProtobufCMessage *)(uintptr_t)message);
    }
    client_send_message(p->far, message);
    if (!client_writable(p->far)) {
        call_hold(call);
    }
}

static void on_half_close(struct call *call)
{
    client_half_close(((struct passage *)call->state)->far);
}

static void on_client_room(struct call *call)
{
    client_hold(((struct passage *)call->state)->far, false);
}

static void on_cancel(struct call *call, int reason)
{
    struct passage *p = call->state;
    (void)reason;
    p->call = NULL;
    client_cancel(p->far);
}

static const struct call_handler clients_side = {.on_message = on_client_message,
                                                 .on_half_close = on_half_close,
                                                 .on_writable = on_client_room,
                                                 .on_cancel = on_cancel};

static void call_member(struct passage *p)
{
    const struct call *call = p->call;
    struct client_metadata metadata[METADATA_MAX];
    struct client_call_options options = {.metadata = metadata, .state = p};
    uint64_t now_ms = loop_now_ms(p->forward->members->loop);
    options.metadata_count = metadata_of(call, metadata);
    if (call->deadline_ms != CALL_NO_DEADLINE) {
        options.timeout_ms = call->deadline_ms > now_ms ? call->deadline_ms - now_ms : 1;
    }
    p->far = client_open(p->forward->members->client, call->route->path, &members_side, &options);
}

static struct passage *begin(struct forward *forward, struct call *call)
{
    struct passage *p = arena_zalloc(&call->arena, sizeof *p);
    *p = (struct passage){.forward = forward, .call = call};
    p->translated = forward->prefix.len > 0 && namespace_rule_of(call->route->path) == NAMESPACE_TRANSLATE;
    call->state = p;
    call->handler = &clients_side;
    return p;
}

static void open_stream(void *service, struct call *call)
{
    call_member(begin(service, call));
}

static void open_watches(void *service, struct call *call)
{
    struct forward *forward = service;
    watches_open(&forward->watches, call);
}

static void send_request(struct passage *p)
{
    call_member(p);
    client_send_message(p->far, p->call->request);
    client_half_close(p->far);
}

static void pass_on(void *service, struct call *call, const ProtobufCMessage *request)
{
    struct forward *forward = service;
    if (call->request_bytes > forward->max_send_bytes) {
        call_fail_text(call, GRPC_RESOURCE_EXHAUSTED, "trying to send message larger than max (%zu vs. %zu)",
                       call->request_bytes, forward->max_send_bytes);
        return;
    }
    call_log_request(call, request);
    struct passage *p = begin(forward, call);
    if (p->translated) {
        namespace_add_prefix(&call->arena, forward->prefix, (ProtobufCMessage *)(uintptr_t)request);
    }
    ordering_prepare(&forward->ordering, call, (ProtobufCMessage *)(uintptr_t)request);
    send_request(p);
}

/* With --advertise-client-url, lists proxies instead of members, so that clients that sync endpoints stay here. */
static void list_members(void *service, struct call *call, const ProtobufCMessage *request)
{
    struct forward *forward = service;
    if (*forward->registry->advertised == '\0') {
        pass_on(service, call, request);
    } else {
        registry_list(forward->registry, call);
    }
}

/* Unimplemented makes clients fall back on other methods, as they do with a server that lacks this one. */
static void refuse_stream(void *service, struct call *call)
{
    (void)service;
    call_fail_text(call, GRPC_UNIMPLEMENTED,
                   "%s is not available through a proxy with --namespace: connect to a member",
                   strrchr(call->route->path, '/') + 1);
}

static void refuse_request(void *service, struct call *call, const ProtobufCMessage *request)
{
    (void)request;
    refuse_stream(service, call);
}

/* --- the methods -------------------------------------------------------------------------------------------------- */

struct catalogue {
    struct forward *forward;
    struct server *server;
    size_t count;
};

static void add(void *arg, const struct call_route *route, const struct call_counts *counts)
{
    struct catalogue *all = arg;
    struct call_route *own = &all->forward->routes[all->count++];
    (void)counts;
    *own = *route;
    own->unary = route->unary == NULL ? NULL : pass_on;
    own->open = route->open == NULL ? NULL : open_stream;
    if (all->forward->prefix.len > 0 && namespace_rule_of(route->path) == NAMESPACE_REFUSE) {
        own->unary = route->unary == NULL ? NULL : refuse_request;
        own->open = route->open == NULL ? NULL : refuse_stream;
    } else if (strcmp(route->path, "/etcdserverpb.Cluster/MemberList") == 0) {
        own->unary = list_members;
    } else if (strcmp(route->path, "/etcdserverpb.Watch/Watch") == 0) {
        own->open = open_watches;
    }
    server_route(all->server, own, 1, all->forward);
}

static void count(void *arg, const struct call_route *route, const struct call_counts *counts)
{
    (void)route, (void)counts;
    ++*(size_t *)arg;
}

/* Gets the list of methods by registering a member's services on a temporary server that does not listen. */
void forward_register(struct forward *forward, struct server *server)
{
    static void (*const each[])(struct services *, struct server *) = {
        service_kv,   service_watch,    service_lease,  service_cluster, service_maintenance, service_auth,
        service_lock, service_election, service_health, service_insight, service_migration};
    struct services services = {0};
    struct server_options options = {0};
    struct server *members = server_new(forward->members->loop, &options);
    size_t methods = 0;
    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        each[i](&services, members);
    }
    server_each_route(members, count, &methods);
    forward->routes = mem_zalloc(methods * sizeof *forward->routes);
    server_each_route(members, add, &(struct catalogue){.forward = forward, .server = server});
    server_free(members);
    access_free(&services);
}
