#include "kv/backend/lmdb/lmdb_checked_cursor.h"
#include "base/error.h"

/* Checks a leaf's nodes and their order. */
static int check_leaf(struct walk *w, const uint8_t *page, unsigned count)
{
    unsigned used = 0;
    struct node n = {0}, before = {0};
    if (count == 0) {
        return walk_refuse(w, LMDB_CHECK_PAGE, page + 12, "empty leaf");
    }
    for (unsigned i = 0; i < count; i++, before = n) {
        int error = walk_node(w, page, i, true, &n, &used);
        if (error != 0) {
            return error;
        }
        if (n.key.len == 0 || (n.flags & ~(unsigned)N_BIG) != 0) {
            return walk_refuse(w, LMDB_CHECK_NODE, n.at + 4, "node has flags %#x", n.flags);
        }
        if (i > 0 && bytes_compare(before.key, n.key) >= 0) {
            return walk_refuse(w, LMDB_CHECK_ORDER, n.key.data, "key is out of order");
        }
    }
    return walk_page_full(w, page, used);
}

/* Checks that a leaf's keys are within its parent's bounds. This catches an intact page from another commit. */
static int check_place(struct lmdb_checked_cursor *cursor, unsigned leaf)
{
    struct walk *w = &cursor->walk;
    unsigned slot = leaf == 0 ? 0 : cursor->stack[leaf - 1].slot, used = 0;
    struct node n = {0}, bound = {0};
    int error = 0;
    if (slot > 0) {
        error = walk_node(w, cursor->stack[leaf].page, 0, true, &n, &used);
        error = error != 0 ? error : walk_node(w, cursor->stack[leaf - 1].page, slot, false, &bound, &used);
        if (error == 0 && bytes_compare(n.key, bound.key) < 0) {
            return walk_refuse(w, LMDB_CHECK_ORDER, n.key.data, "key is out of order");
        }
    }
    if (error == 0 && leaf > 0 && slot + 1 < cursor->stack[leaf - 1].count) {
        error = walk_node(w, cursor->stack[leaf].page, cursor->stack[leaf].count - 1, true, &n, &used);
        error = error != 0 ? error : walk_node(w, cursor->stack[leaf - 1].page, slot + 1, false, &bound, &used);
        if (error == 0 && bytes_compare(n.key, bound.key) >= 0) {
            return walk_refuse(w, LMDB_CHECK_ORDER, n.key.data, "key is out of order");
        }
    }
    return error;
}

static bool may_read(const struct lmdb_checked_cursor *cursor, uint64_t page, uint64_t pages)
{
    return cursor->may_read == NULL ||
           cursor->may_read(cursor->arg, page * cursor->page_bytes, pages * cursor->page_bytes);
}

/* Checks a page and puts it on the stack at this depth. */
static int enter(struct lmdb_checked_cursor *cursor, uint64_t number, unsigned depth)
{
    struct walk *w = &cursor->walk;
    bool leaf = depth + 1 == cursor->table.depth;
    unsigned count = 0;
    if (number < 2 || number >= w->file_pages) {
        return walk_refuse(w, LMDB_CHECK_CUT, NULL, "page %llu is beyond the end of the file",
                           (unsigned long long)number);
    }
    if (!may_read(cursor, number, 1)) {
        return ERR_AGAIN;
    }
    const uint8_t *page = walk_page(w, number);
    bool whole = leaf && (!cursor->verified || u16(page + 12) == HEAD); /* no leaf may be empty */
    int error = walk_page_head(w, number, leaf ? P_LEAF : P_BRANCH, &count);
    if (error == 0) {
        error = whole        ? check_leaf(w, page, count)
                : count == 0 ? walk_refuse(w, LMDB_CHECK_PAGE, page + 12, "empty branch page")
                             : 0;
    }
    cursor->stack[depth].page = page;
    cursor->stack[depth].count = count;
    cursor->stack[depth].slot = 0;
    return error == 0 && whole ? check_place(cursor, depth) : error;
}

static int node_at(struct lmdb_checked_cursor *cursor, unsigned depth, unsigned slot, struct node *n)
{
    struct walk *w = &cursor->walk;
    unsigned used = 0;
    return walk_node(w, cursor->stack[depth].page, slot, depth + 1 == cursor->table.depth, n, &used);
}

/* Selects the first slot of a leaf at or after the key, or the child of a branch that covers the key. */
static int find_slot(struct lmdb_checked_cursor *cursor, unsigned depth, struct bytes key)
{
    bool leaf = depth + 1 == cursor->table.depth;
    unsigned low = leaf ? 0 : 1, high = cursor->stack[depth].count; /* a branch's first key counts as the lowest */
    while (low < high) {
        unsigned middle = (low + high) / 2;
        struct node n = {0};
        int error = node_at(cursor, depth, middle, &n);
        if (error != 0) {
            return error;
        }
        int order = bytes_compare(n.key, key);
        if (order < 0 || (order == 0 && !leaf)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    cursor->stack[depth].slot = leaf ? low : low - 1;
    return 0;
}

/* Descends from a branch's current slot to a leaf: towards `key`, or to the first record if `key` is NULL. */
static int descend(struct lmdb_checked_cursor *cursor, unsigned depth, const struct bytes *key)
{
    int error = 0;
    for (; error == 0 && depth + 1 < cursor->table.depth; depth++) {
        struct node n = {0};
        error = node_at(cursor, depth, cursor->stack[depth].slot, &n);
        error = error != 0 ? error : enter(cursor, n.child, depth + 1);
        if (error == 0 && key != NULL) {
            error = find_slot(cursor, depth + 1, *key);
        }
    }
    return error;
}

/* If the cursor is past the last record of its leaf, moves it to the first record of the next leaf. */
static int skip_leaf_end(struct lmdb_checked_cursor *cursor)
{
    unsigned leaf = cursor->table.depth - 1, depth = leaf;
    if (cursor->stack[leaf].slot < cursor->stack[leaf].count) {
        return 0;
    }
    while (depth > 0 && cursor->stack[depth - 1].slot + 1 >= cursor->stack[depth - 1].count) {
        depth--;
    }
    if (depth == 0) {
        return ERR_ABSENT;
    }
    cursor->stack[depth - 1].slot++;
    return descend(cursor, depth - 1, NULL);
}

int lmdb_checked_cursor_seek(struct lmdb_checked_cursor *cursor, struct bytes key)
{
    if (cursor->table.depth == 0) {
        return ERR_ABSENT;
    }
    cursor->walk = (struct walk){.contents = cursor->contents,
                                 .out = cursor->out,
                                 .page_bytes = cursor->page_bytes,
                                 .file_pages = cursor->contents.len / cursor->page_bytes};
    int error = enter(cursor, cursor->table.root, 0);
    error = error != 0 ? error : find_slot(cursor, 0, key);
    error = error != 0 ? error : descend(cursor, 0, &key);
    return error != 0 ? error : skip_leaf_end(cursor);
}

int lmdb_checked_cursor_next(struct lmdb_checked_cursor *cursor)
{
    cursor->stack[cursor->table.depth - 1].slot++;
    return skip_leaf_end(cursor);
}

/* Checks the overflow pages of a large value, and points n->data at it. */
static int long_value(struct lmdb_checked_cursor *cursor, struct node *n)
{
    struct walk *w = &cursor->walk;
    uint64_t first = u64(n->data.data), pages = (HEAD - 1 + (uint64_t)n->data_len) / w->page_bytes + 1;
    if (first < 2 || first >= w->file_pages || pages > w->file_pages - first) {
        return walk_refuse(w, LMDB_CHECK_CUT, n->data.data, "page %llu is beyond the end of the file",
                           (unsigned long long)first);
    }
    if (!may_read(cursor, first, pages)) {
        return ERR_AGAIN;
    }
    const uint8_t *p = walk_page(w, first);
    if (u64(p) != first || u16(p + 10) != P_OVERFLOW || u32(p + 12) < pages) {
        return walk_refuse(w, LMDB_CHECK_PAGE, p, "overflow page %llu has page number %llu in its header, flags %#x",
                           (unsigned long long)first, (unsigned long long)u64(p), u16(p + 10));
    }
    n->data = bytes_of(p + HEAD, n->data_len);
    return 0;
}

int lmdb_checked_cursor_row(struct lmdb_checked_cursor *cursor, struct bytes *key, struct bytes *value)
{
    struct node n = {0};
    unsigned leaf = cursor->table.depth - 1;
    int error = node_at(cursor, leaf, cursor->stack[leaf].slot, &n);
    if (error == 0 && (n.flags & N_BIG)) {
        error = long_value(cursor, &n);
    }
    *key = n.key;
    *value = n.data;
    return error;
}
