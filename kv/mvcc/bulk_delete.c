/* Writes the tombstones of a bulk delete in the background. */
#include "kv/mvcc/bulk_delete.h"
#include "base/budget.h"
#include "base/check.h"
#include "base/failpoint.h"
#include "kv/kv_impl.h"
#include "kv/mvcc/op.h"

static struct index_range range_of(const Etcdserverpb__DeleteRangeRequest *request)
{
    return (struct index_range){pb_bytes(request->key), pb_bytes(request->range_end)};
}

bool bulk_delete_fits(const struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request)
{
    const struct index_range range = range_of(request);
    uint64_t least = kv->config.bulk_delete_keys == 0 ? BULK_DELETE_KEYS : kv->config.bulk_delete_keys;
    bool free = kv->bulk_delete.main == 0 && kv->batches.bulk_bytes == 0; /* one at a time: their memory is unbounded */
    return free && range.end.len > 0 && index_measure(kv->index, &range).keys >= least;
}

/* --- starting ----------------------------------------------------------------------------------------------------- */

static bool in_range(void *arg, struct bytes key)
{
    return index_range_has(arg, key);
}

static void start_bulk_delete(struct kv *kv, const struct index_range *range)
{
    struct bulk_delete *p = &kv->bulk_delete;
    CHECK(p->main == 0 && kv->applying && !kv_write_dirty(kv), "a bulk delete starts during another write");
    p->main = kv->revision + 1;
    p->sub = 0;
    p->keys = (int64_t)index_measure(kv->index, range).keys;
    p->start.len = p->end.len = 0;
    buffer_append(&p->start, range->key.data, range->key.len);
    buffer_append(&p->end, range->end.data, range->end.len);
    p->range = (struct index_range){buffer_bytes(&p->start), buffer_bytes(&p->end)};
    index_walk_range(&p->walk, kv->index, &p->range);
    index_range_delete(kv->index, &p->range, p->main);
    pending_reserve(&kv->pending, p->main, (uint64_t)p->keys);
    p->batch = batch_keep(kv, (size_t)p->keys);
    FAILPOINT(beforeWritebackBuf);
    kv->revision = p->main;
    FAILPOINT(afterWritebackBuf);
    kv->quotas.known = false;
    kv->counts.deletes++;
    if (kv->config.watch != NULL) {
        watch_publish_later(kv->config.watch, p->main, p->range.key, p->range.end);
    }
}

int bulk_delete_decide(struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request, size_t *budget)
{
    struct index_range range = range_of(request);
    if (!lease_unbind_some(kv->leases, &kv->bulk_delete.leases, in_range, &range, budget)) {
        return KV_MORE;
    }
    kv->bulk_delete.leases = (struct lease_unbinding){0};
    start_bulk_delete(kv, &range);
    return KV_DONE;
}

/* --- entries that must wait --------------------------------------------------------------------------------------- */

static bool puts_into(const struct kv *kv, const Etcdserverpb__PutRequest *put)
{
    return index_range_deleted(kv->index, pb_bytes(put->key));
}

/* Does the request's range overlap the bulk delete's, which always has a range end? */
static bool overlaps(const struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request)
{
    const struct index_range range = range_of(request), *deleted = &kv->bulk_delete.range;
    return index_range_has(deleted, range.key) || (range.end.len > 0 && index_range_has(&range, deleted->key));
}

static bool op_blocked(const struct kv *kv, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return puts_into(kv, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return overlaps(kv, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return true; /* nested txns are rare, so they always wait */
    default:
        return false;
    }
}

static bool ops_blocked(const struct kv *kv, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (op_blocked(kv, ops[i])) {
            return true;
        }
    }
    return false;
}

/* A lease revocation need not wait, because the keys in the range are already detached from their leases. */
bool bulk_delete_blocks(const struct kv *kv, const Etcdserverpb__InternalRaftRequest *request)
{
    if (kv->bulk_delete.main == 0 || request == NULL) {
        return false;
    }
    const Etcdserverpb__TxnRequest *txn = request->txn;
    return (request->put != NULL && puts_into(kv, request->put)) ||
           (request->delete_range != NULL && overlaps(kv, request->delete_range)) ||
           (txn != NULL &&
            (ops_blocked(kv, txn->success, txn->n_success) || ops_blocked(kv, txn->failure, txn->n_failure)));
}

/* --- writing the tombstones --------------------------------------------------------------------------------------- */

static void write_tombstone(struct kv *kv, struct index_key *key)
{
    struct bulk_delete *p = &kv->bulk_delete;
    struct revision revision = {p->main, p->sub++};
    const struct row *row = batch_add_kept(kv, p->batch, revision, index_key_bytes(key));
    struct index_change change = {.main = revision.main, .sub = (uint32_t)revision.sub, .len = row->len};
    pending_fill(&kv->pending, row);
    traffic_wrote(kv->config.traffic, row_key(row), row->len);
    index_put(kv->index, key, (struct bytes){0}, &change);
}

static void end(struct kv *kv)
{
    struct bulk_delete *p = &kv->bulk_delete;
    CHECK(p->sub == p->keys, "expected to delete %lld keys, deleted %lld", (long long)p->keys, (long long)p->sub);
    index_range_delete_end(kv->index);
    index_walk_end(&p->walk);
    p->main = 0;
    p->batch = NULL;
    if (kv->config.watch != NULL) {
        watch_source_ready(kv->config.watch);
    }
}

void bulk_delete_step(struct kv *kv, size_t *budget)
{
    struct bulk_delete *p = &kv->bulk_delete;
    while (p->main != 0 && *budget > 0) {
        struct index_key *key = index_walk_next(&p->walk);
        --*budget;
        if (key == NULL) {
            end(kv);
        } else if (index_change_live(&key->newest)) {
            write_tombstone(kv, key);
            budget_spend(budget, 1); /* extra cost of allocating a record and a history */
        }
    }
    index_walk_pause(&p->walk);
}

int kv_bulk_delete_step(struct kv *kv, size_t budget)
{
    bulk_delete_step(kv, &budget);
    return kv_bulk_deleting(kv) ? KV_MORE : KV_DONE;
}

bool kv_bulk_deleting(const struct kv *kv)
{
    return kv->bulk_delete.main != 0;
}

void bulk_delete_free(struct kv *kv)
{
    index_walk_end(&kv->bulk_delete.walk);
    buffer_free(&kv->bulk_delete.start);
    buffer_free(&kv->bulk_delete.end);
}
