/* Writes the index cache in steps, and appends the tombstones that compactions remove. */
#include "kv/recovery/index_cache_write.h"
#include "base/check.h"
#include "kv/kv_impl.h"

/* Fewer changes are read from the store in a moment. */
#define LEAST_CHANGES 1000000
/* An image costs a look at all keys: that is worth it after this part of them has changed. */
#define PART_OF_ALL 4
/* A start takes about a second to add so many from the rows. */
#define MOST_CHANGES 2000000
/* Nobody waits for a member that stops, but for its next start. */
#define PART_AT_STOP 64
/* Of deaths that wait to be written. */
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

/* The image that there is can't be brought up to date any more. */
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

/* --- making one --------------------------------------------------------------------------------------------------- */

static int64_t lease(void *kv, struct bytes key)
{
    return lease_of(((struct kv *)kv)->leases, key);
}

/* Between two entries, with each key's changes and lease as the last one left them. */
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

/* There will be no more of the one that is being made. */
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

/* What a compaction has noted goes behind the image that there is, and should be there before its deletes are stored. */
static bool take_tombstones(struct kv *kv, struct kv_cache_chunk *piece)
{
    struct index_cache_writer *l = &kv->index_cache;
    bool more_come = kv->compactions.count > 0 && kv->compactions.phase == COMPACTION_MARK;
    if (l->tombstones.len < (more_come ? TOMBSTONES_MAX_BYTES / 64 : 1)) {
        return false;
    }
    index_tombstones_end(&l->tombstones);
    *piece = (struct kv_cache_chunk){.kind = KV_CACHE_CHUNK_APPENDED, .bytes = l->tombstones};
    l->tombstones = (struct buffer){0};
    return true;
}

bool kv_index_cache_step(struct kv *kv, size_t budget, struct kv_cache_chunk *piece)
{
    struct index_cache_writer *l = &kv->index_cache;
    if (!l->open) {
        return take_tombstones(kv, piece);
    }
    piece->kind = l->first ? KV_CACHE_CHUNK_FIRST : KV_CACHE_CHUNK_NEXT;
    if (!between_entries(kv) || !index_writing_step(&l->writing, &budget, &piece->bytes)) {
        return false;
    }
    piece->last = index_writing_done(&l->writing);
    l->first = false;
    return true;
}

void kv_index_cache_state(struct kv *kv, const struct kv_cache_chunk *piece, bool kept)
{
    struct index_cache_writer *l = &kv->index_cache;
    if (piece->kind == KV_CACHE_CHUNK_APPENDED) {
        if (!kept) {
            invalidate(kv);
        }
        return;
    }
    CHECK(l->open, "the index cache is not being written");
    if (!kept) {
        abandon(l);
    } else if (piece->last) {
        l->revision = l->writing.revision;
        l->open = false;
        index_writing_end(&l->writing);
        buffer_free(&l->tombstones); /* of what is not in this one */
    }
}
