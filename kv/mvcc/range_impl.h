/* The state of a running range read, for kv/mvcc/range*.c only. */
#ifndef KV_MVCC_RANGE_IMPL_H
#define KV_MVCC_RANGE_IMPL_H

#include "kv/mvcc/range.h"
#include "kv/mvcc/range_sort.h"

enum range_stage { STAGE_COUNT, STAGE_COLLECT, STAGE_SORT, STAGE_MEASURE, STAGE_READY };

/* The leases of a response's keys, run-length encoded. */
struct range_leases {
    struct range_lease_run {
        size_t first; /* the position of its first key in the response */
        int64_t lease;
    } * runs;
    size_t count, capacity, keys;
};

struct kv_range_work {
    struct index_range range;
    int64_t current;     /* the reader's current revision, including its own transaction's changes */
    int64_t own_changes; /* as in struct deferred_read */
    uint8_t tag;         /* protobuf tag of the response's field for the records */
    const Etcdserverpb__RangeRequest *request;
    enum range_stage stage;
    bool collected; /* the keys are collected in `items`, to be sorted or filtered */
    struct index_count counting;
    bool counted;   /* range->count is known before the walk */
    bool walked;    /* the first walk is complete */
    uint64_t limit; /* of keys to fetch; UINT64_MAX = none */
    struct index_walk walk;
    struct range_items items;
    struct range_leases leases; /* for keys_only, unless the keys are collected */
    struct range_sort sort;
    uint64_t matched;       /* keys collected so far, including those that a sort has dropped */
    struct row_reader rows; /* open during one step */
    size_t at;              /* the next item to measure or read */
    uint64_t read_left;     /* kvs not read yet */
    uint64_t chunk_left;    /* kvs left in the current chunk; UINT64_MAX = no chunks */
    uint64_t chunk_counted; /* kvs in the chunk being measured; their size follows */
    uint64_t chunk_bytes;
    struct index_walk chunk_walk;
    size_t chunk_at;
    bool chunk_open;
    /* the kv being copied out */
    struct range_item item;
    uint8_t head[16];
    size_t head_len;
    size_t offset;      /* bytes copied so far, including the head */
    struct buffer made; /* a record rebuilt for keys_only, or a copy of one that spans slices */
    bool kept;          /* `made` holds the record being copied out */
    size_t kept_bytes;  /* its share of kv->kept_bytes */
    /* prefetching of records that are not in memory */
    bool may_wait;  /* the reader cannot prefetch, so KV_COLD is never returned */
    bool item_cold; /* `item` is the next one to read, after KV_COLD */
    size_t fetched; /* number of upcoming records that were prefetched */
};

bool range_has_filter(const Etcdserverpb__RangeRequest *request);
/* Fills *item with the key's state at the range's revision. False if the key does not exist there. */
bool range_item_at(struct range_item *item, const struct index_key *key, const struct kv_range *range);
/* The next item of the response, at position *at. It comes from `walk` unless it was collected. There must be one. */
void range_next_item(struct kv_range *range, struct index_walk *walk, size_t *at, struct range_item *item);
/* Reads an item's record: 0, KV_COLD or ERR_CORRUPT_DATA. A prefetched record is read even if it has left memory
 * again, so that the range always makes progress. */
int range_item_row(struct kv_range *range, struct row_reader *rows, const struct range_item *item, struct bytes *row);
struct row_fields range_item_fields(const struct range_item *item); /* without the value */
/* The length of this kv in the response, including its tag and length prefix. */
uint64_t range_item_bytes(const Etcdserverpb__RangeRequest *request, const struct range_item *item);

/* True if the lease table has the item's lease. Otherwise only its record does. */
bool range_lease_is_current(const struct kv_range *range, const struct range_item *item);
void range_leases_add(struct range_leases *leases, int64_t lease); /* of the next key; 0 = none */
int64_t range_leases_at(const struct range_leases *leases, size_t position);
void range_leases_free(struct range_leases *leases);

#endif
