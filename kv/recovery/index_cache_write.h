/* Writes the index cache, which speeds up the next start. The cache holds the index as of one revision
 * (kv/index/index_cache_format.h). It is written incrementally while entries are still applied; compaction pauses
 * meanwhile. Tombstones that later compactions remove from the backend are appended to the file, because the loader
 * could not otherwise learn that those keys were deleted. The interface is in kv/kv.h. */
#ifndef KV_RECOVERY_INDEX_CACHE_WRITE_H
#define KV_RECOVERY_INDEX_CACHE_WRITE_H

#include "kv/index/index_cache_format.h"
#include "kv/mvcc/row.h"

struct kv;
struct interrupted_compaction;

struct index_cache_writer {
    int64_t revision; /* of the existing cache; INT64_MAX = none */
    uint64_t changes; /* since the newest cache was started */
    bool open;        /* a new cache is being written */
    bool first;       /* none of its chunks was returned yet */
    struct index_writing writing;
    uint64_t changes_before;  /* `changes` when the new cache was started */
    struct buffer tombstones; /* the next block to append to the existing cache */
};

/* Takes the cache that kv_open used, and the compaction that it resumes. Either may be NULL. */
void index_cache_writer_init(struct kv *kv, const struct index_cache *cache, struct interrupted_compaction *begun);
void index_cache_writer_free(struct kv *kv);
/* Call it for each change that a compaction removes from the index. */
void index_cache_writer_dropped(struct kv *kv, const struct index_key *key, const struct index_change *change);

#endif
