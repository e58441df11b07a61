/* Writes the index cache in steps, and appends the tombstones that compactions remove. */
#include "kv/recovery/index_cache_write.h"
#include "base/check.h"
#include "kv/kv_impl.h"

/* Fewer changes than this load quickly from the backend. */
#define LEAST_CHANGES 1000000
/* Writing the cache visits all keys, which pays off once the changes reach 1/PART_OF_ALL of the index. */
#define PART_OF_ALL 4
/* Loading this many changes from the backend takes about a second. */
#define MOST_CHANGES 2000000
/* The threshold is lower at shutdown, when writing the cache delays no client. */
#define PART_AT_STOP 64
/* The limit on tombstones that wait to be appended to the cache. */
#define TOMBSTONES_MAX_BYTES ((size_t)32 << 20)

void index_cache_writer_init(struct kv *kv, const struct index_cache *cache, struct interrupted_compaction *begun)
{
    kv->index_cache = (struct index_cache_writer){
        .revision = cache == NULL ? INT64_MAX : cache->revision,
        .changes = cache == NULL ? index_revisions(kv->index) : cache->since,
    };
    if (begun != NULL) {
        kv->index_cache.tombstones = begun->tombstones;
        begun->tombstones = (struct buffer){0};
    }
}

/* Marks the existing cache as unusable, because it will miss some tombstones. */
static void invalidate(struct kv *kv)
{
    kv->index_cache.revision = INT64_MAX;
    kv->index_cache.changes += index_revisions(kv->index);
    buffer_free(&kv->index_cache.tombstones);
}

void index_cache_writer_free(struct kv *kv)
{
    index_writing_end(&kv->index_cache.writing);
    buffer_free(&kv->index_cache.tombstones);
}

void index_cache_writer_dropped(struct kv *kv, const struct index_key *key, const struct index_change *change)
{
    CHECK(!kv->index_cache.open, "a compaction changes the index while its cache is written");
    if (!index_change_live(change) && change->main > kv->index_cache.revision) {
        index_tombstone_add(&kv->index_cache.tombstones, index_key_bytes(key), change);
        if (kv->index_cache.tombstones.len > TOMBSTONES_MAX_BYTES) {
            invalidate(kv);
        }
    }
}

bool kv_index_cache_exists(const struct kv *kv)
{
    return kv->index_cache.revision != INT64_MAX;
}

/* --- writing a cache ---------------------------------------------------------------------------------------------- */

static int64_t lease(void *kv, struct bytes key)
{
    return lease_of(((struct kv *)kv)->leases, key);
}

/* True between entries and outside a bulk delete, when every key's changes and lease are complete. */
static bool between_entries(const struct kv *kv)
{
    return !kv->applying && !kv_bulk_deleting(kv);
}

bool kv_index_cache_due(const struct kv *kv, bool stops)
{
    uint64_t least = kv->config.index_cache_changes == 0 ? LEAST_CHANGES : kv->config.index_cache_changes;
    uint64_t part = index_revisions(kv->index) / (stops ? PART_AT_STOP : PART_OF_ALL);
    part = part < MOST_CHANGES ? part : MOST_CHANGES;
    return kv->index_cache.changes > (stops || part > least ? part : least);
}

/* Abandons the unfinished cache. */
static void abandon(struct index_cache_writer *l)
{
    l->changes += l->changes_before;
    index_writing_end(&l->writing);
    l->open = false;
}

void kv_index_cache_stop(struct kv *kv)
{
    if (kv->index_cache.open) {
        abandon(&kv->index_cache);
    }
}

bool kv_index_cache_begin(struct kv *kv)
{
    struct index_cache_writer *l = &kv->index_cache;
    if (!between_entries(kv) || kv->compactions.count > 0) {
        return false;
    }
    kv_index_cache_stop(kv);
    index_writing_begin(&l->writing, kv->index, kv->revision);
    l->writing.lease = lease_count(kv->leases) > 0 ? lease : NULL;
    l->writing.arg = kv;
    l->changes_before = l->changes;
    l->changes = 0;
    l->open = l->first = true;
    return true;
}

bool kv_index_cache_writing(const struct kv *kv)
{
    return kv->index_cache.open && between_entries(kv);
}

/* Returns a compaction's tombstones as a chunk, which should be appended before its deletes are committed. */
static bool take_tombstones(struct kv *kv, struct kv_cache_chunk *chunk)
{
    struct index_cache_writer *l = &kv->index_cache;
    bool more_come = kv->compactions.count > 0 && kv->compactions.phase == COMPACTION_MARK;
    if (l->tombstones.len < (more_come ? TOMBSTONES_MAX_BYTES / 64 : 1)) {
        return false;
    }
    index_tombstones_end(&l->tombstones);
    *chunk = (struct kv_cache_chunk){.kind = KV_CACHE_CHUNK_APPENDED, .bytes = l->tombstones};
    l->tombstones = (struct buffer){0};
    return true;
}

bool kv_index_cache_step(struct kv *kv, size_t budget, struct kv_cache_chunk *chunk)
{
    struct index_cache_writer *l = &kv->index_cache;
    if (!l->open) {
        return take_tombstones(kv, chunk);
    }
    chunk->kind = l->first ? KV_CACHE_CHUNK_FIRST : KV_CACHE_CHUNK_NEXT;
    if (!between_entries(kv) || !index_writing_step(&l->writing, &budget, &chunk->bytes)) {
        return false;
    }
    chunk->last = index_writing_done(&l->writing);
    l->first = false;
    return true;
}

void kv_index_cache_state(struct kv *kv, const struct kv_cache_chunk *chunk, bool kept)
{
    struct index_cache_writer *l = &kv->index_cache;
    if (chunk->kind == KV_CACHE_CHUNK_APPENDED) {
        if (!kept) {
            invalidate(kv);
        }
        return;
    }
    CHECK(l->open, "the index cache is not being written");
    if (!kept) {
        abandon(l);
    } else if (chunk->last) {
        l->revision = l->writing.revision;
        l->open = false;
        index_writing_end(&l->writing);
        buffer_free(&l->tombstones); /* they were for the previous cache */
    }
}
