/* Internal declarations of the index, for kv/index/ only. */
#ifndef KV_INDEX_INDEX_IMPL_H
#define KV_INDEX_INDEX_IMPL_H

#include "kv/index/index_tree.h"

#define CHUNK_CHANGES 128

struct chunk {
    uint32_t count, capacity;
    struct index_change changes[];
};

/* Oldest chunk first; no chunk is empty. There may be none, for a key that is dead and has nothing else. */
struct index_history {
    struct index_key *next; /* all keys with a history are in a list: index->past or index->due */
    uint32_t count, capacity;
    struct chunk *chunks[];
};

struct transition {
    int64_t main;
    const struct index_key *key;
    bool created; /* else died */
};

struct index_range_delete {
    struct index_range range;
    int64_t main; /* INT64_MAX = none */
};

struct index {
    struct tree tree;
    struct index_range_delete range_tombstone;
    uint64_t revisions;
    struct index_key *past; /* the keys that a compaction has to look at */
    struct index_key *due;  /* those of them that the one under way has not looked at yet */
    bool compacting;
    uint64_t transitions; /* ever put into the ring */
    int64_t ring_floor;   /* the ring knows all births and deaths with main > this */
    struct transition ring[INDEX_RING];
};

/* One number goes into a hash, and none is lost: for each state, different numbers lead to different states. */
static inline uint64_t index_hash_word(uint64_t state, uint64_t number)
{
    state = (state ^ number) * 0xff51afd7ed558ccdULL;
    return state ^ state >> 32;
}

/* Not in the tree yet. */
struct index_key *index_key_new(struct index *index, struct bytes bytes, const struct index_change *change);
void index_key_free(struct tree *tree, struct index_key *key);
void index_history_free(struct tree *tree, struct index_key *key); /* the key has none then */
void index_chunk_free(struct tree *tree, struct chunk *chunk);
/* The newest change with main <= this, dead or alive. */
const struct index_change *index_change_at(const struct index_key *key, int64_t main);
/* How many chunks begin at or before main: the last of them has the newest change up to it. */
uint32_t index_chunks_until(const struct index_history *history, int64_t main);
/* A compaction is to look at this key, which has a history. */
void index_past_add(struct index *index, struct index_key *key);
/* The key's newest change becomes this one. */
void index_key_change(struct index *index, struct index_key *key, const struct index_change *change);
/* Into ascending order. */
void index_sort(struct index_key **keys, size_t count);

#endif
