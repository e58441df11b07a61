/* Decides which reads of a write or a txn are left out of its response, and records them (struct kv_deferred). For kv/
 * only. */
#ifndef KV_MVCC_DEFERRED_H
#define KV_MVCC_DEFERRED_H

#include "kv/kv.h"

struct deferred_read {
    struct deferred_read *next;       /* in the order of execution */
    const ProtobufCMessage *response; /* the Range, Put or DeleteRange response that lacks the records */
    const Etcdserverpb__RangeRequest *request;
    int64_t revision;    /* the revision to read */
    int64_t own_changes; /* the read also sees this many changes that its own txn made before it */

    /* Set when the response is measured. */
    uint64_t kvs_bytes;
    int64_t count;
    bool more;
};

/* Can a read be left out at all? Otherwise it has to wait for records that are not in memory. */
static inline bool deferred_is_enabled(const struct kv_deferred *deferred)
{
    return deferred->above_bytes != 0;
}

/* May records of this size still be put into the response? If so, they are charged to it. */
bool deferred_fits(struct kv_deferred *deferred, uint64_t bytes);
/* The same for a range that was just started. It tries to resolve the range, within one KV_BUDGET for the whole
 * response, and charges that work to *budget too. */
bool deferred_range_fits(struct kv_deferred *deferred, struct kv_range *range, size_t *budget);

/* Records a read. It is copied into the arena. */
void deferred_add(struct kv *kv, struct kv_deferred *deferred, struct arena *arena, struct deferred_read read);
/* Records a deferred read of these keys' current values, before the operation being applied changes them. */
void deferred_add_previous(struct kv *kv, struct kv_deferred *deferred, struct arena *arena,
                           const ProtobufCMessage *response, ProtobufCBinaryData key, ProtobufCBinaryData end);

#endif
