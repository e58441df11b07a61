/* Bulk-loads the index's B+tree from sorted keys. */
#include "kv/index/index_tree_impl.h"

#include "base/containers/array.h"
#include <stdlib.h>

#define BUILD_FILL (TREE_FANOUT * 9 / 10)

struct tree_built {
    struct tree_node *node;
    struct tree_separator *separator; /* lower bound; NULL for the first */
    struct index_sum sum;             /* of the node, computed while its keys are in the CPU cache */
    uint64_t stored;
};

static void leaf_end(struct tree_building *b)
{
    struct tree_leaf *leaf = b->leaf, *before = leaf->prev;
    ARRAY_MAKE_ROOM(b->built, b->count, b->capacity, 64);
    tree_rehead(&leaf->node);
    struct tree_separator *separator =
        before == NULL
            ? NULL
            : tree_separator_between(index_key_bytes(before->keys[BUILD_FILL - 1]), index_key_bytes(leaf->keys[0]));
    b->built[b->count++] =
        (struct tree_built){&leaf->node, separator, tree_node_sum(&leaf->node), tree_node_stored(&leaf->node)};
}

void tree_build_add(struct tree_building *b, struct index_key *key)
{
    struct tree_leaf *last = b->leaf;
    if (last == NULL || last->node.count == BUILD_FILL) {
        if (last != NULL) {
            leaf_end(b);
        }
        b->leaf = tree_leaf_new(b->tree);
        b->leaf->prev = last;
        *(last == NULL ? &b->tree->first : &last->next) = b->leaf;
    }
    b->leaf->keys[b->leaf->node.count++] = key;
    b->tree->keys++;
}

/* Replaces a level's nodes with their new parents, and returns the number of those. */
static size_t build_level(struct tree_built *level, size_t count)
{
    size_t n = 0;
    for (size_t i = 0; i < count;) {
        struct tree_inner *inner = tree_inner_new();
        size_t take = count - i < BUILD_FILL ? count - i : BUILD_FILL;
        struct tree_separator *separator = level[i].separator;
        struct index_sum sum = {0};
        for (size_t j = 0; j < take; j++) {
            inner->children[j] = level[i + j].node;
            inner->sums[j] = level[i + j].sum;
            inner->stored[j] = level[i + j].stored;
            tree_sum_add(&sum, level[i + j].sum);
            inner->separators[j] = j == 0 ? NULL : level[i + j].separator;
        }
        inner->node.count = (uint16_t)take;
        tree_rehead(&inner->node);
        level[n++] = (struct tree_built){&inner->node, separator, sum, tree_node_stored(&inner->node)};
        i += take;
    }
    return n;
}

void tree_build_end(struct tree_building *b)
{
    if (b->leaf == NULL) {
        return;
    }
    leaf_end(b);
    while (b->count > 1) {
        b->count = build_level(b->built, b->count);
    }
    b->tree->root = b->built[0].node;
    free(b->built);
}
