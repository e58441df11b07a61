/* Records that are applied but not yet committed to the backend, in revision order. Readers find them here until
 * they are durable. Single-threaded. Their memory belongs to their batch, so drop them before it is freed. */
#ifndef KV_MVCC_PENDING_H
#define KV_MVCC_PENDING_H

#include "kv/mvcc/row.h"

struct pending {
    /* A ring of records. Positions only increase; slot = position & mask. */
    const struct row **rows;
    uint64_t first, end;
    size_t mask; /* capacity - 1; 0 = nothing allocated */
    /* A ring that a bulk delete made very large. pending_tidy frees it gradually. */
    const struct row **old;
    size_t old_count;
    /* A ring with the first position of each main revision, from first_main to first_main + main_count - 1. */
    uint64_t *starts;
    size_t starts_mask;
    uint64_t starts_first;
    int64_t first_main;
    size_t main_count;
};

/* Add records in order: sub 0, 1, 2 … of one main revision, then those of the next. */
void pending_add(struct pending *pending, const struct row *row);
/* Reserves `count` positions for the next main revision. pending_fill fills them in order, while later revisions are
 * added. A position must not be read before it is filled. */
void pending_reserve(struct pending *pending, int64_t main, uint64_t count);
void pending_fill(struct pending *pending, const struct row *row);
/* NULL if the record is not pending. */
const struct row *pending_find(const struct pending *pending, struct revision revision);
/* Removes all records up to and including this main revision. */
void pending_drop(struct pending *pending, int64_t main);
bool pending_tidy(struct pending *pending); /* frees part of `old`; true = call again */
void pending_free(struct pending *pending);

/* The lowest pending main revision; INT64_MAX if nothing is pending. */
static inline int64_t pending_first_main(const struct pending *pending)
{
    return pending->main_count == 0 ? INT64_MAX : pending->first_main;
}

/* The position of the first record at or after this revision. Iterate up to pending->end with pending_row. */
uint64_t pending_seek(const struct pending *pending, struct revision revision);

static inline const struct row *pending_row(const struct pending *pending, uint64_t position)
{
    return pending->rows[position & pending->mask];
}

#endif
