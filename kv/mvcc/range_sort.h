/* Sorts the collected keys of a range read, in place and in steps. Ties stay in key order.
 *
 * It is a three-way quicksort on ranks of a fixed size, which skips everything beyond the limit. Values are too large
 * to hold and too costly to read for each comparison. So each value is read once and ranked against one reference
 * value: by where it first differs, and by its bytes from there on. Only items of equal rank are read again, with one
 * of them as the new reference. A common prefix of any length therefore costs no further reads. That second read keeps
 * copies if they fit, because values with many fields can tie many times. */
#ifndef KV_MVCC_RANGE_SORT_H
#define KV_MVCC_RANGE_SORT_H

#include "base/random.h"
#include "kv/index/index.h"

struct range_rank {
    uint64_t words[3]; /* most significant first */
};

/* One key of a response, as of the range's revision. */
struct range_item {
    const struct index_key *key;
    struct revision revision;
    int64_t created, version;
    union {
        int64_t lease; /* only set for keys_only, after the sort */
        struct {
            uint32_t at, len;
        } copy; /* of the value, in range_sort.copies */
    };
    struct range_rank rank;
    uint32_t position; /* among the collected keys, in key order */
    uint32_t len;      /* of the record */
};

struct range_items {
    struct range_item *items;
    size_t count, capacity;
};

void range_items_add(struct range_items *list, const struct range_item *item);
void range_items_free(struct range_items *list);

/* Items that belong at the positions [start, end), in an order that is not known yet. */
struct range_span {
    size_t start, end;
    bool unranked;     /* their values must be read first */
    size_t tied_bytes; /* the size of their records, if they had equal ranks */
};

struct range_sort {
    /* Set these five, and zero the rest. */
    bool by_value, descending;
    uint64_t limit; /* only this many first positions are sorted */
    struct random random;
    size_t *kept_bytes; /* memory that all ranges use for copies */

    struct range_item *items;
    bool grouping; /* no value is read yet: the items are first put roughly in the order of their records */
    struct range_span *waiting; /* a stack */
    size_t waiting_count, waiting_capacity;
    struct range_span span; /* being ranked or partitioned; empty = none */
    size_t at;              /* its next item */
    size_t less, greater;   /* its items before `less` are below the pivot, and those from `greater` on above it */
    struct range_rank pivot;
    struct buffer reference; /* the value of an unranked span's first item */
    size_t equal_bytes;      /* the size of the records whose rank equals the pivot */
    uint8_t *copies;         /* the values of one span */
    size_t copies_len, copies_capacity;
    size_t copied_end; /* of that span, once all are copied. Spans are sorted from left to right */
};

/* Every new item needs this before range_sort_begin. For a sort by value, the number is its mod revision. */
void range_sort_rank_number(const struct range_sort *sort, struct range_item *item, int64_t number);
/* The list must not change until the sort is done. A sort that is done can begin again. */
void range_sort_begin(struct range_sort *sort, struct range_items *list);

enum range_sorted {
    RANGE_SORT_DONE,
    RANGE_SORT_MORE, /* *budget is used up */
    RANGE_SORT_VALUE /* pass the value of items[at] to range_sort_rank_value; the rest of the span follows in order */
};
enum range_sorted range_sort_step(struct range_sort *sort, size_t *budget);
void range_sort_rank_value(struct range_sort *sort, struct bytes value);
void range_sort_free(struct range_sort *sort); /* safe to repeat */

#endif
