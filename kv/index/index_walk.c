/* Iterates over a range of the index, in either direction. */
#include "kv/index/index_impl.h"

void index_walk_range(struct index_walk *walk, const struct index *index, const struct index_range *range)
{
    *walk = (struct index_walk){.index = index, .start = range->key, .end = range->end};
    walk->unbounded = index_end_is_open(range->end);
}

/* Seeks to the key after the last one returned, or to the range's start. */
static void walk_seek(struct index_walk *walk)
{
    struct bytes from = walk->paused ? buffer_bytes(&walk->place) : walk->start;
    if (walk->last != NULL) {
        from = index_key_bytes(walk->last);
    }
    struct tree_place place = tree_seek(&walk->index->tree, from, walk->last != NULL || walk->paused);
    walk->leaf = place.leaf;
    walk->slot = place.slot;
    walk->shape = walk->index->tree.shape;
}

static bool walk_inside(const struct index_walk *walk, struct bytes key)
{
    if (walk->end.len == 0) {
        return bytes_equal(key, walk->start);
    }
    return walk->unbounded || bytes_compare(key, walk->end) < 0;
}

/* NULL if that position is in another leaf. */
static const struct index_key *key_ahead(const struct index_walk *walk, const struct tree_leaf *leaf, int distance)
{
    int slot = (int)walk->slot + distance;
    return slot >= 0 && slot < leaf->node.count ? leaf->keys[slot] : NULL;
}

static bool needs_history(const struct index_walk *walk, const struct index_key *key)
{
    return key != NULL && key->newest.main > walk->read_at && key->history != NULL;
}

/* Keys lie in memory in the order of their creation, and an older change is two more pointers away. So each of the
 * three is prefetched a few steps before the next one needs it. gcc drops calls of a function that only prefetches,
 * unless it is inlined. */
static inline __attribute__((always_inline)) void prefetch_ahead(const struct index_walk *walk,
                                                                 const struct tree_leaf *leaf, int direction)
{
    enum { STEPS = 3 };
    const struct index_key *key = key_ahead(walk, leaf, 3 * STEPS * direction);
    if (key != NULL) {
        __builtin_prefetch(key);
        __builtin_prefetch(key->data);
    }
    if (walk->read_at == 0) {
        return;
    }
    key = key_ahead(walk, leaf, 2 * STEPS * direction);
    if (needs_history(walk, key)) {
        __builtin_prefetch(key->history);
    }
    key = key_ahead(walk, leaf, STEPS * direction);
    if (needs_history(walk, key) && key->history->count > 0) {
        __builtin_prefetch(key->history->chunks[0]);
        __builtin_prefetch(&key->history->chunks[0]->changes[0].len);
    }
}

void index_walk_reverse(struct index_walk *walk)
{
    walk->reversed = walk->end.len > 0; /* a single key has no direction */
}

/* Seeks to the last key returned, or to the range's end. A reversed walk returns the key before its position. */
static void walk_seek_reversed(struct index_walk *walk)
{
    const struct tree *tree = &walk->index->tree;
    struct tree_place place = {0};
    if (walk->last != NULL) {
        place = tree_seek(tree, index_key_bytes(walk->last), false);
    } else if (walk->paused || !walk->unbounded) {
        place = tree_seek(tree, walk->paused ? buffer_bytes(&walk->place) : walk->end, false);
    }
    if (place.leaf == NULL) {
        place = tree_end(tree);
    }
    walk->leaf = place.leaf;
    walk->slot = place.slot;
    walk->shape = tree->shape;
}

static struct index_key *walk_previous(struct index_walk *walk)
{
    if (walk->last == NULL || walk->shape != walk->index->tree.shape) {
        walk_seek_reversed(walk);
    }
    struct tree_leaf *leaf = walk->leaf;
    if (leaf != NULL && walk->slot == 0) {
        walk->leaf = leaf = leaf->prev;
        walk->slot = leaf == NULL ? 0 : leaf->node.count;
    }
    if (leaf == NULL || bytes_compare(index_key_bytes(leaf->keys[walk->slot - 1]), walk->start) < 0) {
        return NULL;
    }
    struct index_key *key = leaf->keys[--walk->slot];
    prefetch_ahead(walk, leaf, -1);
    walk->last = key;
    return key;
}

struct index_key *index_walk_next(struct index_walk *walk)
{
    if (walk->reversed) {
        return walk_previous(walk);
    }
    if (walk->last == NULL || walk->shape != walk->index->tree.shape) {
        walk_seek(walk);
    }
    struct tree_leaf *leaf = walk->leaf;
    if (leaf != NULL && walk->slot == leaf->node.count) {
        walk->leaf = leaf = leaf->next;
        walk->slot = 0;
    }
    if (leaf == NULL || !walk_inside(walk, index_key_bytes(leaf->keys[walk->slot]))) {
        return NULL;
    }
    prefetch_ahead(walk, leaf, 1);
    struct index_key *key = leaf->keys[walk->slot++];
    walk->last = key;
    return key;
}

void index_walk_pause(struct index_walk *walk)
{
    if (walk->last != NULL) {
        walk->place.len = 0;
        buffer_append(&walk->place, walk->last->data, walk->last->len);
        walk->last = NULL;
        walk->paused = true;
    }
}

void index_walk_fork(struct index_walk *to, const struct index_walk *from)
{
    *to = *from;
    to->place = (struct buffer){0};
    buffer_append(&to->place, from->place.data, from->place.len);
}

void index_walk_end(struct index_walk *walk)
{
    buffer_free(&walk->place);
    walk->last = NULL;
    walk->paused = false;
}
