/* Lists the next records of a range that are not in memory, so that another thread can prefetch them. */
#include "kv/mvcc/range_impl.h"

#include <stdlib.h>

enum { FETCH_ROWS = 1000, FETCH_BYTES = 1 << 20 };

struct kv_fetch {
    struct backend_read *read; /* keeps the backend open even if the range ends */
    size_t count;
    bool waited;
    struct bytes keys[FETCH_ROWS];
    uint8_t bytes[FETCH_ROWS][ROW_REVISION_MAX];
};

static void add(struct kv_fetch *fetch, struct revision revision)
{
    uint8_t *key = fetch->bytes[fetch->count];
    fetch->keys[fetch->count++] = bytes_of(key, row_revision_put(key, revision, false));
}

struct kv_fetch *kv_range_fetch(struct kv_range *range)
{
    struct kv_range_work *work = range->work;
    struct kv_fetch *fetch = mem_alloc(sizeof *fetch);
    fetch->count = 0;
    fetch->waited = false;
    struct range_item item;
    struct index_walk walk;
    size_t at = work->at;
    uint64_t bytes = 0;
    index_walk_fork(&walk, &work->walk);
    while (fetch->count < FETCH_ROWS && fetch->count < work->read_left && bytes < FETCH_BYTES) {
        range_next_item(range, &walk, &at, &item);
        add(fetch, item.revision);
        bytes += item.len;
    }
    index_walk_end(&walk);
    work->fetched = fetch->count;
    if (backend_read_begin(range->kv->backend, &fetch->read) != 0) {
        fetch->read = NULL; /* the range's own read will report the error */
    }
    return fetch;
}

void kv_fetch_run(struct kv_fetch *fetch)
{
    if (fetch->read != NULL) {
        fetch->waited = backend_fetch(fetch->read, fetch->keys, fetch->count);
        backend_read_end(fetch->read);
        fetch->read = NULL;
    }
}

void kv_fetch_end(struct kv_fetch *fetch, struct kv_range *range)
{
    if (range != NULL) {
        range->work->cold = fetch->waited; /* stop prefetching once the records are in memory */
    }
    if (fetch->read != NULL) {
        backend_read_end(fetch->read);
    }
    free(fetch);
}
