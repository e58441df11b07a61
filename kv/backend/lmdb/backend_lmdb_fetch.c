/* Prefetches records that are not in the page cache, many pages at a time. Reading the map would wait for the disk on
 * each page. */
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <sys/mman.h>
#include <unistd.h>

static bool in_memory(void *from, size_t len, size_t machine_page)
{
    enum { PAGES = 256 }; /* for a longer value, only its first pages are checked */
    unsigned char in[PAGES];
    size_t pages = (len + machine_page - 1) / machine_page;
    pages = pages < PAGES ? pages : PAGES;
    if (mincore(from, pages * machine_page, in) != 0) {
        return false;
    }
    for (size_t i = 0; i < pages; i++) {
        if ((in[i] & 1) == 0) {
            return false;
        }
    }
    return true;
}

/* The range of the file that was requested last. */
struct requested {
    size_t from, end;
};

/* Requests these bytes from the kernel, with readahead if reads are sequential. */
static void request_bytes(const struct lmdb *l, struct requested *a, const void *p, size_t len)
{
    enum { NEAR = 64 << 10, WINDOW = 256 << 10 };
    size_t at = (size_t)((const uint8_t *)p - l->map), machine_page = (size_t)sysconf(_SC_PAGESIZE);
    if (at >= l->map_bytes || len > l->map_bytes - at || (at >= a->from && at + len <= a->end)) {
        return; /* already requested, or corrupt, which the actual read will report */
    }
    bool goes_on = at >= a->from && at < a->end + NEAR;
    a->from = at & ~(machine_page - 1);
    a->end = at + len + (goes_on ? WINDOW : 0);
    a->end = a->end < l->map_bytes ? a->end : l->map_bytes;
    void *from = (void *)(uintptr_t)(l->map + a->from);
    if (!in_memory(from, at + len - a->from, machine_page)) {
        madvise(from, a->end - a->from, MADV_WILLNEED);
    }
}

void lmdb_expect(const struct lmdb *l, MDB_val value)
{
    enum { LONG = 64 << 10 };
    struct requested nothing = {0};
    if (value.mv_size >= LONG) {
        request_bytes(l, &nothing, value.mv_data, value.mv_size);
    }
}

int lmdb_expect_deletes(const struct lmdb *l, MDB_txn *txn, const struct backend_batch *batch)
{
    MDB_stat stat;
    int rc = mdb_stat(txn, l->tables[BACKEND_KEY], &stat);
    if (rc != 0 || stat.ms_overflow_pages <= stat.ms_leaf_pages) {
        return rc; /* with mostly small values, the extra lookups would cost more than they save */
    }
    for (size_t i = 0; i < batch->count; i++) {
        const struct backend_op *op = &batch->ops[i];
        if (op->kind != BACKEND_DELETE || op->table != BACKEND_KEY) {
            continue;
        }
        MDB_val k = lmdb_val(op->key), v;
        rc = mdb_get(txn, l->tables[BACKEND_KEY], &k, &v);
        if (rc != 0 && rc != MDB_NOTFOUND) {
            return rc;
        }
        if (rc == 0 && v.mv_size > l->page_bytes / 2) {
            struct requested nothing = {0};
            request_bytes(l, &nothing, v.mv_data, 1);
        }
    }
    return 0;
}

static void touch(const struct lmdb *l, struct bytes value)
{
    for (size_t i = 0; i < value.len; i += l->page_bytes) {
        (void)*(const volatile uint8_t *)(value.data + i);
    }
    (void)*(const volatile uint8_t *)(value.data + value.len - 1);
}

static bool find(struct lmdb_read *r, struct bytes key, struct bytes *value)
{
    struct lmdb *l = (struct lmdb *)r->base.backend;
    MDB_val k = lmdb_val(key), v;
    if (lmdb_is_unverified(l, BACKEND_KEY)) {
        return lmdb_lazy_verify_get(l, key, value) == 0 && value->len > 0; /* this also reads the value */
    }
    bool there = mdb_get(r->txn, l->tables[BACKEND_KEY], &k, &v) == 0 && v.mv_size > 0;
    *value = there ? lmdb_bytes(v) : (struct bytes){0};
    return there && value->data >= l->map && value->len < l->map_bytes &&
           value->data + value->len <= l->map + l->map_bytes;
}

void lmdb_fetch(struct backend_read *read, const struct bytes *keys, size_t count)
{
    struct lmdb_read *r = (struct lmdb_read *)read;
    const struct lmdb *l = (struct lmdb *)read->backend;
    struct requested requested = {0};
    struct bytes value;
    struct lmdb_guard *guard = lmdb_guard_enter(l->guard);
    for (size_t i = 0; i < count; i++) {
        if (find(r, keys[i], &value)) {
            request_bytes(l, &requested, value.data, value.len);
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (find(r, keys[i], &value)) {
            touch(l, value);
        }
    }
    lmdb_guard_leave(guard);
}
