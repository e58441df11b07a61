/* The replicated state of leases, and simple lookups. See lease_query.c for long queries, lease_clock.c for expiry,
 * lease_keys.c for attached keys, lease_revoke.c for revocation and lease_row.c for backend records. */
#include "kv/lease/lease.h"

#include "base/check.h"
#include "kv/lease/lease_impl.h"
#include <stdlib.h>

struct lease_table *lease_table_new(const struct lease_config *config)
{
    struct lease_table *t = mem_zalloc(sizeof *t);
    t->config = *config;
    if (t->config.min_ttl_s <= 0) {
        t->config.min_ttl_s = 2;
    }
    if (t->config.retry_ms == 0) {
        t->config.retry_ms = 7000;
    }
    keymap_init(&t->by_id, config->hash_seed);
    keymap_init(&t->by_key, config->hash_seed);
    list_init(&t->all);
    list_init(&t->queries);
    list_init(&t->key_walks);
    list_init(&t->waiters);
    t->epoch = 1;
    return t;
}

void lease_table_free(struct lease_table *t)
{
    if (t == NULL) {
        return;
    }
    lease_query_lose(t);
    list_each(node, &t->all)
    {
        lease_remove(t, container_of(node, struct lease, all));
    }
    keymap_free(&t->by_id);
    keymap_free(&t->by_key);
    heap_free(&t->expiries);
    heap_free(&t->checkpoints);
    free(t);
}

bool lease_exists(const struct lease_table *t, int64_t id)
{
    return lease_find(t, id) != NULL;
}

size_t lease_count(const struct lease_table *t)
{
    return t->by_id.count;
}

static struct lease *add(struct lease_table *t, int64_t id, int64_t ttl_s)
{
    struct lease *l = mem_zalloc(sizeof *l);
    l->id = id;
    l->ttl_s = ttl_s < t->config.min_ttl_s ? t->config.min_ttl_s : ttl_s;
    list_init(&l->waiters);
    put_be64(l->id_bytes, (uint64_t)id);
    keymap_insert(&t->by_id, &l->by_id, bytes_of(l->id_bytes, sizeof l->id_bytes));
    l->granted = ++t->granted;
    list_push_back(&t->all, &l->all);
    return l;
}

int lease_grant(struct lease_table *t, int64_t id, int64_t ttl_s, uint64_t now_ms, int64_t *granted_ttl_s)
{
    if (id == 0) {
        return ERR_LEASE_NOT_FOUND;
    }
    if (ttl_s > LEASE_TTL_MAX_S) {
        return ERR_LEASE_TTL_TOO_LARGE;
    }
    if (lease_exists(t, id)) {
        return ERR_LEASE_EXIST;
    }
    struct lease *l = add(t, id, ttl_s);
    t->stats.granted++;
    if (t->primary) {
        lease_set_expiry(t, l, now_ms + (uint64_t)l->ttl_s * 1000);
        lease_schedule_checkpoint(t, l, now_ms);
    }
    if (granted_ttl_s != NULL) {
        *granted_ttl_s = l->ttl_s;
    }
    return 0;
}

int lease_checkpoint(struct lease_table *t, int64_t id, int64_t remaining_ttl_s, uint64_t now_ms)
{
    struct lease *l = lease_find(t, id);
    if (l == NULL) {
        return ERR_LEASE_NOT_FOUND;
    }
    struct lease_clock *clock = lease_clock(t, l);
    l->remaining_ttl_s = remaining_ttl_s < LEASE_TTL_MAX_S ? remaining_ttl_s : LEASE_TTL_MAX_S;
    clock->checkpoint_out = false;
    clock->clears_out -= remaining_ttl_s == 0 && clock->clears_out > 0;
    if (t->primary) {
        lease_schedule_checkpoint(t, l, now_ms);
    }
    return 0;
}

int lease_load(struct lease_table *t, struct bytes row_key, struct bytes row_value)
{
    int64_t id, ttl_s, remaining_ttl_s;
    int error = lease_row_decode(row_key, row_value, &id, &ttl_s, &remaining_ttl_s);
    if (error != 0) {
        return error;
    }
    if (lease_exists(t, id)) {
        return ERR_LEASE_EXIST;
    }
    add(t, id, ttl_s)->remaining_ttl_s = remaining_ttl_s;
    return 0;
}

/* --- queries ------------------------------------------------------------------------------------------------------ */

static int64_t seconds_left(const struct lease_table *t, struct lease *l, uint64_t now_ms)
{
    if (!t->primary) {
        return l->ttl_s;
    }
    /* If lease_promote_step has not reached this lease yet, compute the expiry that it will set. */
    uint64_t expiry = lease_clock(t, l)->expiry_ms;
    if (expiry == LEASE_FOREVER) {
        expiry = t->promote_base_ms + (uint64_t)lease_run_s(l) * 1000;
    }
    if (expiry >= now_ms) {
        return (int64_t)((expiry - now_ms) / 1000);
    }
    return -(int64_t)((now_ms - expiry) / 1000);
}

int lease_info(const struct lease_table *t, int64_t id, uint64_t now_ms, struct lease_info *out)
{
    struct lease *l = lease_find(t, id);
    if (l == NULL) {
        return ERR_LEASE_NOT_FOUND;
    }
    *out = (struct lease_info){
        .id = id,
        .granted_ttl_s = l->ttl_s,
        .ttl_s = seconds_left(t, l, now_ms),
        .expiry_ms = lease_clock(t, l)->expiry_ms,
        .keys = l->key_count,
    };
    return 0;
}

struct lease_stats lease_stats(const struct lease_table *t)
{
    struct lease_stats stats = t->stats;
    stats.leases = lease_count(t);
    stats.keys = t->keys;
    return stats;
}
