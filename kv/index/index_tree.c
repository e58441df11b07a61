/* Search, insertion and counting in the index's B+tree. */
#include "base/check.h"
#include "kv/index/index_impl.h"
#include "kv/index/index_tree_impl.h"

#include <stdlib.h>

/* --- heads and search --------------------------------------------------------------------------------------------- */

uint64_t tree_head(struct bytes key, unsigned skip)
{
    uint64_t v = 0;
    if (key.len >= skip + 8) {
        return get_be64(key.data + skip);
    }
    if (key.len >= 8 && key.len > skip) { /* a fast path for short suffixes, which are common */
        return get_be64(key.data + key.len - 8) << 8 * (skip + 8 - key.len);
    }
    for (size_t i = skip; i < skip + 8; i++) {
        v = v << 8 | (i < key.len ? key.data[i] : 0);
    }
    return v;
}

static unsigned common_length(struct bytes a, struct bytes b)
{
    unsigned n = 0;
    while (n < TREE_PREFIX_MAX && n < a.len && n < b.len && a.data[n] == b.data[n]) {
        n++;
    }
    return n;
}

void tree_rehead(struct tree_node *node)
{
    unsigned first = node->inner;
    node->prefix_len = 0;
    if (node->count <= first) {
        return;
    }
    struct bytes low = tree_node_key(node, first);
    node->prefix_len = (uint8_t)common_length(low, tree_node_key(node, node->count - 1U));
    memcpy(node->prefix, low.data, node->prefix_len);
    for (unsigned i = first; i < node->count; i++) {
        node->heads[i] = tree_head(tree_node_key(node, i), node->prefix_len);
    }
}

/* Sets the head of a newly inserted key. Recomputes all heads if the key does not share the node's prefix. */
static void node_head_added(struct tree_node *node, unsigned i)
{
    struct bytes key = tree_node_key(node, i);
    if (node->count == node->inner + 1 || key.len < node->prefix_len ||
        memcmp(key.data, node->prefix, node->prefix_len) != 0) {
        tree_rehead(node);
    } else {
        node->heads[i] = tree_head(key, node->prefix_len);
    }
}

unsigned tree_rank(const struct tree_node *node, struct bytes key, bool equal)
{
    unsigned low = node->inner, high = node->count;
    size_t n = key.len < node->prefix_len ? key.len : node->prefix_len;
    int c = n == 0 ? 0 : memcmp(key.data, node->prefix, n);
    if (c < 0 || (c == 0 && key.len < node->prefix_len)) {
        return low;
    }
    if (c > 0) {
        return high;
    }
    uint64_t head = tree_head(key, node->prefix_len);
    while (low < high) {
        unsigned middle = (low + high) / 2;
        uint64_t other = node->heads[middle];
        bool less = other < head;
        if (other == head) {
            c = bytes_compare(tree_node_key(node, middle), key);
            less = c < 0 || (equal && c == 0);
        }
        if (less) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

unsigned tree_child(const struct tree_node *node, struct bytes key)
{
    return tree_rank(node, key, true) - 1;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* A binary search would miss three or four of the node's cache lines in turn, so all are prefetched at once. */
static void node_prefetch(const struct tree_node *node)
{
    for (size_t at = 0; at < sizeof *node; at += 64) {
        __builtin_prefetch((const uint8_t *)node + at);
    }
}

static struct tree_leaf *leaf_for(const struct tree *tree, struct bytes key)
{
    struct tree_node *node = tree->root;
    while (node != NULL && node->inner) {
        node = tree_as_inner(node)->children[tree_child(node, key)];
        node_prefetch(node);
    }
    return tree_as_leaf(node);
}

struct tree_place tree_seek(const struct tree *tree, struct bytes key, bool after)
{
    struct tree_leaf *leaf = leaf_for(tree, key);
    if (leaf == NULL) {
        return (struct tree_place){0};
    }
    unsigned slot = tree_rank(&leaf->node, key, after);
    if (slot == leaf->node.count) {
        return (struct tree_place){.leaf = leaf->next, .slot = 0};
    }
    return (struct tree_place){.leaf = leaf, .slot = slot};
}

struct tree_place tree_end(const struct tree *tree)
{
    struct tree_node *node = tree->root;
    while (node != NULL && node->inner) {
        node = tree_as_inner(node)->children[node->count - 1];
    }
    return (struct tree_place){.leaf = tree_as_leaf(node), .slot = node == NULL ? 0 : node->count};
}

static inline struct index_key *leaf_find(const struct tree_leaf *leaf, struct bytes key)
{
    if (leaf == NULL) {
        return NULL;
    }
    unsigned slot = tree_rank(&leaf->node, key, false);
    if (slot < leaf->node.count && bytes_equal(index_key_bytes(leaf->keys[slot]), key)) {
        return leaf->keys[slot];
    }
    return NULL;
}

struct index_key *tree_find(const struct tree *tree, struct bytes key)
{
    return leaf_find(leaf_for(tree, key), key);
}

/* Like leaf_for, but it fills tree->path, except for its key. */
static inline struct tree_leaf *trace_path(struct tree *tree, struct bytes key, bool prefetch)
{
    struct tree_path *path = &tree->path;
    struct tree_node *node = tree->root;
    unsigned depth = 0;
    for (; node != NULL && node->inner; depth++) {
        CHECK(depth < TREE_DEPTH_MAX);
        path->nodes[depth] = tree_as_inner(node);
        path->at[depth] = tree_child(node, key);
        node = tree_as_inner(node)->children[path->at[depth]];
        if (prefetch) {
            node_prefetch(node);
        }
    }
    path->depth = depth;
    path->shape = tree->shape;
    path->leaf = tree_as_leaf(node);
    return path->leaf;
}

struct index_key *tree_find_path(struct tree *tree, struct bytes key)
{
    struct index_key *found = leaf_find(trace_path(tree, key, true), key);
    tree->path.key = found;
    return found;
}

void tree_sum_add(struct index_sum *sum, struct index_sum more)
{
    sum->keys += more.keys;
    sum->bytes += more.bytes;
}

struct index_sum tree_node_sum(const struct tree_node *node)
{
    struct index_sum sum = {0};
    for (unsigned i = 0; i < node->count; i++) {
        tree_sum_add(&sum, node->inner ? tree_as_inner(node)->sums[i] : index_key_sum(tree_as_leaf(node)->keys[i]));
    }
    return sum;
}

struct index_sum tree_sum_all(const struct tree *tree)
{
    return tree->root == NULL ? (struct index_sum){0} : tree_node_sum(tree->root);
}

struct index_sum tree_sum_before(const struct tree *tree, struct bytes key)
{
    struct index_sum sum = {0};
    struct tree_node *node = tree->root;
    while (node != NULL && node->inner) {
        const struct tree_inner *inner = tree_as_inner(node);
        unsigned at = tree_child(node, key);
        for (unsigned i = 0; i < at; i++) {
            tree_sum_add(&sum, inner->sums[i]);
        }
        node = inner->children[at];
    }
    if (node != NULL) {
        unsigned at = tree_rank(node, key, false);
        for (unsigned i = 0; i < at; i++) {
            tree_sum_add(&sum, index_key_sum(tree_as_leaf(node)->keys[i]));
        }
    }
    return sum;
}

struct index_sum tree_sum_first(const struct tree *tree, uint64_t keys)
{
    struct index_sum sum = {0};
    struct tree_node *node = tree->root;
    while (node != NULL && node->inner) {
        const struct tree_inner *inner = tree_as_inner(node);
        unsigned i = 0;
        while (i + 1U < node->count && sum.keys + inner->sums[i].keys <= keys) {
            tree_sum_add(&sum, inner->sums[i++]);
        }
        node = inner->children[i];
    }
    for (unsigned i = 0; node != NULL && i < node->count && sum.keys < keys; i++) {
        tree_sum_add(&sum, index_key_sum(tree_as_leaf(node)->keys[i]));
    }
    return sum;
}

static uint64_t stored_in_first(const struct tree_node *node, unsigned count)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < count; i++) {
        bytes += node->inner ? tree_as_inner(node)->stored[i] : index_key_stored(tree_as_leaf(node)->keys[i]);
    }
    return bytes;
}

uint64_t tree_node_stored(const struct tree_node *node)
{
    return stored_in_first(node, node->count);
}

uint64_t tree_stored_all(const struct tree *tree)
{
    return tree->root == NULL ? 0 : tree_node_stored(tree->root);
}

uint64_t tree_stored_before(const struct tree *tree, struct bytes key)
{
    uint64_t bytes = 0;
    const struct tree_node *node = tree->root;
    while (node != NULL && node->inner) {
        unsigned at = tree_child(node, key);
        bytes += stored_in_first(node, at);
        node = tree_as_inner(node)->children[at];
    }
    return node == NULL ? 0 : bytes + stored_in_first(node, tree_rank(node, key, false));
}

void tree_each(struct tree *tree, void (*visit)(struct tree *tree, struct index_key *key))
{
    for (struct tree_leaf *leaf = tree->first; leaf != NULL; leaf = leaf->next) {
        for (unsigned i = 0; i < leaf->node.count; i++) {
            visit(tree, leaf->keys[i]);
        }
    }
}

/* --- changing ----------------------------------------------------------------------------------------------------- */

struct tree_leaf *tree_leaf_new(struct tree *tree)
{
    struct tree_leaf *leaf = slabs_alloc(&tree->slabs, sizeof *leaf);
    leaf->node.count = 0;
    leaf->node.inner = 0;
    leaf->node.prefix_len = 0;
    leaf->prev = leaf->next = NULL;
    return leaf;
}

struct tree_inner *tree_inner_new(void)
{
    struct tree_inner *inner = mem_alloc(sizeof *inner);
    inner->node.count = 0;
    inner->node.inner = 1;
    inner->node.prefix_len = 0;
    return inner;
}

struct tree_separator *tree_separator_between(struct bytes low, struct bytes high)
{
    size_t n = 0;
    while (n < low.len && n < high.len && low.data[n] == high.data[n]) {
        n++;
    }
    n = n < high.len ? n + 1 : n;
    struct tree_separator *s = mem_alloc(sizeof *s + n);
    s->len = (uint32_t)n;
    memcpy(s->data, high.data, n);
    return s;
}

void tree_adjust(struct tree *tree, const struct index_key *key, int64_t keys, int64_t bytes, int64_t stored)
{
    struct tree_path *path = &tree->path;
    if (path->key != key || path->shape != tree->shape) {
        trace_path(tree, index_key_bytes(key), false);
        path->key = key;
    }
    for (unsigned i = 0; i < path->depth; i++) {
        tree_sum_add(&path->nodes[i]->sums[path->at[i]], (struct index_sum){(uint64_t)keys, (uint64_t)bytes});
        path->nodes[i]->stored[path->at[i]] += (uint64_t)stored;
    }
}

static void inner_insert(struct tree_inner *inner, unsigned at, struct tree_node *child,
                         struct tree_separator *separator)
{
    unsigned tail = inner->node.count - at;
    memmove(&inner->children[at + 1], &inner->children[at], tail * sizeof inner->children[0]);
    memmove(&inner->sums[at + 1], &inner->sums[at], tail * sizeof inner->sums[0]);
    memmove(&inner->stored[at + 1], &inner->stored[at], tail * sizeof inner->stored[0]);
    memmove(&inner->separators[at + 1], &inner->separators[at], tail * sizeof inner->separators[0]);
    memmove(&inner->node.heads[at + 1], &inner->node.heads[at], tail * sizeof inner->node.heads[0]);
    inner->children[at] = child;
    inner->separators[at] = separator;
    inner->node.count++;
    if (separator != NULL) {
        node_head_added(&inner->node, at);
    }
}

/* Moves the keys from `at` on into a new right sibling. */
static struct tree_leaf *leaf_split(struct tree *tree, struct tree_leaf *leaf, unsigned at)
{
    struct tree_leaf *right = tree_leaf_new(tree);
    right->node.count = (uint16_t)(leaf->node.count - at);
    memcpy(right->keys, &leaf->keys[at], right->node.count * sizeof leaf->keys[0]);
    leaf->node.count = (uint16_t)at;
    right->next = leaf->next;
    right->prev = leaf;
    if (leaf->next != NULL) {
        leaf->next->prev = right;
    }
    leaf->next = right;
    tree_rehead(&leaf->node);
    tree_rehead(&right->node);
    return right;
}

/* The same for an inner node. *separator gets the separator between the two halves. */
static struct tree_inner *inner_split(struct tree_inner *inner, unsigned at, struct tree_separator **separator)
{
    struct tree_inner *right = tree_inner_new();
    unsigned count = inner->node.count - at;
    right->node.count = (uint16_t)count;
    memcpy(right->children, &inner->children[at], count * sizeof inner->children[0]);
    memcpy(right->sums, &inner->sums[at], count * sizeof inner->sums[0]);
    memcpy(right->stored, &inner->stored[at], count * sizeof inner->stored[0]);
    memcpy(right->separators, &inner->separators[at], count * sizeof inner->separators[0]);
    *separator = right->separators[0];
    right->separators[0] = NULL;
    inner->node.count = (uint16_t)at;
    tree_rehead(&inner->node);
    tree_rehead(&right->node);
    return right;
}

/* Splits the full child at `at`. last: the insertion is at the tree's right edge. The left node then stays nearly full,
 * so that keys inserted in order fill the tree. */
static void child_split(struct tree *tree, struct tree_inner *parent, unsigned at, bool last)
{
    struct tree_node *child = parent->children[at];
    struct tree_node *right;
    struct tree_separator *separator;
    unsigned cut = last ? child->count - 2U : child->count / 2U;
    if (child->inner) {
        right = &inner_split(tree_as_inner(child), cut, &separator)->node;
    } else {
        right = &leaf_split(tree, tree_as_leaf(child), cut)->node;
        separator = tree_separator_between(tree_node_key(child, child->count - 1U), tree_node_key(right, 0));
    }
    inner_insert(parent, at + 1, right, separator);
    parent->sums[at] = tree_node_sum(child);
    parent->sums[at + 1] = tree_node_sum(right);
    parent->stored[at + 1] = tree_node_stored(right);
    parent->stored[at] -= parent->stored[at + 1];
}

static void leaf_insert(struct tree_leaf *leaf, struct index_key *key)
{
    unsigned at = tree_rank(&leaf->node, index_key_bytes(key), false);
    unsigned tail = leaf->node.count - at;
    memmove(&leaf->keys[at + 1], &leaf->keys[at], tail * sizeof leaf->keys[0]);
    memmove(&leaf->node.heads[at + 1], &leaf->node.heads[at], tail * sizeof leaf->node.heads[0]);
    leaf->keys[at] = key;
    leaf->node.count++;
    node_head_added(&leaf->node, at);
}

static void root_grow(struct tree *tree)
{
    struct tree_inner *root = tree_inner_new();
    inner_insert(root, 0, tree->root, NULL);
    root->sums[0] = tree_node_sum(tree->root);
    root->stored[0] = tree_node_stored(tree->root);
    tree->root = &root->node;
}

void tree_insert(struct tree *tree, struct index_key *key)
{
    struct bytes bytes = index_key_bytes(key);
    struct index_sum sum = index_key_sum(key);
    uint64_t stored = index_key_stored(key);
    tree->shape++;
    tree->keys++;
    if (tree->root == NULL) {
        tree->first = tree_leaf_new(tree);
        tree->root = &tree->first->node;
    }
    if (tree->root->count == TREE_FANOUT) {
        root_grow(tree);
    }
    bool last = true; /* the path has followed the tree's right edge so far */
    struct tree_node *node = tree->root;
    while (node->inner) {
        struct tree_inner *inner = tree_as_inner(node);
        unsigned at = tree_child(node, bytes);
        last = last && at + 1U == node->count;
        if (inner->children[at]->count == TREE_FANOUT) {
            child_split(tree, inner, at, last);
            at = tree_child(node, bytes);
        }
        tree_sum_add(&inner->sums[at], sum);
        inner->stored[at] += stored;
        node = inner->children[at];
    }
    leaf_insert(tree_as_leaf(node), key);
}
