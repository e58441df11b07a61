/* Range reads (mvcc.md "Range"). A response is built in one of three ways:
 *  - In key order with values: nothing is collected. Counts come from the tree or from a walk. The keys are walked
 *    again when the bytes are read, and the pinned revision makes both walks agree.
 *  - In key order with keys only: the same, but the records are built from the index and the leases.
 *  - Sorted or filtered: the keys are collected and sorted first. */
#include "kv/mvcc/op.h"
#include "kv/mvcc/range_impl.h"

#include <stdlib.h>

#define KVS_TAG 0x12      /* RangeResponse.kvs and PutResponse.prev_kv */
#define PREV_KVS_TAG 0x1a /* DeleteRangeResponse.prev_kvs */
#define LEASE_BATCH 256   /* keys whose records can be prefetched together, for their leases */

/* --- start -------------------------------------------------------------------------------------------------------- */

bool range_has_filter(const Etcdserverpb__RangeRequest *r)
{
    return r->min_mod_revision != 0 || r->max_mod_revision != 0 || r->min_create_revision != 0 ||
           r->max_create_revision != 0;
}

static bool is_sorted(const Etcdserverpb__RangeRequest *r)
{
    return r->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY ||
           r->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

static bool by_value(const Etcdserverpb__RangeRequest *r)
{
    return r->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
}

static uint64_t request_limit(const Etcdserverpb__RangeRequest *r)
{
    return r->limit > 0 ? (uint64_t)r->limit : UINT64_MAX;
}

static void open_range(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t current,
                       struct kv_range *range)
{
    struct kv_range_work *work = mem_zalloc(sizeof *work);
    work->range = (struct index_range){op_bytes(request->key), op_bytes(request->range_end)};
    work->request = request;
    work->current = current;
    work->tag = KVS_TAG;
    work->chunk_left = UINT64_MAX;
    work->collected = !request->count_only && (is_sorted(request) || range_has_filter(request));
    /* As in etcd, with a sort order or a filter all keys are fetched and the limit is applied last. With only a sort
     * target, the first limit + 1 keys are fetched and sorted. */
    bool fetch_all = request->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE || range_has_filter(request);
    work->limit = request_limit(request);
    if (work->collected && work->limit != UINT64_MAX) {
        work->limit = fetch_all ? UINT64_MAX : work->limit + 1;
    }
    index_walk_range(&work->walk, kv->index, &work->range);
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
    index_walk_range(&work->walk, range->kv->index, &work->range);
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

static uint64_t value_order(struct bytes value)
{
    uint8_t head[8] = {0};
    if (value.len > 0) {
        memcpy(head, value.data, value.len < 8 ? value.len : 8);
    }
    return get_be64(head);
}

static uint64_t number_order(int64_t v)
{
    return (uint64_t)v ^ 1ULL << 63;
}

/* The item's sort key, unless that depends on its value. */
static uint64_t item_order(const Etcdserverpb__RangeRequest *r, const struct range_item *item)
{
    switch (r->sort_target) {
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION:
        return number_order(item->version);
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE:
        return number_order(item->created);
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD:
        return number_order(item->revision.main);
    default:
        return 0;
    }
}

/* 0, KV_COLD or ERR_CORRUPT_DATA. */
static int read_fields(struct kv_range *range, const struct range_item *item, struct row_fields *fields)
{
    struct bytes row;
    int result = range_item_row(range, &range->work->rows, item, &row);
    return result == 0 && row_decode(row, fields) != 0 ? ERR_CORRUPT_DATA : result;
}

/* Sets the sort keys of the collected items from their values. */
static int order_by_value(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    for (; work->at < work->items.count; work->at++) {
        struct range_item *item = &work->items.items[work->at];
        struct row_fields fields;
        int result = *budget == 0 ? KV_MORE : read_fields(range, item, &fields);
        if (result != 0) {
            return result;
        }
        kv_spend_row(budget, item->len);
        item->order = value_order(fields.value);
    }
    work->at = 0;
    return KV_DONE;
}

/* KV_DONE once all keys are collected. */
static int collect(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    const struct index_key *key;
    while (*budget > 0) {
        bool enough = work->items.count >= work->limit;
        if ((enough && work->counted) || (key = index_walk_next(&work->walk)) == NULL) {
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
        item.order = item_order(work->request, &item);
        range_items_add(&work->items, &item);
    }
    return KV_MORE;
}

/* Compares two values in full, after their first 8 bytes were equal. */
static int compare_values(struct kv_range *range, const struct range_item *a, const struct range_item *b)
{
    struct kv_range_work *work = range->work;
    struct row_fields fields_a = {0}, fields_b = {0};
    work->looked = (size_t)a->len + b->len;
    int result = read_fields(range, a, &fields_a);
    result = result != 0 ? result : read_fields(range, b, &fields_b);
    if (result != 0) {
        work->sort.undecided = result == KV_COLD;
        work->corrupt |= result != KV_COLD;
        return 0;
    }
    return bytes_compare(fields_a.value, fields_b.value);
}

static int compare_items(void *arg, const struct range_item *a, const struct range_item *b)
{
    struct kv_range *range = arg;
    const Etcdserverpb__RangeRequest *r = range->work->request;
    int c;
    if (r->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY) {
        c = bytes_compare(index_key_bytes(a->key), index_key_bytes(b->key));
    } else if (a->order != b->order) {
        c = a->order < b->order ? -1 : 1;
    } else {
        c = by_value(r) ? compare_values(range, a, b) : 0;
    }
    return r->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ? -c : c;
}

/* KV_DONE, KV_MORE or KV_COLD. */
static int sort_some(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    if (!by_value(work->request)) {
        return range_sort_step(&work->sort, budget) ? KV_DONE : KV_MORE;
    }
    while (*budget > 0) {
        size_t move = 1;
        work->looked = 0;
        work->sort.undecided = false;
        if (range_sort_step(&work->sort, &move)) {
            return KV_DONE;
        }
        if (work->sort.undecided) {
            return KV_COLD;
        }
        if (work->looked == 0) {
            --*budget;
        } else {
            kv_spend_row(budget, work->looked);
        }
    }
    return KV_MORE;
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

static int measure_items(struct kv_range *range, size_t *budget)
{
    struct kv_range_work *work = range->work;
    for (; work->at < work->items.count; work->at++) {
        struct range_item *item = &work->items.items[work->at];
        if (*budget == 0) {
            return KV_MORE;
        }
        --*budget;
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
    if (work->stage == STAGE_COLLECT) {
        int progress = collect(range, budget);
        if (progress != KV_DONE) {
            return progress;
        }
        work->stage = STAGE_ORDER;
    }
    if (work->stage == STAGE_ORDER) {
        int progress = by_value(work->request) ? order_by_value(range, budget) : KV_DONE;
        if (progress != KV_DONE) {
            return progress;
        }
        range_sort_begin(&work->sort, &work->items, compare_items, range);
        work->stage = STAGE_SORT;
    }
    if (work->stage == STAGE_SORT) {
        int progress = is_sorted(work->request) ? sort_some(range, budget) : KV_DONE;
        if (progress != KV_DONE) {
            return progress;
        }
        cut_to_limit(range);
        work->stage = STAGE_MEASURE;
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
    return range->work->corrupt ? ERR_CORRUPT_DATA : progress;
}

int kv_range_resolve(struct kv_range *range, size_t budget)
{
    client_read_begin(range->kv);
    return client_read_end(range->kv, range_resolve(range, &budget));
}
