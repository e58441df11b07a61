/* Walks over the writes of a request. It uses no recursion, because it also sees requests that were refused for their
 * depth. */
#include "kv/mvcc/writes.h"

#include "kv/kv_impl.h"
#include "kv/mvcc/op.h"

/* The operations of a branch that are still to be visited. */
struct branch {
    Etcdserverpb__RequestOp *const *ops;
    size_t count;
};

struct walk {
    writes_visit *visit;
    void *arg;
    struct branch branch;
    struct buffer suspended; /* a stack of struct branch */
};

static void visit_put(const struct walk *walk, const Etcdserverpb__PutRequest *put)
{
    walk->visit(walk->arg, &(struct key_write){.key = pb_bytes(put->key), .put = put});
}

static void visit_delete(const struct walk *walk, const Etcdserverpb__DeleteRangeRequest *request)
{
    walk->visit(walk->arg, &(struct key_write){.key = pb_bytes(request->key), .end = pb_bytes(request->range_end)});
}

static void enter_branch(struct walk *walk, struct branch branch)
{
    if (branch.count == 0) {
        return;
    }
    if (walk->branch.count > 0) {
        buffer_append(&walk->suspended, &walk->branch, sizeof walk->branch);
    }
    walk->branch = branch;
}

/* The branch that is entered last is visited first. */
static void enter_txn(struct walk *walk, const Etcdserverpb__TxnRequest *txn)
{
    enter_branch(walk, (struct branch){txn->failure, txn->n_failure});
    enter_branch(walk, (struct branch){txn->success, txn->n_success});
}

/* False if no operation is left. */
static bool visit_next(struct walk *walk)
{
    if (walk->branch.count == 0) {
        if (walk->suspended.len == 0) {
            return false;
        }
        walk->suspended.len -= sizeof walk->branch;
        memcpy(&walk->branch, walk->suspended.data + walk->suspended.len, sizeof walk->branch);
    }
    const Etcdserverpb__RequestOp *op = *walk->branch.ops++;
    walk->branch.count--;
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
        visit_put(walk, op->request_put);
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
        visit_delete(walk, op->request_delete_range);
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
        enter_txn(walk, op->request_txn);
    }
    return true;
}

static const ProtobufCMessage *unwrap(const ProtobufCMessage *request)
{
    if (request->descriptor != &etcdserverpb__internal_raft_request__descriptor) {
        return request;
    }
    const Etcdserverpb__InternalRaftRequest *internal = (const Etcdserverpb__InternalRaftRequest *)request;
    return internal->put != NULL            ? &internal->put->base
           : internal->delete_range != NULL ? &internal->delete_range->base
           : internal->txn != NULL          ? &internal->txn->base
                                            : request;
}

size_t writes_of_request(const ProtobufCMessage *request, writes_visit *visit, void *arg)
{
    struct walk walk = {.visit = visit, .arg = arg};
    size_t operations = 0;
    request = unwrap(request);
    if (request->descriptor == &etcdserverpb__put_request__descriptor) {
        visit_put(&walk, (const Etcdserverpb__PutRequest *)request);
    } else if (request->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        visit_delete(&walk, (const Etcdserverpb__DeleteRangeRequest *)request);
    } else if (request->descriptor == &etcdserverpb__txn_request__descriptor) {
        enter_txn(&walk, (const Etcdserverpb__TxnRequest *)request);
        while (visit_next(&walk)) {
            operations++;
        }
        buffer_free(&walk.suspended);
    }
    return operations;
}

void writes_of_last_revision(const struct kv *kv, void (*visit)(void *arg, struct bytes key), void *arg)
{
    if (kv->bulk_delete.main == kv->revision) {
        return;
    }
    for (uint64_t at = pending_seek(&kv->pending, (struct revision){kv->revision, 0}); at < kv->pending.end; at++) {
        visit(arg, row_key(pending_row(&kv->pending, at)));
    }
}
