/* How much data the keys hold, and which key group adds the most.
 *
 * Thread: the core's. */
#ifndef KV_USAGE_VOLUME_H
#define KV_USAGE_VOLUME_H

#include "base/bytes.h"

struct kv;

/* The size of all keys that exist now, without their history. It costs two searches of the index. */
uint64_t kv_live_bytes(struct kv *kv);
uint64_t kv_history_bytes(struct kv *kv); /* the size of all old revisions and tombstones */
struct bytes kv_heaviest(struct kv *kv);  /* see traffic_heaviest */
/* Unlike kv_stats, it leaves out the nameless key of a restore that bumped the revision. */
uint64_t kv_live_keys(struct kv *kv);
/* Resets the write counts of all key groups. */
void kv_forget_writes(struct kv *kv);

#endif
