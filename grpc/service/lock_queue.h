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

/* Continues after a request. `response` (a TxnResponse for txns and reads) is valid until the function returns. */
typedef void lock_queue_step(struct lock_queue *queue, const ProtobufCMessage *response);
/* Continues after a step that has no response. */
typedef void lock_queue_next(struct lock_queue *queue);

struct lock_queue {
    struct call *call;
    struct services *services;
    struct bytes prefix; /* "NAME/" */
    int64_t lease;
    struct bytes key; /* the contender's key; set by lock_queue_name_key */
    int64_t revision; /* the key's create revision; used to wait, and to delete the key on cancellation */
    bool placed;      /* the key must be deleted if the call fails or is canceled */

    /* for use by the service */
    void *owner;
    Etcdserverpb__ResponseHeader header;
    void (*on_writable)(struct call *call);

    /* private */
    struct list node; /* in services->lock_queues */
    struct core_request write;
    struct core_txn_read read;
    struct local_watch watch;
    struct lock_withdrawal *withdrawal; /* the call has failed, and waits for the deletion of its key */
    struct arena scratch;               /* memory for the request in progress */
    lock_queue_step *then;
    lock_queue_next *next;
};

/* Creates the queue state in the call's arena, and makes it the call's state. `name` is the lock's or election's. */
struct lock_queue *lock_queue_new(struct services *services, struct call *call, ProtobufCBinaryData name);

/* Sets the contender's lease, then runs `next`. If `lease` is 0, first grants a lease of 60 s. */
void lock_queue_session(struct lock_queue *queue, int64_t lease, lock_queue_next *next);
/* Sets queue->key to the prefix followed by the lease ID in hexadecimal. */
void lock_queue_name_key(struct lock_queue *queue);

/* lock_queue_txn and lock_queue_delete validate the request as the KV service does. lock_queue_read is linearizable. */
void lock_queue_txn(struct lock_queue *queue, const Etcdserverpb__TxnRequest *request, lock_queue_step *then);
void lock_queue_delete(struct lock_queue *queue, const Etcdserverpb__DeleteRangeRequest *request,
                       lock_queue_step *then);
void lock_queue_read(struct lock_queue *queue, Etcdserverpb__RequestOp *range, lock_queue_step *then);

/* Opens a watch to wait on, without a time limit. The watch is closed when the call ends. */
void lock_queue_watch(struct lock_queue *queue, const struct watch_request *request,
                      void (*on_response)(struct local_watch *, const Etcdserverpb__WatchResponse *));
/* Returns true if the caller may still read these keys. Permissions can be revoked during a watch. */
bool lock_queue_may_see(const struct lock_queue *queue, struct bytes key, struct bytes range_end);
/* Ends all calls that wait for an event, with ERR_STOPPED or a refusal. */
void lock_queue_fail_waiters(struct services *services, int error);

/* Waits until no key with the prefix was created before queue->revision, then runs `next`. */
void lock_queue_wait(struct lock_queue *queue, lock_queue_next *next);

/* These build parts of txns in the scratch arena, which lock_queue_wait and lock_queue_clear reset. lock_queue_oldest
 * builds a range that finds the oldest key with the prefix. */
void lock_queue_clear(struct lock_queue *queue);
struct bytes lock_queue_prefix_end(struct lock_queue *queue); /* the range end for the prefix */
Etcdserverpb__RequestOp *lock_queue_oldest(struct lock_queue *queue);
Etcdserverpb__Compare *lock_queue_created_at(struct lock_queue *queue, struct bytes key, int64_t revision);
Etcdserverpb__RequestOp *lock_queue_put(struct lock_queue *queue, struct bytes key, struct bytes value);
Etcdserverpb__RequestOp *lock_queue_get(struct lock_queue *queue, struct bytes key);
Etcdserverpb__RequestOp *lock_queue_delete_op(struct lock_queue *queue, struct bytes key);

/* The first key-value pair that operation n of a txn response found, or NULL. */
const Mvccpb__KeyValue *lock_queue_found(const ProtobufCMessage *message, size_t n);
bool lock_queue_succeeded(const ProtobufCMessage *response);
Etcdserverpb__ResponseHeader *lock_queue_header(const ProtobufCMessage *response); /* of a TxnResponse */

/* These end the call and release the queue state. */
void lock_queue_reply(struct lock_queue *queue, const ProtobufCMessage *message);
void lock_queue_fail(struct lock_queue *queue, int error);
void lock_queue_fail_text(struct lock_queue *queue, const char *text);

#endif
