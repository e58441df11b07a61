/* Invariants of the index that hold between calls. */
#include "base/check.h"
#include "kv/index/index_impl.h"
#include "kv/index/index_tree_impl.h"

/* --- the tree: keys in order below the right separators, sums that add up ----------------------------------------- */

static void check_heads(const struct tree_node *node, struct bytes low, const struct bytes *high)
{
    CHECK(node->count > 0 && node->count <= TREE_FANOUT);
    for (unsigned i = node->inner; i < node->count; i++) {
        struct bytes key = tree_node_key(node, i);
        CHECK(bytes_compare(low, key) <= 0 && (high == NULL || bytes_compare(key, *high) < 0));
        CHECK(i == node->inner || bytes_compare(tree_node_key(node, i - 1), key) < 0);
        CHECK(node->heads[i] == tree_head(key, node->prefix_len) && key.len >= node->prefix_len &&
              memcmp(key.data, node->prefix, node->prefix_len) == 0);
    }
}

static struct index_sum check_node(const struct tree_node *node, struct bytes low, const struct bytes *high)
{
    check_heads(node, low, high);
    struct index_sum sum = {0};
    for (unsigned i = 0; i < node->count; i++) {
        struct index_sum part = node->inner ? tree_as_inner(node)->sums[i] : index_key_sum(tree_as_leaf(node)->keys[i]);
        if (node->inner) {
            bool last = i + 1U == node->count;
            struct bytes next = last ? (struct bytes){0} : tree_node_key(node, i + 1);
            struct index_sum real = check_node(tree_as_inner(node)->children[i], i == 0 ? low : tree_node_key(node, i),
                                               last ? high : &next);
            CHECK(real.keys == part.keys && real.bytes == part.bytes);
            CHECK(tree_as_inner(node)->stored[i] == tree_node_stored(tree_as_inner(node)->children[i]));
        }
        tree_sum_add(&sum, part);
    }
    return sum;
}

/* --- histories: ascending, counted, and in a list for the next compaction ----------------------------------------- */

static uint64_t check_history(const struct index_key *key)
{
    const struct index_history *history = key->history;
    CHECK(history != NULL || index_change_live(&key->newest), "no compaction would find a deleted key");
    uint64_t changes = 1, bytes = 0;
    int64_t before = 0;
    for (uint32_t i = 0; history != NULL && i < history->count; i++) {
        const struct chunk *chunk = history->chunks[i];
        CHECK(chunk->count > 0 && chunk->count <= chunk->capacity);
        for (uint32_t j = 0; j < chunk->count; j++) {
            CHECK(before <= chunk->changes[j].main, "a key's changes are out of order");
            before = chunk->changes[j].main;
            bytes += index_change_bytes(&chunk->changes[j]);
        }
        changes += chunk->count;
    }
    CHECK(before <= key->newest.main, "a key's newest change is an old one");
    CHECK(history == NULL || history->bytes == bytes, "the size of a key's history is wrong");
    return changes;
}

static uint64_t listed(const struct index_key *key)
{
    uint64_t count = 0;
    for (; key != NULL; key = key->history->next) {
        count++;
    }
    return count;
}

static void check_keys(const struct index *index)
{
    uint64_t keys = 0, changes = 0, with_history = 0;
    const struct tree_leaf *before = NULL;
    for (const struct tree_leaf *leaf = index->tree.first; leaf != NULL; before = leaf, leaf = leaf->next) {
        CHECK(leaf->prev == before);
        for (unsigned i = 0; i < leaf->node.count; i++) {
            changes += check_history(leaf->keys[i]);
            with_history += leaf->keys[i]->history != NULL;
        }
        keys += leaf->node.count;
    }
    CHECK(keys == index->tree.keys, "%llu keys, %llu were counted", (unsigned long long)keys,
          (unsigned long long)index->tree.keys);
    CHECK(changes == index->revisions, "%llu changes, %llu were counted", (unsigned long long)changes,
          (unsigned long long)index->revisions);
    CHECK(with_history == listed(index->past) + listed(index->due), "a compaction would miss a key, or find it twice");
}

void index_check(const struct index *index, bool whole)
{
    CHECK((index->tree.root == NULL) == (index->tree.keys == 0) && index->revisions >= index->tree.keys);
    CHECK(index->compacting || index->due == NULL);
    if (whole && index->tree.root != NULL) {
        check_node(index->tree.root, (struct bytes){0}, NULL);
    }
    if (whole) {
        check_keys(index);
    }
}
