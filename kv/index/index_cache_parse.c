/* Parses the index cache. The input is untrusted: the result is a valid index or an error. */
#include "base/containers/array.h"
#include "base/crc32c.h"
#include "kv/index/index_cache_format.h"
#include "kv/index/index_cache_format_impl.h"

#include <stdlib.h>

enum { CHUNK_BYTES = 1 << 20 };

struct reading {
    bool (*read)(void *arg, uint8_t *to, size_t len);
    void *arg;
    struct index_cache *cache;
    struct buffer block;
    const uint8_t *at, *end; /* the unread part of the block */
    bool wrong;
    struct buffer name; /* of the key that was read last */
    struct tree_building building;
};

static size_t left_of(const struct reading *r)
{
    return (size_t)(r->end - r->at);
}

/* Reads a varint. One that is missing or above `most` makes the cache invalid. */
static inline uint64_t number(struct reading *r, uint64_t most)
{
    uint64_t value = 0;
    size_t len = varint_get(bytes_of(r->at, left_of(r)), &value);
    if (len == 0 || value > most) {
        r->wrong = true;
        return 0;
    }
    r->at += len;
    return value;
}

/* --- keys --------------------------------------------------------------------------------------------------------- */

static void read_name(struct reading *r, bool first_of_block)
{
    size_t shared = number(r, first_of_block ? 0 : r->name.len), len = number(r, left_of(r));
    if (r->wrong || len > left_of(r)) {
        r->wrong = true;
        return;
    }
    struct bytes more = bytes_of(r->at, len);
    struct bytes replaced = bytes_of(r->name.data + shared, r->name.len - shared);
    r->wrong = r->building.leaf != NULL && bytes_compare(more, replaced) <= 0; /* keys ascend */
    r->at += len;
    r->name.len = shared;
    buffer_append(&r->name, more.data, more.len);
}

static struct index_change read_change(struct reading *r, const struct index_change *before)
{
    struct index_change change = {.main = before->main + (int64_t)number(r, (uint64_t)(INT64_MAX - before->main))};
    change.sub = (uint32_t)number(r, UINT32_MAX);
    change.len = (uint32_t)number(r, UINT32_MAX);
    uint64_t age = number(r, (uint64_t)change.main);
    if (age > 0) {
        change.created = change.main - (int64_t)age + 1;
        change.version = (int64_t)number(r, INT64_MAX);
    }
    bool later = change.main > before->main || (change.main == before->main && change.sub > before->sub);
    r->wrong = r->wrong || !later || change.main > r->cache->revision || (age > 0 && change.version == 0);
    return change;
}

void index_cache_add_lease(struct index_cache *cache, struct index_key *key, int64_t lease)
{
    ARRAY_MAKE_ROOM(cache->lent, cache->lent_count, cache->lent_capacity, 64);
    cache->lent[cache->lent_count++] = (struct index_cache_lease){key, key->newest, lease};
}

static void read_lease(struct reading *r, struct index_key *key)
{
    uint64_t how = number(r, INDEX_LEASE_KNOWN);
    int64_t lease = how == INDEX_LEASE_KNOWN ? (int64_t)number(r, UINT64_MAX) : 0;
    r->wrong = r->wrong || (how == INDEX_LEASE_KNOWN && lease == 0);
    if (how != INDEX_LEASE_NONE) {
        index_cache_add_lease(r->cache, key, lease);
    }
}

static void read_key(struct reading *r, bool first_of_block)
{
    read_name(r, first_of_block);
    struct index *index = r->cache->index;
    uint64_t changes = number(r, left_of(r)), hash = index_hash(buffer_bytes(&r->name));
    struct index_change change = {0};
    struct index_key *key = NULL;
    r->wrong = r->wrong || changes == 0;
    for (; changes > 0 && !r->wrong; changes--) {
        change = read_change(r, &change);
        if (r->wrong) {
            break;
        }
        index_digest_add(&r->cache->digest, hash, &change);
        index->revisions++;
        index->ring_floor = change.main > index->ring_floor ? change.main : index->ring_floor;
        if (key == NULL) {
            key = index_key_new(index, buffer_bytes(&r->name), &change);
        } else {
            index_key_change(index, key, &change);
        }
    }
    if (key != NULL) { /* even an invalid key, so that it is freed with the tree */
        tree_build_add(&r->building, key);
    }
    if (!r->wrong && index_change_live(&change)) {
        read_lease(r, key);
    }
}

/* --- blocks ------------------------------------------------------------------------------------------------------- */

/* Reads a block. False on an error or at the empty end block. The length is untrusted, so memory grows in steps. */
static bool next_block(struct reading *r)
{
    uint8_t frame[INDEX_CACHE_FRAME];
    r->block.len = 0;
    r->wrong = r->wrong || !r->read(r->arg, frame, sizeof frame);
    for (size_t left = r->wrong ? 0 : get_be64(frame) >> 32; left > 0 && !r->wrong;) {
        size_t chunk_bytes = left < CHUNK_BYTES ? left : CHUNK_BYTES;
        r->wrong = !r->read(r->arg, buffer_reserve(&r->block, chunk_bytes), chunk_bytes);
        r->block.len += chunk_bytes;
        left -= chunk_bytes;
    }
    r->wrong = r->wrong || crc32c(0, r->block.data, r->block.len) != (uint32_t)get_be64(frame);
    r->at = r->block.data;
    r->end = r->block.len == 0 ? r->at : r->at + r->block.len;
    r->cache->bytes += r->wrong ? 0 : sizeof frame + r->block.len;
    return !r->wrong && r->block.len > 0;
}

static void read_head(struct reading *r)
{
    uint8_t head[INDEX_CACHE_HEAD], expected[INDEX_CACHE_HEAD];
    r->wrong = !r->read(r->arg, head, sizeof head);
    uint64_t revision = r->wrong ? 0 : get_be64(head + INDEX_CACHE_NAME);
    index_cache_head(expected, (int64_t)revision);
    r->wrong = r->wrong || revision >= INT64_MAX || memcmp(head, expected, sizeof head) != 0;
    r->cache->revision = (int64_t)revision;
    r->cache->bytes = sizeof head;
}

/* --- tombstones --------------------------------------------------------------------------------------------------- */

bool index_tombstone_next(struct bytes *tombstones, struct bytes *key, struct index_change *tombstone)
{
    if (tombstones->len == 0) {
        return false;
    }
    struct reading r = {.at = tombstones->data, .end = tombstones->data + tombstones->len};
    size_t len = number(&r, tombstones->len);
    r.wrong = r.wrong || len > left_of(&r);
    if (!r.wrong) {
        *key = bytes_of(r.at, len);
        r.at += len;
        tombstone->main = (int64_t)number(&r, INT64_MAX);
        tombstone->sub = (uint32_t)number(&r, UINT32_MAX);
        tombstone->len = (uint32_t)number(&r, UINT32_MAX);
        tombstone->created = tombstone->version = 0;
    }
    *tombstones = r.wrong ? (struct bytes){0} : bytes_of(r.at, left_of(&r));
    return !r.wrong;
}

/* Reads the appended blocks up to the first invalid one, which a crash may have cut short. */
static void read_tombstones(struct reading *r)
{
    while (next_block(r)) {
        buffer_append(&r->cache->tombstones, r->block.data, r->block.len);
    }
}

/* --- the whole file ----------------------------------------------------------------------------------------------- */

struct index_cache *index_cache_read(bool (*read)(void *arg, uint8_t *to, size_t len), void *arg)
{
    struct reading r = {.read = read, .arg = arg, .cache = mem_zalloc(sizeof(struct index_cache))};
    r.cache->index = index_new();
    r.building.tree = &r.cache->index->tree;
    slabs_filling(&r.cache->index->tree.slabs, true);
    buffer_reserve(&r.name, 1); /* read_name does pointer arithmetic on the data, so it must not be NULL */
    read_head(&r);
    while (next_block(&r)) {
        for (bool first = true; left_of(&r) > 0 && !r.wrong; first = false) {
            read_key(&r, first);
        }
    }
    tree_build_end(&r.building);
    r.cache->last_main = r.cache->index->ring_floor;
    bool whole = !r.wrong;
    if (whole) {
        read_tombstones(&r);
    }
    buffer_free(&r.block);
    buffer_free(&r.name);
    if (!whole) {
        index_cache_free(r.cache);
        return NULL;
    }
    return r.cache;
}

struct index *index_cache_take(struct index_cache *cache)
{
    struct index *index = cache->index;
    cache->index = NULL;
    slabs_filling(&index->tree.slabs, false);
    return index;
}

void index_cache_free(struct index_cache *cache)
{
    if (cache != NULL) {
        index_free(cache->index);
        buffer_free(&cache->tombstones);
        free(cache->lent);
        free(cache);
    }
}
