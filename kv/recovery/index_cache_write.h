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
    int64_t revision; /* of the image that there is; INT64_MAX = none */
    uint64_t changes; /* since then */
    bool open;        /* a new one is being made */
    bool first;       /* no piece of it was given away yet */
    struct index_writing writing;
    uint64_t changes_before;  /* `changes` when it was begun */
    struct buffer tombstones; /* a block that grows */
};

/* image: what the state machine was opened with, and the compaction that goes on; NULL = none. */
void index_cache_writer_init(struct kv *kv, const struct index_cache *cache, struct interrupted_compaction *begun);
void index_cache_writer_free(struct kv *kv);
/* A compaction drops this change of the key. */
void index_cache_writer_dropped(struct kv *kv, const struct index_key *key, const struct index_change *change);

#endif
