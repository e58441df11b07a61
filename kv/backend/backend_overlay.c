/* Merges uncommitted changes into the reads of a backend view. */
#include "kv/backend/backend_overlay.h"

#include "base/arena.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "base/error.h"
#include "kv/backend/backend_impl.h"
#include <stdlib.h>

struct change {
    struct bytes key, value;
    size_t order; /* the later of two changes to a record wins */
    bool deleted;
};

/* The changes to one table. In a view they are sorted by key, with one change per record. */
struct changes {
    struct change *items;
    size_t count, capacity;
};

struct backend_overlay {
    struct changes tables[BACKEND_TABLES];
    struct arena arena;
};

/* --- building ----------------------------------------------------------------------------------------------------- */

struct backend_overlay *backend_overlay_new(void)
{
    return mem_zalloc(sizeof(struct backend_overlay));
}

static void add(struct backend_overlay *overlay, const struct backend_op *op)
{
    struct changes *changes = &overlay->tables[op->table];
    ARRAY_MAKE_ROOM(changes->items, changes->count, changes->capacity, 16);
    changes->items[changes->count] = (struct change){.key = arena_copy(&overlay->arena, op->key),
                                                     .value = arena_copy(&overlay->arena, op->value),
                                                     .order = changes->count,
                                                     .deleted = op->kind == BACKEND_DELETE};
    changes->count++;
}

static void add_meta(struct backend_overlay *overlay, const char *name, uint64_t number)
{
    uint8_t value[8];
    put_be64(value, number);
    add(overlay, &(struct backend_op){BACKEND_PUT, BACKEND_META, bytes_str(name), bytes_of(value, sizeof value)});
}

void backend_overlay_add(struct backend_overlay *overlay, const struct backend_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        add(overlay, &batch->ops[i]);
    }
    if (batch->index != 0) {
        add_meta(overlay, BACKEND_CONSISTENT_INDEX, batch->index);
    }
    if (batch->index != 0 && batch->term != 0) {
        add_meta(overlay, BACKEND_TERM, batch->term);
    }
}

void backend_overlay_free(struct backend_overlay *overlay)
{
    if (overlay == NULL) {
        return;
    }
    for (size_t i = 0; i < BACKEND_TABLES; i++) {
        free(overlay->tables[i].items);
    }
    arena_free(&overlay->arena);
    free(overlay);
}

static int compare_changes(const void *left, const void *right)
{
    const struct change *a = left, *b = right;
    int order = bytes_compare(a->key, b->key);
    return order != 0 ? order : (a->order > b->order) - (a->order < b->order);
}

static void keep_last_of_each_row(struct changes *changes)
{
    if (changes->count == 0) {
        return;
    }
    qsort(changes->items, changes->count, sizeof *changes->items, compare_changes);
    size_t last = 0;
    for (size_t i = 1; i < changes->count; i++) {
        last += !bytes_equal(changes->items[last].key, changes->items[i].key);
        changes->items[last] = changes->items[i];
    }
    changes->count = last + 1;
}

void backend_view_overlay(struct backend_read *view, struct backend_overlay *overlay)
{
    CHECK(view->view && view->overlay == NULL);
    for (size_t i = 0; i < BACKEND_TABLES; i++) {
        keep_last_of_each_row(&overlay->tables[i]);
    }
    view->overlay = overlay;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* The position of the first change at or after the key. */
static size_t seek(const struct changes *changes, struct bytes key)
{
    size_t low = 0, high = changes->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(changes->items[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

int backend_overlay_get(struct backend_read *r, backend_getter *get, enum backend_table table, struct bytes key,
                        struct bytes *value)
{
    const struct changes *changes = &r->overlay->tables[table];
    size_t at = seek(changes, key);
    if (at == changes->count || !bytes_equal(changes->items[at].key, key)) {
        return get(r, table, key, value);
    }
    *value = changes->items[at].value;
    return changes->items[at].deleted ? ERR_ABSENT : 0;
}

struct merge {
    const struct changes *changes;
    size_t next;
    backend_visit *visit;
    void *arg;
    bool more; /* the visitor wants more records */
};

static void visit_next_change(struct merge *m)
{
    const struct change *change = &m->changes->items[m->next++];
    m->more = change->deleted || m->visit(m->arg, change->key, change->value);
}

static bool visit_stored(void *arg, struct bytes key, struct bytes value)
{
    struct merge *m = arg;
    bool replaced = false;
    while (m->more && m->next < m->changes->count && bytes_compare(m->changes->items[m->next].key, key) <= 0) {
        replaced = bytes_equal(m->changes->items[m->next].key, key);
        visit_next_change(m);
    }
    if (m->more && !replaced) {
        m->more = m->visit(m->arg, key, value);
    }
    return m->more;
}

int backend_overlay_scan(struct backend_read *r, backend_scanner *scan, enum backend_table table, struct bytes from,
                         backend_visit *visit, void *arg)
{
    const struct changes *changes = &r->overlay->tables[table];
    struct merge m = {.changes = changes, .next = seek(changes, from), .visit = visit, .arg = arg, .more = true};
    int error = scan(r, table, from, visit_stored, &m);
    while (error == 0 && m.more && m.next < changes->count) {
        visit_next_change(&m);
    }
    return error;
}

uint64_t backend_overlay_count(struct backend_read *r, backend_getter *get, enum backend_table table, uint64_t stored)
{
    const struct changes *changes = &r->overlay->tables[table];
    uint64_t count = stored;
    for (size_t i = 0; i < changes->count; i++) {
        struct bytes value;
        count += !changes->items[i].deleted;
        count -= get(r, table, changes->items[i].key, &value) != ERR_ABSENT;
    }
    return count;
}
