/* The in-memory key index, like etcd's treeIndex: every key with its history (mvcc.md "Revisions and key history"),
 * in key order. Values stay in the backend. The index knows which revision of a key a reader sees, its create
 * revision, mod revision and version, and the length of its record.
 *
 * A B+tree whose inner nodes carry the number of live keys and live answer bytes below each child, so that counting a
 * range, measuring its answer and finding the n-th key cost O(log n), whatever lies between.
 *
 * "Live" is always "as of the newest change". What was true at an older revision is found key by key (index_at), or,
 * for counts, from the ring of recent births and deaths (index_count_at).
 *
 * One thread. Pointers to keys stay valid until the key leaves the index, which only index_compact does. */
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
    uint32_t len; /* of the row's bytes */
};

static inline bool index_change_live(const struct index_change *change)
{
    return change->created != 0;
}

/* What a live change adds to the `kvs` of an answer: tag, length, row. */
static inline uint64_t index_change_bytes(const struct index_change *change)
{
    return 1 + varint_size(change->len) + (uint64_t)change->len;
}

struct index_history;

struct index_key {
    struct index_history *history; /* older changes; NULL = none, and the newest lives: nothing for a compaction */
    struct index_change newest;
    uint32_t len;
    uint8_t data[];
};

static inline struct bytes index_key_bytes(const struct index_key *key)
{
    return bytes_of(key->data, key->len);
}

struct index;

struct index *index_new(void);
void index_free(struct index *index);
/* CHECKs what must hold between two calls; with `whole`, key by key. */
void index_check(const struct index *index, bool whole);

/* --- changing ----------------------------------------------------------------------------------------------------- */

/* Appends a change, newer than all others in the index (of its key). A put: version and created are worked out from the
 * key's history and returned in *change, whose main, sub and len the caller has set… except that len depends on them:
 * so first index_next says what they will be, then index_put. */
void index_next(const struct index_key *key, int64_t main, int64_t *created, int64_t *version); /* key NULL = new */
/* Neither is needed: they fetch what index_put will touch into the processor's cache, the first some 200 ns before, the
 * other later. key may be NULL. */
void index_expect_put(const struct index_key *key);
void index_expect_put_soon(const struct index_key *key);
/* key_bytes is copied if the key is new. Returns the key. `key`, if not NULL, is what index_find(key_bytes) gave. */
struct index_key *index_put(struct index *index, struct index_key *key, struct bytes key_bytes,
                            const struct index_change *change);

/* --- loading: changes in ascending order of revision, any order of keys, then index_load_end sorts and builds ----- */

struct index_loader;
struct index_loader *index_load_begin(void);
uint64_t index_hash(struct bytes key_bytes); /* for the next two. Any thread */
/* Not needed: some changes ahead of index_load_add it has the key's place fetched into the cache. */
void index_load_expect(const struct index_loader *loader, uint64_t hash);
/* created 0 = tombstone. Returns the key (stable). */
struct index_key *index_load_add(struct index_loader *loader, struct bytes key_bytes, uint64_t hash,
                                 const struct index_change *change);
struct index *index_load_end(struct index_loader *loader); /* frees the loader */

/* --- reading ------------------------------------------------------------------------------------------------------ */

struct index_key *index_find(const struct index *index, struct bytes key);
/* The change of this key that a reader at `main` sees; NULL if it did not exist then or was deleted. */
const struct index_change *index_at(const struct index *index, const struct index_key *key, int64_t main);
/* The same for a reader inside the transaction `at.main`, which sees only its changes before `at.sub`. */
const struct index_change *index_at_sub(const struct index *index, const struct index_key *key, struct revision at);

/* The key's newest change below `main`, dead or alive; of several in one transaction the last. NULL: there is none. */
const struct index_change *index_change_before(const struct index_key *key, int64_t main);

uint64_t index_keys(const struct index *index);      /* in the tree, dead ones included */
uint64_t index_revisions(const struct index *index); /* changes held */

/* A range as etcd writes it: end empty = the one key; end "\0" = every key >= key; else [key, end). */
struct index_range {
    struct bytes key, end;
};
bool index_range_has(const struct index_range *range, struct bytes key);

struct index_sum {
    uint64_t keys;  /* live keys */
    uint64_t bytes; /* of their `kvs` elements */
};
/* Of the live keys of a range now. */
struct index_sum index_measure(const struct index *index, const struct index_range *range);
/* Of the first `limit` live keys of it. */
struct index_sum index_measure_first(const struct index *index, const struct index_range *range, uint64_t limit);

/* How many keys of the range were live at `main`: the live count less births plus deaths since, from a ring of recent
 * ones. In slices: zeroed at first, *budget is reduced by the births and deaths looked at. */
#define INDEX_RING 65536
struct index_count {
    uint64_t next; /* births and deaths below this are still to be looked at */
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

/* All live keys of this range die at `main`, for all who read and count, at once. Their tombstones are put one by one
 * afterwards, and nothing else is put into the range until index_range_delete_end. One range at a time, with an end; its bytes
 * are the caller's until then. */
void index_range_delete(struct index *index, const struct index_range *range, int64_t main);
void index_range_delete_end(struct index *index);
bool index_range_deleted(const struct index *index, struct bytes key); /* is it in such a range? */

/* A walk in key order, over live and dead keys alike. Puts do not disturb it. Before a compaction may run, it is
 * paused: then it goes on behind the last key it gave, whatever happened to that one. */
struct index_walk {
    const struct index *index;
    const struct index_key *last; /* NULL at first, and when paused */
    struct bytes start, end;
    bool unbounded;
    bool paused;
    struct buffer place; /* paused: the last key's bytes */
    /* position cache, valid while the tree's shape is unchanged */
    uint64_t shape;
    void *leaf;
    unsigned slot;
};
/* start and end are views that must outlive the walk. */
void index_walk_range(struct index_walk *walk, const struct index *index, const struct index_range *range);
struct index_key *index_walk_next(struct index_walk *walk); /* NULL at the end */
void index_walk_pause(struct index_walk *walk);
void index_walk_fork(struct index_walk *to, const struct index_walk *from); /* another one, from the same place on */
void index_walk_end(struct index_walk *walk); /* needed for one that was paused; harmless twice, or when zeroed */

/* --- compaction (mvcc.md "Compaction") ---------------------------------------------------------------------------- */

/* Drops the changes that do not survive a compaction at `main`, those of a key oldest first, and calls drop for each
 * before; keys that have nothing left leave the index. It looks only at keys that have something to drop, or may have
 * later: with a history, or dead. In slices: *budget is reduced by the keys and changes looked at. True = done; until
 * then each call must have the same `main`. */
bool index_compact(struct index *index, int64_t main, size_t *budget,
                   void (*drop)(void *arg, const struct index_key *key, const struct index_change *change), void *arg);

#endif
