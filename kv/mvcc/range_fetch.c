/* Lists the next records of a range, so that another thread can prefetch them. */
#include "kv/mvcc/fetch.h"
#include "kv/mvcc/range_impl.h"

enum { LEASE_KEYS = 1024 }; /* the most keys to search for changed ones at a time */

static bool add(struct kv_fetch *fetch, const struct range_item *item)
{
    return fetch_add(fetch, item->revision, item->len);
}

/* These three return the number of next reads that are among the added records. */

static size_t add_unranked(struct kv_fetch *fetch, const struct range_sort *sort)
{
    size_t at = sort->at;
    for (bool more = true; more && at < sort->span.end; at++) {
        more = add(fetch, &sort->items[at]);
    }
    return at - sort->at;
}

static size_t add_unmeasured(struct kv_fetch *fetch, const struct kv_range *range)
{
    const struct kv_range_work *work = range->work;
    size_t count = 1;
    bool more = add(fetch, &work->items.items[work->at]);
    for (size_t at = work->at + 1; more && at < work->items.count && at < work->at + LEASE_KEYS; at++) {
        if (!range_lease_is_current(range, &work->items.items[at])) {
            more = add(fetch, &work->items.items[at]);
            count++;
        }
    }
    return count;
}

static size_t add_unread(struct kv_fetch *fetch, struct kv_range *range)
{
    struct kv_range_work *work = range->work;
    struct range_item item = work->item;
    struct index_walk walk;
    size_t at = work->at, count = 1;
    index_walk_fork(&walk, &work->walk);
    for (; add(fetch, &item) && count < work->read_left; count++) {
        range_next_item(range, &walk, &at, &item);
    }
    index_walk_end(&walk);
    return count;
}

struct kv_fetch *kv_range_fetch(struct kv_range *range)
{
    struct kv_range_work *work = range->work;
    struct kv_fetch *fetch = fetch_new(range->kv);
    work->fetched = work->stage == STAGE_SORT    ? add_unranked(fetch, &work->sort)
                    : work->stage == STAGE_READY ? add_unread(fetch, range)
                                                 : add_unmeasured(fetch, range);
    return fetch;
}
