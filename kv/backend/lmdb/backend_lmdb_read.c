/* Reads from LMDB. A finished read transaction is reset and kept rather than freed. Renewing it needs no LMDB lock
 * and no search for a reader slot, so a get costs only the tree lookup. */
#include "base/check.h"
#include "base/error.h"
#include "base/sanitizer.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <stdio.h>
#include <stdlib.h>

static struct lmdb_read *pool_take(struct lmdb *l)
{
    pthread_mutex_lock(&l->lock);
    struct lmdb_read *r = l->idle;
    if (r != NULL) {
        l->idle = r->next;
    }
    pthread_mutex_unlock(&l->lock);
    return r;
}

/* LMDB picks a transaction id and then copies one of its two meta pages. If two commits pass in between, the copy holds
 * a commit that is not published yet, and the next read could see older data than this one. */
static bool is_overtaken(struct lmdb *l, MDB_txn *txn)
{
    MDB_envinfo info;
    mdb_env_info(l->env, &info);
    return info.me_last_txnid > mdb_txn_id(txn) + 1;
}

int lmdb_read_begin(struct backend *b, struct backend_read **out)
{
    struct lmdb *l = (struct lmdb *)b;
    struct lmdb_read *r = pool_take(l);
    int rc;
    if (r != NULL) {
        ASAN_UNPOISON_MEMORY_REGION(&r->base, sizeof r->base);
        rc = mdb_txn_renew(r->txn);
    } else {
        r = mem_zalloc(sizeof *r);
        rc = mdb_txn_begin(l->env, NULL, MDB_RDONLY, &r->txn);
    }
    /* The limit keeps a corrupt meta page from making this endless. */
    for (int tries = 0; rc == 0 && tries < 8 && is_overtaken(l, r->txn); tries++) {
        mdb_txn_reset(r->txn);
        rc = mdb_txn_renew(r->txn);
    }
    if (rc != 0) {
        if (r->txn != NULL) {
            mdb_txn_abort(r->txn);
        }
        free(r);
        return lmdb_fail(l, rc, "read transaction");
    }
    *out = &r->base;
    return 0;
}

void lmdb_read_end(struct backend_read *read)
{
    struct lmdb *l = (struct lmdb *)read->backend;
    struct lmdb_read *r = (struct lmdb_read *)read;
    lmdb_ahead_end(&r->ahead);
    r->looked_ns = 0;
    r->tree.depth = 0;
    mdb_txn_reset(r->txn);
    ASAN_POISON_MEMORY_REGION(&r->base, sizeof r->base);
    pthread_mutex_lock(&l->lock);
    r->next = l->idle;
    l->idle = r;
    pthread_mutex_unlock(&l->lock);
}

void lmdb_reads_close(struct lmdb *l)
{
    for (struct lmdb_read *r = l->idle; r != NULL;) {
        struct lmdb_read *next = r->next;
        mdb_txn_abort(r->txn);
        free(r);
        r = next;
    }
    l->idle = NULL;
}

static int checksum_mismatch(struct lmdb *l, const uint8_t *at, bool may_fail)
{
    static const char what[] = "record checksum mismatch";
    bool handled = false;
    if (may_fail && l->on_corrupt_record != NULL) {
        char *text = mem_printf("%s: offset %zu: %s", l->path, (size_t)(at - l->map), what);
        handled = l->on_corrupt_record(text);
        free(text);
    }
    return handled ? ERR_CORRUPT_DATA : lmdb_damage(l, at, what);
}

/* Checks the bounds first, because a corrupt length or page number may point outside the map. */
int lmdb_row_at(struct lmdb *l, enum backend_table table, MDB_val k, MDB_val v, bool may_fail, struct bytes *value)
{
    const uint8_t *at = v.mv_data;
    if (at < l->map || at >= l->map + l->map_bytes || v.mv_size > (size_t)(l->map + l->map_bytes - at)) {
        return lmdb_damage(l, k.mv_data, "a record points outside the file");
    }
    if (!lmdb_row_open(table, lmdb_bytes(k), lmdb_bytes(v), value)) {
        return checksum_mismatch(l, at, may_fail);
    }
    return 0;
}

int lmdb_get(struct backend_read *read, enum backend_table table, struct bytes key, struct bytes *value)
{
    struct lmdb *l = (struct lmdb *)read->backend;
    MDB_val k = lmdb_val(key), v;
    if (key.len == 0 || key.len > BACKEND_KEY_MAX) {
        return ERR_ABSENT;
    }
    if (lmdb_is_unverified(l, table)) {
        return lmdb_lazy_verify_get(l, key, value);
    }
    struct lmdb_guard *before = lmdb_guard_enter(l->guard);
    int rc = mdb_get(((struct lmdb_read *)read)->txn, l->tables[table], &k, &v);
    int error = rc == MDB_NOTFOUND ? ERR_ABSENT : 0;
    if (rc == 0) {
        lmdb_expect(l, v);
        error = lmdb_row_at(l, table, k, v, read->may_fail, value);
    } else if (rc != MDB_NOTFOUND) {
        error = lmdb_fail(l, rc, "get");
    }
    lmdb_guard_leave(before);
    return error;
}

int lmdb_missing(struct backend *b, enum backend_table table)
{
    char what[80];
    snprintf(what, sizeof what, "a record has disappeared from table %s", backend_table_name(table));
    return lmdb_damage((struct lmdb *)b, NULL, what);
}

/* The state of a scan. */
struct scan {
    struct lmdb *l;
    enum backend_table table;
    MDB_cursor *cursor;
    uint8_t last[BACKEND_KEY_MAX]; /* the previous key, for the order check */
    size_t last_len;
    uint64_t rows;
    bool whole;   /* the scan covers the whole table */
    bool lengths; /* values are not read */
    bool may_fail;
    size_t page; /* file offset of the previous record's page */
    struct lmdb_ahead *ahead;
};

/* Long scans are limited by memory latency. So on each new leaf, the following page is prefetched into the CPU cache.
 * In a file that grew by appending, that page is the next leaf. */
static void scan_ahead(struct scan *s, const void *row)
{
    enum { LINE = 64 };
    size_t page = lmdb_page_at(s->l, row), before = s->page;
    if (page == before) {
        return;
    }
    s->page = page;
    lmdb_ahead_touch(s->l, s->ahead, page);
    for (unsigned i = 0; before != 0 && i < s->l->page_bytes; i += LINE) {
        __builtin_prefetch(s->l->map + page + s->l->page_bytes + i);
    }
}

/* Is readahead worthwhile? Not for a small table, which the core thread may be reading. And not for a scan of lengths
 * in a table of mostly overflow pages, which that scan skips, unless they stay cached for a snapshot's second pass. */
static bool reads_most(struct backend_read *read, enum backend_table table, bool lengths)
{
    enum { FEW_PAGES = 64 };
    MDB_stat stat = {0};
    return mdb_stat(((struct lmdb_read *)read)->txn, ((struct lmdb *)read->backend)->tables[table], &stat) == 0 &&
           stat.ms_leaf_pages + stat.ms_overflow_pages > FEW_PAGES &&
           (!lengths || stat.ms_leaf_pages > stat.ms_overflow_pages || lmdb_fits_cache((struct lmdb *)read->backend));
}

static int row_length(struct lmdb *l, MDB_val k, MDB_val v, struct bytes *value)
{
    if (v.mv_size < LMDB_ROW_CRC || v.mv_size > l->map_bytes) {
        return lmdb_damage(l, k.mv_data, "invalid record length");
    }
    *value = bytes_of(NULL, v.mv_size - LMDB_ROW_CRC);
    return 0;
}

static int scan_row(struct scan *s, MDB_val k, MDB_val v, struct bytes *value)
{
    struct bytes key = lmdb_bytes(k);
    int error = s->lengths ? row_length(s->l, k, v, value) : lmdb_row_at(s->l, s->table, k, v, s->may_fail, value);
    if (error != 0) {
        return error;
    }
    if (key.len > sizeof s->last || (s->rows > 0 && bytes_compare(bytes_of(s->last, s->last_len), key) >= 0)) {
        return lmdb_damage(s->l, k.mv_data, "keys are out of order");
    }
    memcpy(s->last, key.data, key.len);
    s->last_len = key.len;
    s->rows++;
    return 0;
}

static int scan_rows(struct scan *s, struct bytes from, bool (*visit)(void *, struct bytes, struct bytes), void *arg)
{
    MDB_val k = lmdb_val(from), v;
    int rc = mdb_cursor_get(s->cursor, &k, &v, s->whole ? MDB_FIRST : MDB_SET_RANGE);
    for (; rc == 0; rc = mdb_cursor_get(s->cursor, &k, &v, MDB_NEXT)) {
        struct bytes value = {0};
        scan_ahead(s, k.mv_data);
        if (!s->lengths) {
            lmdb_ahead_touch_value(s->l, s->ahead, v);
        }
        int error = scan_row(s, k, v, &value);
        if (error != 0) {
            return error;
        }
        if (!visit(arg, lmdb_bytes(k), value)) {
            s->whole = false;
            return 0;
        }
    }
    return rc == MDB_NOTFOUND ? 0 : lmdb_fail(s->l, rc, "scan");
}

uint64_t lmdb_count(struct backend_read *read, enum backend_table table)
{
    struct lmdb *l = (struct lmdb *)read->backend;
    MDB_stat stat = {0};
    int rc = mdb_stat(((struct lmdb_read *)read)->txn, l->tables[table], &stat);
    CHECK(rc == 0, "%s: %s", l->path, mdb_strerror(rc));
    return stat.ms_entries;
}

static int scan(struct backend_read *read, enum backend_table table, struct bytes from, bool lengths,
                bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    struct lmdb *l = (struct lmdb *)read->backend;
    struct scan s = {.l = l, .table = table, .whole = from.len == 0, .lengths = lengths, .may_fail = read->may_fail};
    if (from.len > BACKEND_KEY_MAX) {
        return 0;
    }
    if (lmdb_is_unverified(l, table)) {
        int unsound =
            from.len == 0 ? lmdb_lazy_verify_settle(l) : 0; /* a full scan takes as long as the verification anyway */
        if (from.len > 0 || unsound != 0) {
            return unsound != 0 ? unsound : lmdb_lazy_verify_scan(l, from, visit, arg);
        }
    }
    int rc = mdb_cursor_open(((struct lmdb_read *)read)->txn, l->tables[table], &s.cursor);
    if (rc != 0) {
        return lmdb_fail(l, rc, "scan");
    }
    struct lmdb_guard *before = lmdb_guard_enter(l->guard);
    struct lmdb_ahead nothing = {0};
    s.ahead = &nothing;
    if ((read->view || s.whole) && reads_most(read, table, lengths)) {
        s.ahead = &((struct lmdb_read *)read)->ahead;
        lmdb_ahead_begin(l, s.ahead, read->view);
        if (s.whole) {
            lmdb_ahead_rewind(l, s.ahead);
        }
    }
    int error = scan_rows(&s, from, visit, arg);
    lmdb_guard_leave(before);
    mdb_cursor_close(s.cursor);
    if (error == 0 && s.whole && s.rows != lmdb_count(read, table)) {
        return lmdb_damage(l, NULL, "a table's record count does not match its records");
    }
    return error;
}

int lmdb_scan(struct backend_read *read, enum backend_table table, struct bytes from,
              bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    return scan(read, table, from, false, visit, arg);
}

int lmdb_scan_lengths(struct backend_read *read, enum backend_table table, struct bytes from,
                      bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    return scan(read, table, from, true, visit, arg);
}
