/* Decides which reads are left out of a response, and records them. */
#include "kv/mvcc/deferred.h"
#include "kv/mvcc/range.h"

bool deferred_fits(struct kv_deferred *deferred, uint64_t bytes)
{
    if (deferred_is_enabled(deferred) && deferred->built_bytes + bytes > deferred->above_bytes) {
        return false;
    }
    deferred->built_bytes += (size_t)bytes;
    return true;
}

bool deferred_range_fits(struct kv_deferred *deferred, struct kv_range *range, size_t *budget)
{
    if (!deferred_is_enabled(deferred)) {
        range_allow_waiting(range);
        return true;
    }
    size_t allowed = KV_BUDGET - deferred->spent_budget, left = allowed;
    int progress = range_resolve(range, &left);
    deferred->spent_budget += allowed - left;
    budget_spend(budget, allowed - left);
    return progress == KV_DONE && deferred_fits(deferred, range->kvs_bytes);
}

void deferred_add(struct kv *kv, struct kv_deferred *deferred, struct arena *arena, struct deferred_read read)
{
    struct deferred_read *added = arena_alloc(arena, sizeof *added);
    *added = read;
    *(deferred->first == NULL ? &deferred->first : &deferred->last->next) = added;
    deferred->last = added;
    deferred->kv = kv;
}

void deferred_add_previous(struct kv *kv, struct kv_deferred *deferred, struct arena *arena,
                           const ProtobufCMessage *response, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    Etcdserverpb__RangeRequest *request = arena_alloc(arena, sizeof *request);
    etcdserverpb__range_request__init(request);
    request->key = key;
    request->range_end = end;
    const struct deferred_read read = {
        .response = response, .request = request, .revision = kv->revision, .own_changes = kv->write.sub};
    deferred_add(kv, deferred, arena, read);
}
