/* Brings a loaded index cache up to date. Later changes are read from the backend. Later compactions are repeated on
 * the cached changes by the usual rules, and keys that were created and removed since need nothing. Only a cached
 * key that was deleted and compacted since leaves no record, which is why its tombstone is appended to the cache. */
#include "kv/recovery/index_cache_load.h"
#include "base/error.h"
#include "kv/recovery/load.h"

#include <stdlib.h>

#define DIGEST_KEY "index-tally"

enum { OLD_DIGEST_SIZE = 24 }; /* the older format, without the compaction's progress */

struct backend_op index_digest_row(uint64_t index, const struct index_digest *digest,
                                   const struct compaction_progress *drops, uint8_t value[INDEX_DIGEST_ROW_SIZE])
{
    const uint64_t numbers[] = {index,
                                digest->changes,
                                digest->sum,
                                (uint64_t)drops->revision,
                                (uint64_t)drops->deleted.main,
                                (uint64_t)drops->deleted.sub,
                                drops->digest.changes,
                                drops->digest.sum};
    for (size_t i = 0; i < INDEX_DIGEST_ROW_SIZE / 8; i++) {
        put_be64(value + 8 * i, numbers[i]);
    }
    return (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, bytes_str(DIGEST_KEY),
                               bytes_of(value, INDEX_DIGEST_ROW_SIZE)};
}

bool index_digest_read(struct backend_read *read, uint64_t index, struct index_digest *digest,
                       struct compaction_progress *drops)
{
    struct bytes value;
    *drops = (struct compaction_progress){0};
    if (backend_get(read, BACKEND_KEDGE, bytes_str(DIGEST_KEY), &value) != 0 ||
        (value.len != INDEX_DIGEST_ROW_SIZE && value.len != OLD_DIGEST_SIZE)) {
        return false;
    }
    const uint8_t *at = value.data;
    *digest = (struct index_digest){get_be64(at + 8), get_be64(at + 16)};
    if (value.len == INDEX_DIGEST_ROW_SIZE) {
        drops->revision = (int64_t)get_be64(at + 24);
        drops->deleted = (struct revision){(int64_t)get_be64(at + 32), (int64_t)get_be64(at + 40)};
        drops->digest = (struct index_digest){get_be64(at + 48), get_be64(at + 56)};
    }
    return get_be64(at) == index;
}

void interrupted_compaction_free(struct interrupted_compaction *begun)
{
    compact_deletes_free(&begun->drops);
    buffer_free(&begun->tombstones);
    *begun = (struct interrupted_compaction){0};
}

struct catch_up {
    struct index_cache *cache;
    bool wrong;
};

static bool later(const struct index_change *change, const struct index_change *than)
{
    return revision_compare((struct revision){change->main, change->sub}, (struct revision){than->main, than->sub}) > 0;
}

static struct index_key *add(struct index_cache *cache, struct index_key *key, struct bytes name,
                             const struct index_change *change)
{
    index_digest_add(&cache->digest, index_hash(name), change);
    cache->since++;
    cache->last_main = change->main > cache->last_main ? change->main : cache->last_main;
    return index_put(cache->index, key, name, change);
}

/* Has a compaction deleted this tombstone from the backend? If not, it is read from there with the other records. */
static bool was_compacted(const struct index_change *tombstone, int64_t finished,
                          const struct compaction_progress *drops)
{
    const struct revision at = {tombstone->main, tombstone->sub};
    return at.main <= finished || (at.main <= drops->revision && revision_compare(at, drops->deleted) <= 0);
}

static void apply_tombstones(struct index_cache *cache, int64_t finished, const struct compaction_progress *drops)
{
    struct bytes tombstones = buffer_bytes(&cache->tombstones), name;
    struct index_change tombstone;
    while (index_tombstone_next(&tombstones, &name, &tombstone)) {
        struct index_key *key = index_find_for_put(cache->index, name);
        if (key != NULL && was_compacted(&tombstone, finished, drops) && later(&tombstone, &key->newest)) {
            add(cache, key, name, &tombstone);
        }
    }
}

static bool add_row(void *arg, struct bytes row_key, struct bytes value)
{
    struct catch_up *b = arg;
    struct row_fields fields;
    struct index_change change;
    if (load_validate(row_key, value, &fields, &change) != NULL) {
        b->wrong = true;
        return false;
    }
    struct index_key *key = index_find_for_put(b->cache->index, fields.key);
    if (key == NULL || later(&change, &key->newest)) {
        key = add(b->cache, key, fields.key, &change);
        if (fields.lease != 0 && index_change_live(&change)) {
            index_cache_add_lease(b->cache, key, fields.lease);
        }
    }
    return true;
}

/* Adds the records that are newer than the cache's revision. */
static bool add_rows(struct index_cache *cache, struct backend_read *read)
{
    uint8_t from[ROW_REVISION_MAX];
    size_t len = row_revision_put(from, (struct revision){cache->revision + 1, 0}, false);
    struct catch_up b = {.cache = cache};
    return backend_scan(read, BACKEND_KEY, bytes_of(from, len), add_row, &b) == 0 && !b.wrong;
}

/* Reads a key's lease from its record. The cache lacks the lease of a key that changed while the cache was written. */
static bool lease_in_row(struct backend_read *read, struct index_cache_lease *lent)
{
    uint8_t key[ROW_REVISION_MAX];
    size_t len = row_revision_put(key, (struct revision){lent->at.main, lent->at.sub}, false);
    struct bytes value;
    struct row_fields fields;
    bool there = backend_get(read, BACKEND_KEY, bytes_of(key, len), &value) == 0 && row_decode(value, &fields) == 0;
    lent->lease = there ? fields.lease : 0;
    return there;
}

/* Drops the lease entries that a later change has superseded, and looks up the unknown leases. */
static bool resolve_leases(struct index_cache *cache, struct backend_read *read)
{
    size_t kept = 0;
    for (size_t i = 0; i < cache->lent_count; i++) {
        struct index_cache_lease lent = cache->lent[i];
        if (later(&lent.key->newest, &lent.at)) {
            continue;
        }
        if (lent.lease == 0 && !lease_in_row(read, &lent)) {
            return false;
        }
        cache->lent[kept] = lent;
        kept += lent.lease != 0;
    }
    cache->lent_count = kept;
    return true;
}

static void dropped(void *arg, const struct index_key *key, const struct index_change *change)
{
    struct index_cache *cache = arg;
    index_digest_remove(&cache->digest, index_hash(index_key_bytes(key)), change);
}

static void compact(struct index_cache *cache, int64_t revision,
                    void (*drop)(void *arg, const struct index_key *key, const struct index_change *change), void *arg)
{
    size_t budget = SIZE_MAX;
    while (!index_compact(cache->index, revision, &budget, drop, arg)) {
        budget = SIZE_MAX;
    }
}

static void drop_again(void *arg, const struct index_key *key, const struct index_change *change)
{
    struct interrupted_compaction *begun = arg;
    struct bytes name = index_key_bytes(key);
    const struct drop drop = drop_of(change);
    index_digest_add(&begun->from.digest, index_hash(name), change);
    compact_deletes_add(&begun->drops, &drop);
    if (drop.tombstone) {
        index_tombstone_add(&begun->tombstones, name, change);
    }
}

/* Repeats the interrupted compaction on the index. Deleting some of its records a second time is harmless. */
static void resume_compaction(struct index_cache *cache, const struct compaction_progress *drops,
                              struct interrupted_compaction *begun)
{
    begun->from = *drops;
    begun->from.digest = (struct index_digest){0};
    compact(cache, drops->revision, drop_again, begun);
}

bool index_cache_catch_up(struct index_cache *cache, struct backend_read *read, int64_t finished,
                          const struct compaction_progress *drops, struct interrupted_compaction *begun)
{
    apply_tombstones(cache, finished, drops);
    if (!add_rows(cache, read) || !resolve_leases(cache, read)) {
        return false;
    }
    if (finished > 0) {
        compact(cache, finished, dropped, cache);
    }
    if (drops->revision > 0) {
        resume_compaction(cache, drops, begun);
    }
    return true;
}

void index_cache_attach_leases(const struct index_cache *cache, struct lease_table *leases)
{
    for (size_t i = 0; i < cache->lent_count; i++) {
        cache->lent[i].key->leased = true;
        lease_attach(leases, cache->lent[i].lease, index_key_bytes(cache->lent[i].key));
    }
}
