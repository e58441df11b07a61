/* The file format of the index cache, which saves a member from rebuilding the index from the backend at startup.
 *
 * The cache holds the changes up to one revision, and is written in steps while the index keeps changing. The loader
 * brings it up to date: tombstones that later compactions removed from the backend are appended to the file, and all
 * other later changes are records in the backend. A well-formed cache is not trusted: digests show whether the
 * result matches the backend's records.
 *
 * "kedgeidx", a version byte, the revision u64, the CRC-32C u32 of these; then blocks: length of the content u32, its
 * CRC-32C u32, content. These four are big-endian, all other numbers varints. The content is keys in ascending order:
 *   the number of bytes shared with the previous key in the block, the number that follow, those bytes, the number of
 *   changes;
 *   for each change, oldest first: main (minus the previous change's), sub, length of its record, and 0 for a tombstone
 *   or main - created + 1 and the version;
 *   after the last change, if it is a put: 0 for no lease, 1 if only its record knows, or 2 and the lease.
 * An empty block ends the keys. Blocks of tombstones follow: length of the key, its bytes, main, sub, length of the
 * record. */
#ifndef KV_INDEX_INDEX_CACHE_FORMAT_H
#define KV_INDEX_INDEX_CACHE_FORMAT_H

#include "kv/index/index.h"

/* An order-independent digest of a set of changes. It is stored, so later releases must compute the same value. */
struct index_digest {
    uint64_t changes;
    uint64_t sum; /* of the hashes of each change with its key */
};

/* hash: index_hash of the key */
void index_digest_add(struct index_digest *digest, uint64_t hash, const struct index_change *change);
void index_digest_remove(struct index_digest *digest, uint64_t hash, const struct index_change *change);

struct index_digest index_digest(const struct index *index); /* of the whole index; visits every change */

static inline bool index_digest_same(const struct index_digest *a, const struct index_digest *b)
{
    return a->changes == b->changes && a->sum == b->sum;
}

static inline void index_digest_join(struct index_digest *to, const struct index_digest *more)
{
    to->changes += more->changes;
    to->sum += more->sum;
}

static inline void index_digest_part(struct index_digest *from, const struct index_digest *less)
{
    from->changes -= less->changes;
    from->sum -= less->sum;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* Writes a cache in steps. Between the steps, the index may take puts but must not be compacted. */
struct index_writing {
    int64_t (*lease)(void *arg, struct bytes key); /* a live key's lease, or 0; NULL = no key has a lease */
    void *arg;
    /* private */
    int64_t revision;
    struct index_walk walk;
    struct buffer block;
    struct bytes before; /* the last key of the block */
    bool over;           /* all keys are written */
};

void index_writing_begin(struct index_writing *writing, const struct index *index, int64_t revision);
/* Builds the cache's next chunk; each key costs one unit of *budget. True: the chunk is complete, and is in `chunk`,
 * which must start empty. index_writing_done then says whether it was the last. */
bool index_writing_step(struct index_writing *writing, size_t *budget, struct buffer *chunk);
static inline bool index_writing_done(const struct index_writing *writing)
{
    return writing->over;
}
void index_writing_end(struct index_writing *writing); /* at any time; safe to repeat, or when zeroed */

/* Adds a tombstone to a block that will be appended to the cache. The block starts empty. */
void index_tombstone_add(struct buffer *block, struct bytes key, const struct index_change *tombstone);
void index_tombstones_end(struct buffer *block); /* completes the block, so that it can be written */

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* A key's lease, and the change that attached the key to it. */
struct index_cache_lease {
    struct index_key *key;
    struct index_change at;
    int64_t lease; /* 0 = unknown: read it from the change's record */
};

struct index_cache {
    struct index *index;
    int64_t revision;
    struct index_digest digest;
    struct index_cache_lease *lent;
    size_t lent_count, lent_capacity;
    struct buffer tombstones;
    uint64_t bytes;    /* length of the file's valid part; anything after it is useless */
    uint64_t since;    /* changes added after it was read */
    int64_t last_main; /* the highest revision of any change that it has had */
};

/* Parses a cache. `read` must supply exactly `len` bytes or return false. Returns NULL if the cache is incomplete,
 * corrupt or of another version. Any thread. */
struct index_cache *index_cache_read(bool (*read)(void *arg, uint8_t *to, size_t len), void *arg);
/* Passes the updated index to the caller, and ends its bulk allocation mode (slabs_filling). */
struct index *index_cache_take(struct index_cache *cache);
void index_cache_free(struct index_cache *cache); /* NULL is allowed. Also frees an index that was not taken */
void index_cache_add_lease(struct index_cache *cache, struct index_key *key, int64_t lease); /* as of key->newest */
/* Decodes and consumes the first tombstone. False if there is none. */
bool index_tombstone_next(struct bytes *tombstones, struct bytes *key, struct index_change *tombstone);

#endif
