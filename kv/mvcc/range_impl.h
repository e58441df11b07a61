/* The state of a running range read, for kv/mvcc/range*.c only. */
#ifndef KV_MVCC_RANGE_IMPL_H
#define KV_MVCC_RANGE_IMPL_H

#include "kv/mvcc/range.h"
#include "kv/mvcc/range_sort.h"

enum range_stage { STAGE_COUNT, STAGE_COLLECT, STAGE_SORT, STAGE_MEASURE, STAGE_READY };

struct kv_range_work {
    struct index_range range;
    int64_t current;     /* the present for this reader: a write transaction's own changes count for it */
    int64_t own_changes; /* it also sees this many changes of the revision after its own (range_start_deferred) */
    uint8_t tag;         /* of the response's field that holds the records */
    const Etcdserverpb__RangeRequest *request;
    enum range_stage stage;
    bool collected; /* the answer is a list of items */
    struct index_count counting;
    bool counted;   /* range->count is known before the walk */
    uint64_t limit; /* of keys to fetch; UINT64_MAX = none */
    struct index_walk walk;
    struct range_items items;
    struct range_sort sort;
    size_t looked;          /* bytes of rows that the last comparison had to look at */
    bool corrupt;           /* a comparison could not read a record */
    struct row_reader rows; /* for a step */
    size_t at;              /* items: measured or read so far */
    uint64_t read_left;     /* kvs not read yet */
    uint64_t chunk_left;    /* of these, up to the end of the chunk; UINT64_MAX = no chunks */
    uint64_t chunk_counted; /* rows of the chunk being cut, its bytes */
    uint64_t chunk_bytes;
    struct index_walk chunk_walk;
    size_t chunk_at;
    bool chunk_open;
    /* the kv being copied out */
    struct range_item item;
    uint8_t head[16];
    size_t head_len;
    size_t offset;      /* of what is copied, head included; 0 = none open */
    struct buffer made; /* a row that is not the stored one (keys only), or one that goes out in several slices */
    bool kept;          /* made holds the open row */
    size_t kept_bytes;  /* its share of kv->kept_bytes */
    /* rows that are not in memory */
    bool cold;      /* they are fetched before they are read */
    size_t fetched; /* of the next ones */
};

bool range_has_filter(const Etcdserverpb__RangeRequest *request);
/* The key as the range sees it; false: it does not. */
bool range_item_at(struct range_item *item, const struct index_key *key, const struct kv_range *range);
/* The next one of a walk through the answer; *at is the place in it if it was collected. There must be one. */
void range_next_item(struct kv_range *range, struct index_walk *walk, size_t *at, struct range_item *item);
struct row_fields range_item_fields(const struct range_item *item); /* without the value */
/* Length of this kv in the answer, tag and length included. */
uint64_t range_item_bytes(const Etcdserverpb__RangeRequest *request, const struct range_item *item);

#endif
