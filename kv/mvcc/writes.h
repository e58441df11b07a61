/* The walk over the writes of a request, at any depth. Quotas, the audit log, history and the write counts of clients
 * all use it, so they agree on what a request writes. */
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

/* Visits each put and deletion, in the order of execution. The request is a PutRequest, a DeleteRangeRequest, a
 * TxnRequest or an InternalRaftRequest; any other message has no writes.
 *
 * With response NULL, it visits all that the request could write: both branches of every transaction. With the
 * request's response, it visits what was written: the branches that ran, without deletions that found no key.
 *
 * Returns the number of operations in the branches that it walked, including reads and nested transactions. */
size_t writes_of_request(const ProtobufCMessage *request, const ProtobufCMessage *response, writes_visit *visit,
                         void *arg);

/* Visits each key that a lease revocation deleted. Its request does not name them, so they are read from the store.
 * Call it right after the revocation was applied, with the revision that it created. */
void writes_of_revocation(struct kv *kv, int64_t revision, writes_visit *visit, void *arg);

#endif
