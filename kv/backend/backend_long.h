/* Long keys for the tables of users and roles, whose names come from clients. LMDB allows keys of 511 bytes, and bbolt
 * of 32,768. Private to kv/backend/backend.c, which uses it with both implementations.
 *
 * A key of BACKEND_KEY_MAX bytes or more is stored as exactly 511 bytes: its first 479 bytes and its SHA-256. The
 * stored value is then the key's length (four bytes, big-endian), the key and the value. Shorter keys are stored
 * unchanged. Records that share their first 479 bytes can therefore be out of order, so a scan collects such a run and
 * sorts it. */
#ifndef KV_BACKEND_BACKEND_LONG_H
#define KV_BACKEND_BACKEND_LONG_H

#include "kv/backend/backend_impl.h"

bool backend_long_table(enum backend_table table);

/* True if the batch has long keys. *out is then the rewritten batch for the driver, allocated in `memory`. */
bool backend_long_batch(const struct backend_batch *batch, struct backend_batch *out, struct buffer *memory);

/* backend_get and backend_scan for these tables. */
int backend_long_get(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);
int backend_long_scan(struct backend_read *r, enum backend_table table, struct bytes from,
                      bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);

#endif
