/* Bulk delete: one request that deletes very many keys. It takes effect at once: from its revision on, reads and counts
 * exclude the keys, and the response is sent. The tombstones for each key are written afterwards in steps, while other
 * entries are applied. Until all are written, an entry that puts into the range waits, and the backend stays at the
 * previous revision. Watchers of the range get the deletions from the history, which a compaction keeps until they have
 * read it. Other watchers stay synced. */
#ifndef KV_MVCC_BULK_DELETE_H
#define KV_MVCC_BULK_DELETE_H

#include "kv/index/index.h"
#include "kv/kv.h"
#include "kv/lease/lease.h"

/* A smaller deletion completes before the next entry, which takes a few milliseconds. */
#define BULK_DELETE_KEYS 10000

struct batch;

struct bulk_delete {
    int64_t main; /* its revision; 0 = none is in progress */
    int64_t sub;  /* tombstones written so far */
    int64_t keys; /* number of keys that it deletes */
    struct index_range range;
    struct buffer start, end; /* own the bytes of `range` */
    struct index_walk walk;
    struct batch *batch;
    struct lease_unbinding leases; /* progress of detaching the keys, before it takes effect */
};

/* Should this request run as a bulk delete? */
bool bulk_delete_fits(const struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request);
/* Part of apply: detaches the keys from their leases, then makes the deletion visible. KV_MORE or KV_DONE. */
int bulk_delete_decide(struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request, size_t *budget);
/* Must this entry wait until the bulk delete in progress has finished? */
bool bulk_delete_blocks(const struct kv *kv, const Etcdserverpb__InternalRaftRequest *request);
/* Writes the next tombstones. */
void bulk_delete_step(struct kv *kv, size_t *budget);
void bulk_delete_free(struct kv *kv);

#endif
