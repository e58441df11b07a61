/* Catches a copy of the backend up with the live one, for online defragmentation. It remembers which records changed
 * since the copy started and later copies their current values. So the order and number of changes do not matter,
 * nor whether the copy already has one. A changed record costs its key plus three bytes of memory.
 *
 * Thread: the backend's, except for the copying itself. */
#ifndef KV_BACKEND_BACKEND_FOLLOW_H
#define KV_BACKEND_BACKEND_FOLLOW_H

#include "kv/backend/backend.h"

struct backend_follow {
    struct buffer keys; /* for each changed record: table (1 byte), key length (2 bytes), key */
    size_t done;        /* bytes of `keys` that are already processed */
    uint64_t index, term;
};

/* Call it for each batch that is committed to the live backend after the copy was requested. */
void backend_follow_note(struct backend_follow *f, const struct backend_batch *batch);

/* Copies about budget_bytes of changed records in one durable commit. Sets *same once both backends have the same
 * records and log position. Returns 0 or an error of either backend. */
int backend_follow_step(struct backend_follow *f, struct backend *from, struct backend *to, size_t budget_bytes,
                        bool *same);

void backend_follow_free(struct backend_follow *f); /* the struct can then be reused */

#endif
