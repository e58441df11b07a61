/* The records that a compaction deletes from the backend: collected in index order, sorted once by revision, and
 * consumed from the front. That is the backend's order, so each page is written once.
 *
 * One owner at a time: the state machine, or the job that sorts. Memory is allocated and freed in blocks, so that
 * millions of records do not stall the event loop. */
#ifndef KV_MVCC_COMPACT_DELETES_H
#define KV_MVCC_COMPACT_DELETES_H

#include "kv/index/index.h"
#include "kv/mvcc/row.h"

#define DROP_LARGE_BYTES 2000 /* about half a page */

struct drop {
    int64_t main;
    uint32_t sub;
    bool tombstone;
    bool large; /* the value is in overflow pages, and deleting it reads the first of them */
};

struct compact_deletes {
    struct drop **blocks; /* the blocks before `first` are freed */
    size_t block_capacity;
    size_t first, end; /* positions [first, end) are still to be deleted */
};

void compact_deletes_add(struct compact_deletes *drops, const struct drop *drop);
/* Any thread. */
void compact_deletes_sort(struct compact_deletes *drops);
/* NULL if the position is at or after the end. */
const struct drop *compact_deletes_at(const struct compact_deletes *drops, size_t position);
/* Removes the first element. */
void compact_deletes_shift(struct compact_deletes *drops);
void compact_deletes_free(struct compact_deletes *drops); /* empty and valid afterwards */

static inline size_t compact_deletes_count(const struct compact_deletes *drops)
{
    return drops->end - drops->first;
}

static inline struct drop drop_of(const struct index_change *change)
{
    return (struct drop){.main = change->main,
                         .sub = change->sub,
                         .tombstone = !index_change_live(change),
                         .large = change->len > DROP_LARGE_BYTES};
}

static inline struct revision drop_revision(const struct drop *drop)
{
    return (struct revision){drop->main, drop->sub};
}

#endif
