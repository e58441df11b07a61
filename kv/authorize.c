/* Checks a request's keys against its user's permissions, in small steps. */
#include "kv/authorize.h"

#include "base/canary.h"
#include "kv/mvcc/op.h"

/* The position in one txn. The order is its compares, its success branch, then its failure branch. */
struct frame {
    struct frame *around; /* the txn that this one is nested in */
    const Etcdserverpb__TxnRequest *txn;
    size_t at;
};

struct authorization {
    struct kv *kv;
    struct auth_who who;
    struct arena *arena;
    struct frame *frame;                 /* the innermost txn */
    const Etcdserverpb__PutRequest *put; /* check its lease's keys first, then its read of prev_kv */
    int64_t lease;                       /* the lease whose keys are being checked; 0 = none */
    size_t lease_left;
};

static int permit(struct authorization *j, enum auth_right right, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    return auth_permit(&j->kv->auth, &j->who, right, op_bytes(key), op_bytes(end));
}

static void begin_txn(struct authorization *j, const Etcdserverpb__TxnRequest *txn)
{
    struct frame *frame = arena_zalloc(j->arena, sizeof *frame);
    *frame = (struct frame){.around = j->frame, .txn = txn};
    j->frame = frame;
}

/* Revoking a lease, or attaching a key to it, requires write permission on all of the lease's keys. */
static void begin_lease(struct authorization *j, int64_t id)
{
    bool asks = id != 0 && lease_exists(j->kv->leases, id) && auth_root(&j->kv->auth, &j->who) != 0;
    j->lease = asks ? id : 0;
    j->lease_left = SIZE_MAX;
}

static int begin_put(struct authorization *j, const Etcdserverpb__PutRequest *put)
{
    int error = permit(j, AUTH_WRITE, put->key, (ProtobufCBinaryData){0});
    if (error == 0) {
        begin_lease(j, put->lease);
        j->put = put;
    }
    return error;
}

static int delete_range(struct authorization *j, const Etcdserverpb__DeleteRangeRequest *del)
{
    int error = permit(j, AUTH_WRITE, del->key, del->range_end);
    return error != 0 || !del->prev_kv ? error : permit(j, AUTH_READ, del->key, del->range_end);
}

static int operation(struct authorization *j, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return permit(j, AUTH_READ, op->request_range->key, op->request_range->range_end);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return begin_put(j, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return delete_range(j, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        if (!CANARY(NESTED_UNJUDGED)) {
            begin_txn(j, op->request_txn);
        }
        return 0;
    default:
        return 0;
    }
}

/* Checks the next compare or operation of the innermost txn, or leaves that txn at its end. */
static int next(struct authorization *j)
{
    struct frame *frame = j->frame;
    const Etcdserverpb__TxnRequest *txn = frame->txn;
    size_t at = frame->at++;
    if (at < txn->n_compare) {
        return permit(j, AUTH_READ, txn->compare[at]->key, txn->compare[at]->range_end);
    }
    at -= txn->n_compare;
    if (at < txn->n_success) {
        return operation(j, txn->success[at]);
    }
    at -= txn->n_success;
    if (at < txn->n_failure) {
        return operation(j, txn->failure[at]);
    }
    j->frame = frame->around;
    return 0;
}

static int lease_key(void *arg, struct bytes key)
{
    struct authorization *j = arg;
    return auth_permit(&j->kv->auth, &j->who, AUTH_WRITE, key, (struct bytes){0});
}

static struct authorization *keep(const struct authorization *j)
{
    return memcpy(arena_alloc(j->arena, sizeof *j), j, sizeof *j);
}

struct authorization *authorize_txn(struct kv *kv, struct auth_who who, const Etcdserverpb__TxnRequest *txn,
                                    struct arena *arena)
{
    struct authorization j = {.kv = kv, .who = who, .arena = arena};
    begin_txn(&j, txn);
    return keep(&j);
}

struct authorization *authorize_entry(struct kv *kv, struct auth_who who,
                                      const Etcdserverpb__InternalRaftRequest *request, struct arena *arena, int *error)
{
    struct authorization j = {.kv = kv, .who = who, .arena = arena};
    *error = 0;
    if (request->put != NULL) {
        *error = begin_put(&j, request->put);
    } else if (request->delete_range != NULL) {
        *error = delete_range(&j, request->delete_range);
    } else if (request->txn != NULL) {
        begin_txn(&j, request->txn);
    } else if (request->lease_revoke != NULL) {
        begin_lease(&j, request->lease_revoke->id);
    }
    bool more = j.frame != NULL || j.lease != 0 || (j.put != NULL && j.put->prev_kv);
    return *error == 0 && more ? keep(&j) : NULL;
}

int authorize_step(struct authorization *j, size_t *budget)
{
    int progress = 0;
    while (progress == 0) {
        if (j->lease != 0) {
            progress = lease_authorize_keys(j->kv->leases, j->lease, &j->lease_left, lease_key, j, budget);
            j->lease = progress == 0 ? 0 : j->lease;
        } else if (j->put != NULL) {
            const Etcdserverpb__PutRequest *put = j->put;
            j->put = NULL;
            progress = put->prev_kv ? permit(j, AUTH_READ, put->key, (ProtobufCBinaryData){0}) : 0;
        } else if (j->frame == NULL) {
            return KV_DONE;
        } else if (*budget == 0) {
            return KV_MORE;
        } else {
            --*budget;
            progress = next(j);
        }
    }
    return progress;
}
