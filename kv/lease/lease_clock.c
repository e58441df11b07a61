/* Lease expiry on the leader. A lease without an expiry time (LEASE_FOREVER) never expires, so unfinished work can
 * only make a lease last longer. */
#include "base/canary.h"
#include "base/check.h"
#include "kv/lease/lease_impl.h"
#include <stdlib.h>

void lease_set_expiry(struct lease_table *t, struct lease *l, uint64_t expiry_ms)
{
    struct lease_clock *clock = lease_clock(t, l);
    clock->expiry_ms = expiry_ms;
    heap_update(&t->expiries, &clock->expires, expiry_ms);
}

void lease_schedule_checkpoint(struct lease_table *t, struct lease *l, uint64_t now_ms)
{
    uint64_t interval_ms = t->config.checkpoint_interval_ms;
    if (interval_ms == 0) {
        return;
    }
    if ((uint64_t)lease_run_s(l) > interval_ms / 1000) {
        heap_update(&t->checkpoints, &lease_clock(t, l)->checkpoint, now_ms + interval_ms);
    } else {
        heap_remove(&t->checkpoints, &lease_clock(t, l)->checkpoint);
    }
}

void lease_clock_forget(struct lease_table *t, struct lease *l)
{
    struct lease_clock *clock = lease_clock(t, l);
    heap_remove(&t->expiries, &clock->expires);
    heap_remove(&t->checkpoints, &clock->checkpoint);
    if (t->cursor == &l->all) {
        t->cursor = l->all.next;
    }
}

void lease_notify_waiters(struct lease *l, int error)
{
    struct list *node;
    while ((node = list_pop_front(&l->waiters)) != NULL) {
        struct lease_waiter *w = container_of(node, struct lease_waiter, node);
        list_remove(&w->all);
        w->done(w, error);
    }
}

/* --- promotion ---------------------------------------------------------------------------------------------------- */

void lease_promote(struct lease_table *t, uint64_t now_ms, uint64_t extend_ms)
{
    if (t->primary) {
        lease_demote(t);
    }
    t->primary = true;
    t->promote_base_ms = now_ms + extend_ms;
    if (CANARY(LEASES_NOT_EXTENDED)) {
        t->promote_base_ms = now_ms > 3000 ? now_ms - 3000 : 0;
    }
    t->cursor = t->all.next;
}

bool lease_promote_step(struct lease_table *t, size_t budget)
{
    for (; t->cursor != NULL && t->cursor != &t->all && budget > 0; budget--) {
        struct lease *l = container_of(t->cursor, struct lease, all);
        t->cursor = t->cursor->next;
        if (lease_clock(t, l)->expiry_ms == LEASE_FOREVER) { /* otherwise it was granted or renewed since */
            lease_set_expiry(t, l, t->promote_base_ms + (uint64_t)lease_run_s(l) * 1000);
            lease_schedule_checkpoint(t, l, t->promote_base_ms);
        }
    }
    if (t->cursor == &t->all) {
        t->cursor = NULL;
    }
    return t->cursor != NULL;
}

void lease_demote(struct lease_table *t)
{
    if (!t->primary) {
        return;
    }
    t->primary = false;
    t->cursor = NULL;
    t->epoch++;
    t->expiries.count = t->checkpoints.count = 0;
    struct list *node;
    while ((node = list_pop_front(&t->waiters)) != NULL) {
        struct lease_waiter *w = container_of(node, struct lease_waiter, all);
        list_remove(&w->node);
        w->done(w, ERR_NOT_PRIMARY);
    }
}

bool lease_is_primary(const struct lease_table *t)
{
    return t->primary;
}

/* --- keepalive ---------------------------------------------------------------------------------------------------- */

int lease_renew(struct lease_table *t, int64_t id, uint64_t now_ms, int64_t *ttl_s, bool *clear_checkpoint)
{
    if (clear_checkpoint != NULL) {
        *clear_checkpoint = false;
    }
    if (!t->primary) {
        return ERR_NOT_PRIMARY;
    }
    struct lease *l = lease_find(t, id);
    if (l == NULL) {
        return ERR_LEASE_NOT_FOUND;
    }
    struct lease_clock *clock = lease_clock(t, l);
    if (l->revocation != NULL || clock->expiry_ms < now_ms) {
        return ERR_AGAIN;
    }
    /* A checkpoint must be cleared first, or the next leader would shorten the renewed lease to it. That includes one
     * in flight, which would be applied after this renewal, and one left from when checkpoints were enabled. */
    if (clear_checkpoint != NULL && (l->remaining_ttl_s > 0 || clock->checkpoint_out)) {
        *clear_checkpoint = true;
        clock->clears_out++;
        return ERR_AGAIN;
    }
    lease_set_expiry(t, l, now_ms + (uint64_t)l->ttl_s * 1000);
    t->stats.renewed++;
    *ttl_s = l->ttl_s;
    return 0;
}

void lease_extend(struct lease_table *t, int64_t id, uint64_t now_ms)
{
    struct lease *l = t->primary ? lease_find(t, id) : NULL;
    if (l == NULL || l->revocation != NULL) {
        return;
    }
    uint64_t expiry_ms = lease_clock(t, l)->expiry_ms, extended_ms = now_ms + (uint64_t)l->ttl_s * 1000;
    if (expiry_ms >= now_ms && expiry_ms < extended_ms) {
        lease_set_expiry(t, l, extended_ms);
    }
}

int lease_wait(struct lease_table *t, int64_t id, struct lease_waiter *waiter)
{
    lease_waiter_init(waiter);
    if (!t->primary) {
        return ERR_NOT_PRIMARY;
    }
    struct lease *l = lease_find(t, id);
    if (l == NULL) {
        return ERR_LEASE_NOT_FOUND;
    }
    list_push_back(&l->waiters, &waiter->node);
    list_push_back(&t->waiters, &waiter->all);
    return 0;
}

void lease_unwait(struct lease_waiter *waiter)
{
    list_remove(&waiter->node);
    list_remove(&waiter->all);
}

/* --- deadlines ---------------------------------------------------------------------------------------------------- */

size_t lease_expired(struct lease_table *t, uint64_t now_ms, int64_t *ids, size_t max)
{
    size_t n = 0;
    struct heap_node *node;
    while (n < max && (node = heap_min(&t->expiries)) != NULL && node->key < now_ms) {
        const struct lease *l = container_of(node, struct lease, clock.expires);
        CHECK(t->primary && l->clock.epoch == t->epoch && l->clock.expiry_ms < now_ms, "lease %lld expires too early",
              (long long)l->id);
        if (node->key == l->clock.expiry_ms) {
            t->stats.expired++;
        }
        ids[n++] = l->id;
        heap_update(&t->expiries, node, now_ms + t->config.retry_ms);
    }
    return n;
}

size_t lease_checkpoints(struct lease_table *t, uint64_t now_ms, struct lease_checkpoint_due *out, size_t max)
{
    size_t n = 0;
    struct heap_node *node;
    while (n < max && (node = heap_min(&t->checkpoints)) != NULL && node->key <= now_ms) {
        struct lease *l = container_of(node, struct lease, clock.checkpoint);
        struct lease_clock *clock = &l->clock; /* it is in the heap, so its epoch is current */
        heap_update(&t->checkpoints, node, now_ms + t->config.checkpoint_interval_ms);
        if (clock->expiry_ms <= now_ms || clock->expiry_ms == LEASE_FOREVER) {
            continue;
        }
        int64_t remaining_s = (int64_t)((clock->expiry_ms - now_ms + 999) / 1000);
        if (remaining_s < l->ttl_s && clock->clears_out == 0) { /* otherwise it was just renewed, or is about to be */
            out[n++] = (struct lease_checkpoint_due){.id = l->id, .remaining_ttl_s = remaining_s};
            clock->checkpoint_out = true;
        }
    }
    return n;
}

uint64_t lease_deadline(const struct lease_table *t)
{
    if (t->cursor != NULL) {
        return 0;
    }
    const struct heap_node *expiry = heap_min(&t->expiries), *checkpoint = heap_min(&t->checkpoints);
    uint64_t deadline = expiry == NULL ? LEASE_FOREVER : expiry->key + 1;
    return checkpoint != NULL && checkpoint->key < deadline ? checkpoint->key : deadline;
}
