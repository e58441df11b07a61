/* The index that a life of a member leaves for a later one, while it runs and when it ends. It may be lives old, and the
 * store have lost commits, been compacted or replaced since: brought up to date it must be the store's, or not be used. */
#include "base/check.h"
#include "chaos/sim/sim_impl.h"
#include "kv/index/index_cache_format.h"

static bool read_chunk(void *arg, uint8_t *to, size_t len)
{
    struct bytes *rest = arg;
    if (len > rest->len) {
        return false;
    }
    memcpy(to, rest->data, len);
    *rest = bytes_skip(*rest, len);
    return true;
}

int sim_index_keep(struct core_env *env, const struct kv_cache_chunk *chunk)
{
    struct sim_member *m = container_of(env, struct sim_member, env);
    struct buffer *to = chunk->kind == KV_CACHE_CHUNK_APPENDED ? &m->left_index : &m->new_index;
    if (m->full) {
        m->new_index.len = 0;
        return ERR_DISK_FULL;
    }
    if (chunk->kind == KV_CACHE_CHUNK_FIRST) {
        m->new_index.len = 0;
    }
    buffer_append(to, chunk->bytes.data, chunk->bytes.len);
    if (chunk->last) {
        const struct buffer before = m->left_index;
        m->left_index = m->new_index;
        m->new_index = before;
    }
    return 0;
}

void sim_index_leave(struct sim_member *m)
{
    struct kv *kv = core_kv(m->core);
    struct kv_cache_chunk chunk = {0};
    kv_index_cache_stop(kv);
    if (kv_all_stored(kv) && kv_index_cache_due(kv, true)) {
        kv_index_cache_begin(kv);
    }
    while (kv_index_cache_step(kv, SIZE_MAX, &chunk)) {
        kv_index_cache_state(kv, &chunk, sim_index_keep(&m->env, &chunk) == 0);
        buffer_free(&chunk.bytes);
        chunk = (struct kv_cache_chunk){0};
    }
}

static bool visit(void *rows, struct bytes key, struct bytes value)
{
    kv_rows_add(rows, key, value);
    return true;
}

void sim_index_check(struct sim_member *m)
{
    struct kv_config config = sim_kv_config(m);
    struct kv *plain;
    if (!kv_index_cache_exists(m->kv) || kv_compact_state(m->kv) != KV_COMPACT_IDLE) {
        return; /* of a compaction that is not finished the index may still have what the store has not */
    }
    CHECK(kv_open(&config, m->backend, &plain, NULL) == 0);
    struct kv_stats made = kv_stats(plain), left = kv_stats(m->kv);
    if (made.revision != left.revision || made.keys != left.keys || made.revisions != left.revisions) {
        sim_fail(m->sim, "member %u took an index with %llu changes that its rows do not make", m->slot,
                 (unsigned long long)left.revisions);
    }
    kv_close(plain);
}

/* As of a small store, whose rows are all seen before, or of a large one. */
struct kv_rows *sim_index_rows(struct sim_member *m)
{
    struct kv_rows *rows = kv_rows_count();
    struct bytes rest = buffer_bytes(&m->left_index);
    struct backend_read *read;
    CHECK(backend_read_begin(m->backend, &read) == 0);
    if (m->life % 2 == 0) {
        CHECK(backend_scan(read, BACKEND_KEY, (struct bytes){0}, visit, rows) == 0);
    }
    backend_read_end(read);
    struct index_cache *cache = index_cache_read(read_chunk, &rest);
    m->left_index.len = cache == NULL ? 0 : cache->bytes;
    kv_rows_from_cache(rows, cache);
    return rows;
}
