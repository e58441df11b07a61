/* Reads that do not wait for the disk. Reading the map blocks without warning, and asking the kernel first costs system
 * calls. So records are simply read until one such read has had to wait. From then on the file counts as cold: each
 * page is looked up in the page cache before it is touched, until none has been missing for COLD_NS. */
#include "base/error.h"
#include "base/os/clock.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "kv/backend/lmdb/lmdb_checked_cursor.h"
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define COLD_NS ((uint64_t)60 * 1000 * 1000 * 1000)
/* How long a page that was in the page cache is assumed to stay there. If it does not, one read waits for it. */
#define WINDOW_NS ((uint64_t)20 * 1000 * 1000)

static struct lmdb *lmdb_of(const struct lmdb_read *r)
{
    return (struct lmdb *)r->base.backend;
}

/* --- noticing the first wait -------------------------------------------------------------------------------------- */

/* Call it before reading a record. */
static bool is_cold(struct lmdb_read *r)
{
    if (r->looked_ns == 0) {
        r->looked_ns = clock_monotonic_ns();
        r->looked_page = 0;
        r->pages = 0;
        r->pages_until_look = 1;
    }
    return r->looked_ns < lmdb_of(r)->cold_until_ns;
}

/* Has this thread had a major page fault since the last call? */
static bool has_faulted(void)
{
    static _Thread_local long seen;
    struct rusage usage;
    long before = seen;
    seen = getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_majflt : seen;
    return seen != before;
}

/* Call it after reading a value. getrusage costs more than reading several cached records, and even the clock is not
 * free. So the clock is read after 1, 2, 4 and then every 8 pages, and getrusage only if those pages were slow. */
static void notice_wait(struct lmdb_read *r, struct bytes value)
{
    enum { LONG_NS = 40000, PAGES = 8 };
    size_t page = lmdb_page_at(lmdb_of(r), value.data), page_before = r->looked_page;
    r->looked_page = page;
    if (page == page_before || ++r->pages < r->pages_until_look) {
        return;
    }
    uint64_t before_ns = r->looked_ns;
    r->looked_ns = clock_monotonic_ns();
    r->pages_until_look = r->pages_until_look < PAGES ? r->pages_until_look * 2 : PAGES;
    r->pages = 0;
    if (r->looked_ns - before_ns >= LONG_NS && has_faulted()) {
        lmdb_of(r)->cold_until_ns = r->looked_ns + COLD_NS;
    }
}

/* --- asking the page cache ---------------------------------------------------------------------------------------- */

static size_t system_page_bytes(void)
{
    static _Thread_local size_t bytes;
    if (bytes == 0) {
        bytes = (size_t)sysconf(_SC_PAGESIZE);
    }
    return bytes;
}

/* If the kernel does not tell, the pages count as cached, and reads wait for them. */
static uint32_t cached_pages(const struct lmdb *l, size_t window)
{
    unsigned char in[LMDB_WINDOW_PAGES];
    size_t len = LMDB_WINDOW_PAGES * system_page_bytes();
    uint32_t cached = 0;
    if (mincore((void *)(uintptr_t)(l->map + window * len), len, in) != 0) {
        return UINT32_MAX;
    }
    for (unsigned i = 0; i < LMDB_WINDOW_PAGES; i++) {
        cached |= (uint32_t)(in[i] & 1) << i;
    }
    return cached;
}

/* A page that was missing is always looked up again, because it has probably been prefetched since. */
static bool is_page_cached(struct lmdb *l, size_t page, uint64_t now_ns)
{
    size_t number = page / LMDB_WINDOW_PAGES;
    uint32_t bit = (uint32_t)1 << page % LMDB_WINDOW_PAGES;
    struct lmdb_window *window = &l->windows[number % LMDB_WINDOWS];
    if (window->number != number || now_ns >= window->until_ns || (window->cached & bit) == 0) {
        *window =
            (struct lmdb_window){.number = number, .until_ns = now_ns + WINDOW_NS, .cached = cached_pages(l, number)};
    }
    return (window->cached & bit) != 0;
}

static bool is_cached(void *arg, size_t offset, size_t len)
{
    struct lmdb_read *r = arg;
    size_t page_bytes = system_page_bytes();
    for (size_t page = offset / page_bytes; page * page_bytes < offset + len; page++) {
        if (!is_page_cached(lmdb_of(r), page, r->looked_ns)) {
            lmdb_of(r)->cold_until_ns = r->looked_ns + COLD_NS;
            return false;
        }
    }
    return true;
}

/* --- reading a cold file ------------------------------------------------------------------------------------------ */

/* LMDB does not report a table's root, but its main tree has a record of each table. */
static bool find_tree(struct lmdb_read *r)
{
    enum { MAIN_TABLE = 1, DEPTH_AT = 6, ROOT_AT = 40 };
    MDB_val name = lmdb_val(bytes_str(backend_table_name(BACKEND_KEY))), record;
    if (mdb_get(r->txn, MAIN_TABLE, &name, &record) != 0 || record.mv_size != RECORD) {
        return false;
    }
    const uint8_t *p = record.mv_data;
    if (u16(p + DEPTH_AT) > LMDB_CHECKED_CURSOR_DEPTH) {
        return false;
    }
    r->tree = (struct lmdb_left){.depth = u16(p + DEPTH_AT), .root = u64(p + ROOT_AT)};
    return true;
}

/* Like lmdb_checked_cursor_seek, with a cursor that stops before any page that is not cached. The caller has
 * set cursor->verified. */
static int seek(struct lmdb_read *r, struct lmdb_checked_cursor *cursor, struct lmdb_check *check, struct bytes key)
{
    const struct lmdb *l = lmdb_of(r);
    if (r->tree.depth == 0 && !find_tree(r)) {
        return ERR_CORRUPT_DATA;
    }
    cursor->contents = bytes_of(l->map, lmdb_is_unverified(l, BACKEND_KEY) ? l->left_bytes : l->map_bytes);
    cursor->page_bytes = l->page_bytes;
    cursor->table = r->tree;
    cursor->out = check;
    cursor->may_read = is_cached;
    cursor->arg = r;
    return lmdb_checked_cursor_seek(cursor, key);
}

/* The cursor's record, with its checksum verified. */
static int row_of(struct lmdb_checked_cursor *cursor, struct bytes *key, struct bytes *value)
{
    struct bytes stored;
    int error = lmdb_checked_cursor_row(cursor, key, &stored);
    return error == 0 && !lmdb_row_open(BACKEND_KEY, *key, stored, value) ? ERR_CORRUPT_DATA : error;
}

static int get_cached(struct lmdb_read *r, struct bytes key, struct bytes *value)
{
    struct lmdb_check check;
    struct lmdb_checked_cursor cursor;
    struct bytes found = {0};
    struct lmdb_guard *before = lmdb_guard_enter(lmdb_of(r)->guard);
    cursor.verified = !lmdb_is_unverified(lmdb_of(r), BACKEND_KEY);
    int error = seek(r, &cursor, &check, key);
    error = error != 0 ? error : row_of(&cursor, &found, value);
    lmdb_guard_leave(before);
    return error == 0 && !bytes_equal(found, key) ? ERR_ABSENT : error;
}

/* The ordinary read handles and reports a record that is missing or corrupt. */
int lmdb_try_get(struct backend_read *read, struct bytes key, struct bytes *value)
{
    struct lmdb_read *r = (struct lmdb_read *)read;
    int error = is_cold(r) ? get_cached(r, key, value) : ERR_ABSENT;
    if (error == 0 || error == ERR_AGAIN) {
        return error;
    }
    error = lmdb_get(read, BACKEND_KEY, key, value);
    if (error == 0) {
        notice_wait(r, *value);
    }
    return error;
}

struct tried_scan {
    struct lmdb_read *read;
    bool (*visit)(void *arg, struct bytes key, struct bytes value);
    void *arg;
    bool waited;
};

/* Corruption also counts as ERR_AGAIN, so that the ordinary scan of the prefetch reports it. */
static int scan_cached(const struct tried_scan *scan, struct bytes from)
{
    struct lmdb_check check;
    struct lmdb_checked_cursor cursor;
    struct bytes key, value;
    struct lmdb_guard *before = lmdb_guard_enter(lmdb_of(scan->read)->guard);
    cursor.verified = false; /* like every scan, this one checks the order of the keys */
    int error = seek(scan->read, &cursor, &check, from);
    while (error == 0 && (error = row_of(&cursor, &key, &value)) == 0 && scan->visit(scan->arg, key, value)) {
        error = lmdb_checked_cursor_next(&cursor);
    }
    lmdb_guard_leave(before);
    return error == 0 || error == ERR_ABSENT ? 0 : ERR_AGAIN;
}

static bool visit_until_wait(void *arg, struct bytes key, struct bytes value)
{
    struct tried_scan *scan = arg;
    notice_wait(scan->read, value);
    scan->waited = is_cold(scan->read);
    return !scan->waited && scan->visit(scan->arg, key, value);
}

int lmdb_try_scan(struct backend_read *read, struct bytes from,
                  bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    struct tried_scan scan = {.read = (struct lmdb_read *)read, .visit = visit, .arg = arg};
    if (is_cold(scan.read)) {
        return scan_cached(&scan, from);
    }
    int error = lmdb_scan(read, BACKEND_KEY, from, visit_until_wait, &scan);
    return scan.waited ? ERR_AGAIN : error;
}
