/* An intrusive binary min-heap with 64-bit keys, used for deadlines and expiry times. The node is embedded in the
 * object. */
#ifndef BASE_CONTAINERS_HEAP_H
#define BASE_CONTAINERS_HEAP_H

#include <stddef.h>
#include <stdint.h>

struct heap_node {
    uint64_t key;
    size_t slot; /* 1-based position while in a heap; 0 = in none */
};

struct heap {
    struct heap_node **nodes; /* a zero-initialized heap is empty and valid */
    size_t count, capacity;
};

void heap_insert(struct heap *h, struct heap_node *node, uint64_t key); /* node must be in no heap */
void heap_update(struct heap *h, struct heap_node *node, uint64_t key); /* inserts it if it is in none */
void heap_remove(struct heap *h, struct heap_node *node);               /* no effect if it is in none */
static inline struct heap_node *heap_min(const struct heap *h)
{
    return h->count == 0 ? NULL : h->nodes[0];
}
void heap_free(struct heap *h);
void heap_check(const struct heap *h); /* CHECKs that no node's key is less than its parent's */

#endif
