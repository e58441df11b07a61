/* Unary calls, errors and the quota guard of check kubernetes (see kube_impl.h). */
#include "base/pb/pb.h"
#include "cmd/kedgectl/check/kube_impl.h"
#include <stdio.h>
#include <stdlib.h>

#define DEFAULT_QUOTA ((int64_t)2 << 30) /* etcd 3.5 does not report its quota */

/* A server reports its size only as of its last commit, so it may hold this much more. */
#define MAX_UNREPORTED ((int64_t)256 << 20)

struct unary {
    struct kube_server *server;
    const ProtobufCMessageDescriptor *type;
    kube_done *done;
    void *state;
    struct arena arena;
    ProtobufCMessage *response;
};

void kube_stop(struct kube *k, const char *reason)
{
    if (k->result->stopped == NULL) {
        k->result->stopped = reason;
    }
}

void kube_error(struct kube *k, const char *text)
{
    if (k->closing) {
        return;
    }
    if (k->result->errors++ == 0) {
        snprintf(k->result->first_error, sizeof k->result->first_error, "%s", text);
    }
    if (!k->measuring) {
        kube_stop(k, "a request failed before the load began");
    }
}

ProtobufCBinaryData kube_resource_prefix(struct kube *k, unsigned resource)
{
    static const char *const names[] = {
        [KUBE_LEASES] = "leases/kube-node-lease", [KUBE_NODES] = "minions",          [KUBE_PODS] = "pods/default",
        [KUBE_EVENTS] = "events/default",         [KUBE_ADDRESSES] = "masterleases",
    };
    const char *name = names[resource] != NULL ? names[resource] : arena_printf(&k->scratch, "resource-%u", resource);
    return session_bytes(arena_printf(&k->scratch, "%s%s/", k->options->prefix, name));
}

ProtobufCBinaryData kube_object_key(struct kube *k, unsigned resource, uint64_t name)
{
    const char *prefix = (const char *)kube_resource_prefix(k, resource).data;
    return session_bytes(arena_printf(&k->scratch, "%s%012llu", prefix, (unsigned long long)name));
}

static void on_response(struct client_call *call, struct bytes message)
{
    struct unary *u = client_call_state(call);
    u->response = pb_unpack(u->type, message, &u->arena, NULL);
}

static void on_end(struct client_call *call, enum grpc_code code, const char *text)
{
    struct unary *u = client_call_state(call);
    struct kube *k = u->server->kube;
    if (code != GRPC_OK || u->response == NULL) {
        kube_error(k, code == GRPC_OK ? "malformed response" : session_error(&u->arena, code, text, true));
        u->response = NULL;
    }
    k->calls--;
    if (u->done != NULL) {
        u->done(u->server, u->state, u->response);
    }
    arena_free(&u->arena);
    free(u);
}

void kube_call(struct kube_server *server, unsigned resource, const char *path, const ProtobufCMessage *request,
               const ProtobufCMessageDescriptor *type, kube_done *done, void *state)
{
    static const struct client_handler handler = {.on_message = on_response, .on_end = on_end};
    struct unary *u = mem_alloc(sizeof *u);
    *u = (struct unary){.server = server, .type = type, .done = done, .state = state};
    struct client_call_options options = {.timeout_ms = KUBE_TIMEOUT_MS, .state = u};
    struct client_call *call = client_open(server->clients[resource], path, &handler, &options);
    server->kube->calls++;
    client_send_message(call, request);
    client_half_close(call);
}

static void stop_if_full(struct kube *k)
{
    int64_t in_use = k->database.in_use, quota = k->database.quota, unreported = k->database.expected - in_use;
    in_use += unreported < 0 ? 0 : unreported < MAX_UNREPORTED ? unreported : MAX_UNREPORTED;
    if (in_use > quota / 10 * 7 || k->database.size > quota / 10 * 9) {
        kube_stop(k, "the database is close to its quota; compact and defragment it, or raise --quota-backend-bytes");
    }
}

static void on_status(struct kube_server *server, void *state, const ProtobufCMessage *response)
{
    const Etcdserverpb__StatusResponse *status = (const Etcdserverpb__StatusResponse *)response;
    struct kube *k = server->kube;
    (void)state;
    if (status != NULL) {
        k->database.expected = k->database.quota == 0 ? status->dbsizeinuse : k->database.expected;
        k->database.quota = status->dbsizequota > 0 ? status->dbsizequota : DEFAULT_QUOTA;
        k->database.size = status->dbsize;
        k->database.in_use = status->dbsizeinuse;
        stop_if_full(k);
    }
    k->database.next_status = k->database.expected + k->database.quota / 100;
}

void kube_request_status(struct kube_server *server)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    server->kube->database.next_status = INT64_MAX;
    kube_call(server, KUBE_MAINTENANCE, MAINTENANCE_STATUS, &request.base, &etcdserverpb__status_response__descriptor,
              on_status, NULL);
}

void kube_check_quota(struct kube_server *server, size_t bytes)
{
    struct kube *k = server->kube;
    k->database.expected += (int64_t)(bytes + bytes / 4); /* pages are not filled completely */
    stop_if_full(k);
    if (k->database.expected >= k->database.next_status) {
        kube_request_status(server);
    }
}
