/* The B+tree under the index (kv/index/index.h), for kv/index/ only. Each inner node knows the number of live keys
 * and bytes under its children, and their stored bytes, which include the history. index.c tells it what changed. */
#ifndef KV_INDEX_INDEX_TREE_H
#define KV_INDEX_INDEX_TREE_H

#include "base/containers/slabs.h"
#include "kv/index/index.h"

#define TREE_FANOUT 64
#define TREE_PREFIX_MAX 52
#define TREE_DEPTH_MAX 16

/* All keys (or separators) of a node begin with its prefix. heads[i] has the next 8 bytes of the i-th one, as a
 * zero-padded big-endian number. The heads decide most comparisons without reading the key itself. */
struct tree_node {
    uint16_t count;
    uint8_t inner;
    uint8_t prefix_len;
    uint8_t prefix[TREE_PREFIX_MAX];
    uint64_t heads[TREE_FANOUT];
};

struct tree_leaf {
    struct tree_node node;
    struct tree_leaf *prev, *next;
    struct index_key *keys[TREE_FANOUT];
};

/* The inner nodes above a key, from the root down, and the child taken in each. */
struct tree_path {
    const struct index_key *key; /* NULL = none */
    uint64_t shape;              /* the path is valid while the tree has this shape */
    struct tree_leaf *leaf;
    unsigned depth;
    unsigned at[TREE_DEPTH_MAX];
    struct tree_inner *nodes[TREE_DEPTH_MAX];
};

struct tree {
    struct tree_node *root;  /* NULL = empty */
    struct tree_leaf *first; /* leaves are chained in order */
    uint64_t keys;
    uint64_t shape;        /* incremented whenever keys move, which invalidates cached positions */
    struct tree_path path; /* of the key that was last changed, or is about to be */
    struct slabs slabs;    /* allocates the leaves, and also the index's keys and histories */
};

void tree_free(struct tree *tree); /* does not free the keys */
void tree_each(struct tree *tree, void (*visit)(struct tree *tree, struct index_key *key));

struct index_key *tree_find(const struct tree *tree, struct bytes key);
struct index_key *tree_find_path(struct tree *tree, struct bytes key); /* also sets tree->path */
void tree_insert(struct tree *tree, struct index_key *key);            /* the key must be new; updates the sums */
void tree_remove(struct tree *tree, const struct index_key *key);      /* its newest change must be a tombstone */
/* Adds these differences to the sums on the path to the key, and leaves that path in tree->path. */
void tree_adjust(struct tree *tree, const struct index_key *key, int64_t keys, int64_t bytes, int64_t stored);

/* The position of the first key >= `key` (with `after`, > `key`). leaf NULL = past the last key. */
struct tree_place {
    struct tree_leaf *leaf;
    unsigned slot;
};
struct tree_place tree_seek(const struct tree *tree, struct bytes key, bool after);
struct tree_place tree_end(const struct tree *tree); /* just past the last leaf's keys; leaf NULL = an empty tree */

/* Sums over the live keys: those below `key`, all of them, and the first `keys`. */
struct index_sum tree_sum_before(const struct tree *tree, struct bytes key);
struct index_sum tree_sum_all(const struct tree *tree);
struct index_sum tree_sum_first(const struct tree *tree, uint64_t keys);
/* The stored bytes of the keys below `key`, and of all. They are separate because counts need not read histories. */
uint64_t tree_stored_before(const struct tree *tree, struct bytes key);
uint64_t tree_stored_all(const struct tree *tree);

/* Fills an empty tree from keys in ascending order, with leaves nine tenths full. A key must have all its changes when
 * it is added, because its sum is taken while it is in the CPU cache. Initialize this as {.tree = tree}. */
struct tree_building {
    struct tree *tree;
    struct tree_leaf *leaf; /* the leaf being filled */
    struct tree_built *built;
    size_t count, capacity; /* of `built`, which has the completed leaves */
};
void tree_build_add(struct tree_building *building, struct index_key *key);
void tree_build_end(struct tree_building *building);

static inline struct index_sum index_key_sum(const struct index_key *key)
{
    if (!index_change_live(&key->newest)) {
        return (struct index_sum){0};
    }
    return (struct index_sum){1, index_change_bytes(&key->newest)};
}

#endif
