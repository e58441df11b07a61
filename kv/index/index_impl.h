/* Internal declarations of the index, for kv/index/ only. */
#ifndef KV_INDEX_INDEX_IMPL_H
#define KV_INDEX_INDEX_IMPL_H

#include "kv/index/index_tree.h"

#define CHUNK_CHANGES 128

struct chunk {
    uint32_t count, capacity;
    struct index_change changes[];
};

/* A key's older changes, oldest chunk first. No chunk is empty. A key with only a tombstone has no chunks. */
struct index_history {
    struct index_key *next; /* every key with a history is in the list index->past or index->due */
    uint64_t bytes;         /* index_change_bytes of all changes in the chunks */
    uint32_t count, capacity;
    struct chunk *chunks[];
};

static inline uint64_t index_key_stored(const struct index_key *key)
{
    return index_change_bytes(&key->newest) + (key->history == NULL ? 0 : key->history->bytes);
}

struct transition {
    int64_t main;
    const struct index_key *key;
    bool created; /* otherwise the key was deleted */
};

struct index_range_delete {
    struct index_range range;
    int64_t main; /* INT64_MAX = none */
};

struct index {
    struct tree tree;
    struct index_range_delete range_tombstone;
    uint64_t revisions;
    struct index_key *past; /* the keys that the next compaction must visit */
    struct index_key *due;  /* the keys that the running compaction has yet to visit */
    bool compacting;
    uint64_t transitions; /* total number of key creations and deletions added to the ring */
    int64_t ring_floor;   /* the ring has all creations and deletions above this revision */
    struct transition ring[INDEX_RING];
};

/* Does this range end stand for every key from the start on? */
static inline bool index_end_is_open(struct bytes end)
{
    return end.len == 1 && end.data[0] == 0;
}

/* Mixes one number into a hash. For a given state, different numbers always give different results. */
static inline uint64_t index_hash_word(uint64_t state, uint64_t number)
{
    state = (state ^ number) * 0xff51afd7ed558ccdULL;
    return state ^ state >> 32;
}

/* Allocates a key, without inserting it into the tree. */
struct index_key *index_key_new(struct index *index, struct bytes bytes, const struct index_change *change);
void index_key_free(struct tree *tree, struct index_key *key);
void index_history_free(struct tree *tree, struct index_key *key); /* sets key->history to NULL */
void index_chunk_free(struct tree *tree, struct chunk *chunk);
/* The key's newest change at or before `main`, whether a put or a tombstone. */
const struct index_change *index_change_at(const struct index_key *key, int64_t main);
/* The number of chunks that begin at or before `main`. The last of them has the newest change up to `main`. */
uint32_t index_chunks_until(const struct index_history *history, int64_t main);
/* Adds a key that has a history to the list for the next compaction. */
void index_past_add(struct index *index, struct index_key *key);
/* Makes this the key's newest change, and moves the previous one into its history. */
void index_key_change(struct index *index, struct index_key *key, const struct index_change *change);
/* Sorts the keys in byte order. */
void index_sort(struct index_key **keys, size_t count);

#endif
