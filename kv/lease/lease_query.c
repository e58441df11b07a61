/* Runs long lease queries in steps, while the table changes between steps. Leases are in a list, and the table
 * advances a cursor whose lease is removed (lease_query_passes). Keys come from a struct lease_key_walk. */
#include "kv/lease/lease_query.h"

#include "base/budget.h"
#include "base/check.h"
#include "base/containers/sort.h"
#include "kv/lease/lease_impl.h"
#include <stdlib.h>

enum stage { STAGE_COPY, STAGE_SORT, STAGE_DONE };

#define FREE_BLOCKS 32

struct lease_query {
    struct list node;          /* in the table's queries */
    struct lease_table *table; /* NULL once the table is freed */
    bool keys;                 /* it lists the keys of one lease; otherwise all leases */
    enum stage stage;
    struct list *cursor;        /* listing leases: the next one */
    uint64_t last;              /* leases with a higher sequence number are skipped */
    struct lease_key_walk walk; /* listing keys */
    void *items;                /* struct lease_entry or struct bytes */
    size_t count, capacity;
    struct sort sort;
    struct arena arena; /* the keys' bytes */
};

static size_t item_size(const struct lease_query *q)
{
    return q->keys ? sizeof(struct bytes) : sizeof(struct lease_entry);
}

static struct lease_query *query_new(struct lease_table *t)
{
    struct lease_query *q = mem_zalloc(sizeof *q);
    q->table = t;
    q->last = t->granted;
    list_init(&q->walk.node);
    list_push_back(&t->queries, &q->node);
    return q;
}

struct lease_query *lease_query_leases(struct lease_table *t)
{
    struct lease_query *q = query_new(t);
    q->cursor = t->all.next;
    return q;
}

struct lease_query *lease_query_keys(struct lease_table *t, int64_t id)
{
    struct lease_query *q = query_new(t);
    q->keys = true;
    lease_key_walk_begin(t, &q->walk, id);
    return q;
}

/* --- called by the table ------------------------------------------------------------------------------------------ */

bool lease_table_asked(const struct lease_table *t)
{
    return !list_empty(&t->queries);
}

void lease_query_passes(struct lease_table *t, const struct lease *l)
{
    list_each(node, &t->queries)
    {
        struct lease_query *q = container_of(node, struct lease_query, node);
        if (q->cursor == &l->all) {
            q->cursor = l->all.next;
        }
    }
}

void lease_query_lose(struct lease_table *t)
{
    struct list *node;
    while ((node = list_pop_front(&t->queries)) != NULL) {
        struct lease_query *q = container_of(node, struct lease_query, node);
        lease_key_walk_end(&q->walk);
        q->table = NULL;
    }
}

/* --- stages ------------------------------------------------------------------------------------------------------- */

static void *item_new(struct lease_query *q)
{
    if (q->count == q->capacity) {
        q->capacity = q->capacity == 0 ? 64 : q->capacity * 2;
        q->items = mem_realloc(q->items, q->capacity * item_size(q));
    }
    return (uint8_t *)q->items + q->count++ * item_size(q);
}

static bool copy_leases(struct lease_query *q, size_t *budget)
{
    for (; q->cursor != &q->table->all && *budget > 0; --*budget) {
        struct lease *l = container_of(q->cursor, struct lease, all);
        if (l->granted > q->last) {
            return true;
        }
        *(struct lease_entry *)item_new(q) =
            (struct lease_entry){.id = l->id, .expiry_ms = lease_clock(q->table, l)->expiry_ms};
        q->cursor = q->cursor->next;
    }
    return q->cursor == &q->table->all;
}

static bool copy_keys(struct lease_query *q, size_t *budget)
{
    const struct lease *l = lease_find(q->table, q->walk.id);
    if (l == NULL || l->granted > q->last || l->revocation != NULL) {
        q->count = 0;
        return true;
    }
    while (q->walk.left > 0 && *budget > 0) {
        const struct lease_key *k = lease_key_walk_next(&q->walk, l);
        --*budget;
        if (k != NULL) {
            *(struct bytes *)item_new(q) = arena_copy(&q->arena, bytes_of(k->key, k->len));
            budget_spend(budget, k->len / 256);
        }
    }
    return q->walk.left == 0;
}

static int compare_entries(const void *a, const void *b)
{
    const struct lease_entry *ea = a, *eb = b;
    if (ea->expiry_ms != eb->expiry_ms) {
        return ea->expiry_ms < eb->expiry_ms ? -1 : 1;
    }
    return (ea->id > eb->id) - (ea->id < eb->id);
}

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void end_copy(struct lease_query *q)
{
    lease_key_walk_end(&q->walk);
    if (q->keys && q->count > LEASE_SORTED_KEYS) {
        q->stage = STAGE_DONE;
        return;
    }
    sort_begin(&q->sort, q->items, q->count, item_size(q), q->keys ? compare_keys : compare_entries);
    q->items = NULL;
    q->stage = STAGE_SORT;
}

bool lease_query_step(struct lease_query *q, size_t budget)
{
    CHECK(q->table != NULL, "query on a lease table that was freed");
    if (q->stage == STAGE_COPY && (q->keys ? copy_keys(q, &budget) : copy_leases(q, &budget))) {
        end_copy(q);
    }
    if (q->stage == STAGE_SORT && sort_step(&q->sort, &budget)) {
        q->items = sort_end(&q->sort);
        q->stage = STAGE_DONE;
    }
    return q->stage == STAGE_DONE;
}

bool lease_query_lost(const struct lease_query *q)
{
    return q->table == NULL;
}

/* --- results ------------------------------------------------------------------------------------------------------ */

const struct lease_entry *lease_query_entries(const struct lease_query *q, size_t *count)
{
    CHECK(q->stage == STAGE_DONE && !q->keys);
    *count = q->count;
    return q->items;
}

const struct bytes *lease_query_found_keys(const struct lease_query *q, size_t *count)
{
    CHECK(q->stage == STAGE_DONE && q->keys);
    *count = q->count;
    return q->items;
}

bool lease_query_free_some(struct lease_query *q)
{
    if (arena_free_some(&q->arena, FREE_BLOCKS)) {
        return false;
    }
    if (q->table != NULL) {
        list_remove(&q->node);
        lease_key_walk_end(&q->walk);
    }
    if (q->stage == STAGE_SORT) {
        q->items = sort_end(&q->sort);
    }
    free(q->items);
    free(q);
    return true;
}

void lease_query_free(struct lease_query *q)
{
    arena_free(&q->arena);
    lease_query_free_some(q);
}
