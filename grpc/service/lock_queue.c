/* The queue of waiters that locks and elections share. */
#include "grpc/service/lock_queue.h"

#include "base/check.h"
#include "base/pb/pb_bytes.h"
#include "grpc/service/observe/write_attribution.h"
#include "grpc/service/observe/write_record.h"
#include "kv/raft_internal.pb-c.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SESSION_TTL_S 60 /* limits.tsv "election session TTL" */

/* --- requests ----------------------------------------------------------------------------------------------------- */

void lock_queue_clear(struct lock_queue *queue)
{
    arena_reset(&queue->scratch);
}

struct bytes lock_queue_prefix_end(struct lock_queue *queue)
{
    return arena_prefix_end(&queue->scratch, queue->prefix);
}

static Etcdserverpb__RequestOp *range_op(struct lock_queue *queue, struct bytes key, struct bytes end)
{
    Etcdserverpb__RequestOp *op = arena_alloc(&queue->scratch, sizeof *op);
    Etcdserverpb__RangeRequest *range = arena_alloc(&queue->scratch, sizeof *range);
    etcdserverpb__request_op__init(op);
    etcdserverpb__range_request__init(range);
    range->key = pb_binary(key);
    range->range_end = pb_binary(end);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op->request_range = range;
    return op;
}

Etcdserverpb__RequestOp *lock_queue_get(struct lock_queue *queue, struct bytes key)
{
    return range_op(queue, key, (struct bytes){0});
}

Etcdserverpb__RequestOp *lock_queue_oldest(struct lock_queue *queue)
{
    Etcdserverpb__RequestOp *op = range_op(queue, queue->prefix, lock_queue_prefix_end(queue));
    op->request_range->limit = 1;
    op->request_range->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    op->request_range->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    return op;
}

/* Builds a range that finds the key created just before the contender's own. */
static Etcdserverpb__RequestOp *predecessor(struct lock_queue *queue)
{
    Etcdserverpb__RequestOp *op = lock_queue_oldest(queue);
    op->request_range->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    op->request_range->max_create_revision = queue->revision - 1;
    return op;
}

Etcdserverpb__RequestOp *lock_queue_put(struct lock_queue *queue, struct bytes key, struct bytes value)
{
    Etcdserverpb__RequestOp *op = arena_alloc(&queue->scratch, sizeof *op);
    Etcdserverpb__PutRequest *put = arena_alloc(&queue->scratch, sizeof *put);
    etcdserverpb__request_op__init(op);
    etcdserverpb__put_request__init(put);
    put->key = pb_binary(key);
    put->value = pb_binary(value);
    put->lease = queue->lease;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
    return op;
}

Etcdserverpb__RequestOp *lock_queue_delete_op(struct lock_queue *queue, struct bytes key)
{
    Etcdserverpb__RequestOp *op = arena_alloc(&queue->scratch, sizeof *op);
    Etcdserverpb__DeleteRangeRequest *del = arena_alloc(&queue->scratch, sizeof *del);
    etcdserverpb__request_op__init(op);
    etcdserverpb__delete_range_request__init(del);
    del->key = pb_binary(key);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op->request_delete_range = del;
    return op;
}

Etcdserverpb__Compare *lock_queue_created_at(struct lock_queue *queue, struct bytes key, int64_t revision)
{
    Etcdserverpb__Compare *compare = arena_alloc(&queue->scratch, sizeof *compare);
    etcdserverpb__compare__init(compare);
    compare->result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    compare->key = pb_binary(key);
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    compare->create_revision = revision;
    return compare;
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

const Mvccpb__KeyValue *lock_queue_found(const ProtobufCMessage *message, size_t n)
{
    const Etcdserverpb__TxnResponse *response = (const Etcdserverpb__TxnResponse *)message;
    if (n >= response->n_responses ||
        response->responses[n]->response_case != ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE ||
        response->responses[n]->response_range->n_kvs == 0) {
        return NULL;
    }
    return response->responses[n]->response_range->kvs[0];
}

bool lock_queue_succeeded(const ProtobufCMessage *response)
{
    return ((const Etcdserverpb__TxnResponse *)response)->succeeded;
}

Etcdserverpb__ResponseHeader *lock_queue_header(const ProtobufCMessage *response)
{
    return ((const Etcdserverpb__TxnResponse *)response)->header;
}

/* --- deleting the contender's key --------------------------------------------------------------------------------- */

/* It outlives a call that is canceled. */
struct lock_withdrawal {
    struct core_request request;
    struct lock_queue *queue; /* the call that fails when this is done; or NULL */
    enum grpc_code code;
    const char *text; /* in the call's arena */
};

static void finish(struct lock_queue *queue, enum grpc_code code, const char *text);

static void withdrawn(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct lock_withdrawal *withdrawal = container_of(request, struct lock_withdrawal, request);
    (void)error;
    (void)response;
    if (withdrawal->queue != NULL) {
        finish(withdrawal->queue, withdrawal->code, withdrawal->text);
    }
    free(withdrawal);
}

/* Proposes to delete the contender's key if its create revision is unchanged. NULL if the proposal is refused. */
static struct lock_withdrawal *withdraw(struct lock_queue *queue)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__Compare *compare = lock_queue_created_at(queue, queue->key, queue->revision);
    Etcdserverpb__RequestOp *op = lock_queue_delete_op(queue, queue->key);
    txn.n_compare = txn.n_success = 1;
    txn.compare = &compare;
    txn.success = &op;
    internal.txn = &txn;
    struct lock_withdrawal *withdrawal = mem_zalloc(sizeof *withdrawal);
    struct core_request *request = &withdrawal->request;
    request->done = withdrawn;
    request->cleans_up = true;
    request->who = access_known(queue->services, queue->call);
    if (core_propose(queue->services->core, request, &internal) != 0) {
        free(withdrawal);
        return NULL;
    }
    write_attribution_doubt(queue->services->authors, request->id, queue->call, "LockCleanup");
    return withdrawal;
}

/* --- ending the call ---------------------------------------------------------------------------------------------- */

/* Releases the queue's resources. Moves the scratch arena to *scratch, because the response may still point into it. */
static void release(struct lock_queue *queue, struct arena *scratch)
{
    list_remove(&queue->node);
    local_watch_close(&queue->watch);
    *scratch = queue->scratch;
    queue->scratch = (struct arena){0};
}

void lock_queue_reply(struct lock_queue *queue, const ProtobufCMessage *message)
{
    struct arena scratch;
    release(queue, &scratch);
    call_reply(queue->call, message);
    arena_free(&scratch);
}

static void finish(struct lock_queue *queue, enum grpc_code code, const char *text)
{
    struct arena scratch;
    release(queue, &scratch);
    call_finish(queue->call, code, text);
    arena_free(&scratch);
}

/* The error waits for the deletion of the key, as in etcd. Otherwise the client could repeat the call with the same
 * lease, get the lock with that key, and then lose the key. */
static void fail(struct lock_queue *queue, enum grpc_code code, const char *text)
{
    queue->call->audited = false; /* the audit record of its write does not show this later failure */
    queue->withdrawal = queue->placed ? withdraw(queue) : NULL;
    if (queue->withdrawal == NULL) {
        finish(queue, code, text);
        return;
    }
    local_watch_close(&queue->watch);
    queue->withdrawal->queue = queue;
    queue->withdrawal->code = code;
    queue->withdrawal->text = arena_printf(&queue->call->arena, "%s", text);
}

void lock_queue_fail_text(struct lock_queue *queue, const char *text)
{
    fail(queue, GRPC_UNKNOWN, text);
}

/* A member that cannot serve cannot delete the key either. The call is forwarded or repeated at another member, and
 * finds its key there by its lease. */
static void fail_unavailable(struct lock_queue *queue, int error)
{
    struct arena scratch;
    if (!error_is_refusal(error)) {
        fail(queue, error_code(error), error_text(error));
        return;
    }
    queue->call->audited = false;
    release(queue, &scratch);
    call_fail(queue->call, error);
    arena_free(&scratch);
}

void lock_queue_fail(struct lock_queue *queue, int error)
{
    if (error_is_refusal(error)) {
        fail_unavailable(queue, error);
    } else {
        lock_queue_fail_text(queue, error_text(error));
    }
}

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    struct lock_queue *queue = call->state;
    struct arena scratch;
    call->audited = false;
    write_record_abandoned(queue->services, call, &queue->write);
    core_cancel(queue->services->core, &queue->write);
    core_txn_read_cancel(&queue->read);
    if (queue->withdrawal != NULL) {
        queue->withdrawal->queue = NULL;
    } else if (queue->placed) {
        (void)withdraw(queue);
    }
    release(queue, &scratch);
    arena_free(&scratch);
}

static void writable(struct call *call)
{
    struct lock_queue *queue = call->state;
    if (queue->on_writable != NULL) {
        queue->on_writable(call);
    }
}

struct lock_queue *lock_queue_new(struct services *services, struct call *call, ProtobufCBinaryData name)
{
    static const struct call_handler handler = {.on_writable = writable, .on_cancel = cancelled};
    struct lock_queue *queue = arena_zalloc(&call->arena, sizeof *queue);
    uint8_t *prefix = arena_alloc(&call->arena, name.len + 1);
    if (name.len > 0) {
        memcpy(prefix, name.data, name.len);
    }
    prefix[name.len] = '/';
    queue->call = call;
    queue->services = services;
    queue->prefix = bytes_of(prefix, name.len + 1);
    list_push_back(&services->lock_queues, &queue->node);
    call->state = queue;
    call->handler = &handler;
    return queue;
}

/* --- steps -------------------------------------------------------------------------------------------------------- */

static void written(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct lock_queue *queue = request->owner;
    write_record_done(queue->services, queue->call, request, error);
    if (error != 0) {
        lock_queue_fail(queue, error);
    } else {
        queue->then(queue, response);
    }
}

static int who_asks(void *owner, struct auth_who *who)
{
    struct lock_queue *queue = owner;
    return access_who(queue->services, queue->call, who);
}

static void propose(struct lock_queue *queue, Etcdserverpb__InternalRaftRequest *internal, lock_queue_step *then)
{
    queue->then = then;
    queue->write = (struct core_request){.done = written, .owner = queue};
    int error = who_asks(queue, &queue->write.who);
    error = error != 0 ? error : core_propose(queue->services->core, &queue->write, internal);
    if (error != 0 && queue->write.refusal != NULL) {
        fail(queue, error_code(error), arena_printf(&queue->scratch, "%s", queue->write.refusal));
    } else if (error != 0) {
        lock_queue_fail(queue, error);
    }
}

void lock_queue_txn(struct lock_queue *queue, const Etcdserverpb__TxnRequest *request, lock_queue_step *then)
{
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    int error = kv_check_txn(request, queue->services->max_txn_ops);
    internal.txn = (Etcdserverpb__TxnRequest *)(uintptr_t)request;
    if (error != 0) {
        lock_queue_fail(queue, error);
    } else {
        propose(queue, &internal, then);
    }
}

void lock_queue_delete(struct lock_queue *queue, const Etcdserverpb__DeleteRangeRequest *request, lock_queue_step *then)
{
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    int error = kv_check_delete_range(request);
    internal.delete_range = (Etcdserverpb__DeleteRangeRequest *)(uintptr_t)request;
    if (error != 0) {
        lock_queue_fail(queue, error);
    } else {
        propose(queue, &internal, then);
    }
}

static void was_read(struct core_txn_read *read, int error, Etcdserverpb__TxnResponse *response)
{
    struct lock_queue *queue = read->owner;
    if (error != 0) {
        lock_queue_fail(queue, error);
    } else {
        queue->then(queue, &response->base);
    }
}

void lock_queue_read(struct lock_queue *queue, Etcdserverpb__RequestOp *range, lock_queue_step *then)
{
    Etcdserverpb__TxnRequest *txn = arena_alloc(&queue->scratch, sizeof *txn);
    etcdserverpb__txn_request__init(txn);
    txn->success = arena_alloc(&queue->scratch, sizeof *txn->success);
    txn->success[0] = range;
    txn->n_success = 1;
    queue->then = then;
    queue->read = (struct core_txn_read){.done = was_read, .who = who_asks, .owner = queue};
    int error = core_txn_read(queue->services->core, &queue->read, txn, &queue->scratch);
    if (error != 0) {
        lock_queue_fail(queue, error);
    }
}

/* --- the contender ------------------------------------------------------------------------------------------------ */

static void granted(struct lock_queue *queue, const ProtobufCMessage *response)
{
    (void)response;
    queue->next(queue);
}

void lock_queue_session(struct lock_queue *queue, int64_t lease, lock_queue_next *next)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    queue->lease = lease;
    if (lease != 0) {
        next(queue);
        return;
    }
    while (queue->lease == 0) {
        queue->lease = (int64_t)(core_next_id(queue->services->core) & INT64_MAX);
    }
    grant.id = queue->lease;
    grant.ttl = SESSION_TTL_S;
    internal.lease_grant = &grant;
    queue->next = next;
    propose(queue, &internal, granted);
}

/* Formats the lease like Go's %x of a signed number: a sign, then the digits of the absolute value. */
void lock_queue_name_key(struct lock_queue *queue)
{
    char digits[32];
    uint64_t number = queue->lease < 0 ? -(uint64_t)queue->lease : (uint64_t)queue->lease;
    int len = snprintf(digits, sizeof digits, "%s%" PRIx64, queue->lease < 0 ? "-" : "", number);
    uint8_t *key = arena_alloc(&queue->call->arena, queue->prefix.len + (size_t)len);
    memcpy(key, queue->prefix.data, queue->prefix.len);
    memcpy(key + queue->prefix.len, digits, (size_t)len);
    queue->key = bytes_of(key, queue->prefix.len + (size_t)len);
}

/* --- the wait ----------------------------------------------------------------------------------------------------- */

bool lock_queue_may_see(const struct lock_queue *queue, struct bytes key, struct bytes range_end)
{
    const struct auth_who who = access_known(queue->services, queue->call);
    return auth_permit(kv_auth(core_kv(queue->services->core)), &who, AUTH_READ, key, range_end) == 0;
}

void lock_queue_watch(struct lock_queue *queue, const struct watch_request *request,
                      void (*on_response)(struct local_watch *, const Etcdserverpb__WatchResponse *))
{
    int error = queue->services->stopping ? ERR_STOPPED : services_refusal(queue->services);
    if (error != 0) {
        fail_unavailable(queue, error);
        return;
    }
    if (!lock_queue_may_see(queue, request->key, request->range_end)) {
        lock_queue_fail(queue, ERR_PERMISSION_DENIED);
        return;
    }
    queue->watch.on_response = on_response;
    queue->call->audited = false; /* a second audit record shows when the wait ended */
    call_wait(queue->call);
    local_watch_open(&queue->watch, queue->services, request);
    local_watch_hold(&queue->watch, queue->call->route->kind != CALL_UNARY && !call_writable(queue->call));
}

void lock_queue_fail_waiters(struct services *services, int error)
{
    struct list all, *node;
    list_init(&all);
    list_splice(&all, &services->lock_queues);
    while ((node = list_pop_front(&all)) != NULL) {
        struct lock_queue *queue = container_of(node, struct lock_queue, node);
        list_push_back(&services->lock_queues, node);
        if (queue->watch.stream != NULL) {
            fail_unavailable(queue, error);
        }
    }
}

static void looked(struct lock_queue *queue, const ProtobufCMessage *response);

static void look(struct lock_queue *queue)
{
    lock_queue_clear(queue);
    lock_queue_read(queue, predecessor(queue), looked);
}

/* After any event or cancellation of the watch, looks for the predecessor again. */
static void woken(struct local_watch *watch, const Etcdserverpb__WatchResponse *response)
{
    struct lock_queue *queue = container_of(watch, struct lock_queue, watch);
    if (response->n_events > 0 || response->canceled) {
        local_watch_close(watch);
        look(queue);
    }
}

static void looked(struct lock_queue *queue, const ProtobufCMessage *response)
{
    const Mvccpb__KeyValue *before = lock_queue_found(response, 0);
    if (before == NULL) {
        queue->placed = false;
        queue->next(queue);
        return;
    }
    const struct watch_request request = {
        .key = bytes_of(before->key.data, before->key.len),
        .start_revision = lock_queue_header(response)->revision + 1,
        .no_put = true,
    };
    lock_queue_watch(queue, &request, woken);
}

void lock_queue_wait(struct lock_queue *queue, lock_queue_next *next)
{
    queue->next = next;
    queue->placed = true;
    look(queue);
}
