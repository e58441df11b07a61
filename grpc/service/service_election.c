/* The v3electionpb.Election service: a lock queue (grpc/service/lock_queue.h) whose keys hold the candidates'
 * values. */
#include "base/pb/pb_bytes.h"
#include "grpc/service/lock_queue.h"
#include "grpc/v3election.pb-c.h"

#define OBSERVE_CLOSED "election: observe closed early"

/* --- leader-only operations: a txn that requires the leader's key to be unchanged --------------------------------- */

static void lead(struct lock_queue *c, Etcdserverpb__RequestOp *op, lock_queue_step *then)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare *compare = lock_queue_created_at(c, c->key, c->revision);
    txn.compare = &compare;
    txn.success = &op;
    txn.n_compare = txn.n_success = 1;
    lock_queue_txn(c, &txn, then);
}

/* --- Campaign ----------------------------------------------------------------------------------------------------- */

static void elected(struct lock_queue *c)
{
    const V3electionpb__CampaignRequest *request = c->owner;
    V3electionpb__CampaignResponse response = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    response.header = &c->header;
    response.leader = &leader;
    leader.name = request->name;
    leader.key = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)c->key.data, .len = c->key.len};
    leader.rev = c->revision;
    leader.lease = c->lease;
    lock_queue_reply(c, &response.base);
}

/* Continues after updating the value of a key that this session created in an earlier campaign. */
static void value_updated(struct lock_queue *c, const ProtobufCMessage *response)
{
    if (lock_queue_succeeded(response)) {
        lock_queue_wait(c, elected);
    } else {
        lock_queue_fail(c, ERR_ELECTION_NOT_LEADER);
    }
}

static void entered(struct lock_queue *c, const ProtobufCMessage *response)
{
    const V3electionpb__CampaignRequest *request = c->owner;
    const Mvccpb__KeyValue *own = lock_queue_found(response, 0);
    c->header = *lock_queue_header(response);
    c->revision = own == NULL ? c->header.revision : own->create_revision;
    if (own != NULL && !bytes_equal(pb_bytes(own->value), pb_bytes(request->value))) {
        c->placed = true;
        lead(c, lock_queue_put(c, c->key, pb_bytes(request->value)), value_updated);
    } else {
        lock_queue_wait(c, elected);
    }
}

static void stand(struct lock_queue *c)
{
    const V3electionpb__CampaignRequest *request = c->owner;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    lock_queue_name_key(c);
    Etcdserverpb__Compare *absent = lock_queue_created_at(c, c->key, 0);
    Etcdserverpb__RequestOp *success = lock_queue_put(c, c->key, pb_bytes(request->value)),
                            *failure = lock_queue_get(c, c->key);
    txn.compare = &absent;
    txn.success = &success;
    txn.failure = &failure;
    txn.n_compare = txn.n_success = txn.n_failure = 1;
    lock_queue_txn(c, &txn, entered);
}

static void campaign(void *service, struct call *call, const ProtobufCMessage *message)
{
    const V3electionpb__CampaignRequest *request = (const V3electionpb__CampaignRequest *)message;
    struct lock_queue *c = lock_queue_new(service, call, request->name);
    c->owner = (void *)(uintptr_t)request;
    lock_queue_session(c, request->lease, stand);
}

/* --- Proclaim, Resign --------------------------------------------------------------------------------------------- */

static void resume(struct services *services, struct call *call, const V3electionpb__LeaderKey *leader,
                   const ProtobufCMessage *request, lock_queue_next *next)
{
    if (leader == NULL) {
        call_fail(call, ERR_MISSING_LEADER_KEY);
        return;
    }
    struct lock_queue *c = lock_queue_new(services, call, leader->name);
    c->key = pb_bytes(leader->key);
    c->revision = leader->rev;
    c->owner = (void *)(uintptr_t)request;
    lock_queue_session(c, leader->lease, next);
}

static void proclaimed(struct lock_queue *c, const ProtobufCMessage *response)
{
    if (!lock_queue_succeeded(response)) {
        lock_queue_fail(c, ERR_ELECTION_NOT_LEADER);
        return;
    }
    V3electionpb__ProclaimResponse answer = V3ELECTIONPB__PROCLAIM_RESPONSE__INIT;
    answer.header = lock_queue_header(response);
    lock_queue_reply(c, &answer.base);
}

static void put_value(struct lock_queue *c)
{
    const V3electionpb__ProclaimRequest *request = c->owner;
    lead(c, lock_queue_put(c, c->key, pb_bytes(request->value)), proclaimed);
}

static void proclaim(void *service, struct call *call, const ProtobufCMessage *message)
{
    resume(service, call, ((const V3electionpb__ProclaimRequest *)message)->leader, message, put_value);
}

static void resigned(struct lock_queue *c, const ProtobufCMessage *response)
{
    V3electionpb__ResignResponse answer = V3ELECTIONPB__RESIGN_RESPONSE__INIT;
    answer.header = lock_queue_header(response);
    lock_queue_reply(c, &answer.base);
}

static void delete_key(struct lock_queue *c)
{
    lead(c, lock_queue_delete_op(c, c->key), resigned);
}

static void resign(void *service, struct call *call, const ProtobufCMessage *message)
{
    resume(service, call, ((const V3electionpb__ResignRequest *)message)->leader, message, delete_key);
}

/* --- Leader ------------------------------------------------------------------------------------------------------- */

static void answer_leader(struct lock_queue *c, const ProtobufCMessage *response)
{
    V3electionpb__LeaderResponse answer = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    const Mvccpb__KeyValue *kv = lock_queue_found(response, 0);
    if (kv == NULL) {
        lock_queue_fail(c, ERR_ELECTION_NO_LEADER);
        return;
    }
    answer.header = lock_queue_header(response);
    answer.kv = (Mvccpb__KeyValue *)(uintptr_t)kv;
    lock_queue_reply(c, &answer.base);
}

static void leader(void *service, struct call *call, const ProtobufCMessage *message)
{
    struct lock_queue *c = lock_queue_new(service, call, ((const V3electionpb__LeaderRequest *)message)->name);
    lock_queue_read(c, lock_queue_oldest(c), answer_leader);
}

/* --- Observe: watches the leader's key until it is deleted, then finds the next leader ---------------------------- */

static void find_leader(struct lock_queue *c);

static void send_leader(struct lock_queue *c, const Etcdserverpb__ResponseHeader *header, const Mvccpb__KeyValue *kv)
{
    V3electionpb__LeaderResponse answer = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    answer.header = (Etcdserverpb__ResponseHeader *)(uintptr_t)header;
    answer.kv = (Mvccpb__KeyValue *)(uintptr_t)kv;
    call_send_message(c->call, &answer.base);
    local_watch_hold(&c->watch, !call_writable(c->call));
}

static void follow(struct lock_queue *c, ProtobufCBinaryData key, int64_t from);

/* Handles events on the leader's key. */
static void followed(struct local_watch *watch, const Etcdserverpb__WatchResponse *response)
{
    struct lock_queue *c = container_of(watch, struct lock_queue, watch);
    if (response->canceled) {
        lock_queue_fail_text(c, OBSERVE_CLOSED);
        return;
    }
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        if (!lock_queue_may_see(c, pb_bytes(event->kv->key), (struct bytes){0})) {
            lock_queue_fail(c, ERR_PERMISSION_DENIED);
            return;
        }
        if (event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            local_watch_close(watch);
            find_leader(c);
            return;
        }
        send_leader(c, response->header, event->kv);
    }
}

/* Handles events while there is no leader. The first key put under the prefix is the new leader's. */
static void appeared(struct local_watch *watch, const Etcdserverpb__WatchResponse *response)
{
    struct lock_queue *c = container_of(watch, struct lock_queue, watch);
    if (response->canceled) {
        lock_queue_fail_text(c, OBSERVE_CLOSED);
        return;
    }
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__KeyValue *kv = response->events[i]->kv;
        if (!lock_queue_may_see(c, pb_bytes(kv->key), (struct bytes){0})) {
            lock_queue_fail(c, ERR_PERMISSION_DENIED);
            return;
        }
        if (response->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__PUT) {
            Etcdserverpb__ResponseHeader header = *response->header;
            header.revision = kv->mod_revision;
            local_watch_close(watch);
            send_leader(c, &header, kv);
            follow(c, kv->key, header.revision + 1);
            return;
        }
    }
}

static void follow(struct lock_queue *c, ProtobufCBinaryData key, int64_t from)
{
    const struct watch_request request = {.key = pb_bytes(key), .start_revision = from};
    lock_queue_watch(c, &request, followed);
}

static void found(struct lock_queue *c, const ProtobufCMessage *response)
{
    const Mvccpb__KeyValue *kv = lock_queue_found(response, 0);
    const Etcdserverpb__ResponseHeader *header = lock_queue_header(response);
    if (kv != NULL) {
        send_leader(c, header, kv);
        follow(c, kv->key, header->revision + 1);
        return;
    }
    struct watch_request request = {.key = c->prefix, .start_revision = header->revision};
    request.range_end = lock_queue_prefix_end(c);
    lock_queue_watch(c, &request, appeared);
}

static void find_leader(struct lock_queue *c)
{
    lock_queue_clear(c);
    lock_queue_read(c, lock_queue_oldest(c), found);
}

static void on_writable(struct call *call)
{
    struct lock_queue *c = call->state;
    local_watch_hold(&c->watch, false);
}

static void observe(void *service, struct call *call, const ProtobufCMessage *message)
{
    struct lock_queue *c = lock_queue_new(service, call, ((const V3electionpb__LeaderRequest *)message)->name);
    c->on_writable = on_writable;
    find_leader(c);
}

static const struct call_route routes[] = {
    {"/v3electionpb.Election/Campaign", CALL_UNARY, CALL_NORMAL, &v3electionpb__campaign_request__descriptor,
     &v3electionpb__campaign_response__descriptor, campaign, NULL},
    {"/v3electionpb.Election/Proclaim", CALL_UNARY, CALL_NORMAL, &v3electionpb__proclaim_request__descriptor,
     &v3electionpb__proclaim_response__descriptor, proclaim, NULL},
    {"/v3electionpb.Election/Leader", CALL_UNARY, CALL_NORMAL, &v3electionpb__leader_request__descriptor,
     &v3electionpb__leader_response__descriptor, leader, NULL},
    {"/v3electionpb.Election/Observe", CALL_SERVER_STREAM, CALL_NORMAL, &v3electionpb__leader_request__descriptor,
     &v3electionpb__leader_response__descriptor, observe, NULL},
    {"/v3electionpb.Election/Resign", CALL_UNARY, CALL_NORMAL, &v3electionpb__resign_request__descriptor,
     &v3electionpb__resign_response__descriptor, resign, NULL},
};

void service_election(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
