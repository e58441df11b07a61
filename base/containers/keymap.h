/* An intrusive hash table keyed by byte strings. The node is embedded in the object, which owns the key; the key
 * must not change while it is in the table. Rehashing is incremental (each insertion moves a few buckets), so no
 * call is slow however large the table is. Used on the core thread to find a key's lease and its watchers.
 *
 * Keys come from clients, and a random seed keeps them from choosing collisions. Nothing depends on iteration order,
 * so behavior is deterministic with any seed. */
#ifndef BASE_CONTAINERS_KEYMAP_H
#define BASE_CONTAINERS_KEYMAP_H

#include "base/bytes.h"

struct keymap_node {
    struct keymap_node *next;
    const uint8_t *key;
    uint32_t key_len;
    uint32_t hash;
};

struct keymap_table {
    struct keymap_node **buckets;
    size_t mask; /* bucket count - 1; no table while buckets is NULL */
};

struct keymap {
    struct keymap_table now, old; /* while growing, `old` is emptied from bucket `moved` on */
    size_t moved, count;
    uint64_t seed;
};

void keymap_init(struct keymap *m, uint64_t seed);
void keymap_free(struct keymap *m); /* frees only the table; the caller owns the objects */

/* Returns NULL if the key is not in the map. */
struct keymap_node *keymap_find(const struct keymap *m, struct bytes key);
/* Optional: prefetches what the lookups of these keys will touch, so that their cache misses overlap. */
#define KEYMAP_EXPECT_MAX 32
void keymap_expect(const struct keymap *m, const struct bytes *keys, size_t count);
/* The key must not be in the map yet. */
void keymap_insert(struct keymap *m, struct keymap_node *node, struct bytes key);
/* The node must be in the map. */
void keymap_remove(struct keymap *m, struct keymap_node *node);

#endif
