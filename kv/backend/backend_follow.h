/* Catches a copy of the backend up with the live one, for online defragmentation. It remembers which records changed
 * since the copy started and later copies their current values. So the order and number of changes do not matter,
 * nor whether the copy already has one. A changed record costs its key plus three bytes of memory.
 *
 * Thread: the backend's, except for the copying itself. */
#ifndef KV_BACKEND_BACKEND_FOLLOW_H
#define KV_BACKEND_BACKEND_FOLLOW_H

#include "kv/backend/backend.h"

struct backend_follow {
    struct buffer keys; /* table (1 byte), length (2 bytes), key: of each row that was changed */
    size_t done;        /* of these bytes */
    uint64_t index, term;
};

/* This was committed to the store after the copy was asked for. */
void backend_follow_note(struct backend_follow *f, const struct backend_batch *batch);

/* Takes over rows of about so many bytes as one durable commit. *same: then the two have the same rows and the same
 * position. 0 or an error of either. */
int backend_follow_step(struct backend_follow *f, struct backend *from, struct backend *to, size_t budget_bytes,
                        bool *same);

void backend_follow_free(struct backend_follow *f); /* ready for another copy */

#endif
