/* Prefetches records that are not in the page cache. Reading the map blocks on the disk page by page, without
 * warning. A thread that must not block notices the first such wait (lmdb_waited) and has another thread fetch the
 * next records, many pages at a time. */
#include "base/os/clock.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

/* --- detecting disk reads ----------------------------------------------------------------------------------------- */

/* The number of major page faults of this thread. */
static long major_faults(void)
{
    struct rusage usage;
    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_majflt : 0;
}

/* getrusage costs more than reading several cached records, and even the clock is not free. So the clock is read after
 * 1, 2, 4 and then every 8 pages, and getrusage is called only if those pages were slow. */
bool lmdb_waited(struct backend_read *read)
{
    enum { LONG_NS = 40000, PAGES = 8 };
    static _Thread_local long seen;
    struct lmdb_read *r = (struct lmdb_read *)read;
    size_t page = (uintptr_t)r->last / ((struct lmdb *)read->backend)->page_bytes;
    if (r->looked_ns != 0 && (page == r->looked_page || ++r->pages < r->pages_until_look)) {
        r->looked_page = page;
        return false;
    }
    uint64_t now = clock_monotonic_ns(), before = r->looked_ns;
    r->looked_ns = now;
    r->looked_page = page;
    r->pages_until_look = before == 0 ? 1 : r->pages_until_look < PAGES ? r->pages_until_look * 2 : PAGES;
    r->pages = 0;
    if (before == 0 || now - before < LONG_NS) {
        return false;
    }
    long were = seen;
    seen = major_faults();
    return seen != were;
}

/* --- fetching ----------------------------------------------------------------------------------------------------- */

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

/* Requests these bytes from the kernel, with readahead if reads are sequential. False if no I/O was needed. */
static bool request_bytes(const struct lmdb *l, struct requested *a, const void *p, size_t len)
{
    enum { NEAR = 64 << 10, WINDOW = 256 << 10 };
    size_t at = (size_t)((const uint8_t *)p - l->map), machine_page = (size_t)sysconf(_SC_PAGESIZE);
    if (at >= l->map_bytes || len > l->map_bytes - at || (at >= a->from && at + len <= a->end)) {
        return false; /* already requested, or corrupt, which the actual read will report */
    }
    bool goes_on = at >= a->from && at < a->end + NEAR;
    a->from = at & ~(machine_page - 1);
    a->end = at + len + (goes_on ? WINDOW : 0);
    a->end = a->end < l->map_bytes ? a->end : l->map_bytes;
    void *from = (void *)(uintptr_t)(l->map + a->from);
    return !in_memory(from, at + len - a->from, machine_page) && madvise(from, a->end - a->from, MADV_WILLNEED) == 0;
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

bool lmdb_fetch(struct backend_read *read, const struct bytes *keys, size_t count)
{
    struct lmdb_read *r = (struct lmdb_read *)read;
    const struct lmdb *l = (struct lmdb *)read->backend;
    struct requested requested = {0};
    struct bytes value;
    bool used_disk = false;
    long before = major_faults();
    struct lmdb_guard *guard = lmdb_guard_enter(l->guard);
    for (size_t i = 0; i < count; i++) {
        if (find(r, keys[i], &value)) {
            used_disk |= request_bytes(l, &requested, value.data, value.len);
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (find(r, keys[i], &value)) {
            touch(l, value);
        }
    }
    lmdb_guard_leave(guard);
    return used_disk || major_faults() != before;
}
