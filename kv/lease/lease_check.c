/* Invariants of the lease table that hold between calls. */
#include "base/check.h"
#include "kv/lease/lease_impl.h"

/* Each key points back to its lease and slot. That does not hold during a revocation, which sorts the array. */
static size_t check_keys(const struct lease *l)
{
    if (l->revocation != NULL) {
        return l->key_count - l->revocation->next;
    }
    CHECK(l->key_count <= l->key_capacity);
    for (size_t i = 0; i < l->key_count; i++) {
        CHECK(l->keys[i]->lease == l && l->keys[i]->slot == i, "a key of lease %lld is misplaced", (long long)l->id);
    }
    return l->key_count;
}

static void check_all(const struct lease_table *t)
{
    size_t leases = 0, keys = 0;
    uint64_t granted = 0;
    list_each(node, &t->all)
    {
        const struct lease *l = container_of(node, struct lease, all);
        CHECK(l->granted > granted && l->granted <= t->granted, "leases are listed in the order they were granted in");
        const struct lease_clock *clock = &l->clock;
        CHECK(!t->primary || clock->epoch != t->epoch || clock->expires.slot != 0 || clock->expiry_ms == LEASE_FOREVER,
              "lease %lld would never expire", (long long)l->id);
        granted = l->granted;
        keys += check_keys(l);
        leases++;
    }
    CHECK(leases == t->by_id.count && keys == t->keys, "%zu leases with %zu keys, %zu and %zu were counted", leases,
          keys, t->by_id.count, t->keys);
}

void lease_check(const struct lease_table *t, bool whole)
{
    CHECK(t->keys == t->by_key.count);
    CHECK(t->expiries.count <= t->by_id.count && t->checkpoints.count <= t->by_id.count);
    CHECK(t->primary || t->cursor == NULL, "a member that is not the leader tracks lease expiry");
    if (whole) {
        heap_check(&t->expiries);
        heap_check(&t->checkpoints);
        check_all(t);
    }
}
