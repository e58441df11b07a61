/* The v3lockpb.Lock service: a lock queue (grpc/service/lock_queue.h) whose keys have no value. */
#include "grpc/service/lock_queue.h"
#include "grpc/v3lock.pb-c.h"

#define SESSION_EXPIRED "mutex: session is expired"

static void reply(struct lock_queue *c, Etcdserverpb__ResponseHeader *header)
{
    V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
    response.header = header;
    response.key = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)c->key.data, .len = c->key.len};
    lock_queue_reply(c, &response.base);
}

/* The wait is over. The contender holds the lock if its key still exists. */
static void checked(struct lock_queue *c, const ProtobufCMessage *response)
{
    if (lock_queue_found(response, 0) == NULL) {
        lock_queue_fail_text(c, SESSION_EXPIRED);
    } else {
        reply(c, lock_queue_header(response));
    }
}

static void waited(struct lock_queue *c)
{
    lock_queue_read(c, lock_queue_get(c, c->key), checked);
}

/* The second operation of either branch finds the holder. */
static void entered(struct lock_queue *c, const ProtobufCMessage *response)
{
    const Mvccpb__KeyValue *own = lock_queue_found(response, 0), *holder = lock_queue_found(response, 1);
    c->revision = own == NULL ? lock_queue_header(response)->revision : own->create_revision;
    if (holder == NULL || holder->create_revision == c->revision) {
        reply(c, lock_queue_header(response));
    } else {
        lock_queue_wait(c, waited);
    }
}

static void enter(struct lock_queue *c)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    lock_queue_name_key(c);
    Etcdserverpb__Compare *absent = lock_queue_created_at(c, c->key, 0);
    Etcdserverpb__RequestOp *success[] = {lock_queue_put(c, c->key, (struct bytes){0}), lock_queue_oldest(c)};
    Etcdserverpb__RequestOp *failure[] = {lock_queue_get(c, c->key), lock_queue_oldest(c)};
    txn.compare = &absent;
    txn.n_compare = 1;
    txn.success = success;
    txn.failure = failure;
    txn.n_success = txn.n_failure = 2;
    lock_queue_txn(c, &txn, entered);
}

static void lock(void *service, struct call *call, const ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *request = (const V3lockpb__LockRequest *)message;
    lock_queue_session(lock_queue_new(service, call, request->name), request->lease, enter);
}

static void unlocked(struct lock_queue *c, const ProtobufCMessage *message)
{
    V3lockpb__UnlockResponse response = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    response.header = ((const Etcdserverpb__DeleteRangeResponse *)message)->header;
    lock_queue_reply(c, &response.base);
}

static void unlock(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const ProtobufCBinaryData no_name = {0};
    Etcdserverpb__DeleteRangeRequest del = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    del.key = ((const V3lockpb__UnlockRequest *)message)->key;
    lock_queue_delete(lock_queue_new(service, call, no_name), &del, unlocked);
}

static const struct call_route routes[] = {
    {"/v3lockpb.Lock/Lock", CALL_UNARY, CALL_NORMAL, &v3lockpb__lock_request__descriptor,
     &v3lockpb__lock_response__descriptor, lock, NULL},
    {"/v3lockpb.Lock/Unlock", CALL_UNARY, CALL_NORMAL, &v3lockpb__unlock_request__descriptor,
     &v3lockpb__unlock_response__descriptor, unlock, NULL},
};

void service_lock(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
