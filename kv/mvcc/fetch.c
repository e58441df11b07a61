/* A list of records that are not in memory, for another thread to prefetch. */
#include "kv/mvcc/fetch.h"
#include "kv/kv_impl.h"

#include <stdlib.h>

enum { FETCH_ROWS = 1000, FETCH_BYTES = 1 << 20 };

struct kv_fetch {
    struct backend_read *read; /* keeps the backend open even if the reader ends */
    bool consecutive;          /* the records follow keys[0] in the backend, and are not listed */
    size_t count, total_bytes;
    struct bytes keys[FETCH_ROWS];
    uint8_t bytes[FETCH_ROWS][ROW_REVISION_MAX];
};

struct kv_fetch *fetch_new(struct kv *kv)
{
    struct kv_fetch *fetch = mem_alloc(sizeof *fetch);
    fetch->consecutive = false;
    fetch->count = fetch->total_bytes = 0;
    if (backend_read_begin(kv->backend, &fetch->read) != 0) {
        fetch->read = NULL; /* the reader's own read will report the error */
    }
    return fetch;
}

bool fetch_add(struct kv_fetch *fetch, struct revision revision, size_t len)
{
    uint8_t *key = fetch->bytes[fetch->count];
    fetch->keys[fetch->count++] = bytes_of(key, row_revision_put(key, revision, false));
    fetch->total_bytes += len;
    return fetch->count < FETCH_ROWS && fetch->total_bytes < FETCH_BYTES;
}

struct kv_fetch *fetch_new_from(struct kv *kv, struct revision revision)
{
    struct kv_fetch *fetch = fetch_new(kv);
    fetch->consecutive = true;
    fetch_add(fetch, revision, 0);
    return fetch;
}

static bool count_scanned(void *arg, struct bytes key, struct bytes value)
{
    struct kv_fetch *fetch = arg;
    fetch->total_bytes += key.len + value.len;
    return fetch->total_bytes < FETCH_BYTES;
}

static void end_read(struct kv_fetch *fetch)
{
    if (fetch->read != NULL) {
        backend_read_end(fetch->read);
        fetch->read = NULL;
    }
}

void kv_fetch_run(struct kv_fetch *fetch)
{
    if (fetch->read != NULL && fetch->consecutive) {
        (void)backend_scan(fetch->read, BACKEND_KEY, fetch->keys[0], count_scanned, fetch); /* it reports any fault */
    } else if (fetch->read != NULL) {
        backend_fetch(fetch->read, fetch->keys, fetch->count);
    }
    end_read(fetch);
}

void kv_fetch_end(struct kv_fetch *fetch)
{
    end_read(fetch);
    free(fetch);
}
