/* Builds the index at startup. Changes arrive in revision order, and a hash table finds their keys. At the end, all
 * keys are sorted once and the tree is built from them.
 *
 * With a million keys, every lookup in the table misses the CPU cache, so index_load_expect prefetches the slot. The
 * hash's high bits select the slot, so a growing table is copied sequentially. */
#include "base/check.h"
#include "base/containers/array.h"
#include "base/os/memory.h"
#include "kv/index/index_impl.h"

#include <stdlib.h>

struct index_loader {
    struct index *index;
    struct index_key **keys; /* in order of first appearance */
    size_t count, capacity;
    struct loader_slot *table; /* of positions in keys, open addressing */
    size_t mask;
};

struct loader_slot {
    uint32_t hash;
    uint32_t at; /* position + 1; 0 = free */
};

static struct loader_slot *table_new(size_t mask)
{
    return memory_map((mask + 1) * sizeof(struct loader_slot));
}

static void table_free(struct loader_slot *table, size_t mask)
{
    memory_unmap(table, (mask + 1) * sizeof *table);
}

struct index_loader *index_load_begin(void)
{
    struct index_loader *loader = mem_zalloc(sizeof *loader);
    loader->index = index_new();
    slabs_filling(&loader->index->tree.slabs, true);
    loader->mask = 1023;
    loader->table = table_new(loader->mask);
    return loader;
}

uint64_t index_hash(struct bytes key)
{
    uint64_t state = 0x9e3779b97f4a7c15ULL ^ key.len;
    for (; key.len >= 8; key = bytes_skip(key, 8)) {
        state = index_hash_word(state, get_le64(key.data));
    }
    uint64_t rest = 0;
    for (size_t i = 0; i < key.len; i++) {
        rest |= (uint64_t)key.data[i] << 8 * i;
    }
    return index_hash_word(state, rest) * 0xbf58476d1ce4e5b9ULL;
}

/* The part of the hash that the table stores. */
static uint32_t high_bits(uint64_t hash)
{
    return (uint32_t)(hash >> 32);
}

static size_t first_slot(uint32_t hash, size_t mask)
{
    return (size_t)((uint64_t)hash * (mask + 1) >> 32);
}

void index_load_expect(const struct index_loader *loader, uint64_t hash)
{
    __builtin_prefetch(&loader->table[first_slot(high_bits(hash), loader->mask)], 1);
}

static void loader_grow(struct index_loader *loader)
{
    size_t mask = loader->mask * 2 + 1;
    struct loader_slot *table = table_new(mask);
    for (size_t i = 0; i <= loader->mask; i++) {
        struct loader_slot slot = loader->table[i];
        size_t at = first_slot(slot.hash, mask);
        while (slot.at != 0 && table[at].at != 0) {
            at = (at + 1) & mask;
        }
        if (slot.at != 0) {
            table[at] = slot;
        }
    }
    table_free(loader->table, loader->mask);
    loader->table = table;
    loader->mask = mask;
}

/* The slot that holds the key, or the free slot where it belongs. */
static struct loader_slot *loader_slot(struct index_loader *loader, struct bytes key, uint32_t hash)
{
    size_t at = first_slot(hash, loader->mask);
    for (;; at = (at + 1) & loader->mask) {
        struct loader_slot *slot = &loader->table[at];
        if (slot->at == 0 || (slot->hash == hash && bytes_equal(index_key_bytes(loader->keys[slot->at - 1]), key))) {
            return slot;
        }
    }
}

struct index_key *index_load_add(struct index_loader *loader, struct bytes key_bytes, uint64_t hash,
                                 const struct index_change *change)
{
    struct index *index = loader->index;
    struct loader_slot *slot = loader_slot(loader, key_bytes, high_bits(hash));
    index->revisions++;
    index->ring_floor = change->main;
    if (slot->at != 0) {
        struct index_key *key = loader->keys[slot->at - 1];
        index_key_change(index, key, change);
        return key;
    }
    ARRAY_MAKE_ROOM(loader->keys, loader->count, loader->capacity, 1024);
    CHECK(loader->count < UINT32_MAX - 1);
    struct index_key *key = index_key_new(index, key_bytes, change);
    loader->keys[loader->count++] = key;
    *slot = (struct loader_slot){high_bits(hash), (uint32_t)loader->count};
    if (loader->count * 3 > loader->mask * 2) {
        loader_grow(loader);
    }
    return key;
}

/* Sorted keys are scattered in memory, so those of the next leaf are prefetched while this one is built. */
static void build_tree(struct tree *tree, struct index_key *const *keys, size_t count)
{
    struct tree_building building = {.tree = tree};
    for (size_t i = 0; i < count; i++) {
        if (i + TREE_FANOUT < count) {
            __builtin_prefetch(keys[i + TREE_FANOUT]);
            __builtin_prefetch((const uint8_t *)keys[i + TREE_FANOUT] + 64);
        }
        tree_build_add(&building, keys[i]);
    }
    tree_build_end(&building);
}

struct index *index_load_end(struct index_loader *loader)
{
    struct index *index = loader->index;
    index_sort(loader->keys, loader->count);
    build_tree(&index->tree, loader->keys, loader->count);
    slabs_filling(&index->tree.slabs, false);
    free(loader->keys);
    table_free(loader->table, loader->mask);
    free(loader);
    return index;
}
