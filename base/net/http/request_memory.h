/* The memory limit for all requests in flight (docs/reference/limits.md). It is divided into shares, so that a flood of
 * large requests leaves room for smaller ones. A small request that arrives in one read claims nothing.
 *
 * A request claims memory before it uses it, and waits in line if its share is full. While others wait, a claim that
 * is overdue is revoked, so nobody can keep the memory forever. An empty share grants a claim of any size: the limit
 * never refuses a request that --max-request-bytes allows.
 *
 * Thread: event loop only. */
#ifndef BASE_NET_HTTP_REQUEST_MEMORY_H
#define BASE_NET_HTTP_REQUEST_MEMORY_H

#include "base/net/loop.h"

/* A request of up to this size is received without waiting, and is decoded on the event loop. */
#define SMALL_REQUEST_BYTES ((size_t)16 * 1024)

#define REQUEST_MEMORY_TEXT "too much memory is in use for requests in flight: retry later"

enum memory_share_kind {
    SHARE_BUFFERED, /* bytes that arrived without a claim; on overflow, the oldest holder is revoked */
    SHARE_MEDIUM,
    SHARE_LARGE,
    SHARE_DECODED, /* what worker threads have decompressed and decoded */
    SHARE_KINDS,
};

struct memory_share {
    struct request_memory *memory;
    size_t limit, used;
    struct list holders, waiters; /* of memory_claim.node, oldest first */
};

struct request_memory {
    struct loop *loop;
    struct loop_timer timer;
    uint64_t checked_ms; /* when the timer last fired */
    struct memory_share shares[SHARE_KINDS];
};

/* Embedded in its owner: zeroed, with `notify` set before the first use. */
struct memory_claim {
    struct memory_share *share; /* NULL: it neither holds nor waits */
    size_t bytes;
    bool waiting;
    uint64_t due_ms; /* the end of the wait, or the time from which it may be revoked */
    uint64_t granted_ms;
    struct list node;
    /* Called from a timer, never from the functions below. If not granted, the claim has waited too long or was
     * revoked; it is already released, and the owner must end the request. */
    void (*notify)(struct memory_claim *claim, bool granted);
    /* Called before an overdue claim is revoked. Returns true if the sender is not at fault. May be NULL. */
    bool (*excused)(const struct memory_claim *claim);
};

void request_memory_init(struct request_memory *memory, struct loop *loop);
void request_memory_close(struct request_memory *memory); /* after all claims are released */

/* Claims memory for a request that is about to be received. False: the claim waits, and `notify` follows. */
bool claim_to_receive(struct request_memory *memory, struct memory_claim *claim, size_t bytes);
/* Claims the right to decode on a worker thread, which one request has at a time. claim_keep ends that right. */
bool claim_to_decode(struct request_memory *memory, struct memory_claim *claim);
/* Claims memory that a complete request already uses. Returns false, without waiting, if the share is full. */
bool claim_at_once(struct request_memory *memory, struct memory_claim *claim, size_t bytes);
/* Sets the number of bytes that the owner buffers without another claim. 0 releases the claim. */
void claim_buffered(struct request_memory *memory, struct memory_claim *claim, size_t bytes);

/* These have no effect on a claim that holds nothing. */
void claim_progress(struct memory_claim *claim, size_t received); /* a sender that keeps up is never overdue */
void claim_keep(struct memory_claim *claim, size_t bytes);        /* the request is complete and uses this much */

/* A sender's new deadline after `received` more bytes. The deadline stays ahead of a sender that keeps up. */
uint64_t sender_due_ms(uint64_t due_ms, uint64_t now, size_t received);

void claim_release(struct memory_claim *claim); /* also ends a wait; no effect the second time */

static inline size_t claim_held(const struct memory_claim *claim)
{
    return claim->waiting ? 0 : claim->bytes;
}

#endif
