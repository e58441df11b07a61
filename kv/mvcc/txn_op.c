/* Put and delete range, alone or inside a txn. */
#include "kv/mvcc/op.h"
#include "kv/mvcc/txn.h"

#define PREV_BYTES (64u << 10)

/* --- put ---------------------------------------------------------------------------------------------------------- */

int txn_check_put(const struct kv *kv, const Etcdserverpb__PutRequest *request)
{
    if (request->lease != 0 && !lease_exists(kv->leases, request->lease)) {
        return ERR_LEASE_NOT_FOUND;
    }
    if (request->ignore_value || request->ignore_lease) {
        const struct index_key *key = index_find(kv->index, pb_bytes(request->key));
        if (key == NULL || !index_change_live(&key->newest)) {
            return ERR_KEY_NOT_FOUND;
        }
    }
    return 0;
}

/* Returns KV_COLD, and changes nothing, if the old record is not in memory and `may_wait` is false. */
static int put_over_old(struct kv *kv, struct index_key *key, const Etcdserverpb__PutRequest *request, bool prev,
                        bool may_wait, struct arena *arena, Etcdserverpb__PutResponse *response)
{
    struct row_reader rows = {0};
    struct row_fields old;
    struct bytes row;
    struct revision revision = index_change_revision(&key->newest);
    int error = may_wait ? row_reader_get(kv, &rows, revision, &row) : row_reader_try(kv, &rows, revision, &row);
    error = error != 0 ? error : row_decode(row, &old);
    if (error == 0) {
        struct bytes value = request->ignore_value ? old.value : pb_bytes(request->value);
        int64_t lease = request->ignore_lease ? old.lease : request->lease;
        if (prev) {
            response->prev_kv = range_message(&old, arena);
        }
        kv_write_put(kv, key, pb_bytes(request->key), value, lease);
    }
    row_reader_end(&rows);
    return error;
}

int txn_put(struct kv *kv, const Etcdserverpb__PutRequest *request, struct kv_deferred *deferred, struct arena *arena,
            Etcdserverpb__PutResponse *response)
{
    int error = 0;
    kv->counts.puts++;
    kv->counts.put_bytes += request->key.len + request->value.len;
    struct index_key *key = index_find_for_put(kv->index, pb_bytes(request->key));
    bool live = key != NULL && index_change_live(&key->newest);
    bool prev = live && request->prev_kv && deferred != NULL;
    if (prev && !deferred_fits(deferred, key->newest.len)) {
        deferred_add_previous(kv, deferred, arena, &response->base, request->key, (ProtobufCBinaryData){0});
        prev = false;
    }
    bool keeps_old = live && (request->ignore_value || request->ignore_lease);
    if (prev || keeps_old) {
        error = put_over_old(kv, key, request, prev, keeps_old || !deferred_is_enabled(deferred), arena, response);
    }
    if (error == KV_COLD) {
        deferred_add_previous(kv, deferred, arena, &response->base, request->key, (ProtobufCBinaryData){0});
        error = 0;
        prev = false;
    }
    if (!prev && !keeps_old) {
        kv_write_put(kv, key, pb_bytes(request->key), pb_bytes(request->value), request->lease);
    }
    response->header = kv_header(arena, kv->write.main);
    return error;
}

/* --- delete ------------------------------------------------------------------------------------------------------- */

void txn_delete_begin(struct txn_delete *del, struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request,
                      struct kv_deferred *deferred, struct arena *arena, Etcdserverpb__DeleteRangeResponse *response)
{
    kv->counts.deletes++;
    *del = (struct txn_delete){.request = request, .response = response, .deferred = deferred};
    del->prev = request->prev_kv && deferred != NULL;
    del->range = (struct index_range){pb_bytes(request->key), pb_bytes(request->range_end)};
    index_walk_range(&del->walk, kv->index, &del->range);
    if (del->prev && !deferred_fits(deferred, index_measure(kv->index, &del->range).bytes)) {
        deferred_add_previous(kv, deferred, arena, &response->base, request->key, request->range_end);
        del->prev = false;
    }
}

/* Leaves all previous key-value pairs to a deferred read, including those of the keys that are already deleted. */
static void defer_prev(struct txn_delete *del, struct kv *kv, struct arena *arena)
{
    deferred_add_previous(kv, del->deferred, arena, &del->response->base, del->request->key, del->request->range_end);
    del->deferred->last->own_changes -= del->response->deleted;
    del->response->n_prev_kvs = 0;
    del->prev = false;
}

static int add_prev(struct txn_delete *del, struct kv *kv, struct row_reader *rows, const struct index_key *key,
                    struct arena *arena)
{
    Etcdserverpb__DeleteRangeResponse *response = del->response;
    struct row_fields fields;
    struct bytes row;
    struct revision revision = index_change_revision(&key->newest);
    int result = deferred_is_enabled(del->deferred) ? row_reader_try(kv, rows, revision, &row)
                                                    : row_reader_get(kv, rows, revision, &row);
    if (result == KV_COLD) {
        defer_prev(del, kv, arena);
        return 0;
    }
    if (result != 0 || row_decode(row, &fields) != 0) {
        return ERR_CORRUPT_DATA;
    }
    if (response->n_prev_kvs == del->capacity) {
        del->capacity = del->capacity == 0 ? 8 : del->capacity * 2;
        Mvccpb__KeyValue **grown = arena_alloc(arena, del->capacity * sizeof grown[0]);
        if (response->n_prev_kvs > 0) {
            memcpy(grown, response->prev_kvs, response->n_prev_kvs * sizeof grown[0]);
        }
        response->prev_kvs = grown;
    }
    response->prev_kvs[response->n_prev_kvs++] = range_message(&fields, arena);
    return 0;
}

static int delete_some(struct txn_delete *del, struct kv *kv, struct row_reader *rows, struct arena *arena,
                       size_t *budget)
{
    while (*budget > 0 && rows->bytes < PREV_BYTES) {
        struct index_key *key = index_walk_next(&del->walk);
        if (key == NULL) {
            return KV_DONE;
        }
        if (del->prev) {
            kv_spend_row(budget, key->newest.len);
        } else {
            budget_spend(budget, 1);
        }
        if (!index_change_live(&key->newest)) {
            continue;
        }
        if (del->prev && add_prev(del, kv, rows, key, arena) != 0) {
            return ERR_CORRUPT_DATA;
        }
        kv_write_delete(kv, key, false);
        del->response->deleted++;
    }
    return KV_MORE;
}

int txn_delete_step(struct txn_delete *del, struct kv *kv, struct arena *arena, size_t *budget)
{
    struct row_reader rows = {0};
    int progress = delete_some(del, kv, &rows, arena, budget);
    row_reader_end(&rows);
    if (progress == KV_DONE) {
        del->response->header = kv_header(arena, kv_write_revision(kv));
    }
    return progress;
}
