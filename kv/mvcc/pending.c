/* The queue of records that are applied but not yet committed to the backend. */
#include "kv/mvcc/pending.h"
#include "base/check.h"

#include <stdlib.h>

#define RING_KEPT ((size_t)1 << 18)

/* Grows the ring until `more` additional records fit. */
static void reserve_capacity(struct pending *p, uint64_t more)
{
    uint64_t count = p->end - p->first + more;
    if (p->rows != NULL && count <= p->mask + 1) {
        return;
    }
    size_t capacity = p->rows == NULL ? 1024 : (p->mask + 1) * 2;
    while (capacity < count) {
        capacity *= 2;
    }
    const struct row **rows = mem_alloc(capacity * sizeof rows[0]);
    for (uint64_t at = p->first; at < p->end; at++) {
        rows[at & (capacity - 1)] = p->rows[at & p->mask];
    }
    free(p->rows);
    p->rows = rows;
    p->mask = capacity - 1;
}

static void starts_grow(struct pending *p)
{
    size_t capacity = p->starts == NULL ? 1024 : (p->starts_mask + 1) * 2;
    uint64_t *starts = mem_alloc(capacity * sizeof starts[0]);
    for (uint64_t i = 0; i < p->main_count; i++) {
        uint64_t at = p->starts_first + i;
        starts[at & (capacity - 1)] = p->starts[at & p->starts_mask];
    }
    free(p->starts);
    p->starts = starts;
    p->starts_mask = capacity - 1;
}

static uint64_t start_of(const struct pending *p, int64_t main)
{
    uint64_t i = (uint64_t)(main - p->first_main);
    return i >= p->main_count ? p->end : p->starts[(p->starts_first + i) & p->starts_mask];
}

/* Starts the next main revision at the ring's current end. */
static void main_begin(struct pending *p, int64_t main)
{
    if (p->main_count == 0) {
        p->first_main = main;
    }
    CHECK(main == p->first_main + (int64_t)p->main_count, "revision %lld is out of order", (long long)main);
    if (p->starts == NULL || p->main_count > p->starts_mask) {
        starts_grow(p);
    }
    p->starts[(p->starts_first + p->main_count) & p->starts_mask] = p->end;
    p->main_count++;
}

void pending_add(struct pending *p, const struct row *row)
{
    int64_t main = row->revision.main;
    reserve_capacity(p, 1);
    if (p->main_count == 0 || main == p->first_main + (int64_t)p->main_count) {
        CHECK(row->revision.sub == 0, "first row of a revision has sub %lld", (long long)row->revision.sub);
        main_begin(p, main);
    } else {
        CHECK(main == p->first_main + (int64_t)p->main_count - 1 &&
                  start_of(p, main) + (uint64_t)row->revision.sub == p->end,
              "row out of order");
    }
    p->rows[p->end++ & p->mask] = row;
}

void pending_reserve(struct pending *p, int64_t main, uint64_t count)
{
    reserve_capacity(p, count);
    main_begin(p, main);
    p->end += count;
}

void pending_fill(struct pending *p, const struct row *row)
{
    uint64_t at = start_of(p, row->revision.main) + (uint64_t)row->revision.sub;
    CHECK(at < start_of(p, row->revision.main + 1), "no place was reserved for a row");
    p->rows[at & p->mask] = row;
}

const struct row *pending_find(const struct pending *p, struct revision revision)
{
    if (p->main_count == 0 || revision.main < p->first_main) {
        return NULL;
    }
    uint64_t at = start_of(p, revision.main) + (uint64_t)revision.sub;
    return at < start_of(p, revision.main + 1) ? pending_row(p, at) : NULL;
}

uint64_t pending_seek(const struct pending *p, struct revision revision)
{
    if (p->main_count == 0 || revision.main < p->first_main) {
        return p->first;
    }
    uint64_t at = start_of(p, revision.main) + (uint64_t)revision.sub;
    uint64_t next = start_of(p, revision.main + 1);
    return at < next ? at : next;
}

void pending_drop(struct pending *p, int64_t main)
{
    if (p->main_count == 0 || main < p->first_main) {
        return;
    }
    uint64_t mains = (uint64_t)(main - p->first_main) + 1;
    mains = mains < p->main_count ? mains : p->main_count;
    p->first = start_of(p, p->first_main + (int64_t)mains);
    p->starts_first += mains;
    p->first_main += (int64_t)mains;
    p->main_count -= mains;
    if (p->first == p->end && p->mask >= RING_KEPT) { /* only a bulk delete makes it this large */
        free(p->old);
        p->old = p->rows;
        p->old_count = p->mask + 1;
        p->rows = NULL;
        p->mask = 0;
    }
}

bool pending_tidy(struct pending *p)
{
    if (p->old == NULL) {
        return false;
    }
    p->old_count -= RING_KEPT / 2; /* 1 MiB */
    if (p->old_count > 0) {
        p->old = mem_realloc(p->old, p->old_count * sizeof p->old[0]);
        return true;
    }
    free(p->old);
    p->old = NULL;
    return false;
}

void pending_free(struct pending *p)
{
    free(p->old);
    free(p->rows);
    free(p->starts);
    *p = (struct pending){0};
}
