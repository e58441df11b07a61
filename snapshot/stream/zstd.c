/* Writes and reads snapshots in zstd's seekable format. */
#include "snapshot/stream/zstd.h"

#include "base/check.h"
#include "base/error.h"
#include "snapshot/stream/blocks.h"
#include <errno.h>
#include <stdlib.h>
#include <zstd.h>

#define LEVEL 3
#define SAMPLE ((size_t)64 << 10)
#define WORTH_IT 90                   /* a frame that does not shrink below this percentage gets the fastest level */
#define FRAME_MAX ((uint32_t)8 << 20) /* limit when reading; other writers may use larger frames */
#define TABLE_MAGIC 0x184D2A5Eu
#define FOOTER_MAGIC 0x8F92EAB1u
#define ENTRY 8
#define FOOTER 9
#define HEAD 8

static uint32_t get_le32(const uint8_t *p)
{
    return (uint32_t)p[3] << 24 | (uint32_t)p[2] << 16 | (uint32_t)p[1] << 8 | p[0];
}

static void append_le32(struct buffer *out, uint32_t v)
{
    const uint8_t bytes[] = {(uint8_t)v, (uint8_t)(v >> 8), (uint8_t)(v >> 16), (uint8_t)(v >> 24)};
    buffer_append(out, bytes, sizeof bytes);
}

/* --- compression -------------------------------------------------------------------------------------------------- */

struct zstd_packer {
    ZSTD_CCtx *context;
    struct buffer waiting; /* input that does not fill a frame yet */
    struct buffer table;
    uint32_t frames;
};

struct zstd_packer *zstd_packer_new(void)
{
    struct zstd_packer *packer = mem_zalloc(sizeof *packer);
    packer->context = ZSTD_createCCtx();
    CHECK(packer->context != NULL);
    CHECK(!ZSTD_isError(ZSTD_CCtx_setParameter(packer->context, ZSTD_c_checksumFlag, 1)));
    return packer;
}

void zstd_packer_free(struct zstd_packer *packer)
{
    if (packer != NULL) {
        ZSTD_freeCCtx(packer->context);
        buffer_free(&packer->waiting);
        buffer_free(&packer->table);
        free(packer);
    }
}

unsigned zstd_percent(struct bytes content)
{
    struct bytes sample = content;
    if (content.len > SAMPLE) {
        sample = bytes_of(content.data + (content.len - SAMPLE) / 2, SAMPLE);
    }
    size_t capacity = ZSTD_compressBound(sample.len);
    uint8_t *packed = mem_alloc(capacity);
    size_t len = ZSTD_compress(packed, capacity, sample.data, sample.len, 1);
    CHECK(!ZSTD_isError(len), "%s", ZSTD_getErrorName(len));
    free(packed);
    return sample.len == 0 ? 100 : (unsigned)(len * 100 / sample.len);
}

/* Incompressible data, such as encrypted values, would waste the most CPU time, so it gets the fastest level. */
static void choose_level(struct zstd_packer *packer)
{
    int level = zstd_percent(buffer_bytes(&packer->waiting)) < WORTH_IT ? LEVEL : ZSTD_minCLevel();
    CHECK(!ZSTD_isError(ZSTD_CCtx_setParameter(packer->context, ZSTD_c_compressionLevel, level)));
}

static void pack(struct zstd_packer *packer, struct buffer *out)
{
    choose_level(packer);
    size_t capacity = ZSTD_compressBound(packer->waiting.len);
    size_t len = ZSTD_compress2(packer->context, buffer_reserve(out, capacity), capacity, packer->waiting.data,
                                packer->waiting.len);
    CHECK(!ZSTD_isError(len), "%s", ZSTD_getErrorName(len));
    out->len += len;
    append_le32(&packer->table, (uint32_t)len);
    append_le32(&packer->table, (uint32_t)packer->waiting.len);
    packer->frames++;
    packer->waiting.len = 0;
}

void zstd_packer_add(struct zstd_packer *packer, struct bytes part, struct buffer *out)
{
    while (part.len > 0) {
        size_t available = ZSTD_CHUNK - packer->waiting.len, n = part.len < available ? part.len : available;
        buffer_append(&packer->waiting, part.data, n);
        part = bytes_skip(part, n);
        if (packer->waiting.len == ZSTD_CHUNK) {
            pack(packer, out);
        }
    }
}

void zstd_packer_end(struct zstd_packer *packer, struct buffer *out)
{
    if (packer->waiting.len > 0) {
        pack(packer, out);
    }
    append_le32(out, TABLE_MAGIC);
    append_le32(out, (uint32_t)packer->table.len + FOOTER);
    buffer_append(out, packer->table.data, packer->table.len);
    append_le32(out, packer->frames);
    buffer_append(out, "", 1);
    append_le32(out, FOOTER_MAGIC);
}

/* --- decompression ------------------------------------------------------------------------------------------------ */

struct zstd_unpacker {
    struct snapshot_blocks blocks; /* must be the first field; one block per frame */
    struct snapshot_source *packed;
    ZSTD_DCtx *context;
    uint64_t *from, *at; /* each frame's compressed and decompressed offset, plus those of the end */
    uint32_t frames;
    struct buffer in;
    const char *damage;
};

/* Decompresses a frame. False unless it yields exactly `wanted` bytes. */
static bool unpack_frame(ZSTD_DCtx *context, struct bytes frame, uint8_t *out, size_t wanted)
{
    return ZSTD_decompressDCtx(context, out, wanted, frame.data, frame.len) == wanted;
}

static int unpack(struct snapshot_blocks *blocks, uint64_t frame, struct buffer *out, int *error_number)
{
    struct zstd_unpacker *u = (struct zstd_unpacker *)blocks;
    size_t len = (size_t)(u->from[frame + 1] - u->from[frame]), wanted = (size_t)(u->at[frame + 1] - u->at[frame]);
    u->in.len = 0;
    int error = u->packed->read(u->packed, u->from[frame], buffer_reserve(&u->in, len + 1), len, error_number);
    if (error != 0) {
        return error;
    }
    if (!unpack_frame(u->context, bytes_of(u->in.data, len), buffer_reserve(out, wanted), wanted)) {
        u->damage = "a compressed frame is corrupt";
        *error_number = EBADMSG;
        return ERR_IO;
    }
    out->len = wanted;
    return 0;
}

static uint64_t find_frame(const struct snapshot_blocks *blocks, uint64_t offset, uint64_t *begin)
{
    const struct zstd_unpacker *u = (const struct zstd_unpacker *)blocks;
    uint32_t low = 0, high = u->frames;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (u->at[middle] <= offset) {
            low = middle;
        } else {
            high = middle;
        }
    }
    *begin = u->at[low];
    return low;
}

/* Computes the frames' offsets. The frames must fill the file exactly, up to the table. */
static const char *take_table(struct zstd_unpacker *u, const uint8_t *table, uint64_t table_at)
{
    u->from = mem_alloc(((size_t)u->frames + 1) * sizeof *u->from);
    u->at = mem_alloc(((size_t)u->frames + 1) * sizeof *u->at);
    uint64_t from = 0, at = 0;
    for (uint32_t i = 0; i < u->frames; i++) {
        uint32_t packed = get_le32(table + (size_t)i * ENTRY), unpacked = get_le32(table + (size_t)i * ENTRY + 4);
        u->from[i] = from;
        u->at[i] = at;
        from += packed;
        at += unpacked;
        if (unpacked == 0 || unpacked > FRAME_MAX || packed > 2 * FRAME_MAX) {
            return "the table of compressed frames has an invalid frame length";
        }
    }
    u->from[u->frames] = from;
    u->at[u->frames] = at;
    u->blocks.source.size = at;
    return from == table_at ? NULL : "the table of compressed frames does not match the file";
}

static int read_part(const struct zstd_unpacker *u, uint64_t at, uint8_t *to, size_t len, const char **reason)
{
    int number = 0, error = u->packed->read(u->packed, at, to, len, &number);
    *reason = error != 0 ? strerror(number) : *reason;
    return error;
}

static int refuse(const char *why, const char **reason)
{
    *reason = why;
    return why == NULL ? 0 : ERR_CORRUPT_DATA;
}

static int read_table(struct zstd_unpacker *u, const char **reason)
{
    static const char none[] = "it has no table of compressed frames: decompress it with zstd -d";
    uint64_t size = u->packed->size;
    uint8_t footer[FOOTER], head[HEAD];
    int error = size < HEAD + FOOTER ? refuse(none, reason) : read_part(u, size - FOOTER, footer, FOOTER, reason);
    if (error != 0) {
        return error;
    }
    if (get_le32(footer + 5) != FOOTER_MAGIC || footer[4] != 0) {
        return refuse(none, reason);
    }
    u->frames = get_le32(footer);
    uint64_t rest = (uint64_t)u->frames * ENTRY + FOOTER;
    if (u->frames > ZSTD_TABLE_MAX / ENTRY || rest + HEAD > size) {
        return refuse("the table of compressed frames is longer than the file", reason);
    }
    uint64_t table_at = size - rest - HEAD;
    error = read_part(u, table_at, head, HEAD, reason);
    if (error != 0) {
        return error;
    }
    if (get_le32(head) != TABLE_MAGIC || get_le32(head + 4) != rest) {
        return refuse(none, reason);
    }
    uint8_t *table = mem_alloc((size_t)rest);
    error = read_part(u, table_at + HEAD, table, (size_t)rest, reason);
    error = error != 0 ? error : refuse(take_table(u, table, table_at), reason);
    free(table);
    return error;
}

int zstd_unpacker_open(struct snapshot_source *packed, struct zstd_unpacker **out, const char **reason)
{
    struct zstd_unpacker *u = mem_zalloc(sizeof *u);
    u->packed = packed;
    u->blocks.source.read = snapshot_blocks_read;
    u->blocks.find = find_frame;
    u->blocks.make = unpack;
    u->context = ZSTD_createDCtx();
    CHECK(u->context != NULL);
    int error = read_table(u, reason);
    if (error != 0) {
        zstd_unpacker_free(u);
        u = NULL;
    }
    *out = u;
    return error;
}

struct snapshot_source *zstd_unpacker_source(struct zstd_unpacker *u)
{
    return &u->blocks.source;
}

const char *zstd_unpacker_corruption(const struct zstd_unpacker *u)
{
    return u->damage;
}

void zstd_unpacker_free(struct zstd_unpacker *u)
{
    if (u == NULL) {
        return;
    }
    snapshot_blocks_free(&u->blocks);
    ZSTD_freeDCtx(u->context);
    buffer_free(&u->in);
    free(u->from);
    free(u->at);
    free(u);
}
