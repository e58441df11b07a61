/* The leases in a keys-only response. The index has none, and the lease table has only the current ones. Keys can
 * change while the response is sent, so a range remembers the leases with which it measured the response. */
#include "kv/mvcc/range_impl.h"

#include "base/containers/array.h"
#include <stdlib.h>

bool range_lease_is_current(const struct kv_range *range, const struct range_item *item)
{
    const struct kv *kv = range->kv;
    const struct index_key *key = item->key;
    bool same_lease = revision_compare(item->revision, index_change_revision(&key->newest)) == 0 ||
                      (!key->lease_changed && range->revision >= kv->loaded_revision);
    if (!same_lease || !key->leased) {
        return same_lease;
    }
    /* A bulk delete detaches its keys in steps, before they get their tombstones. */
    return index_change_live(&key->newest) && kv->bulk_delete.leases.lease == NULL &&
           !index_range_deleted(kv->index, index_key_bytes(key));
}

void range_leases_add(struct range_leases *leases, int64_t lease)
{
    if (lease != (leases->count == 0 ? 0 : leases->runs[leases->count - 1].lease)) {
        ARRAY_MAKE_ROOM(leases->runs, leases->count, leases->capacity, 4);
        leases->runs[leases->count++] = (struct range_lease_run){leases->keys, lease};
    }
    leases->keys++;
}

int64_t range_leases_at(const struct range_leases *leases, size_t position)
{
    size_t low = 0, high = leases->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (leases->runs[middle].first <= position) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low == 0 ? 0 : leases->runs[low - 1].lease;
}

void range_leases_free(struct range_leases *leases)
{
    free(leases->runs);
}
