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

static int permit(struct authorization *check, enum auth_right right, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    return auth_permit(&check->kv->auth, &check->who, right, pb_bytes(key), pb_bytes(end));
}

static void begin_txn(struct authorization *check, const Etcdserverpb__TxnRequest *txn)
{
    struct frame *frame = arena_zalloc(check->arena, sizeof *frame);
    *frame = (struct frame){.around = check->frame, .txn = txn};
    check->frame = frame;
}

/* Revoking a lease, or attaching a key to it, requires write permission on all of the lease's keys. */
static void begin_lease(struct authorization *check, int64_t id)
{
    bool asks = id != 0 && lease_exists(check->kv->leases, id) && auth_root(&check->kv->auth, &check->who) != 0;
    check->lease = asks ? id : 0;
    check->lease_left = SIZE_MAX;
}

static int begin_put(struct authorization *check, const Etcdserverpb__PutRequest *put)
{
    int error = permit(check, AUTH_WRITE, put->key, (ProtobufCBinaryData){0});
    if (error == 0) {
        begin_lease(check, put->lease);
        check->put = put;
    }
    return error;
}

static int delete_range(struct authorization *check, const Etcdserverpb__DeleteRangeRequest *del)
{
    int error = permit(check, AUTH_WRITE, del->key, del->range_end);
    return error != 0 || !del->prev_kv ? error : permit(check, AUTH_READ, del->key, del->range_end);
}

static int operation(struct authorization *check, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return permit(check, AUTH_READ, op->request_range->key, op->request_range->range_end);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return begin_put(check, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return delete_range(check, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        if (!CANARY(NESTED_UNJUDGED)) {
            begin_txn(check, op->request_txn);
        }
        return 0;
    default:
        return 0;
    }
}

/* Checks the next compare or operation of the innermost txn, or leaves that txn at its end. */
static int next(struct authorization *check)
{
    struct frame *frame = check->frame;
    const Etcdserverpb__TxnRequest *txn = frame->txn;
    size_t at = frame->at++;
    if (at < txn->n_compare) {
        return permit(check, AUTH_READ, txn->compare[at]->key, txn->compare[at]->range_end);
    }
    at -= txn->n_compare;
    if (at < txn->n_success) {
        return operation(check, txn->success[at]);
    }
    at -= txn->n_success;
    if (at < txn->n_failure) {
        return operation(check, txn->failure[at]);
    }
    check->frame = frame->around;
    return 0;
}

static int lease_key(void *arg, struct bytes key)
{
    struct authorization *check = arg;
    return auth_permit(&check->kv->auth, &check->who, AUTH_WRITE, key, (struct bytes){0});
}

static struct authorization *keep(const struct authorization *check)
{
    return memcpy(arena_alloc(check->arena, sizeof *check), check, sizeof *check);
}

struct authorization *authorize_txn(struct kv *kv, struct auth_who who, const Etcdserverpb__TxnRequest *txn,
                                    struct arena *arena)
{
    struct authorization check = {.kv = kv, .who = who, .arena = arena};
    begin_txn(&check, txn);
    return keep(&check);
}

struct authorization *authorize_entry(struct kv *kv, struct auth_who who,
                                      const Etcdserverpb__InternalRaftRequest *request, struct arena *arena, int *error)
{
    struct authorization check = {.kv = kv, .who = who, .arena = arena};
    *error = 0;
    if (request->put != NULL) {
        *error = begin_put(&check, request->put);
    } else if (request->delete_range != NULL) {
        *error = delete_range(&check, request->delete_range);
    } else if (request->txn != NULL) {
        begin_txn(&check, request->txn);
    } else if (request->lease_revoke != NULL) {
        begin_lease(&check, request->lease_revoke->id);
    }
    bool more = check.frame != NULL || check.lease != 0 || (check.put != NULL && check.put->prev_kv);
    return *error == 0 && more ? keep(&check) : NULL;
}

int authorize_step(struct authorization *check, size_t *budget)
{
    int progress = 0;
    while (progress == 0) {
        if (check->lease != 0) {
            progress =
                lease_authorize_keys(check->kv->leases, check->lease, &check->lease_left, lease_key, check, budget);
            check->lease = progress == 0 ? 0 : check->lease;
        } else if (check->put != NULL) {
            const Etcdserverpb__PutRequest *put = check->put;
            check->put = NULL;
            progress = put->prev_kv ? permit(check, AUTH_READ, put->key, (ProtobufCBinaryData){0}) : 0;
        } else if (check->frame == NULL) {
            return KV_DONE;
        } else if (*budget == 0) {
            return KV_MORE;
        } else {
            --*budget;
            progress = next(check);
        }
    }
    return progress;
}
