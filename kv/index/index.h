/* The in-memory key index, like etcd's treeIndex: every key with its history (mvcc.md "Revisions and key history"), in
 * key order. Values stay in the backend. The index knows which revision of a key a reader sees, its create revision,
 * mod revision and version, and the length of its record.
 *
 * It is a B+tree whose inner nodes hold, for each child, the number of live keys and their size in a response. So
 * counting a range, measuring its response and finding the n-th key cost O(log n). "Live" means that the key's newest
 * change is a put. The state at an older revision is looked up key by key (index_at). Counts at an older revision come
 * from a ring of recent key creations and deletions (index_count_at).
 *
 * Single-threaded. A pointer to a key stays valid until index_compact removes that key. */
#ifndef KV_INDEX_INDEX_H
#define KV_INDEX_INDEX_H

#include "base/bytes.h"
#include "kv/mvcc/row.h"

/* One change of a key. */
struct index_change {
    int64_t main;
    int64_t created; /* create_revision; 0 = a tombstone */
    int64_t version; /* 0 = a tombstone */
    uint32_t sub;
    uint32_t len; /* of the encoded record */
};

static inline bool index_change_live(const struct index_change *change)
{
    return change->created != 0;
}

/* The bytes that a live change adds to the `kvs` of a response: tag, length and record. */
static inline uint64_t index_change_bytes(const struct index_change *change)
{
    return 1 + varint_size(change->len) + (uint64_t)change->len;
}

struct index_history;

struct index_key {
    struct index_history *history; /* older changes; NULL = a live key without any, which compaction skips */
    struct index_change newest;
    uint32_t len;
    bool leased;        /* set by the code that attaches leases; false saves a lookup in the lease table */
    bool lease_changed; /* a put has changed the lease since the index was loaded */
    uint8_t data[];
};

static inline struct bytes index_key_bytes(const struct index_key *key)
{
    return bytes_of(key->data, key->len);
}

struct index;

struct index *index_new(void);
void index_free(struct index *index);
/* CHECKs the invariants that hold between calls. With `whole`, it also visits every key. */
void index_check(const struct index *index, bool whole);

/* --- changing ----------------------------------------------------------------------------------------------------- */

/* Computes the create revision and version that a put at `main` gives the key. Call it before index_put, because the
 * record's length, which index_put needs, depends on them. */
void index_next(const struct index_key *key, int64_t main, int64_t *created, int64_t *version); /* NULL = new key */
/* Optional prefetches of the memory that index_put will touch. Call the first about 200 ns before it, and the second
 * shortly before it. key may be NULL. */
void index_expect_put(const struct index_key *key);
void index_expect_put_soon(const struct index_key *key);
/* Appends a change, which must be newer than the key's others, and returns the key. `key` is the result of
 * index_find(key_bytes). If it is NULL, a new key is created with a copy of key_bytes. */
struct index_key *index_put(struct index *index, struct index_key *key, struct bytes key_bytes,
                            const struct index_change *change);

/* --- loading: add the changes in revision order, then index_load_end builds the tree ------------------------------ */

struct index_loader;
struct index_loader *index_load_begin(void);
uint64_t index_hash(struct bytes key_bytes); /* for the next two functions. Any thread */
/* Optional: prefetches the key's hash slot. Call it a few changes ahead of index_load_add. */
void index_load_expect(const struct index_loader *loader, uint64_t hash);
/* Adds a change, and returns its key, whose address stays valid. */
struct index_key *index_load_add(struct index_loader *loader, struct bytes key_bytes, uint64_t hash,
                                 const struct index_change *change);
struct index *index_load_end(struct index_loader *loader); /* frees the loader */

/* --- reading ------------------------------------------------------------------------------------------------------ */

struct index_key *index_find(const struct index *index, struct bytes key);
/* The same, but it remembers the path to the key, which saves the following index_put a search. */
struct index_key *index_find_for_put(struct index *index, struct bytes key);
/* The change of this key that a reader at `main` sees; NULL if it did not exist then or was deleted. */
const struct index_change *index_at(const struct index *index, const struct index_key *key, int64_t main);
/* The same for a reader inside the transaction `at.main`, which sees only its changes before `at.sub`. */
const struct index_change *index_at_sub(const struct index *index, const struct index_key *key, struct revision at);

/* The key's last change below `main`, whether a put or a tombstone; NULL if there is none. */
const struct index_change *index_change_before(const struct index_key *key, int64_t main);

uint64_t index_keys(const struct index *index);      /* including deleted keys that are not compacted yet */
uint64_t index_revisions(const struct index *index); /* the number of changes */

/* A range as etcd writes it: end empty = the one key; end "\0" = every key >= key; else [key, end). */
struct index_range {
    struct bytes key, end;
};
bool index_range_has(const struct index_range *range, struct bytes key);

struct index_sum {
    uint64_t keys;  /* live keys */
    uint64_t bytes; /* their size in the `kvs` of a response */
};
/* The sum over the live keys of a range. */
struct index_sum index_measure(const struct index *index, const struct index_range *range);
/* The same for only its first `limit` live keys. */
struct index_sum index_measure_first(const struct index *index, const struct index_range *range, uint64_t limit);
/* The index_change_bytes of all changes in a range, which must have an end: live keys, old revisions and tombstones. */
uint64_t index_stored_bytes(const struct index *index, const struct index_range *range);

/* Counts the keys that a range had at `main`: the current count, minus the keys created since, plus those deleted
 * since. A ring holds the recent creations and deletions. Zero *count before the first slice. Each ring entry costs one
 * unit of *budget. */
#define INDEX_RING 65536
struct index_count {
    uint64_t next; /* ring entries below this position are still to be visited */
    int64_t keys;  /* out, when done */
    bool begun;
};
enum index_counted {
    INDEX_COUNT_DONE,
    INDEX_COUNT_MORE,
    INDEX_COUNT_UNKNOWN /* the ring does not reach back that far, or a walk is cheaper */
};
enum index_counted index_count_at(const struct index *index, const struct index_range *range, int64_t main,
                                  struct index_count *count, size_t *budget);

/* A range tombstone: reads and counts at `main` and later treat all keys of the range as deleted. The caller then puts
 * each key's tombstone, and nothing else in the range, before index_range_delete_end. Only one can exist at a time. The
 * range must have an end, and its bytes must stay valid until then. */
void index_range_delete(struct index *index, const struct index_range *range, int64_t main);
void index_range_delete_end(struct index *index);
bool index_range_deleted(const struct index *index, struct bytes key); /* does the range tombstone cover the key? */

/* An iterator in key order, over both live and deleted keys. It stays valid across puts. Pause it before a compaction
 * can run: it then resumes after the last key that it returned, even if that key was removed. */
struct index_walk {
    const struct index *index;
    const struct index_key *last; /* NULL at first, and when paused */
    struct bytes start, end;
    int64_t read_at; /* optional, for prefetching: the older revision at which the caller looks the keys up */
    bool unbounded;
    bool reversed;
    bool paused;
    struct buffer place; /* while paused, a copy of the last key */
    /* position cache, valid while the tree's shape is unchanged */
    uint64_t shape;
    void *leaf;
    unsigned slot;
};
/* The range's bytes are not copied, and must outlive the walk. */
void index_walk_range(struct index_walk *walk, const struct index *index, const struct index_range *range);
void index_walk_reverse(struct index_walk *walk);           /* makes a new walk go from the last key to the first */
struct index_key *index_walk_next(struct index_walk *walk); /* NULL at the end */
void index_walk_pause(struct index_walk *walk);
void index_walk_fork(struct index_walk *to, const struct index_walk *from); /* copies a walk at its position */
void index_walk_end(struct index_walk *walk); /* required after a pause; safe to repeat, or on a zeroed walk */

/* --- compaction (mvcc.md "Compaction") ---------------------------------------------------------------------------- */

/* Removes the changes that do not survive a compaction at `main`, and calls `drop` before removing each, oldest first
 * per key. A key without changes leaves the index. Only keys that have a history or are deleted are visited, and each
 * key and change costs one unit of *budget. True = done; until then every call must pass the same `main`. */
bool index_compact(struct index *index, int64_t main, size_t *budget,
                   void (*drop)(void *arg, const struct index_key *key, const struct index_change *change), void *arg);

#endif
