#include "tests/support/kv_fixture.h"
#include "base/check.h"
#include "base/pb/pb.h"

#include <stdlib.h>

void kv_fixture_open(struct kv_fixture *bed, const struct kv_config *config)
{
    char *reason = NULL;
    *bed = (struct kv_fixture){.term = 2};
    if (config != NULL) {
        bed->config = *config;
    }
    bed->backend = backend_open_memory();
    int error = kv_open(&bed->config, bed->backend, &bed->kv, &reason);
    CHECK(error == 0, "open: %s", reason);
}

void kv_fixture_forget(struct kv_fixture *bed)
{
    arena_reset(&bed->arena);
}

void kv_fixture_close(struct kv_fixture *bed)
{
    kv_close(bed->kv);
    backend_close(bed->backend);
    arena_free(&bed->arena);
    for (size_t i = 0; i < bed->log_count; i++) {
        free((void *)bed->log[i].data.data);
    }
    free(bed->log);
}

static size_t step_budget(const struct kv_fixture *bed)
{
    return bed->budget == 0 ? KV_BUDGET : bed->budget;
}

void kv_fixture_commit(struct kv_fixture *bed)
{
    struct backend_batch batch;
    while (kv_bulk_delete_step(bed->kv, step_budget(bed)) == KV_MORE) {
    }
    while (kv_batch_close(bed->kv, &batch)) {
        CHECK(backend_commit(bed->backend, &batch) == 0);
        kv_batch_done(bed->kv, 0);
    }
}

void kv_fixture_crash(struct kv_fixture *bed, size_t lost)
{
    char *reason = NULL;
    size_t commits = backend_memory_commits(bed->backend);
    kv_close(bed->kv);
    bed->backend = backend_memory_crash(bed->backend, lost > commits ? 0 : commits - lost);
    int error = kv_open(&bed->config, bed->backend, &bed->kv, &reason);
    CHECK(error == 0, "open: %s", reason);
    bed->index = kv_applied_index(bed->kv);
}

static void log_entry(struct kv_fixture *bed, enum kv_entry_type type, struct bytes data)
{
    if (bed->log_count == bed->log_capacity) {
        bed->log_capacity = bed->log_capacity == 0 ? 64 : bed->log_capacity * 2;
        bed->log = mem_realloc(bed->log, bed->log_capacity * sizeof bed->log[0]);
    }
    uint8_t *copy = mem_alloc(data.len + 1);
    memcpy(copy, data.len == 0 ? copy : data.data, data.len);
    bed->log[bed->log_count++] = (struct kv_fixture_logged){type, bed->term, bytes_of(copy, data.len)};
}

static void apply(struct kv_fixture *bed, enum kv_entry_type type, struct bytes data, bool wanted)
{
    bed->index++;
    bed->apply = (struct kv_apply){
        .index = bed->index,
        .term = bed->term,
        .type = type,
        .data = data,
        .arena = &bed->arena,
        .wanted = wanted,
        .deferred.above_bytes = bed->defer_above_bytes,
        .wall_s = bed->wall_s,
        .late = bed->late,
    };
    kv_apply_begin(bed->kv, &bed->apply);
    int progress;
    while ((progress = kv_apply_step(bed->kv, &bed->apply, step_budget(bed))) == KV_MORE) {
    }
    CHECK(progress == KV_DONE);
    kv_check(bed->kv, bed->index < 100 || bed->index % 32 == 0);
}

void kv_fixture_replay(struct kv_fixture *bed)
{
    while (bed->index < bed->log_count) {
        const struct kv_fixture_logged *entry = &bed->log[bed->index];
        bed->term = entry->term;
        apply(bed, entry->type, entry->data, false);
    }
}

ProtobufCMessage *kv_fixture_entry(struct kv_fixture *bed, enum kv_entry_type type, struct bytes data, int *error)
{
    if (bed->index == bed->log_count) {
        log_entry(bed, type, data);
    }
    apply(bed, type, data, true);
    *error = bed->apply.error;
    return kv_fixture_complete(bed, bed->apply.response, &bed->apply.deferred);
}

ProtobufCMessage *kv_fixture_apply(struct kv_fixture *bed, Etcdserverpb__InternalRaftRequest *request, int *error)
{
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    header.id = bed->index + 1000;
    if (bed->who.name != NULL) {
        header.username = (char *)(uintptr_t)bed->who.name;
        header.auth_revision = bed->who.revision;
    }
    request->header = &header;
    struct bytes data = pb_pack(&request->base, &bed->arena);
    return kv_fixture_entry(bed, KV_ENTRY_NORMAL, data, error);
}

ProtobufCBinaryData kv_fixture_bytes(const char *text)
{
    return (ProtobufCBinaryData){.len = strlen(text), .data = (uint8_t *)text};
}

Etcdserverpb__PutResponse *kv_fixture_put(struct kv_fixture *bed, const char *key, const char *value, int64_t lease)
{
    int error;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    put.key = kv_fixture_bytes(key);
    put.value = kv_fixture_bytes(value);
    put.lease = lease;
    request.put = &put;
    ProtobufCMessage *answer = kv_fixture_apply(bed, &request, &error);
    CHECK(error == 0, "put %s: %s", key, error_text(error));
    return (Etcdserverpb__PutResponse *)answer;
}

int64_t kv_fixture_delete(struct kv_fixture *bed, const char *key, ProtobufCBinaryData end)
{
    int error;
    Etcdserverpb__DeleteRangeRequest del = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    del.key = kv_fixture_bytes(key);
    del.range_end = end;
    request.delete_range = &del;
    ProtobufCMessage *answer = kv_fixture_apply(bed, &request, &error);
    CHECK(error == 0, "delete %s: %s", key, error_text(error));
    return ((Etcdserverpb__DeleteRangeResponse *)answer)->deleted;
}

Etcdserverpb__TxnResponse *kv_fixture_txn(struct kv_fixture *bed, Etcdserverpb__TxnRequest *txn, int *error)
{
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    request.txn = txn;
    return (Etcdserverpb__TxnResponse *)kv_fixture_apply(bed, &request, error);
}

int kv_fixture_compact(struct kv_fixture *bed, int64_t revision)
{
    int error;
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    compaction.revision = revision;
    request.compaction = &compaction;
    kv_fixture_apply(bed, &request, &error);
    return error;
}

/* compaction: of the one that is due for it. */
static int run_hash(struct kv_fixture *bed, bool compaction, int64_t revision, struct kv_hash_result *result)
{
    struct backend_read *view;
    kv_fixture_commit(bed);
    CHECK(backend_view_open(bed->backend, &view) == 0);
    struct kv_hash *hash = compaction ? kv_compact_hash(bed->kv, view) : kv_hash_new(KV_HASH_KV, revision, view);
    int progress;
    while ((progress = kv_hash_step(hash, 7)) == KV_MORE) {
    }
    *result = kv_hash_result(hash);
    kv_hash_free(hash);
    backend_view_close(view);
    return progress;
}

int kv_fixture_hashkv(struct kv_fixture *bed, int64_t revision, struct kv_hash_result *result)
{
    int error = kv_hash_cached(bed->kv, revision, result);
    return error != ERR_ABSENT ? error : run_hash(bed, false, revision, result);
}

void kv_fixture_compact_run(struct kv_fixture *bed)
{
    enum kv_compact_state state;
    while ((state = kv_compact_state(bed->kv)) != KV_COMPACT_IDLE && state != KV_COMPACT_WAIT) {
        if (state == KV_COMPACT_HASH) {
            struct kv_hash_result result;
            CHECK(run_hash(bed, true, 0, &result) == 0);
            kv_compact_hashed(bed->kv, true, result.hash);
        } else {
            kv_compact_step(bed->kv, step_budget(bed));
        }
    }
    kv_fixture_commit(bed);
}

Etcdserverpb__RangeRequest *kv_fixture_range_request(struct kv_fixture *bed, const char *key, ProtobufCBinaryData end)
{
    Etcdserverpb__RangeRequest *request = arena_alloc(&bed->arena, sizeof *request);
    etcdserverpb__range_request__init(request);
    request->key = kv_fixture_bytes(key);
    request->range_end = end;
    return request;
}

static void fetch_rows(struct kv_range *range)
{
    struct kv_fetch *fetch = kv_range_fetch(range);
    kv_fetch_run(fetch);
    kv_fetch_end(fetch);
}

int kv_fixture_resolve(struct kv_range *range, size_t budget)
{
    int progress = kv_range_resolve(range, budget);
    if (progress != KV_COLD) {
        return progress;
    }
    fetch_rows(range);
    return KV_MORE;
}

int kv_fixture_read(struct kv_range *range, uint8_t *out, size_t cap, size_t *n)
{
    int progress = kv_range_read(range, out, cap, n);
    if (progress != KV_COLD) {
        return progress;
    }
    fetch_rows(range);
    return KV_MORE;
}

struct bytes kv_fixture_encode(struct kv_fixture *bed, struct kv_response *response)
{
    struct buffer out = {0};
    size_t cap = 7 * step_budget(bed), n;
    for (int progress = KV_UNRESOLVED; progress != KV_DONE; out.len += n) {
        if (progress == KV_UNRESOLVED) {
            do {
                if (progress == KV_COLD) {
                    fetch_rows(kv_response_range(response));
                }
                progress = kv_response_resolve(response, step_budget(bed));
            } while (progress == KV_MORE || progress == KV_COLD);
        } else if (progress == KV_COLD) {
            fetch_rows(kv_response_range(response));
        }
        CHECK(progress >= 0, "%s", error_name(progress));
        progress = kv_response_read(response, buffer_reserve(&out, cap), cap, &n);
    }
    CHECK(out.len == kv_response_bytes(response), "expected %llu bytes, got %zu",
          (unsigned long long)kv_response_bytes(response), out.len);
    kv_response_end(response);
    struct bytes encoded = arena_copy(&bed->arena, buffer_bytes(&out));
    buffer_free(&out);
    return encoded;
}

ProtobufCMessage *kv_fixture_complete(struct kv_fixture *bed, ProtobufCMessage *response,
                                      const struct kv_deferred *deferred)
{
    if (deferred->first == NULL) {
        return response;
    }
    struct bytes encoded = kv_fixture_encode(bed, kv_response_start(response, deferred));
    ProtobufCMessage *complete = pb_unpack(response->descriptor, encoded, &bed->arena, NULL);
    CHECK(complete != NULL && bytes_equal(pb_pack(complete, &bed->arena), encoded), "the encoding is not canonical");
    return complete;
}

static void read_all(struct kv_range *range, struct buffer *out, size_t cap)
{
    int progress = KV_MORE;
    while (progress == KV_MORE) {
        size_t n;
        uint8_t *dest = buffer_reserve(out, cap);
        progress = kv_fixture_read(range, dest, cap, &n);
        out->len += n;
    }
    CHECK(progress == KV_DONE);
}

Etcdserverpb__RangeResponse *kv_fixture_range(struct kv_fixture *bed, const Etcdserverpb__RangeRequest *request,
                                              int *error)
{
    struct kv_range range = {0};
    struct buffer bytes = {0};
    *error = kv_range_start(bed->kv, request, &range);
    if (*error != 0) {
        return NULL;
    }
    while (kv_fixture_resolve(&range, step_budget(bed)) == KV_MORE) {
    }
    read_all(&range, &bytes, step_budget(bed));
    CHECK(bytes.len == range.kvs_bytes, "%zu bytes came, %llu were told", bytes.len,
          (unsigned long long)range.kvs_bytes);
    struct pb_fault fault;
    Etcdserverpb__RangeResponse *response = (Etcdserverpb__RangeResponse *)pb_unpack(
        &etcdserverpb__range_response__descriptor, buffer_bytes(&bytes), &bed->arena, &fault);
    CHECK(response != NULL && response->n_kvs == range.kvs);
    response->count = range.count;
    response->more = range.more;
    kv_range_end(&range);
    buffer_free(&bytes);
    return response;
}
