/* The algorithm that locks and elections share, as in etcd's concurrency package and other clients. Each contender
 * creates a key PREFIX/LEASE attached to its lease. The key with the lowest create revision holds the lock. Every
 * other contender waits for the deletion of the key created just before its own.
 *
 * One call makes a few consecutive requests to this member's KV and Lease services, and then waits. Every error ends
 * the call with the code Unknown, as in etcd, where these services are clients of their own server. Only a
 * full prefix quota, which etcd does not have, keeps its own code.
 *
 * A call that is canceled or fails while waiting deletes its key. If it is canceled earlier, the key expires with
 * the lease.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_LOCK_QUEUE_H
#define GRPC_SERVICE_LOCK_QUEUE_H

#include "grpc/service/local_watch.h"

struct lock_queue;

/* The next step. response: to what was asked for (of txns and reads a TxnResponse), valid until it returns. */
typedef void lock_queue_step(struct lock_queue *queue, const ProtobufCMessage *response);
/* The next step of those that bring nothing. */
typedef void lock_queue_next(struct lock_queue *queue);

struct lock_queue {
    struct call *call;
    struct services *services;
    struct bytes prefix; /* "NAME/" */
    int64_t lease;
    struct bytes key; /* the contender's, once lock_queue_name_key has made it */
    int64_t revision; /* its create revision: of lock_queue_wait, and of what a cancelled call takes back */
    bool placed;      /* the key is taken back when the call ends otherwise than by lock_queue_reply */

    /* the service's own */
    void *owner;
    Etcdserverpb__ResponseHeader header;
    void (*on_writable)(struct call *call);

    /* private */
    struct list node; /* in services->lock_queues */
    struct core_request write;
    struct core_txn_read read;
    struct local_watch watch;
    struct arena scratch; /* what the request under way needs */
    lock_queue_step *then;
    lock_queue_next *next;
};

/* name: the lock's or election's. In the call's arena, and the call's state from now on. */
struct lock_queue *lock_queue_new(struct services *services, struct call *call, ProtobufCBinaryData name);

/* The lease of the contender: 0 = one of 60 s is granted. */
void lock_queue_session(struct lock_queue *queue, int64_t lease, lock_queue_next *next);
/* The contender's key: prefix and lease in hexadecimal. */
void lock_queue_name_key(struct lock_queue *queue);

/* The first two check the request as the KV service does. lock_queue_read: linearizable. */
void lock_queue_txn(struct lock_queue *queue, const Etcdserverpb__TxnRequest *request, lock_queue_step *then);
void lock_queue_delete(struct lock_queue *queue, const Etcdserverpb__DeleteRangeRequest *request,
                       lock_queue_step *then);
void lock_queue_read(struct lock_queue *queue, Etcdserverpb__RequestOp *range, lock_queue_step *then);

/* Watches: an open-ended wait. Closed by the contest's end. */
void lock_queue_watch(struct lock_queue *queue, const struct watch_request *request,
                      void (*on_response)(struct local_watch *, const Etcdserverpb__WatchResponse *));
/* Permissions may be revoked while it watches: may the caller see this, still? */
bool lock_queue_may_see(const struct lock_queue *queue, struct bytes key, struct bytes range_end);
/* Ends all calls that wait for an event, with ERR_STOPPED or a refusal. */
void lock_queue_fail_waiters(struct services *services, int error);

/* Until no key with the prefix is older than the own one, of that revision. */
void lock_queue_wait(struct lock_queue *queue, lock_queue_next *next);

/* Pieces of txns, in the contest's scratch arena, which lock_queue_wait and lock_queue_clear empty. lock_queue_oldest: a range
 * that finds the oldest key with the prefix. */
void lock_queue_clear(struct lock_queue *queue);
struct bytes lock_queue_prefix_end(struct lock_queue *queue); /* the first key behind all that have the prefix */
Etcdserverpb__RequestOp *lock_queue_oldest(struct lock_queue *queue);
Etcdserverpb__Compare *lock_queue_created_at(struct lock_queue *queue, struct bytes key, int64_t revision);
Etcdserverpb__RequestOp *lock_queue_put(struct lock_queue *queue, struct bytes key, struct bytes value);
Etcdserverpb__RequestOp *lock_queue_get(struct lock_queue *queue, struct bytes key);
Etcdserverpb__RequestOp *lock_queue_delete_op(struct lock_queue *queue, struct bytes key);

/* The pair that the n-th operation of a txn found; NULL if it found none. */
const Mvccpb__KeyValue *lock_queue_found(const ProtobufCMessage *message, size_t n);
bool lock_queue_succeeded(const ProtobufCMessage *response);
Etcdserverpb__ResponseHeader *lock_queue_header(const ProtobufCMessage *response); /* of a txn */

/* Ends the call, and the contest. */
void lock_queue_reply(struct lock_queue *queue, const ProtobufCMessage *message);
void lock_queue_fail(struct lock_queue *queue, int error);
void lock_queue_fail_text(struct lock_queue *queue, const char *text);

#endif
