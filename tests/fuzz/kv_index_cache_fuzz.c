/* Any bytes as an index that was left. Hardly any would pass the checksums, so they are also tried as the content of blocks
 * that have the right ones, two of keys and one of deaths: the first byte says how long the first is. What is read must be
 * a sound index, and come back the same. */
#include "base/check.h"
#include "base/crc32c.h"
#include "kv/index/index_cache_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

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

static int64_t lease_of(void *arg, struct bytes key)
{
    const struct index_cache *cache = arg;
    for (size_t i = 0; i < cache->lent_count; i++) {
        if (bytes_equal(index_key_bytes(cache->lent[i].key), key)) {
            return cache->lent[i].lease;
        }
    }
    return 0;
}

static void write_snapshot(struct buffer *out, struct index_cache *cache)
{
    struct index_writing w;
    index_writing_begin(&w, cache->index, cache->revision);
    w.lease = lease_of;
    w.arg = cache;
    while (!index_writing_done(&w)) {
        struct buffer chunk = {0};
        for (size_t budget = 3; !index_writing_step(&w, &budget, &chunk); budget = 3) {
        }
        buffer_append(out, chunk.data, chunk.len);
        buffer_free(&chunk);
    }
    index_writing_end(&w);
}

static void read_deaths(const struct index_cache *cache)
{
    struct bytes tombstones = buffer_bytes(&cache->tombstones), key;
    struct index_change tombstone;
    while (index_tombstone_next(&tombstones, &key, &tombstone)) {
        CHECK(key.len <= cache->tombstones.len && !index_change_live(&tombstone) && tombstone.main >= 0);
    }
}

static void read_snapshot(struct bytes bytes)
{
    struct bytes all = bytes;
    struct index_cache *cache = index_cache_read(read_chunk, &bytes);
    if (cache == NULL) {
        return;
    }
    CHECK(cache->bytes <= all.len);
    index_check(cache->index, true);
    CHECK(index_revisions(cache->index) == cache->digest.changes);
    read_deaths(cache);
    struct buffer out = {0};
    write_snapshot(&out, cache);
    struct bytes rest = buffer_bytes(&out);
    struct index_cache *again = index_cache_read(read_chunk, &rest);
    CHECK(again != NULL && rest.len == 0 && index_digest_same(&again->digest, &cache->digest));
    CHECK(again->revision == cache->revision && again->lent_count <= cache->lent_count);
    index_cache_free(again);
    index_cache_free(cache);
    buffer_free(&out);
}

static void put_block(struct buffer *to, const uint8_t *data, size_t size)
{
    uint8_t frame[8];
    put_be64(frame, (uint64_t)size << 32 | crc32c(0, data, size));
    buffer_append(to, frame, sizeof frame);
    buffer_append(to, data, size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buffer cache = {0};
    read_snapshot(bytes_of(data, size));
    uint8_t head[21] = "kedgeidx\2";
    put_be64(head + 9, (uint64_t)1 << 62);
    put_be32(head + 17, crc32c(0, head, 17));
    buffer_append(&cache, head, sizeof head);
    if (size > 1) {
        size_t first = data[0] % size;
        put_block(&cache, data + 1, first);
        put_block(&cache, data + 1 + first, size - 1 - first);
    }
    put_block(&cache, data, 0);
    put_block(&cache, data, size);
    read_snapshot(buffer_bytes(&cache));
    buffer_free(&cache);
    return 0;
}
