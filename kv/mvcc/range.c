/* Range reads (mvcc.md "Range"). A response is built in one of three ways:
 *  - In key order with values: nothing is collected. Counts come from the tree or from a walk. The keys are walked
 *    again when the bytes are read, and the pinned revision makes both walks agree.
 *  - In key order with keys only: the same, but the records are built from the index and the leases.
 *  - Sorted or filtered: the keys are collected first. With a limit, they are sorted in batches, and only the best
 *    stay. An order by key needs no sort, because the index is walked in that direction. */
#include "base/containers/keymap.h"
#include "kv/mvcc/op.h"
#include "kv/mvcc/range_impl.h"

#include <stdlib.h>

#define KVS_TAG 0x12         /* RangeResponse.kvs and PutResponse.prev_kv */
#define PREV_KVS_TAG 0x1a    /* DeleteRangeResponse.prev_kvs */
#define LEASE_BATCH 256      /* keys whose records can be prefetched together, for their leases */
#define SORT_BATCH 1000      /* the fewest keys to collect before those beyond the limit are dropped */
#define SORT_BATCH_LIMITS 16 /* the same as a multiple of the limit, because the keys that stay are sorted again */
#define VALUE_BATCH 65536    /* SORT_BATCH for values: in a larger batch, more records share a page */

/* --- start -------------------------------------------------------------------------------------------------------- */

bool range_has_filter(const Etcdserverpb__RangeRequest *r)
{
    return r->min_mod_revision != 0 || r->max_mod_revision != 0 || r->min_create_revision != 0 ||
           r->max_create_revision != 0;
}

static bool by_key(const Etcdserverpb__RangeRequest *r)
{
    return r->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;
}

static bool is_descending(const Etcdserverpb__RangeRequest *r)
{
    return r->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

static uint64_t request_limit(const Etcdserverpb__RangeRequest *r)
{
    return r->limit > 0 ? (uint64_t)r->limit : UINT64_MAX;
}

static void start_walk(const struct kv *kv, struct kv_range_work *work)
{
    index_walk_range(&work->walk, kv->index, &work->range);
    work->walk.read_at = work->request->revision;
}

static void plan_collection(struct kv *kv, struct kv_range_work *work)
{
    const Etcdserverpb__RangeRequest *r = work->request;
    /* As in etcd, with a sort order or a filter the limit is applied last. With only a sort target, the first
     * limit + 1 keys are fetched and sorted. */
    bool limit_last = r->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE || range_has_filter(r);
    if (work->limit != UINT64_MAX) {
        work->limit = limit_last && !by_key(r) ? UINT64_MAX : work->limit + 1;
    }
    if (by_key(r) && is_descending(r)) {
        index_walk_reverse(&work->walk);
    }
    work->sort.by_value = r->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    work->sort.descending = is_descending(r);
    work->sort.limit = request_limit(r);
    work->sort.kept_bytes = &kv->kept_bytes;
    random_seed(&work->sort.random, kv->counts.ranges);
}

static void open_range(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t current,
                       struct kv_range *range)
{
    struct kv_range_work *work = mem_zalloc(sizeof *work);
    work->range = (struct index_range){pb_bytes(request->key), pb_bytes(request->range_end)};
    work->request = request;
    work->current = current;
    work->tag = KVS_TAG;
    work->chunk_left = UINT64_MAX;
    work->collected = !request->count_only && (!by_key(request) || is_descending(request) || range_has_filter(request));
    work->limit = request_limit(request);
    start_walk(kv, work);
    if (work->collected) {
        plan_collection(kv, work);
    }
    *range = (struct kv_range){
        .header_revision = current,
        .revision = request->revision > 0 ? request->revision : current,
        .kv = kv,
        .work = work,
    };
    kv_pin_take(kv, &range->pin, range->revision);
}

void range_start_at(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t current, struct kv_range *range)
{
    open_range(kv, request, current, range);
    kv->counts.ranges++;
}

void range_allow_waiting(struct kv_range *range)
{
    range->work->may_wait = true;
}

void range_start_deferred(struct kv *kv, const struct deferred_read *read, struct kv_range *range)
{
    open_range(kv, read->request, read->revision, range);
    range->work->own_changes = read->own_changes;
    if (read->response->descriptor == &etcdserverpb__delete_range_response__descriptor) {
        range->work->tag = PREV_KVS_TAG;
    }
}

int kv_range_start(struct kv *kv, const Etcdserverpb__RangeRequest *request, struct kv_range *range)
{
    if (request->revision > kv->revision) {
        return ERR_FUTURE_REV;
    }
    if (request->revision > 0 && request->revision < kv->compact_revision) {
        return ERR_COMPACTED;
    }
    range_start_at(kv, request, kv->revision, range);
    return 0;
}

void kv_range_end(struct kv_range *range)
{
    struct kv_range_work *work = range->work;
    if (work == NULL) {
        return;
    }
    kv_pin_drop(&range->pin);
    index_walk_end(&work->walk);
    index_walk_end(&work->chunk_walk);
    range_items_free(&work->items);
    range_leases_free(&work->leases);
    range_sort_free(&work->sort);
    buffer_free(&work->made);
    range->kv->kept_bytes -= work->kept_bytes;
    free(work);
    range->work = NULL;
}

/* --- resolve ------------------------------------------------------------------------------------------------------ */

bool range_item_at(struct range_item *item, const struct index_key *key, const struct kv_range *range)
{
    const struct revision at = {range->revision + 1, range->work->own_changes};
    const struct index_change *change = index_at_sub(range->kv->index, key, at);
    if (change == NULL) {
        return false;
    }
    *item = (struct range_item){
        .key = key,
        .revision = index_change_revision(change),
        .created = change->created,
        .version = change->version,
        .len = change->len,
    };
    return true;
}

static bool filtered_out(const Etcdserverpb__RangeRequest *r, const struct range_item *item)
{
    int64_t mod = item->revision.main;
    return (r->max_mod_revision != 0 && mod > r->max_mod_revision) ||
           (r->min_mod_revision != 0 && mod < r->min_mod_revision) ||
           (r->max_create_revision != 0 && item->created > r->max_create_revision) ||
           (r->min_create_revision != 0 && item->created < r->min_create_revision);
}

int range_item_row(struct kv_range *range, struct row_reader *rows, const struct range_item *item, struct bytes *row)
{
    struct kv_range_work *work = range->work;
    if (work->fetched > 0) {
        work->fetched--;
    } else if (!work->may_wait) {
        return row_reader_try(range->kv, rows, item->revision, row);
    }
    return row_reader_get(range->kv, rows, item->revision, row);
}

struct row_fields range_item_fields(const struct range_item *item)
{
    return (struct row_fields){
        .key = index_key_bytes(item->key),
        .create_revision = item->created,
        .mod_revision = item->revision.main,
        .version = item->version,
        .lease = item->lease,
    };
}

uint64_t range_item_bytes(const Etcdserverpb__RangeRequest *r, const struct range_item *item)
{
    uint64_t len = item->len;
    if (r->keys_only) {
        struct row_fields fields = range_item_fields(item);
        len = row_size(&fields);
    }
    return 1 + varint_size(len) + len;
}

static void ready(struct kv_range *range)
{
    struct kv_range_work *work = range->work;
    if (!work->collected && !work->request->count_only) {
        range->more = (uint64_t)range->count > request_limit(work->request);
    }
    range_sort_free(&work->sort);
    work->at = 0;
    work->read_left = range->kvs;
    index_walk_end(&work->walk);
    start_walk(range->kv, work);
    work->chunk_walk = work->walk;
    work->stage = STAGE_READY;
}

/* At the newest revision, the tree's sums give the count and the response's length. True = no walk is needed. */
static bool measure_present(struct kv_range *range)
{
    struct kv_range_work *work = range->work;
    const struct index *index = range->kv->index;
    range->count = (int64_t)index_measure(index, &work->range).keys;
    work->counted = true;
    if (work->collected || work->request->keys_only) {
        return work->request->count_only || range->count == 0;
    }
    if (!work->request->count_only) {
        struct index_sum sum = index_measure_first(index, &work->range, work->limit);
        range->kvs = sum.keys;
        range->kvs_bytes = sum.bytes;
    }
    return true;
}

/* Tries to count the keys at an older revision from the ring of recent creations and deletions. KV_MORE or KV_DONE. */
static int count_past(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    if (work->range.end.len == 0) {
        return KV_DONE;
    }
    switch (index_count_at(range->kv->index, &work->range, range->revision, &work->counting, budget)) {
    case INDEX_COUNT_MORE:
        return KV_MORE;
    case INDEX_COUNT_DONE:
        range->count = work->counting.keys;
        work->counted = true;
        return KV_DONE;
    default:
        return KV_DONE;
    }
}

static int count(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    work->stage = STAGE_COLLECT;
    if (work->own_changes > 0) {
        return KV_DONE; /* the index counts whole revisions only, so the keys are walked */
    }
    if (!work->counting.begun && range->revision == kv_write_revision(range->kv)) {
        if (measure_present(range)) {
            ready(range);
        }
        return KV_DONE;
    }
    if (count_past(range, budget) == KV_MORE) {
        work->stage = STAGE_COUNT;
        return KV_MORE;
    }
    if (work->counted && (work->request->count_only || range->count == 0)) {
        ready(range);
    }
    return KV_DONE;
}

/* Walks the range to find the count and the response's length, where the tree's sums could not. True when done.
 * With keys_only, it leaves a batch of keys in `items` to be measured. */
static bool walk_and_measure(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    const struct index_key *key;
    while (*budget > 0 && work->items.count < LEASE_BATCH) {
        bool enough = work->request->count_only || range->kvs >= work->limit;
        if ((enough && work->counted) || (key = index_walk_next(&work->walk)) == NULL) {
            return true;
        }
        struct range_item item;
        --*budget;
        if (!range_item_at(&item, key, range)) {
            continue;
        }
        range->count += !work->counted;
        if (enough) {
            continue;
        }
        range->kvs++;
        if (work->request->keys_only) {
            range_items_add(&work->items, &item);
        } else {
            range->kvs_bytes += range_item_bytes(work->request, &item);
        }
    }
    return false;
}

static int64_t sort_number(const Etcdserverpb__RangeRequest *r, const struct range_item *item)
{
    switch (r->sort_target) {
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION:
        return item->version;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE:
        return item->created;
    default:
        return item->revision.main;
    }
}

/* 0, KV_COLD or ERR_CORRUPT_DATA. */
static int read_fields(struct kv_range *range, const struct range_item *item, struct row_fields *fields)
{
    struct bytes row;
    int result = range_item_row(range, &range->work->rows, item, &row);
    return result == 0 && row_decode(row, fields) != 0 ? ERR_CORRUPT_DATA : result;
}

static bool batch_is_full(const struct kv_range_work *work)
{
    size_t fewest = work->sort.by_value ? VALUE_BATCH : SORT_BATCH;
    return work->items.count >= fewest && work->items.count / SORT_BATCH_LIMITS >= work->sort.limit;
}

/* KV_DONE once all keys are collected, or a batch of them. */
static int collect(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    const struct index_key *key;
    while (*budget > 0) {
        bool enough = work->matched >= work->limit;
        if ((enough && work->counted) || (key = index_walk_next(&work->walk)) == NULL) {
            work->walked = true;
            return KV_DONE;
        }
        struct range_item item;
        --*budget;
        if (!range_item_at(&item, key, range)) {
            continue;
        }
        range->count += !work->counted;
        if (enough || filtered_out(work->request, &item)) {
            continue;
        }
        item.position = (uint32_t)work->matched++;
        range_sort_rank_number(&work->sort, &item, sort_number(work->request, &item));
        range_items_add(&work->items, &item);
        if (batch_is_full(work)) {
            return KV_DONE;
        }
    }
    return KV_MORE;
}

/* KV_DONE, KV_MORE, KV_COLD or ERR_CORRUPT_DATA. */
static int sort_some(struct kv_range *range, size_t *budget)
{
    struct range_sort *sort = &range->work->sort;
    enum range_sorted sorted;
    while ((sorted = range_sort_step(sort, budget)) == RANGE_SORT_VALUE) {
        const struct range_item *item = &sort->items[sort->at];
        struct row_fields fields;
        int result = read_fields(range, item, &fields);
        if (result != 0) {
            return result;
        }
        kv_spend_row(budget, item->len);
        range_sort_rank_value(sort, fields.value);
    }
    return sorted == RANGE_SORT_DONE ? KV_DONE : KV_MORE;
}

static void cut_to_limit(struct kv_range *range)
{
    struct kv_range_work *work = range->work;
    uint64_t limit = request_limit(work->request);
    if (work->items.count > limit) {
        range->more = true;
        work->items.count = (size_t)limit;
    }
    range->kvs = work->items.count;
}

static int collect_and_sort_batch(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    if (work->stage == STAGE_COLLECT) {
        if (collect(range, budget) == KV_MORE) {
            return KV_MORE;
        }
        if (!by_key(work->request)) {
            range_sort_begin(&work->sort, &work->items);
        }
        work->stage = STAGE_SORT;
    }
    int progress = sort_some(range, budget);
    if (progress == KV_DONE) {
        cut_to_limit(range);
        work->stage = work->walked ? STAGE_MEASURE : STAGE_COLLECT;
    }
    return progress;
}

/* 0, KV_COLD or ERR_CORRUPT_DATA. */
static int find_lease(struct kv_range *range, struct range_item *item, size_t *budget)
{
    if (range_lease_is_current(range, item)) {
        item->lease = item->key->leased ? lease_of(range->kv->leases, index_key_bytes(item->key)) : 0;
        return 0;
    }
    struct row_fields fields;
    int result = read_fields(range, item, &fields);
    if (result == 0) {
        kv_spend_row(budget, item->len);
        item->lease = fields.lease;
    }
    return result;
}

static void expect_leases(const struct kv_range *range)
{
    const struct kv_range_work *work = range->work;
    struct bytes keys[KEYMAP_EXPECT_MAX];
    size_t count = 0;
    for (size_t i = work->at; i < work->items.count && i < work->at + KEYMAP_EXPECT_MAX; i++) {
        if (work->items.items[i].key->leased) {
            keys[count++] = index_key_bytes(work->items.items[i].key);
        }
    }
    if (count > 1) {
        lease_expect_keys(range->kv->leases, keys, count);
    }
}

static int measure_items(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    for (; work->at < work->items.count; work->at++) {
        struct range_item *item = &work->items.items[work->at];
        if (*budget == 0) {
            return KV_MORE;
        }
        --*budget;
        if (work->request->keys_only && work->at % KEYMAP_EXPECT_MAX == 0) {
            expect_leases(range);
        }
        int result = work->request->keys_only ? find_lease(range, item, budget) : 0;
        if (result != 0) {
            return result;
        }
        range->kvs_bytes += range_item_bytes(work->request, item);
    }
    return KV_DONE;
}

static int measure_in_key_order(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    do {
        if (work->items.count == 0) {
            work->walked = walk_and_measure(range, budget);
        }
        int progress = measure_items(range, budget);
        if (progress != KV_DONE) {
            return progress;
        }
        for (size_t i = 0; i < work->items.count; i++) {
            range_leases_add(&work->leases, work->items.items[i].lease);
        }
        work->at = work->items.count = 0;
    } while (!work->walked && *budget > 0);
    return work->walked ? KV_DONE : KV_MORE;
}

static int resolve(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    if (work->stage == STAGE_COUNT && count(range, budget) == KV_MORE) {
        return KV_MORE;
    }
    if (work->stage == STAGE_COLLECT && !work->collected) {
        int progress = measure_in_key_order(range, budget);
        if (progress != KV_DONE) {
            return progress;
        }
        ready(range);
    }
    while (work->stage == STAGE_COLLECT || work->stage == STAGE_SORT) {
        int progress = collect_and_sort_batch(range, budget);
        if (progress != KV_DONE) {
            return progress;
        }
    }
    if (work->stage == STAGE_MEASURE) {
        int progress = measure_items(range, budget);
        if (progress != KV_DONE) {
            return progress;
        }
        ready(range);
    }
    return KV_DONE;
}

int range_resolve(struct kv_range *range, size_t *budget)
{
    int progress = resolve(range, budget);
    index_walk_pause(&range->work->walk);
    row_reader_end(&range->work->rows);
    return progress;
}

int kv_range_resolve(struct kv_range *range, size_t budget)
{
    client_read_begin(range->kv);
    return client_read_end(range->kv, range_resolve(range, &budget));
}
