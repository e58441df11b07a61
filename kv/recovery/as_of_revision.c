/* Filters a snapshot's records down to those of an earlier revision. */
#include "kv/recovery/as_of_revision.h"

#include "base/check.h"
#include "kv/lease/lease.h"
#include "kv/lease/lease_row.h"
#include "kv/mvcc/row.h"
#include <stdlib.h>

struct ids {
    int64_t *items;
    size_t count, capacity;
};

struct kv_as_of {
    int64_t revision, last;
    struct ids named, there; /* the leases that kept keys refer to, and those that exist */
};

struct kv_as_of *kv_as_of_new(int64_t revision)
{
    struct kv_as_of *cut = mem_zalloc(sizeof *cut);
    cut->revision = revision;
    return cut;
}

void kv_as_of_free(struct kv_as_of *cut)
{
    if (cut != NULL) {
        free(cut->named.items);
        free(cut->there.items);
        free(cut);
    }
}

/* --- ids ---------------------------------------------------------------------------------------------------------- */

static int compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* Sorts the ids and removes duplicates. */
static void put_in_order(struct ids *ids)
{
    size_t kept = 0;
    if (ids->count > 1) {
        qsort(ids->items, ids->count, sizeof ids->items[0], compare);
    }
    for (size_t i = 0; i < ids->count; i++) {
        if (kept == 0 || ids->items[kept - 1] != ids->items[i]) {
            ids->items[kept++] = ids->items[i];
        }
    }
    ids->count = kept;
}

/* Removes duplicates before it grows the array, because many keys share a few leases. */
static void add(struct ids *ids, int64_t id)
{
    if (ids->count == ids->capacity) {
        put_in_order(ids);
        if (ids->count * 2 >= ids->capacity) {
            ids->capacity = ids->capacity * 2 + 64;
            ids->items = mem_realloc(ids->items, ids->capacity * sizeof ids->items[0]);
        }
    }
    ids->items[ids->count++] = id;
}

/* --- records ------------------------------------------------------------------------------------------------------ */

static bool keeps_change(struct kv_as_of *cut, struct bytes key, struct bytes value)
{
    struct revision revision;
    struct row_fields fields;
    bool tombstone;
    if (row_revision_get(key, &revision, &tombstone) != 0) {
        return true; /* an invalid key: keep it, so that validation rejects the snapshot */
    }
    cut->last = revision.main > cut->last ? revision.main : cut->last;
    if (revision.main > cut->revision) {
        return false;
    }
    if (!tombstone && row_decode(value, &fields) == 0 && fields.lease != 0) {
        add(&cut->named, fields.lease);
    }
    return true;
}

bool kv_as_of_keeps(struct kv_as_of *cut, enum backend_table table, struct bytes key, struct bytes value)
{
    int64_t id, ttl_s, remaining_ttl_s;
    if (table == BACKEND_KEY) {
        return keeps_change(cut, key, value);
    }
    if (table == BACKEND_LEASE && lease_row_decode(key, value, &id, &ttl_s, &remaining_ttl_s) == 0) {
        add(&cut->there, id);
    }
    return true;
}

int64_t kv_as_of_last(const struct kv_as_of *cut)
{
    return cut->last;
}

int kv_as_of_leases(struct kv_as_of *cut, int (*give)(void *arg, const struct backend_op *row), void *arg)
{
    int error = 0;
    put_in_order(&cut->named);
    put_in_order(&cut->there);
    for (size_t i = 0, there = 0; i < cut->named.count && error == 0; i++) {
        int64_t id = cut->named.items[i];
        while (there < cut->there.count && cut->there.items[there] < id) {
            there++;
        }
        if (there == cut->there.count || cut->there.items[there] != id) {
            struct lease_row row;
            lease_row_make(id, KV_AS_OF_TTL_S, 0, &row);
            const struct backend_op op = {.kind = BACKEND_PUT,
                                          .table = BACKEND_LEASE,
                                          .key = bytes_of(row.key, sizeof row.key),
                                          .value = bytes_of(row.value, row.value_len)};
            error = give(arg, &op);
        }
    }
    return error;
}
