/* Repacking. Compaction deletes records all over table `key`, but LMDB merges two leaves only when one is less than a
 * quarter full. So a backend that loses three quarters of its records can keep all of its leaves.
 *
 * One slice reads leaves from the cursor on, and looks for runs of adjacent leaves that are less than half full on
 * average, and would fit into fewer pages. It copies the records of each run, except those of its first leaf. One
 * transaction then deletes these records and puts them again, after those of the first leaf. The emptied leaves become
 * free pages. Records move with their stored checksums, so corruption stays detectable. A leaf with an overflow value is
 * skipped, because moving that record would rewrite its overflow pages.
 *
 * A commit does the same for the leaves that it deletes from, so that they reach the disk only once. The slices find
 * what is left: at the borders of commits, and in the files of earlier releases. */
#include "base/check.h"
#include "base/containers/array.h"
#include "base/error.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <stdlib.h>

enum {
    LEAVES_A_SLICE = 4096, /* the most that a slice reads: 16 MiB of pages, a few milliseconds */
    /* A slice is more reluctant than a commit, whose leaves are written anyway. */
    SPARSE_IN_COMMIT = 50,
    SPARSE_IN_SLICE = 42,
    PAGE_HEAD = 16,
    NODE_HEAD = 8,
    SLOT = 2,
};

/* A record to move. Its bytes are in slice.rows. */
struct moved {
    size_t at;
    uint16_t key_len;
    uint32_t value_len;
    bool later; /* it is put in the second pass: see plan_order */
};

/* A run of adjacent leaves that are less than half full on average. */
struct run {
    size_t leaves;
    size_t used;         /* bytes of all its leaves' nodes and slots */
    size_t first_bytes;  /* offset of the first leaf's records in slice.rows */
    size_t first_moved;  /* their index in slice.moved */
    size_t second_moved; /* the same for the second leaf */
};

struct repack_slice {
    struct lmdb *l;
    size_t budget;
    size_t sparse_percent; /* a leaf that is half full or more joins a run only if the average stays below this */
    struct buffer rows;
    struct moved *moved;
    size_t count, capacity;
    struct run run;
    /* the leaf being read */
    size_t page;
    size_t leaf_used;
    size_t leaf_bytes, leaf_moved; /* where its records begin in `rows` and in `moved` */
    bool leaf_big;
    size_t leaves;
};

static size_t capacity_of(const struct lmdb *l)
{
    return l->page_bytes - PAGE_HEAD;
}

static void remember_row(struct repack_slice *s, MDB_val k, MDB_val v)
{
    ARRAY_MAKE_ROOM(s->moved, s->count, s->capacity, 256);
    s->moved[s->count++] =
        (struct moved){.at = s->rows.len, .key_len = (uint16_t)k.mv_size, .value_len = (uint32_t)v.mv_size};
    buffer_append(&s->rows, k.mv_data, k.mv_size);
    buffer_append(&s->rows, v.mv_data, v.mv_size);
}

/* Discards the collected records from this position on. */
static void forget_rows(struct repack_slice *s, size_t moved, size_t bytes)
{
    s->count = moved;
    s->rows.len = bytes;
}

static size_t node_bytes(size_t key_len, size_t value_len)
{
    return ((NODE_HEAD + key_len + value_len + 1) & ~(size_t)1) + SLOT;
}

static size_t bytes_of_row(const struct repack_slice *s, size_t i)
{
    return node_bytes(s->moved[i].key_len, s->moved[i].value_len);
}

/* Returns how many leaves the run's records will take.
 *
 * When a put overflows a leaf, LMDB moves that leaf's last record to the new leaf too. Where only two records fit into
 * a leaf, each leaf would keep one. So the record that fills a leaf is put later, into the space that the split leaves. */
static size_t plan_order(struct repack_slice *s)
{
    const size_t capacity = capacity_of(s->l);
    size_t leaves = 1, used = 0;
    for (size_t i = s->run.first_moved; i < s->count; i++) {
        const size_t own = bytes_of_row(s, i);
        if (used + own > capacity) {
            leaves++;
            used = bytes_of_row(s, i - 1) + own;
            continue;
        }
        if (i >= s->run.second_moved && i + 2 < s->count) {
            const size_t with_next = used + bytes_of_row(s, i + 1);
            s->moved[i].later =
                with_next <= capacity && with_next + own > capacity && with_next + bytes_of_row(s, i + 2) > capacity;
        }
        leaves += s->moved[i].later;
        used = s->moved[i].later ? 0 : used + own;
    }
    return leaves;
}

/* Ends the run. If merging it saves a page, keeps the records of all but its first leaf for moving. */
static void run_end(struct repack_slice *s)
{
    struct run *r = &s->run;
    if (r->leaves >= 2 && r->used <= (r->leaves - 1) * capacity_of(s->l) / 10 * 9 && plan_order(s) < r->leaves) {
        CHECK(r->first_moved <= r->second_moved && r->second_moved <= s->count, "a run of leaves has lost records");
        size_t tail = s->count - r->second_moved;
        memmove(s->moved + r->first_moved, s->moved + r->second_moved, tail * sizeof *s->moved);
        s->count = r->first_moved + tail; /* the first leaf's bytes stay in the buffer, unused */
    } else if (r->leaves > 0) {
        forget_rows(s, r->first_moved, r->first_bytes);
    }
    *r = (struct run){0};
}

/* Adds the leaf that was just read to the run, or ends the run if the leaf is too full. */
static void leaf_end(struct repack_slice *s)
{
    if (s->page == 0) {
        return;
    }
    struct run *r = &s->run;
    const size_t capacity = capacity_of(s->l);
    s->leaves++;
    const bool keeps_run_sparse = s->leaf_used < capacity / 4 * 3 &&
                                  r->used + s->leaf_used < (r->leaves + 1) * capacity * s->sparse_percent / 100;
    if (s->leaf_big || (s->leaf_used >= capacity / 2 && !keeps_run_sparse)) {
        forget_rows(s, s->leaf_moved, s->leaf_bytes);
        run_end(s);
        return;
    }
    if (r->leaves == 0) {
        *r = (struct run){.first_bytes = s->leaf_bytes, .first_moved = s->leaf_moved};
    } else if (r->leaves == 1) {
        r->second_moved = s->leaf_moved;
    }
    r->leaves++;
    r->used += s->leaf_used;
}

static void leaf_begin(struct repack_slice *s, size_t page)
{
    s->page = page;
    s->leaf_used = 0;
    s->leaf_big = false;
    s->leaf_bytes = s->rows.len;
    s->leaf_moved = s->count;
}

static void leaf_row(struct repack_slice *s, MDB_val k, MDB_val v)
{
    s->leaf_big = s->leaf_big || lmdb_page_at(s->l, v.mv_data) != s->page;
    s->leaf_used += node_bytes(k.mv_size, v.mv_size);
    if (!s->leaf_big) {
        remember_row(s, k, v);
    }
}

static int put_rows(struct repack_slice *s, MDB_txn *txn, bool later)
{
    int rc = 0;
    for (size_t i = 0; i < s->count && rc == 0; i++) {
        const struct moved *row = &s->moved[i];
        if (row->later == later) {
            MDB_val k = {.mv_size = row->key_len, .mv_data = s->rows.data + row->at};
            MDB_val v = {.mv_size = row->value_len, .mv_data = s->rows.data + row->at + k.mv_size};
            rc = mdb_put(txn, s->l->tables[BACKEND_KEY], &k, &v, MDB_NOOVERWRITE);
        }
    }
    return rc;
}

static int move_rows(struct repack_slice *s, MDB_txn *txn)
{
    int rc = 0;
    for (size_t i = 0; i < s->count && rc == 0; i++) {
        MDB_val k = {.mv_size = s->moved[i].key_len, .mv_data = s->rows.data + s->moved[i].at};
        rc = mdb_del(txn, s->l->tables[BACKEND_KEY], &k, NULL);
    }
    if (rc == 0) {
        rc = put_rows(s, txn, false);
    }
    return rc != 0 ? rc : put_rows(s, txn, true);
}

static void slice_free(struct repack_slice *s)
{
    buffer_free(&s->rows);
    free(s->moved);
}

/* --- with a commit's deletes -------------------------------------------------------------------------------------- */

/* The batch's next delete of a revision, from `op` on, or NULL. */
static const struct backend_op *next_delete(const struct backend_batch *batch, const struct backend_op *op)
{
    for (; op < batch->ops + batch->count; op++) {
        if (op->kind == BACKEND_DELETE && op->table == BACKEND_KEY) {
            return op;
        }
    }
    return NULL;
}

/* Puts the cursor on the first record of the leaf in which `key` is, or would be. */
static int seek_leaf(const struct lmdb *l, MDB_cursor *c, struct bytes key, MDB_val *k, MDB_val *v)
{
    MDB_val first = lmdb_val(key);
    int rc = mdb_cursor_get(c, &first, v, MDB_SET_RANGE);
    if (rc != 0) {
        return rc;
    }
    const size_t page = lmdb_page_at(l, first.mv_data);
    while ((rc = mdb_cursor_get(c, k, v, MDB_PREV)) == 0 && lmdb_page_at(l, k->mv_data) == page) {
        first = *k;
    }
    *k = first;
    return rc != 0 && rc != MDB_NOTFOUND ? rc : mdb_cursor_get(c, k, v, MDB_SET_RANGE);
}

/* Reads the leaves from that of the delete *op on, as they will be after the deletes, until one has none. Advances *op. */
static int read_thinned_leaves(struct repack_slice *s, MDB_cursor *c, const struct backend_batch *batch,
                               const struct backend_op **op)
{
    MDB_val k, v;
    int rc = seek_leaf(s->l, c, (*op)->key, &k, &v);
    for (bool has_delete = true; rc == 0 && has_delete;) {
        has_delete = false;
        leaf_begin(s, lmdb_page_at(s->l, k.mv_data));
        for (; rc == 0 && lmdb_page_at(s->l, k.mv_data) == s->page; rc = mdb_cursor_get(c, &k, &v, MDB_NEXT)) {
            int order = 1;
            while (*op != NULL && (order = bytes_compare((*op)->key, bytes_of(k.mv_data, k.mv_size))) <= 0) {
                *op = next_delete(batch, *op + 1);
                has_delete = true;
                if (order == 0) {
                    break;
                }
            }
            if (order != 0) {
                leaf_row(s, k, v);
            }
        }
        if (has_delete && s->leaf_used > 0) { /* LMDB frees an empty leaf itself */
            leaf_end(s);
        } else {
            forget_rows(s, s->leaf_moved, s->leaf_bytes);
        }
    }
    run_end(s);
    return rc;
}

/* Whether the batch changes none of the records to move. That holds for a compaction's deletes beside new revisions. */
static bool leaves_rows_alone(const struct repack_slice *s, const struct backend_batch *batch)
{
    const struct moved *last = &s->moved[s->count - 1];
    struct bytes deleted = {0};
    for (const struct backend_op *op = batch->ops; op < batch->ops + batch->count; op++) {
        if (op->table != BACKEND_KEY) {
            continue;
        }
        const bool is_put = op->kind == BACKEND_PUT;
        if (bytes_compare(op->key, is_put ? bytes_of(s->rows.data + last->at, last->key_len) : deleted) <= 0) {
            return false;
        }
        deleted = is_put ? deleted : op->key;
    }
    return true;
}

static int plan_moves_with(struct repack_slice *s, MDB_txn *txn, const struct backend_batch *batch)
{
    const struct backend_op *op = next_delete(batch, batch->ops);
    MDB_cursor *c;
    if (op == NULL) {
        return 0;
    }
    int rc = mdb_cursor_open(txn, s->l->tables[BACKEND_KEY], &c);
    if (rc != 0) {
        return rc;
    }
    while (rc == 0 && op != NULL) {
        rc = read_thinned_leaves(s, c, batch, &op);
    }
    mdb_cursor_close(c);
    if (s->count > 0 && !leaves_rows_alone(s, batch)) {
        s->count = 0;
    }
    return rc == MDB_NOTFOUND ? 0 : rc;
}

int lmdb_repack_with(struct lmdb *l, MDB_txn *txn, const struct backend_batch *batch, int (*apply)(void *arg),
                     void *arg)
{
    struct repack_slice s = {.l = l, .sparse_percent = SPARSE_IN_COMMIT};
    int rc = batch->count == 0 ? 0 : plan_moves_with(&s, txn, batch);
    if (rc == 0) {
        rc = apply(arg);
    }
    if (rc == 0) {
        rc = move_rows(&s, txn);
    }
    slice_free(&s);
    return rc;
}

/* --- in slices ---------------------------------------------------------------------------------------------------- */

/* Reads leaves until the budget is reached. *next becomes the first unread key, or empty at the table's end. */
static int find_sparse_leaves(struct repack_slice *s, MDB_cursor *c, struct buffer *next)
{
    MDB_val k = {.mv_size = next->len, .mv_data = next->data}, v;
    int rc = mdb_cursor_get(c, &k, &v, next->len == 0 ? MDB_FIRST : MDB_SET_RANGE);
    for (; rc == 0; rc = mdb_cursor_get(c, &k, &v, MDB_NEXT)) {
        size_t page = lmdb_page_at(s->l, k.mv_data);
        if (page != s->page) {
            leaf_end(s);
            if (s->rows.len >= s->budget || s->leaves >= LEAVES_A_SLICE) {
                next->len = 0;
                buffer_append(next, k.mv_data, k.mv_size);
                break;
            }
            leaf_begin(s, page);
        }
        leaf_row(s, k, v);
    }
    if (rc == MDB_NOTFOUND) {
        leaf_end(s);
        next->len = 0;
        rc = 0;
    }
    run_end(s);
    return rc;
}

static int plan_moves(struct repack_slice *s, struct buffer *next)
{
    struct backend_read *r;
    MDB_cursor *c;
    int error = backend_read_begin(&s->l->base, &r);
    if (error != 0) {
        return error;
    }
    int rc = mdb_cursor_open(((struct lmdb_read *)r)->txn, s->l->tables[BACKEND_KEY], &c);
    if (rc == 0) {
        rc = find_sparse_leaves(s, c, next);
        mdb_cursor_close(c);
    }
    backend_read_end(r);
    return rc == 0 ? 0 : lmdb_fail(s->l, rc, "repack");
}

static int rewrite(struct repack_slice *s)
{
    MDB_txn *txn;
    int error = lmdb_txn_begin(s->l, &txn, "repack");
    if (error != 0) {
        return error;
    }
    int rc = move_rows(s, txn);
    if (rc != 0) {
        mdb_txn_abort(txn);
        return lmdb_commit_failed(s->l, rc, "repack");
    }
    return lmdb_txn_finish(s->l, txn, s->l->record_bytes);
}

int lmdb_repack(struct backend *b, size_t budget_bytes, struct buffer *cursor)
{
    struct repack_slice s = {.l = (struct lmdb *)b, .budget = budget_bytes, .sparse_percent = SPARSE_IN_SLICE};
    CHECK(!s.l->read_only);
    if (s.l->failed) {
        return ERR_IO;
    }
    CHECK(backend_lmdb_is_checked(b), "cannot repack a database that has not been verified");
    struct buffer next = {0};
    buffer_append(&next, cursor->data, cursor->len);
    struct lmdb_guard *before = lmdb_guard_enter(s.l->guard);
    int error = plan_moves(&s, &next);
    if (error == 0 && s.count > 0) {
        error = rewrite(&s);
    }
    lmdb_guard_leave(before);
    if (error == 0) {
        cursor->len = 0;
        buffer_append(cursor, next.data, next.len);
    }
    buffer_free(&next);
    slice_free(&s);
    return error;
}
