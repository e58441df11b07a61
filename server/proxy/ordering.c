/* Detects serializable reads that return an older revision than an earlier read. */
#include "server/proxy/ordering.h"
#include "base/pb/pb.h"
#include "kv/kv.h"

/* Every response has its header in field 1, so it can be parsed as a LeaseRevokeResponse, which has nothing else. */
static int64_t revision_of(struct bytes answer)
{
    struct arena arena = {0};
    const Etcdserverpb__LeaseRevokeResponse *head = (const Etcdserverpb__LeaseRevokeResponse *)pb_unpack(
        &etcdserverpb__lease_revoke_response__descriptor, answer, &arena, NULL);
    int64_t revision = head == NULL || head->header == NULL ? 0 : head->header->revision;
    arena_free(&arena);
    return revision;
}

static bool range_was_serializable(Etcdserverpb__RangeRequest *range)
{
    bool was = range->serializable;
    range->serializable = false;
    return was;
}

static bool ops_were_serializable(Etcdserverpb__RequestOp **ops, size_t count)
{
    bool were = false;
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            were = range_was_serializable(ops[i]->request_range) || were;
        }
    }
    return were;
}

/* Makes every read in the request linearizable. Returns whether any was serializable. */
static bool was_serializable(ProtobufCMessage *request)
{
    if (request->descriptor == &etcdserverpb__range_request__descriptor) {
        return range_was_serializable((Etcdserverpb__RangeRequest *)request);
    }
    if (request->descriptor != &etcdserverpb__txn_request__descriptor) {
        return false;
    }
    Etcdserverpb__TxnRequest *txn = (Etcdserverpb__TxnRequest *)request;
    if (!kv_txn_read_only(txn)) {
        return false; /* it goes through Raft, and a repetition would write twice */
    }
    bool first = ops_were_serializable(txn->success, txn->n_success);
    return ops_were_serializable(txn->failure, txn->n_failure) || first;
}

bool ordering_take(struct ordering *ordering, const struct call *call, ProtobufCMessage *request, struct bytes answer)
{
    if (!ordering->on || strncmp(call->route->path, "/etcdserverpb.KV/", 17) != 0) {
        return true;
    }
    int64_t revision = revision_of(answer);
    if (revision >= ordering->newest) {
        ordering->newest = revision;
        return true;
    }
    return !was_serializable(request);
}

void ordering_prepare(const struct ordering *ordering, const struct call *call, ProtobufCMessage *request)
{
    if (ordering->on && call->route->kind == CALL_SERVER_STREAM) {
        was_serializable(request);
    }
}
