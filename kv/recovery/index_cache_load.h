/* Loads the index cache of an earlier run (kv/index/index_cache_format.h) and brings it up to date with the backend.
 * For kv/recovery/open.c. */
#ifndef KV_RECOVERY_INDEX_CACHE_LOAD_H
#define KV_RECOVERY_INDEX_CACHE_LOAD_H

#include "kv/backend/backend.h"
#include "kv/index/index_cache_format.h"
#include "kv/lease/lease.h"
#include "kv/mvcc/compact_deletes.h"

/* The progress of a compaction whose deletes are partly committed. Records are deleted in revision order. */
struct compaction_progress {
    int64_t revision;           /* the compaction's; 0 = none is in progress */
    struct revision deleted;    /* its deletes are done up to and including this revision */
    struct index_digest digest; /* of all changes that it drops */
};

/* The backend stores the digest of its records in table `kedge`, together with the log index that it is valid for. That
 * index reveals a stale digest, which an older kedge leaves when it writes to the backend. A compaction's records are
 * subtracted only when all of them are deleted. Until then, the digest record also has the compaction's progress. */
enum { INDEX_DIGEST_ROW_SIZE = 64 };
struct backend_op index_digest_row(uint64_t index, const struct index_digest *digest,
                                   const struct compaction_progress *drops, uint8_t value[INDEX_DIGEST_ROW_SIZE]);
/* Reads the stored digest. False if there is none for `index`, the backend's consistent index. */
bool index_digest_read(struct backend_read *read, uint64_t index, struct index_digest *digest,
                       struct compaction_progress *drops);

/* A partly committed compaction, repeated on the loaded index. The changes in `drops` are removed from the index. Their
 * records are still to be deleted from the backend, which may have lost some of them already. */
struct interrupted_compaction {
    struct compaction_progress from; /* the stored progress, but with the digest of `drops` */
    struct compact_deletes drops;
    struct buffer tombstones; /* to append to the cache, which may have some of them already */
};
void interrupted_compaction_free(struct interrupted_compaction *begun);

/* Brings the cache's index and leases up to date with the backend. finished: the last finished compaction; INT64_MIN =
 * none. drops: the progress of the next one. The changes that this one drops move from the index to *begun, but still
 * count in the cache's digest. False if a record is corrupt or missing. */
bool index_cache_catch_up(struct index_cache *cache, struct backend_read *read, int64_t finished,
                          const struct compaction_progress *drops, struct interrupted_compaction *begun);
/* Attaches the cached keys to their leases, which must be loaded already. */
void index_cache_attach_leases(const struct index_cache *cache, struct lease_table *leases);

#endif
