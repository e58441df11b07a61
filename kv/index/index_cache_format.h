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

/* Changes in any order. What a version of kedge reckons is stored, and compared by later ones. */
struct index_digest {
    uint64_t changes;
    uint64_t sum; /* of a hash of each with its key */
};

/* hash: index_hash of the key */
void index_digest_add(struct index_digest *digest, uint64_t hash, const struct index_change *change);
void index_digest_remove(struct index_digest *digest, uint64_t hash, const struct index_change *change);

struct index_digest index_digest(const struct index *index); /* of all that it has; looks at each change */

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

/* Meanwhile puts are welcome, and nothing may be compacted. */
struct index_writing {
    int64_t (*lease)(void *arg, struct bytes key); /* of a live key, 0 = none; NULL: no key has one */
    void *arg;
    /* private */
    int64_t revision;
    struct index_walk walk;
    struct buffer block;
    struct bytes before; /* the last key of the block */
    bool over;           /* there are no more keys */
};

void index_writing_begin(struct index_writing *writing, const struct index *index, int64_t revision);
/* Adds to the image's next piece; *budget is reduced by the keys looked at. True: it is whole, and piece (empty before)
 * has it. index_writing_done then says whether it was the last one. */
bool index_writing_step(struct index_writing *writing, size_t *budget, struct buffer *piece);
static inline bool index_writing_done(const struct index_writing *writing)
{
    return writing->over;
}
void index_writing_end(struct index_writing *writing); /* at any time; harmless twice, or when zeroed */

/* Notes a death for a block behind the image. block: empty at first. */
void index_tombstone_add(struct buffer *block, struct bytes key, const struct index_change *tombstone);
void index_tombstones_end(struct buffer *block); /* it is whole, and may be written */

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* A key that names a lease, with the change that did it. */
struct index_cache_lease {
    struct index_key *key;
    struct index_change at;
    int64_t lease; /* 0 = only its row tells */
};

struct index_cache {
    struct index *index;
    int64_t revision;
    struct index_digest digest;
    struct index_cache_lease *lent;
    size_t lent_count, lent_capacity;
    struct buffer tombstones;
    uint64_t bytes;    /* so many were understood: what comes behind them is of no use */
    uint64_t since;    /* changes that it was given later */
    int64_t last_main; /* of all changes that it ever had */
};

/* Makes one of what read gives: exactly len bytes, or false. NULL: this is no whole image of this version. Any
 * thread. */
struct index_cache *index_cache_read(bool (*read)(void *arg, uint8_t *to, size_t len), void *arg);
/* Its index, the caller's, when that was brought up to date: until then it takes memory as a start does (slabs_filling). */
struct index *index_cache_take(struct index_cache *cache);
void index_cache_free(struct index_cache *cache); /* NULL is allowed. The index too, if it is still there */
void index_cache_add_lease(struct index_cache *cache, struct index_key *key, int64_t lease); /* by its newest change */
/* Takes the first death off. False: there is none. */
bool index_tombstone_next(struct bytes *tombstones, struct bytes *key, struct index_change *tombstone);

#endif
