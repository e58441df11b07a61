/* Selects the records that make up the store as of an earlier revision. A backup holds the whole history since its last
 * compaction, so it can be restored to any revision back to that one. Pass the records in the order of
 * snapshot/input.h. One thread at a time. */
#ifndef KV_RECOVERY_AS_OF_REVISION_H
#define KV_RECOVERY_AS_OF_REVISION_H

#include "kv/backend/backend.h"

struct kv_as_of;

struct kv_as_of *kv_as_of_new(int64_t revision);
void kv_as_of_free(struct kv_as_of *cut); /* NULL is allowed */

/* Does the restored database keep this record? */
bool kv_as_of_keeps(struct kv_as_of *cut, enum backend_table table, struct bytes key, struct bytes value);
/* The highest revision of all records seen, including those that were not kept. */
int64_t kv_as_of_last(const struct kv_as_of *cut);

/* A restored key may refer to a lease that was revoked later. Call this after the last record: it passes a new record
 * for each such lease to `give`, with a TTL of KV_AS_OF_TTL_S. Returns 0, or the error from `give`. */
#define KV_AS_OF_TTL_S 3600
int kv_as_of_leases(struct kv_as_of *cut, int (*give)(void *arg, const struct backend_op *row), void *arg);

#endif
