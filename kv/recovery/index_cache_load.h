/* Loads the index cache of an earlier run (kv/index/index_cache_format.h) and brings it up to date with the backend.
 * For kv/recovery/open.c. */
#ifndef KV_RECOVERY_INDEX_CACHE_LOAD_H
#define KV_RECOVERY_INDEX_CACHE_LOAD_H

#include "kv/backend/backend.h"
#include "kv/index/index_cache_format.h"
#include "kv/lease/lease.h"
#include "kv/mvcc/compact_deletes.h"

/* A compaction of which the store has some deletes. They go in order of revision. */
struct compaction_progress {
    int64_t revision;           /* the compaction's; 0 = there is none */
    struct revision deleted;    /* up to here all are */
    struct index_digest digest; /* of all that it drops */
};

/* The store has the tally of its rows itself, in a row of table `kedge`, beside the entry up to which that was reckoned:
 * an older kedge that went on with the store has left it as it was. A compaction's rows are taken off when all of them
 * are deleted; until then the row says how far that is. */
enum { INDEX_DIGEST_ROW_SIZE = 64 };
struct backend_op index_digest_row(uint64_t index, const struct index_digest *digest,
                                   const struct compaction_progress *drops, uint8_t value[INDEX_DIGEST_ROW_SIZE]);
/* False: there is none for this entry, the last one that the store has. */
bool index_digest_read(struct backend_read *read, uint64_t index, struct index_digest *digest,
                       struct compaction_progress *drops);

/* That compaction, done once more in the index: what it drops there has left the index, and is to be deleted in the store,
 * again or for the first time. */
struct interrupted_compaction {
    struct compaction_progress from; /* as the store has it, but for the tally, which is that of `drops` */
    struct compact_deletes drops;
    struct buffer tombstones; /* to be noted behind the image, maybe again */
};
void interrupted_compaction_free(struct interrupted_compaction *begun);

/* finished: the last compaction whose deletes the store has; INT64_MIN = none. drops: the one behind it that has begun.
 * Afterwards the image's index and leases are those of the store's rows, without what *begun drops, if it was one of this
 * store's; its tally counts that in. False: damage was met, or something was missing. */
bool index_cache_catch_up(struct index_cache *cache, struct backend_read *read, int64_t finished,
                          const struct compaction_progress *drops, struct interrupted_compaction *begun);
/* The leases of its keys, which are loaded by now. */
void index_cache_attach_leases(const struct index_cache *cache, struct lease_table *leases);

#endif
