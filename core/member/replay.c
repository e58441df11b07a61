/* Applies WAL entries to an offline backend. */
#include "core/member/replay.h"

#include "base/check.h"
#include "kv/kv.h"
#include <stdlib.h>

#define BATCH_BYTES ((size_t)16 << 20)

struct replay {
    struct backend *backend;
    struct kv *kv;
    struct arena arena;
};

int replay_open(struct backend *backend, struct replay **out, char **reason)
{
    static const struct kv_config config = {.quota_bytes = -1};
    struct kv *kv;
    int error = kv_open(&config, backend, &kv, reason);
    if (error != 0) {
        return error;
    }
    *out = mem_zalloc(sizeof **out);
    **out = (struct replay){.backend = backend, .kv = kv};
    return 0;
}

static void run_apply(struct replay *r, struct kv_apply *apply)
{
    kv_apply_begin(r->kv, apply);
    int progress;
    while ((progress = kv_apply_step(r->kv, apply, KV_BUDGET)) == KV_MORE) {
        kv_bulk_delete_step(r->kv, KV_BUDGET); /* the entry may wait for a large range delete to finish */
    }
    CHECK(progress == KV_DONE, "entry %llu: %s", (unsigned long long)apply->index, error_name(progress));
    if (apply->effects & KV_EFFECT_CLUSTER_VERSION) {
        kv_update_storage_version(r->kv);
    }
}

/* Deletes the records that a compaction has made obsolete, as a running member does. */
static void compact(struct kv *kv)
{
    enum kv_compact_state state;
    while ((state = kv_compact_state(kv)) != KV_COMPACT_IDLE && state != KV_COMPACT_WAIT) {
        if (state == KV_COMPACT_HASH) {
            kv_compact_hashed(kv, false, 0);
        } else {
            kv_compact_step(kv, KV_BUDGET);
        }
    }
}

static int commit(struct replay *r)
{
    struct backend_batch batch;
    int error = 0;
    while (kv_bulk_delete_step(r->kv, KV_BUDGET) == KV_MORE) {
    }
    compact(r->kv);
    while (error == 0 && kv_batch_close(r->kv, &batch)) {
        error = backend_commit(r->backend, &batch);
        kv_batch_done(r->kv, error == ERR_DISK_FULL ? error : 0);
    }
    while (kv_free_committed(r->kv)) {
    }
    return error;
}

int replay_entry(struct replay *r, const struct raft_entry *e)
{
    uint64_t applied = kv_applied_index(r->kv);
    if (e->index <= applied) {
        return 0;
    }
    if (e->index > applied + 1) {
        return ERR_ABSENT;
    }
    struct kv_apply apply = {
        .index = e->index,
        .term = e->term,
        .type = (enum kv_entry_type)e->type,
        .data = shared_bytes(e->data),
        .arena = &r->arena,
    };
    run_apply(r, &apply);
    CHECK(kv_applied_index(r->kv) == e->index);
    arena_reset(&r->arena);
    if ((apply.effects & KV_EFFECT_SKIPPED) != 0 && kv_cluster_too_new(r->kv)) {
        return ERR_MALFORMED;
    }
    return kv_pending_bytes(r->kv) < BATCH_BYTES ? 0 : commit(r);
}

struct raft_position replay_at(const struct replay *r)
{
    struct kv_stats stats = kv_stats(r->kv);
    return (struct raft_position){stats.applied_index, stats.applied_term};
}

int64_t replay_revision(const struct replay *r)
{
    return kv_revision(r->kv);
}

const struct kv *replay_kv(const struct replay *r)
{
    return r->kv;
}

int replay_end(struct replay *r)
{
    const int error = commit(r);
    CHECK(error != 0 || kv_stats(r->kv).stored_index == kv_applied_index(r->kv), "replayed entries were not committed");
    return error;
}

void replay_free(struct replay *r)
{
    if (r != NULL) {
        kv_close(r->kv);
        arena_free(&r->arena);
        free(r);
    }
}
