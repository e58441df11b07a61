/* Revokes a lease in steps. A lease may hold a million keys, which are all deleted in one revision in key order. To
 * keep event-loop iterations short, the keys are sorted in steps and then handed out and detached one by one. */
#include "base/check.h"
#include "kv/lease/lease_impl.h"
#include <stdlib.h>

static int compare(const void *a, const void *b)
{
    const struct lease_key *const *ka = a, *const *kb = b;
    return bytes_compare(bytes_of((*ka)->key, (*ka)->len), bytes_of((*kb)->key, (*kb)->len));
}

static void start_revocation(struct lease *l)
{
    l->revocation = mem_zalloc(sizeof *l->revocation);
    sort_begin(&l->revocation->sort, l->keys, l->key_count, sizeof l->keys[0], compare);
    l->keys = NULL; /* the sort owns the array until it ends */
}

static bool sort_some(struct lease *l, size_t *budget)
{
    if (!l->revocation->sorted && sort_step(&l->revocation->sort, budget)) {
        l->keys = sort_end(&l->revocation->sort);
        l->revocation->sorted = true;
    }
    return l->revocation->sorted;
}

/* Cancels a revocation. The lease keeps the keys that were not returned yet. */
static void abandon(struct lease *l)
{
    struct lease_revocation *r = l->revocation;
    free(r->handed);
    if (!r->sorted) {
        l->keys = sort_end(&r->sort);
    }
    l->key_count -= r->next;
    if (l->key_count > 0) {
        memmove(l->keys, l->keys + r->next, l->key_count * sizeof *l->keys);
    }
    free(r);
    l->revocation = NULL;
}

void lease_remove(struct lease_table *t, struct lease *l)
{
    lease_clock_forget(t, l);
    if (l->revocation != NULL) {
        abandon(l);
    }
    for (size_t i = 0; i < l->key_count; i++) {
        lease_key_free(t, l->keys[i]);
    }
    lease_query_passes(t, l);
    keymap_remove(&t->by_id, &l->by_id);
    list_remove(&l->all);
    lease_notify_waiters(l, ERR_LEASE_NOT_FOUND);
    free(l->keys);
    free(l);
}

enum lease_revoke lease_revoke_next(struct lease_table *t, int64_t id, size_t *budget, struct bytes *key)
{
    struct lease *l = lease_find(t, id);
    CHECK(l != NULL, "lease %lld does not exist", (long long)id);
    if (l->revocation == NULL) {
        start_revocation(l);
    }
    struct lease_revocation *r = l->revocation;
    bool sorted = sort_some(l, budget);
    free(r->handed);
    r->handed = NULL;
    if (sorted && r->next == l->key_count) {
        free(r);
        l->revocation = NULL;
        l->key_count = 0; /* all keys are already freed */
        lease_remove(t, l);
        t->stats.revoked++;
        return LEASE_END;
    }
    if (!sorted || *budget == 0) {
        return LEASE_MORE;
    }
    --*budget;
    r->handed = l->keys[r->next++];
    keymap_remove(&t->by_key, &r->handed->by_key);
    t->keys--;
    *key = bytes_of(r->handed->key, r->handed->len);
    return LEASE_KEY;
}
