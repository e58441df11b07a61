/* The send queue of a stream. Small writes are copied together; large shared buffers are queued by reference. */
#ifndef GRPC_OUTGOING_H
#define GRPC_OUTGOING_H

#include "base/bytes.h"
#include "base/containers/list.h"

struct outgoing_segment {
    struct list node;
    struct shared *owner; /* NULL: the bytes are stored after this struct, or are borrowed */
    const uint8_t *data;
    size_t len;
    size_t capacity; /* space after this struct, in bytes; 0 = none */
};

struct outgoing {
    struct list segments; /* oldest first */
    size_t taken;         /* bytes already taken from the oldest segment */
    size_t total;         /* bytes not taken yet */
    struct outgoing_segment borrowed;
};

void outgoing_init(struct outgoing *out);
void outgoing_copy(struct outgoing *out, struct bytes bytes);
/* Queues the bytes by taking a reference to `owner`. Copies them instead if they are few or owner is NULL. */
void outgoing_share(struct outgoing *out, struct bytes bytes, struct shared *owner);
/* Queues the bytes without a copy or reference, so they must stay valid while queued. Only one borrow at a time. */
void outgoing_borrow(struct outgoing *out, struct bytes bytes);
/* Appends len uninitialized bytes and returns them. The caller must fill them before it uses the queue again. */
uint8_t *outgoing_reserve(struct outgoing *out, size_t len);
/* Moves up to cap bytes to `to`; returns how many. */
size_t outgoing_take(struct outgoing *out, uint8_t *to, size_t cap);
void outgoing_clear(struct outgoing *out);

#endif
