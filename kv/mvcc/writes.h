/* The walk over the writes of a request, at any depth. Quotas and the audit log both use it, so they agree on what a
 * request writes. */
#ifndef KV_MVCC_WRITES_H
#define KV_MVCC_WRITES_H

#include "base/bytes.h"
#include "kv/rpc.pb-c.h"

struct kv;

struct key_write {
    struct bytes key;
    struct bytes end;                    /* of a range deletion, as in the request; empty for a single key */
    const Etcdserverpb__PutRequest *put; /* NULL for a deletion */
};

typedef void writes_visit(void *arg, const struct key_write *write);

/* Visits each put and deletion that the request could make: both branches of every transaction, the success branch
 * first. The request is a PutRequest, a DeleteRangeRequest, a TxnRequest or an InternalRaftRequest; any other message
 * has no writes.
 *
 * Returns the number of operations in its transactions, including reads and nested transactions. */
size_t writes_of_request(const ProtobufCMessage *request, writes_visit *visit, void *arg);

/* Visits each key that the entry just applied has put or deleted. The keys come from the store, so they include those
 * that the request does not name: the keys of a revoked lease and of a deleted range. A bulk deletion
 * (kv/mvcc/bulk_delete.h) has no such list yet, and nothing is visited. */
void writes_of_last_revision(const struct kv *kv, void (*visit)(void *arg, struct bytes key), void *arg);

#endif
