/* etcdserverpb.Lease (mvcc.md "Leases"). */
#include "grpc/service/lease_keepalive.h"
#include "grpc/service/lease_list.h"
#include "grpc/service/lease_permit.h"

#include "base/check.h"
#include "kv/lease/lease.h"

static void grant(void *service, struct call *call, const ProtobufCMessage *message)
{
    struct services *services = service;
    Etcdserverpb__LeaseGrantRequest *request = (Etcdserverpb__LeaseGrantRequest *)message;
    while (request->id == 0) { /* the server picks the ID; storing it here shows it in logs and traces */
        request->id = (int64_t)(core_next_id(services->core) & INT64_MAX);
    }
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.lease_grant = request;
    service_propose(services, call, &internal, NULL);
}

static void lease_revoke(void *service, struct call *call, const ProtobufCMessage *message)
{
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.lease_revoke = (Etcdserverpb__LeaseRevokeRequest *)message;
    service_propose(service, call, &internal, NULL);
}

/* --- reads -------------------------------------------------------------------------------------------------------- */

struct lease_call {
    struct core_request barrier;
    struct call *call;
    struct services *services;
    const ProtobufCMessage *request;
    void (*answer)(struct lease_call *lease);
};

static void allowed(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct lease_call *lease = barrier->owner;
    if (error != 0) {
        call_fail(lease->call, error);
    } else {
        lease->answer(lease);
    }
}

static void barrier_cancelled(struct call *call, int reason)
{
    (void)reason;
    struct lease_call *lease = call->state;
    core_cancel(lease->services->core, &lease->barrier);
}

static void ask(struct services *services, struct call *call, const ProtobufCMessage *request,
                void (*answer)(struct lease_call *lease))
{
    static const struct call_handler handler = {.on_cancel = barrier_cancelled};
    struct lease_call *lease = arena_zalloc(&call->arena, sizeof *lease);
    *lease = (struct lease_call){.call = call, .services = services, .request = request, .answer = answer};
    lease->barrier.done = allowed;
    lease->barrier.owner = lease;
    call->state = lease;
    call->handler = &handler;
    int error = core_barrier(services->core, &lease->barrier);
    if (error != 0) {
        call_fail(call, error);
    }
}

struct ttl_call {
    struct core_lease_call lease;
    struct lease_permit permit;
    struct call *call;
    struct services *services;
    bool known; /* the lease exists */
};

static int permit_key(struct ttl_call *ttl, struct bytes key)
{
    struct auth_who who;
    int error = access_user(ttl->services, ttl->call, &who);
    return error != 0 ? error
                      : auth_permit(kv_auth(core_kv(ttl->services->core)), &who, AUTH_READ, key, (struct bytes){0});
}

/* Checks the returned keys again, because the leader may report keys that the local permission check did not see. */
static void answer_time_to_live(struct lease_permit *permit, int error)
{
    struct ttl_call *ttl = container_of(permit, struct ttl_call, permit);
    const struct core_lease_call *lease = &ttl->lease;
    struct core *core = ttl->services->core;
    for (size_t i = 0; error == 0 && i < lease->key_count; i++) {
        error = permit_key(ttl, lease->keys[i]);
    }
    if (error != 0) {
        call_fail(ttl->call, error);
        return;
    }
    if (lease->keys_here) {
        lease_list_keys(ttl->services, ttl->call, lease->id, lease->ttl_s, lease->granted_ttl_s);
        return;
    }
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    core_header(core, &header, true);
    Etcdserverpb__LeaseTimeToLiveResponse response = ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    response.header = &header;
    response.id = lease->id;
    response.ttl = ttl->known ? lease->ttl_s : -1;
    response.grantedttl = lease->granted_ttl_s;
    response.n_keys = lease->key_count;
    response.keys = arena_alloc(&ttl->call->arena, (lease->key_count + 1) * sizeof *response.keys);
    for (size_t i = 0; i < lease->key_count; i++) {
        response.keys[i] =
            (ProtobufCBinaryData){.len = lease->keys[i].len, .data = (uint8_t *)(uintptr_t)lease->keys[i].data};
    }
    call_reply(ttl->call, &response.base);
}

static void time_to_live_done(struct core_lease_call *lease, int error)
{
    struct ttl_call *ttl = lease->owner;
    ttl->known = error == 0;
    if (error != 0 && error != ERR_LEASE_NOT_FOUND) {
        call_fail(ttl->call, error);
    } else if (lease->with_keys) {
        lease_permit_check(&ttl->permit, ttl->services, ttl->call, lease->id, AUTH_READ);
    } else {
        answer_time_to_live(&ttl->permit, 0);
    }
}

static void time_to_live_cancelled(struct call *call, int reason)
{
    (void)reason;
    struct ttl_call *ttl = call->state;
    lease_permit_cancel(&ttl->permit);
    core_lease_cancel(&ttl->lease);
}

static void time_to_live(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = time_to_live_cancelled};
    const Etcdserverpb__LeaseTimeToLiveRequest *request = (const Etcdserverpb__LeaseTimeToLiveRequest *)message;
    struct services *services = service;
    struct ttl_call *ttl = arena_zalloc(&call->arena, sizeof *ttl);
    *ttl = (struct ttl_call){.call = call,
                             .services = services,
                             .permit = {.done = answer_time_to_live},
                             .lease = {.done = time_to_live_done,
                                       .owner = ttl,
                                       .id = request->id,
                                       .with_keys = request->keys,
                                       .arena = &call->arena}};
    call->state = ttl;
    call->handler = &handler;
    int error = core_lease_time_to_live(services->core, &ttl->lease);
    if (error != 0) {
        call_fail(call, error);
    }
}

static void answer_leases(struct lease_call *lease)
{
    lease_list_leases(lease->services, lease->call);
}

static void leases(void *service, struct call *call, const ProtobufCMessage *message)
{
    ask(service, call, message, answer_leases);
}

static const struct call_route routes[] = {
    {"/etcdserverpb.Lease/LeaseGrant", CALL_UNARY, CALL_CONTROL, &etcdserverpb__lease_grant_request__descriptor,
     &etcdserverpb__lease_grant_response__descriptor, grant, NULL},
    {"/etcdserverpb.Lease/LeaseRevoke", CALL_UNARY, CALL_CONTROL, &etcdserverpb__lease_revoke_request__descriptor,
     &etcdserverpb__lease_revoke_response__descriptor, lease_revoke, NULL},
    {"/etcdserverpb.Lease/LeaseKeepAlive", CALL_STREAM, CALL_CONTROL,
     &etcdserverpb__lease_keep_alive_request__descriptor, &etcdserverpb__lease_keep_alive_response__descriptor, NULL,
     lease_keepalive_open},
    {"/etcdserverpb.Lease/LeaseTimeToLive", CALL_UNARY, CALL_CONTROL,
     &etcdserverpb__lease_time_to_live_request__descriptor, &etcdserverpb__lease_time_to_live_response__descriptor,
     time_to_live, NULL},
    {"/etcdserverpb.Lease/LeaseLeases", CALL_UNARY, CALL_CONTROL, &etcdserverpb__lease_leases_request__descriptor,
     &etcdserverpb__lease_leases_response__descriptor, leases, NULL},
};

void service_lease(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
