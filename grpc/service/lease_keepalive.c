/* A client sends the renewals of all its leases on one stream. They run concurrently, so that they share round trips,
 * and get their responses in order. */
#include "grpc/service/lease_keepalive.h"

#include "grpc/service/lease_permit.h"
#include <stdlib.h>

/* Renewals in progress. At either limit a stream is not read, but every stream may have one. */
#define STREAM_RENEWALS 1024
#define MEMBER_RENEWALS 65536

struct keepalive {
    struct call *call;
    struct services *services;
    struct list renewals; /* oldest first */
    size_t count;
    struct lease_permit permit;
    struct renewal *checking; /* the renewal that waits for the permit */
    bool permitted_before;
    bool in_message;
    bool held;
    bool half_closed;
    bool failing; /* the call fails once the renewals before the failed one have their responses */
};

struct renewal {
    struct core_lease_call lease;
    struct list node;
    int64_t revision; /* on arrival, as in etcd: at a later one, the lease may have been revoked */
    int error;
    bool finished;
};

static void free_renewal(struct keepalive *keepalive, struct renewal *renewal)
{
    core_lease_cancel(&renewal->lease);
    list_remove(&renewal->node);
    keepalive->count--;
    keepalive->services->renewals--;
    free(renewal);
}

static void cancel_all(struct keepalive *keepalive)
{
    lease_permit_cancel(&keepalive->permit);
    list_each(node, &keepalive->renewals)
    {
        free_renewal(keepalive, container_of(node, struct renewal, node));
    }
}

static void respond(struct keepalive *keepalive, const struct renewal *renewal)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    core_header(keepalive->services->core, &header, false);
    header.revision = renewal->revision;
    response.header = &header;
    response.id = renewal->lease.id;
    response.ttl = renewal->lease.ttl_s;
    call_send_message(keepalive->call, &response.base);
}

static void apply_backpressure(struct keepalive *keepalive)
{
    size_t limit = keepalive->services->renewals < MEMBER_RENEWALS ? STREAM_RENEWALS : 1;
    bool hold = !call_writable(keepalive->call) || keepalive->count >= limit || keepalive->checking != NULL ||
                keepalive->failing;
    if (hold && !keepalive->held) {
        call_hold(keepalive->call);
    } else if (!hold && keepalive->held) {
        call_resume(keepalive->call);
    }
    keepalive->held = hold;
}

/* Sends the responses that are next in order. May end the call. */
static void advance(struct keepalive *keepalive)
{
    list_each(node, &keepalive->renewals)
    {
        struct renewal *renewal = container_of(node, struct renewal, node);
        int error = renewal->error;
        if (!renewal->finished) {
            break;
        }
        if (error != 0) {
            cancel_all(keepalive);
            call_fail(keepalive->call, error);
            return;
        }
        respond(keepalive, renewal);
        free_renewal(keepalive, renewal);
    }
    if (keepalive->half_closed && keepalive->count == 0) {
        call_finish(keepalive->call, GRPC_OK, "");
    } else {
        apply_backpressure(keepalive);
    }
}

static void set_result(struct keepalive *keepalive, struct renewal *renewal, int error)
{
    renewal->finished = true;
    renewal->error = error;
    keepalive->failing |= error != 0;
}

static void renewed(struct core_lease_call *lease, int error)
{
    struct keepalive *keepalive = lease->owner;
    if (error == ERR_LEASE_NOT_FOUND) {
        lease->ttl_s = 0;
        error = 0;
    }
    set_result(keepalive, container_of(lease, struct renewal, lease), error);
    advance(keepalive);
}

static void permitted(struct lease_permit *permit, int error)
{
    struct keepalive *keepalive = container_of(permit, struct keepalive, permit);
    struct core *core = keepalive->services->core;
    struct renewal *renewal = keepalive->checking;
    keepalive->checking = NULL;
    keepalive->permitted_before = true;
    renewal->revision = kv_revision(core_kv(core));
    error = error != 0 ? error : core_lease_renew(core, &renewal->lease);
    if (error != 0) {
        set_result(keepalive, renewal, error);
    }
    if (!keepalive->in_message) {
        advance(keepalive);
    }
}

static void on_message(struct call *call, const ProtobufCMessage *message)
{
    struct keepalive *keepalive = call->state;
    int64_t id = ((const Etcdserverpb__LeaseKeepAliveRequest *)message)->id;
    struct renewal *renewal = mem_alloc(sizeof *renewal);
    *renewal = (struct renewal){.lease = {.done = renewed, .owner = keepalive, .id = id}};
    list_push_back(&keepalive->renewals, &renewal->node);
    keepalive->count++;
    keepalive->services->renewals++;
    keepalive->checking = renewal;
    /* A new stream sees every earlier change of permissions. An open one uses the member's state, as a watch does. */
    keepalive->permit.wait = keepalive->permitted_before ? PERMIT_AT_ONCE : PERMIT_AFTER_AUTH_CHANGES;
    keepalive->in_message = true;
    lease_permit_check(&keepalive->permit, keepalive->services, call, id, AUTH_WRITE);
    keepalive->in_message = false;
    advance(keepalive);
}

static void on_half_close(struct call *call)
{
    struct keepalive *keepalive = call->state;
    keepalive->half_closed = true;
    advance(keepalive);
}

static void on_writable(struct call *call)
{
    apply_backpressure(call->state);
}

static void on_cancel(struct call *call, int reason)
{
    (void)reason;
    cancel_all(call->state);
}

void lease_keepalive_open(void *service, struct call *call)
{
    static const struct call_handler handler = {
        .on_message = on_message, .on_half_close = on_half_close, .on_writable = on_writable, .on_cancel = on_cancel};
    struct keepalive *keepalive = arena_alloc(&call->arena, sizeof *keepalive);
    *keepalive = (struct keepalive){.call = call, .services = service, .permit = {.done = permitted}};
    list_init(&keepalive->renewals);
    call->state = keepalive;
    call->handler = &handler;
}
