/* The top level of LMDB file verification: both meta pages, their trees, the tables, and that every page is
 * accounted for. */
#include "base/error.h"
#include "kv/backend/lmdb/lmdb_check_impl.h"
#include <stdlib.h>

const char *lmdb_check_class_name(enum lmdb_check_class class)
{
    static const char *const names[LMDB_CHECK_CLASSES] = {"fine",  "cut",   "meta", "page",  "node",
                                                          "order", "count", "free", "table", "row"};
    return names[class];
}

/* --- meta pages --------------------------------------------------------------------------------------------------- */

/* Checks the constant fields of a meta page, which LMDB requires of both at each open. */
static int meta_head(struct walk *w, unsigned number)
{
    const uint8_t *p = w->contents.data + (size_t)number * w->page_bytes;
    if (u64(p) != number || u16(p + 10) != P_META) {
        return walk_refuse(w, LMDB_CHECK_META, p, "meta page has page number %llu, flags %#x",
                           (unsigned long long)u64(p), u16(p + 10));
    }
    if (!lmdb_file_is_meta(p) || u32(p + 20) != 1) {
        return walk_refuse(w, LMDB_CHECK_META, p + 16, "not an LMDB file: magic %#x, version %u", u32(p + 16),
                           u32(p + 20));
    }
    if (u32(p + 40) != w->page_bytes) {
        return walk_refuse(w, LMDB_CHECK_META, p + 40, "page size %u", u32(p + 40));
    }
    return 0;
}

static struct meta meta_of(const struct walk *w, unsigned number)
{
    const uint8_t *p = w->contents.data + (size_t)number * w->page_bytes;
    return (struct meta){.offset = (uint64_t)(p - w->contents.data),
                         .free = walk_record(w, p + 40),
                         .main = walk_record(w, p + 88),
                         .last_page = u64(p + 136),
                         .txn = u64(p + 144)};
}

/* Finds the transaction that a meta page's trees really belong to; 0 = unknown. Every commit but a file's first frees
 * at least one page and lists it under its transaction id, so that id is the last key of the free list. */
static int last_freed(struct walk *w, const struct meta *m, uint64_t *txn)
{
    uint64_t number = m->free.root;
    unsigned depth = m->free.depth;
    const uint8_t *at = w->contents.data + m->free.offset + 40;
    struct node n = {.at = NULL};
    *txn = 0;
    if (depth > DEPTH_MOST || (depth == 0) != (number == NO_PAGE)) {
        return walk_refuse(w, LMDB_CHECK_META, at, "free list of depth %u", depth);
    }
    for (; depth > 0; depth--) {
        unsigned count = 0, used = 0;
        if (number < 2 || number >= w->file_pages) {
            return walk_refuse(w, number <= m->last_page ? LMDB_CHECK_CUT : LMDB_CHECK_META, at,
                               "page number %llu is out of range", (unsigned long long)number);
        }
        int error = walk_page_head(w, number, depth == 1 ? P_LEAF : P_BRANCH, &count);
        if (error == 0 && count == 0) {
            error = walk_refuse(w, LMDB_CHECK_PAGE, walk_page(w, number) + 12, "empty page");
        }
        if (error == 0) {
            error = walk_node(w, walk_page(w, number), count - 1, depth == 1, &n, &used);
        }
        if (error != 0) {
            return error;
        }
        number = n.child;
        at = n.at;
    }
    if (n.at != NULL && n.key.len != 8) {
        return walk_refuse(w, LMDB_CHECK_NODE, n.at, "key of %zu bytes", n.key.len);
    }
    *txn = n.at != NULL ? u64(n.key.data) : 0;
    return 0;
}

static int foreign_records(struct walk *w, const struct meta *m)
{
    return walk_refuse(w, LMDB_CHECK_META, w->contents.data + m->offset + 144,
                       "meta page of transaction %llu has the free list of another transaction",
                       (unsigned long long)m->txn);
}

static int last_page_plausible(struct walk *w, const struct meta *m)
{
    if (m->last_page < 1 || m->last_page - 1 > w->file_pages + w->contents.len / 8) {
        return walk_refuse(w, LMDB_CHECK_META, w->contents.data + m->offset + 136, "last page %llu",
                           (unsigned long long)m->last_page);
    }
    return 0;
}

static int newest_meta(struct walk *w, const struct meta *m)
{
    uint64_t freed = 0;
    int error = last_page_plausible(w, m);
    error = error != 0 ? error : last_freed(w, m, &freed);
    return error != 0 ? error : freed != 0 && freed != m->txn ? foreign_records(w, m) : 0;
}

/* LMDB never reads the older meta page, and the next commit overwrites it. If that write fails, LMDB restores the
 * page's transaction id and last page, but leaves the failed commit's trees. The write may also be torn or lost. So the
 * only check here is whether this page is really the newest one with a corrupt id, which would make LMDB open an older
 * commit. Its trees then belong to a later commit. If that commit did not extend the file, it looks exactly like a
 * failed write, and the WAL still has its entries. */
static int older_meta(struct walk *w, const struct meta *m)
{
    const struct lmdb_check before = *w->out;
    uint64_t freed;
    bool unreadable = last_freed(w, m, &freed) != 0;
    *w->out = before;
    bool later = !unreadable && freed > w->meta.txn;
    if (later && (freed != w->meta.txn + 1 || m->txn + 1 != w->meta.txn || m->last_page > w->meta.last_page)) {
        return foreign_records(w, m);
    }
    w->out->failed_write = unreadable || later;
    return 0;
}

/* Checks both meta pages. LMDB uses the one with the higher transaction id. An id's parity determines its page. */
static int metas(struct walk *w)
{
    if (w->contents.len < 2 * LMDB_FILE_PAGE_LEAST) {
        return walk_refuse(w, LMDB_CHECK_CUT, NULL, "file of %zu bytes", w->contents.len);
    }
    uint32_t size = u32(w->contents.data + 40);
    if (!lmdb_file_is_meta(w->contents.data)) {
        return walk_refuse(w, LMDB_CHECK_META, w->contents.data + 16, "not an LMDB file: magic %#x",
                           u32(w->contents.data + 16));
    }
    if (size < LMDB_FILE_PAGE_LEAST || size > LMDB_FILE_PAGE_MOST || (size & (size - 1)) != 0) {
        return walk_refuse(w, LMDB_CHECK_META, w->contents.data + 40, "page size %u", size);
    }
    if (w->contents.len < 2 * (size_t)size) {
        return walk_refuse(w, LMDB_CHECK_CUT, NULL, "file of %zu bytes", w->contents.len);
    }
    w->page_bytes = w->out->page_bytes = size;
    w->out->file_bytes = w->contents.len;
    w->file_pages = w->contents.len / size;
    int error = meta_head(w, 0);
    error = error != 0 ? error : meta_head(w, 1);
    if (error != 0) {
        return error;
    }
    const struct meta both[2] = {meta_of(w, 0), meta_of(w, 1)};
    unsigned newest = both[1].txn > both[0].txn;
    if ((both[0].txn & 1) != 0 || (both[1].txn & 1) != 1) {
        return walk_refuse(w, LMDB_CHECK_META, w->contents.data + both[newest].offset + 144,
                           "meta pages of transactions %llu and %llu", (unsigned long long)both[0].txn,
                           (unsigned long long)both[1].txn);
    }
    w->meta = both[newest];
    w->last_page = w->meta.last_page;
    w->out->txn = w->meta.txn;
    w->out->pages = w->last_page + 1;
    error = newest_meta(w, &w->meta);
    return error != 0 ? error : older_meta(w, &both[!newest]);
}

/* --- the whole file ----------------------------------------------------------------------------------------------- */

static int main_tree(struct walk *w)
{
    struct tree t = {.kind = TREE_MAIN, .record = w->meta.main};
    int error = walk_tree(w, &t);
    if (error == 0 && w->tables->count != 0 && w->table_count != w->tables->count) {
        return walk_refuse(w, LMDB_CHECK_TABLE, w->contents.data + w->meta.main.offset, "found %u of %u tables",
                           w->table_count, w->tables->count);
    }
    return error;
}

static int table_trees(struct walk *w)
{
    for (unsigned i = 0; i < w->table_count; i++) {
        struct tree t = {.kind = TREE_TABLE, .table = w->table_numbers[i], .record = w->table_records[i]};
        t.without_leaves = w->without == t.table + 1;
        int error = walk_tree(w, &t);
        if (error != 0) {
            return error;
        }
        if (t.without_leaves) {
            w->out->left = (struct lmdb_left){t.record.depth, t.record.root, t.record.rows};
        }
    }
    return 0;
}

static int all_pages_seen(struct walk *w)
{
    if (w->seen == w->last_page - 1) {
        return 0;
    }
    uint64_t n = 2;
    while (w->seen_bits[n >> 6] >> (n & 63) & 1) {
        n++;
    }
    const uint8_t *at = n < w->file_pages ? walk_page(w, n) : w->contents.data + w->meta.offset + 136;
    return walk_refuse(w, LMDB_CHECK_PAGE, at, "page %llu is neither in use nor free", (unsigned long long)n);
}

static int everything(struct walk *w)
{
    int error = metas(w);
    if (error != 0) {
        return error;
    }
    struct tree free_tree = {.kind = TREE_FREE, .record = w->meta.free};
    w->seen_bits = mem_zalloc((w->last_page / 64 + 1) * sizeof *w->seen_bits);
    if ((error = walk_tree(w, &free_tree)) == 0 && (error = main_tree(w)) == 0 && (error = table_trees(w)) == 0) {
        error = w->out->left.depth > 0 ? 0 : all_pages_seen(w);
    }
    free(w->seen_bits);
    return error;
}

int lmdb_check_contents(struct bytes contents, const struct lmdb_check_tables *tables, struct lmdb_check *out)
{
    static const struct lmdb_check_tables any = {0};
    struct walk w = {.contents = contents, .tables = tables == NULL ? &any : tables, .out = out};
    *out = (struct lmdb_check){.class = LMDB_CHECK_FINE};
    return everything(&w);
}

int lmdb_check_without(struct bytes contents, const struct lmdb_check_tables *tables, unsigned table,
                       struct lmdb_check *out)
{
    struct walk w = {.contents = contents, .tables = tables, .out = out, .without = table + 1};
    *out = (struct lmdb_check){.class = LMDB_CHECK_FINE};
    return everything(&w);
}

int lmdb_check_metas(struct bytes contents, struct lmdb_check *out)
{
    struct walk w = {.contents = contents, .out = out};
    *out = (struct lmdb_check){.class = LMDB_CHECK_FINE};
    return metas(&w);
}

/* --- slices ------------------------------------------------------------------------------------------------------- */

static int slice_of_tree(struct walk *w, struct lmdb_check_cursor *cursor)
{
    struct tree t = {.kind = TREE_FREE, .record = w->meta.free, .cursor = cursor};
    for (unsigned i = 0; i < w->table_count; i++) {
        if (w->table_numbers[i] + 1 == cursor->tree) {
            t.kind = TREE_TABLE;
            t.table = w->table_numbers[i];
            t.record = w->table_records[i];
        }
    }
    int error = walk_tree(w, &t);
    if (error != 0) {
        return error;
    }
    w->slice->pages = t.leaves + t.overflows;
    cursor->key_len = t.stopped_at.len;
    if (t.stopped_at.len > 0) {
        memcpy(cursor->key, t.stopped_at.data, t.stopped_at.len);
    } else {
        cursor->tree++;
    }
    return 0;
}

int lmdb_check_slice(struct bytes contents, uint32_t page_bytes, const struct lmdb_check_tables *tables,
                     struct lmdb_check_slice *slice, struct lmdb_check *out)
{
    struct walk w = {.contents = contents,
                     .tables = tables,
                     .out = out,
                     .slice = slice,
                     .page_bytes = page_bytes,
                     .file_pages = contents.len / page_bytes};
    *out = (struct lmdb_check){.class = LMDB_CHECK_FINE};
    if (w.file_pages < 2) {
        return walk_refuse(&w, LMDB_CHECK_CUT, NULL, "file of %zu bytes", contents.len);
    }
    w.meta = meta_of(&w, slice->meta);
    w.last_page = w.meta.last_page;
    int error;
    if ((error = meta_head(&w, 0)) != 0 || (error = meta_head(&w, 1)) != 0 ||
        (error = last_page_plausible(&w, &w.meta)) != 0) {
        return error;
    }
    w.seen_bits = mem_zalloc((w.last_page / 64 + 1) * sizeof *w.seen_bits);
    error = main_tree(&w);
    error = error != 0 ? error : slice_of_tree(&w, &slice->cursor);
    free(w.seen_bits);
    return error;
}
