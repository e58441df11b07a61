/* Any bytes as an index that was left. Hardly any would pass the checksums, so they are also tried as the content of blocks
 * that have the right ones, two of keys and one of deaths: the first byte says how long the first is. What is read must be
 * a sound index, and come back the same. */
#include "base/check.h"
#include "base/crc32c.h"
#include "kv/index/index_cache_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool read_piece(void *arg, uint8_t *to, size_t len)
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
    const struct index_cache *image = arg;
    for (size_t i = 0; i < image->lent_count; i++) {
        if (bytes_equal(index_key_bytes(image->lent[i].key), key)) {
            return image->lent[i].lease;
        }
    }
    return 0;
}

static void write_image(struct buffer *out, struct index_cache *image)
{
    struct index_writing w;
    index_writing_begin(&w, image->index, image->revision);
    w.lease = lease_of;
    w.arg = image;
    while (!index_writing_done(&w)) {
        struct buffer piece = {0};
        for (size_t budget = 3; !index_writing_step(&w, &budget, &piece); budget = 3) {
        }
        buffer_append(out, piece.data, piece.len);
        buffer_free(&piece);
    }
    index_writing_end(&w);
}

static void read_deaths(const struct index_cache *image)
{
    struct bytes tombstones = buffer_bytes(&image->tombstones), key;
    struct index_change tombstone;
    while (index_tombstone_next(&tombstones, &key, &tombstone)) {
        CHECK(key.len <= image->tombstones.len && !index_change_live(&tombstone) && tombstone.main >= 0);
    }
}

static void read_image(struct bytes bytes)
{
    struct bytes all = bytes;
    struct index_cache *image = index_cache_read(read_piece, &bytes);
    if (image == NULL) {
        return;
    }
    CHECK(image->bytes <= all.len);
    index_check(image->index, true);
    CHECK(index_revisions(image->index) == image->digest.changes);
    read_deaths(image);
    struct buffer out = {0};
    write_image(&out, image);
    struct bytes rest = buffer_bytes(&out);
    struct index_cache *again = index_cache_read(read_piece, &rest);
    CHECK(again != NULL && rest.len == 0 && index_digest_same(&again->digest, &image->digest));
    CHECK(again->revision == image->revision && again->lent_count <= image->lent_count);
    index_cache_free(again);
    index_cache_free(image);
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
    struct buffer image = {0};
    read_image(bytes_of(data, size));
    uint8_t head[21] = "kedgeidx\2";
    put_be64(head + 9, (uint64_t)1 << 62);
    put_be32(head + 17, crc32c(0, head, 17));
    buffer_append(&image, head, sizeof head);
    if (size > 1) {
        size_t first = data[0] % size;
        put_block(&image, data + 1, first);
        put_block(&image, data + 1 + first, size - 1 - first);
    }
    put_block(&image, data, 0);
    put_block(&image, data, size);
    read_image(buffer_bytes(&image));
    buffer_free(&image);
    return 0;
}
