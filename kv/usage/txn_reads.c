/* Walks a transaction's request and response together, because only the response tells which branch ran. */
#include "kv/usage/txn_reads.h"

#include "kv/mvcc/deferred.h"

#define MOST_OPS 4096 /* the walk is not sliced, so it must be short (law 4) */

struct walk {
    struct kv *kv;
    const struct deferred_read *deferred; /* the next one */
    size_t ops;
};

static void count_branch(struct walk *walk, const Etcdserverpb__TxnRequest *request,
                         const Etcdserverpb__TxnResponse *response)
{
    Etcdserverpb__RequestOp *const *ops = response->succeeded ? request->success : request->failure;
    const size_t count = response->succeeded ? request->n_success : request->n_failure;
    for (size_t i = 0; i < count && i < response->n_responses && walk->ops++ < MOST_OPS; i++) {
        const Etcdserverpb__ResponseOp *result = response->responses[i];
        const void *message = result->response_range; /* a union: it can also be a put's or a delete's */
        uint64_t bytes = 0;
        for (; walk->deferred != NULL && walk->deferred->response == message; walk->deferred = walk->deferred->next) {
            bytes += walk->deferred->kvs_bytes;
        }
        if (result->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN) {
            count_branch(walk, ops[i]->request_txn, result->response_txn);
        } else if (result->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
            const ProtobufCBinaryData key = ops[i]->request_range->key;
            kv_count_read(walk->kv, bytes_of(key.data, key.len), bytes + protobuf_c_message_get_packed_size(message));
        }
    }
}

void txn_reads_count(struct kv *kv, const ProtobufCMessage *request, const ProtobufCMessage *response,
                     const struct deferred_read *deferred)
{
    if (response->descriptor == &etcdserverpb__txn_response__descriptor && request != NULL &&
        request->descriptor == &etcdserverpb__txn_request__descriptor) {
        count_branch(&(struct walk){kv, deferred, 0}, (const Etcdserverpb__TxnRequest *)request,
                     (const Etcdserverpb__TxnResponse *)response);
    }
}
