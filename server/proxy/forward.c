/* Forwards the gRPC proxy's requests to the members. */
#include "server/proxy/forward.h"
#include "base/pb/pb.h"
#include "grpc/service/services.h"
#include "server/proxy/call_log.h"
#include "server/proxy/keepalives.h"
#include "server/proxy/metadata.h"
#include "server/proxy/namespace.h"
#include "server/proxy/passage.h"
#include <stdlib.h>

/* One forwarded call. It lives in the arena of the client's call. */
struct proxied_call {
    struct passage passage;
    struct forward *forward;
    bool translated; /* its keys get the --namespace prefix */
};

static void call_member(struct proxied_call *p)
{
    struct client_metadata metadata[METADATA_MAX];
    size_t count = metadata_of(p->passage.call, metadata);
    passage_start(&p->passage, p->forward->members->client, metadata, count);
}

static void on_request(struct passage *passage, ProtobufCMessage *message)
{
    const struct proxied_call *p = container_of(passage, struct proxied_call, passage);
    call_log_request(passage->call, message);
    if (p->translated) {
        namespace_add_prefix(&passage->call->message_arena, p->forward->prefix, message);
    }
}

static bool on_response(struct passage *passage, struct arena *arena, struct bytes *message)
{
    const struct proxied_call *p = container_of(passage, struct proxied_call, passage);
    if (p->translated) {
        ProtobufCMessage *response = pb_unpack(passage->call->route->response, *message, arena, NULL);
        if (response == NULL) {
            passage_finish(passage, GRPC_INTERNAL,
                           "the proxy cannot parse the member's response to remove the --namespace prefix");
            return false;
        }
        namespace_strip_prefix(p->forward->prefix, response);
        *message = pb_pack(response, arena);
    }
    if (passage->call->route->kind != CALL_UNARY) {
        call_log_response(passage->call, &(struct call_part){.bytes = *message}, 1);
    }
    return true;
}

static void on_end(struct passage *passage, enum grpc_code code, const char *text)
{
    struct proxied_call *p = container_of(passage, struct proxied_call, passage);
    struct call *call = passage->call;
    if (code == GRPC_OK && passage->responded && call->route->kind == CALL_UNARY) {
        if (!ordering_take(&p->forward->ordering, call, (ProtobufCMessage *)(uintptr_t)call->request,
                           passage->response)) {
            call_member(p);
            return;
        }
        call_log_response(call, &(struct call_part){.bytes = passage->response}, 1);
    }
    passage_finish(passage, code, text);
}

static struct proxied_call *begin(struct forward *forward, struct call *call)
{
    static const struct passage_hooks hooks = {.on_request = on_request, .on_response = on_response, .on_end = on_end};
    struct proxied_call *p = arena_zalloc(&call->arena, sizeof *p);
    passage_init(&p->passage, call, &hooks);
    p->forward = forward;
    p->translated = forward->prefix.len > 0 && namespace_rule_of(call->route->path) == NAMESPACE_TRANSLATE;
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

static void open_keepalives(void *service, struct call *call)
{
    const struct forward *forward = service;
    keepalives_open(forward->members, call);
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
    struct proxied_call *p = begin(forward, call);
    if (p->translated) {
        namespace_add_prefix(&call->arena, forward->prefix, (ProtobufCMessage *)(uintptr_t)request);
    }
    ordering_prepare(&forward->ordering, call, (ProtobufCMessage *)(uintptr_t)request);
    call_member(p);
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
    } else if (strcmp(route->path, "/etcdserverpb.Lease/LeaseKeepAlive") == 0) {
        own->open = open_keepalives;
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
