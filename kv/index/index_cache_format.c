/* Encodes the index cache, and computes the digests that validate it. */
#include "kv/index/index_cache_format.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "kv/index/index_cache_format_impl.h"

#include <stdlib.h>

enum { BLOCK_BYTES = 256 << 10 };

void index_cache_head(uint8_t head[INDEX_CACHE_HEAD], int64_t revision)
{
    static const uint8_t name[INDEX_CACHE_NAME] = {'k', 'e', 'd', 'g', 'e', 'i', 'd', 'x', 2};
    memcpy(head, name, sizeof name);
    put_be64(head + sizeof name, (uint64_t)revision);
    put_be32(head + sizeof name + 8, crc32c(0, head, sizeof name + 8));
}

/* --- the digest --------------------------------------------------------------------------------------------------- */

static uint64_t change_hash(uint64_t hash, const struct index_change *change)
{
    uint64_t state = index_hash_word(hash, (uint64_t)change->main);
    state = index_hash_word(state, (uint64_t)change->sub << 32 | change->len);
    state = index_hash_word(state, (uint64_t)change->created);
    state = index_hash_word(state, (uint64_t)change->version);
    return state * 0xc4ceb9fe1a85ec53ULL;
}

void index_digest_add(struct index_digest *digest, uint64_t hash, const struct index_change *change)
{
    digest->changes++;
    digest->sum += change_hash(hash, change);
}

void index_digest_remove(struct index_digest *digest, uint64_t hash, const struct index_change *change)
{
    digest->changes--;
    digest->sum -= change_hash(hash, change);
}

struct index_digest index_digest(const struct index *index)
{
    struct index_digest digest = {0};
    for (const struct tree_leaf *leaf = index->tree.first; leaf != NULL; leaf = leaf->next) {
        for (unsigned i = 0; i < leaf->node.count; i++) {
            const struct index_key *key = leaf->keys[i];
            uint64_t hash = index_hash(index_key_bytes(key));
            for (uint32_t j = 0; key->history != NULL && j < key->history->count; j++) {
                const struct chunk *chunk = key->history->chunks[j];
                for (uint32_t n = 0; n < chunk->count; n++) {
                    index_digest_add(&digest, hash, &chunk->changes[n]);
                }
            }
            index_digest_add(&digest, hash, &key->newest);
        }
    }
    return digest;
}

/* --- blocks ------------------------------------------------------------------------------------------------------- */

static void put(struct buffer *to, uint64_t number)
{
    to->len += varint_put(buffer_reserve(to, 10), number);
}

static void block_begin(struct buffer *block)
{
    memset(buffer_reserve(block, INDEX_CACHE_FRAME), 0, INDEX_CACHE_FRAME);
    block->len = INDEX_CACHE_FRAME;
}

static void block_end(struct buffer *block)
{
    const uint8_t *content = block->data + INDEX_CACHE_FRAME;
    size_t len = block->len - INDEX_CACHE_FRAME;
    CHECK(len <= UINT32_MAX, "a block of %zu bytes", len);
    put_be64(block->data, (uint64_t)len << 32 | crc32c(0, content, len));
}

void index_tombstone_add(struct buffer *block, struct bytes key, const struct index_change *tombstone)
{
    if (block->len == 0) {
        block_begin(block);
    }
    put(block, key.len);
    buffer_append(block, key.data, key.len);
    put(block, (uint64_t)tombstone->main);
    put(block, tombstone->sub);
    put(block, tombstone->len);
}

void index_tombstones_end(struct buffer *block)
{
    block_end(block);
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

void index_writing_begin(struct index_writing *w, const struct index *index, int64_t revision)
{
    static const struct index_range all = {{(const uint8_t *)"", 0}, {(const uint8_t *)"", 1}};
    *w = (struct index_writing){.revision = revision};
    index_walk_range(&w->walk, index, &all);
}

void index_writing_end(struct index_writing *w)
{
    index_walk_end(&w->walk);
    buffer_free(&w->block);
}

static void put_change(struct buffer *to, const struct index_change *change, int64_t before)
{
    put(to, (uint64_t)(change->main - before));
    put(to, change->sub);
    put(to, change->len);
    put(to, index_change_live(change) ? (uint64_t)(change->main - change->created) + 1 : 0);
    if (index_change_live(change)) {
        put(to, (uint64_t)change->version);
    }
}

/* The number of the chunk's changes at or before this revision. */
static uint32_t chunk_until(const struct chunk *chunk, int64_t revision)
{
    uint32_t count = chunk->count;
    while (count > 0 && chunk->changes[count - 1].main > revision) {
        count--;
    }
    return count;
}

/* Encodes the key's `count` changes up to the revision, and returns the last of them. */
static struct index_change put_changes(struct buffer *to, const struct index_key *key, uint64_t count, int64_t revision)
{
    const struct index_history *history = key->history;
    struct index_change last = {0};
    put(to, count);
    for (uint32_t i = 0; count > 0 && history != NULL && i < history->count; i++) {
        const struct chunk *chunk = history->chunks[i];
        for (uint32_t j = 0, end = chunk_until(chunk, revision); j < end; j++, count--) {
            put_change(to, &chunk->changes[j], last.main);
            last = chunk->changes[j];
        }
    }
    if (count > 0) {
        CHECK(count == 1 && key->newest.main <= revision, "changes of a key were miscounted");
        put_change(to, &key->newest, last.main);
        last = key->newest;
    }
    return last;
}

static uint64_t count_changes(const struct index_key *key, int64_t revision)
{
    const struct index_history *history = key->history;
    uint64_t count = key->newest.main <= revision;
    for (uint32_t i = 0; history != NULL && i < history->count; i++) {
        count += chunk_until(history->chunks[i], revision);
    }
    return count;
}

/* The lease table has only a key's current lease. For a key that has changed since, the loader must read the record. */
static void put_lease(struct index_writing *w, const struct index_key *key)
{
    if (key->newest.main > w->revision) {
        put(&w->block, INDEX_LEASE_IN_ROW);
        return;
    }
    int64_t lease = w->lease == NULL ? 0 : w->lease(w->arg, index_key_bytes(key));
    put(&w->block, lease == 0 ? INDEX_LEASE_NONE : INDEX_LEASE_KNOWN);
    if (lease != 0) {
        put(&w->block, (uint64_t)lease);
    }
}

static void put_key(struct index_writing *w, const struct index_key *key)
{
    struct bytes bytes = index_key_bytes(key);
    uint64_t count = count_changes(key, w->revision);
    if (count == 0) {
        return; /* the key was created after the cache's revision */
    }
    size_t shared = 0, most = bytes.len < w->before.len ? bytes.len : w->before.len;
    while (shared < most && bytes.data[shared] == w->before.data[shared]) {
        shared++;
    }
    put(&w->block, shared);
    put(&w->block, bytes.len - shared);
    buffer_append(&w->block, bytes.data + shared, bytes.len - shared);
    const struct index_change last = put_changes(&w->block, key, count, w->revision);
    if (index_change_live(&last)) {
        put_lease(w, key);
    }
    w->before = bytes;
}

/* Prefetches the keys of the next leaf, which are scattered in memory. */
static void fetch_next(const struct index_walk *walk)
{
    const struct tree_leaf *leaf = walk->leaf, *next = leaf == NULL || walk->slot != 1 ? NULL : leaf->next;
    for (unsigned i = 0; next != NULL && i < next->node.count; i++) {
        __builtin_prefetch(next->keys[i]);
        __builtin_prefetch((const uint8_t *)next->keys[i] + 64);
    }
}

static bool emit_chunk(struct index_writing *w, struct buffer *chunk)
{
    block_end(&w->block);
    if (w->over && w->block.len > INDEX_CACHE_FRAME) { /* add the empty block that ends the keys */
        memset(buffer_reserve(&w->block, INDEX_CACHE_FRAME), 0, INDEX_CACHE_FRAME);
        w->block.len += INDEX_CACHE_FRAME;
    }
    if (chunk->len == 0) { /* swap the buffers: a copy would fault in many new pages at once */
        const struct buffer empty = *chunk;
        *chunk = w->block;
        w->block = empty;
    } else {
        buffer_append(chunk, w->block.data, w->block.len);
    }
    w->block.len = 0;
    w->before = (struct bytes){0};
    return true;
}

bool index_writing_step(struct index_writing *w, size_t *budget, struct buffer *chunk)
{
    CHECK(!w->over, "the index cache was already written");
    if (w->walk.last == NULL && w->block.len == 0) {
        index_cache_head(buffer_reserve(chunk, INDEX_CACHE_HEAD), w->revision);
        chunk->len = INDEX_CACHE_HEAD;
    }
    if (w->block.len == 0) {
        block_begin(&w->block);
    }
    for (; *budget > 0; --*budget) {
        const struct index_key *key = index_walk_next(&w->walk);
        if (key == NULL) {
            w->over = true;
            return emit_chunk(w, chunk);
        }
        fetch_next(&w->walk);
        put_key(w, key);
        if (w->block.len >= BLOCK_BYTES) {
            return emit_chunk(w, chunk);
        }
    }
    return false;
}
