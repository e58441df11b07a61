/* Sorted and filtered range reads: the keys are collected first and then sorted, in steps. The sort is stable, so
 * ties stay in key order. */
#ifndef KV_MVCC_RANGE_SORT_H
#define KV_MVCC_RANGE_SORT_H

#include "kv/index/index.h"

/* One key of a response, as of the range's revision. */
struct range_item {
    const struct index_key *key;
    struct revision revision;
    int64_t created, version;
    int64_t lease;  /* only set for keys_only */
    uint64_t order; /* the sort key; for a value, its first 8 bytes */
    uint32_t len;   /* of the record */
};

struct range_items {
    struct range_item *items;
    size_t count, capacity;
};

void range_items_add(struct range_items *list, const struct range_item *item);
void range_items_free(struct range_items *list);

/* A bottom-up merge sort. `compare` returns < 0, 0 or > 0. Equal items keep their order. */
struct range_sort {
    struct range_items *list;
    struct range_item *spare; /* scratch space, as long as the list */
    size_t width;             /* runs of this length are sorted */
    size_t at;                /* the pair of runs being merged begins here */
    size_t left, right, out;  /* next positions in the two runs and in the output */
    int (*compare)(void *arg, const struct range_item *a, const struct range_item *b);
    void *arg;
    bool undecided; /* `compare` sets it to move no item. The same two are compared again once it is cleared */
};

void range_sort_begin(struct range_sort *sort, struct range_items *list,
                      int (*compare)(void *arg, const struct range_item *a, const struct range_item *b), void *arg);
/* true = done; the list is sorted. Reduces *budget by the items moved. */
bool range_sort_step(struct range_sort *sort, size_t *budget);
void range_sort_free(struct range_sort *sort);

#endif
