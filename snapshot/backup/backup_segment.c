/* Encodes and decodes archived WAL segments and their file names. */
#include "snapshot/backup/backup_segment.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "snapshot/stream/wrapping.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#define LEVEL 1
#define ENDING ".wal"
#define PACKED ".zst"
#define SEALED ".age"
#define NOTES_MAGIC 0x184D2A51u
#define NOTES_VERSION 1
#define SEGMENT_MAX ((unsigned long long)256 << 20)

enum { FRAME_HEAD = 8, NOTES_HEAD = 16, NOTES_MOMENT = 24, PIECE_BYTES = 64 << 10 };

/* --- names -------------------------------------------------------------------------------------------------------- */

void backup_segment_name(struct backup_segment *segment)
{
    char time[BACKUP_TIME_BYTES], lineage[48] = "";
    backup_time_print(segment->time_s, time);
    if (!segment->legacy) {
        snprintf(lineage, sizeof lineage, "-l%016" PRIx64 "-%08" PRIx32 "-%08" PRIx32 "-%08" PRIx32, segment->lineage,
                 segment->proof_before, segment->proof_after, segment->crc);
    }
    snprintf(segment->name, sizeof segment->name,
             "kedge-%016" PRIx64 "-log-%016" PRIx64 "-%016" PRIx64 "-%" PRIx64 "-r%" PRId64 "-%.16s%s" ENDING "%s%s",
             segment->cluster_id, segment->first, segment->last.index, segment->last.term, segment->revision, time,
             lineage, segment->plain ? "" : PACKED, segment->sealed ? SEALED : "");
}

bool backup_segment_parse(const char *name, struct backup_segment *out)
{
    struct backup_segment p = {0};
    int len = 0;
    if (strlen(name) >= sizeof p.name ||
        sscanf(name, "kedge-%16" SCNx64 "-log-%16" SCNx64 "-%16" SCNx64 "-%16" SCNx64 "-r%19" SCNd64 "-%n",
               &p.cluster_id, &p.first, &p.last.index, &p.last.term, &p.revision, &len) != 5 ||
        len == 0 || !backup_time_parse(name + len, &p.time_s)) {
        return false;
    }
    const char *lineage = strstr(name + len, "-l");
    if (lineage != NULL && sscanf(lineage, "-l%16" SCNx64 "-%8" SCNx32 "-%8" SCNx32 "-%8" SCNx32, &p.lineage,
                                  &p.proof_before, &p.proof_after, &p.crc) != 4) {
        return false;
    }
    p.legacy = lineage == NULL;
    size_t all = strlen(name), sealed = strlen(SEALED);
    p.sealed = all > sealed && strcmp(name + all - sealed, SEALED) == 0;
    p.plain = strstr(name, PACKED) == NULL;
    backup_segment_name(&p); /* another spelling of the same numbers is not kedge's file */
    *out = p;
    return strcmp(p.name, name) == 0 && p.first > 0 && p.first <= p.last.index;
}

/* --- content ------------------------------------------------------------------------------------------------------ */

void backup_content_free(struct backup_content *content)
{
    buffer_free(&content->segment);
    free(content->moments);
    *content = (struct backup_content){0};
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

static void append_le64(struct buffer *out, uint64_t v)
{
    put_le64(buffer_reserve(out, 8), v);
    out->len += 8;
}

/* Appends the skippable frame: a version, a checksum, before_term and the moments. */
static void append_notes(const struct backup_content *content, struct buffer *out)
{
    struct buffer notes = {0};
    append_le64(&notes, content->before_term);
    for (size_t i = 0; i < content->count; i++) {
        append_le64(&notes, (uint64_t)content->moments[i].time_s);
        append_le64(&notes, content->moments[i].index);
        append_le64(&notes, (uint64_t)content->moments[i].revision);
    }
    append_le64(out, NOTES_MAGIC | (uint64_t)(notes.len + 8) << 32);
    append_le64(out, NOTES_VERSION | (uint64_t)crc32c(0, notes.data, notes.len) << 32);
    buffer_append(out, notes.data, notes.len);
    buffer_free(&notes);
}

/* Compresses and encrypts a segment piece by piece. The result overwrites the pieces that were already read, so that
 * memory holds the segment only once. */
struct encoder {
    ZSTD_CCtx *compressor;     /* NULL = uncompressed */
    struct age_sealer *sealer; /* NULL = unencrypted */
    struct buffer compressed;  /* of one piece */
    struct buffer *waiting;    /* encoded bytes that have no place in the segment's buffer yet */
};

/* The frame must state its content's size, because backup_content_unpack needs it. */
static ZSTD_CCtx *compressor_new(size_t bytes)
{
    ZSTD_CCtx *context = ZSTD_createCCtx();
    CHECK(context != NULL && !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, LEVEL)) &&
          !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1)) &&
          !ZSTD_isError(ZSTD_CCtx_setPledgedSrcSize(context, bytes)));
    return context;
}

static void emit(struct encoder *e, struct bytes part)
{
    if (e->sealer != NULL) {
        age_sealer_add(e->sealer, part, e->waiting);
    } else {
        buffer_append(e->waiting, part.data, part.len);
    }
}

/* zstd copies what it needs later, so the piece may be overwritten afterwards. */
static void emit_compressed(struct encoder *e, struct bytes piece, ZSTD_EndDirective directive)
{
    ZSTD_inBuffer in = {.src = piece.data, .size = piece.len};
    size_t left;
    do {
        ZSTD_outBuffer out = {.dst = buffer_reserve(&e->compressed, PIECE_BYTES), .size = PIECE_BYTES};
        left = ZSTD_compressStream2(e->compressor, &out, &in, directive);
        CHECK(!ZSTD_isError(left), "%s", ZSTD_getErrorName(left));
        emit(e, bytes_of(out.dst, out.pos));
    } while (in.pos < in.size || (directive == ZSTD_e_end && left > 0));
}

/* Returns how many encoded bytes are at the start of `segment`. The others are still waiting. */
static size_t encode_in_place(struct encoder *e, const struct buffer *segment)
{
    size_t placed = 0;
    if (e->compressor == NULL && e->sealer == NULL) {
        return segment->len;
    }
    for (size_t read = 0; read < segment->len;) {
        struct bytes piece = bytes_of(segment->data + read, smaller(segment->len - read, PIECE_BYTES));
        if (e->compressor != NULL) {
            emit_compressed(e, piece, ZSTD_e_continue);
        } else {
            emit(e, piece);
        }
        read += piece.len;
        size_t len = smaller(e->waiting->len, read - placed);
        if (len > 0) {
            memcpy(segment->data + placed, e->waiting->data, len);
            buffer_consume(e->waiting, len);
            placed += len;
        }
    }
    return placed;
}

/* In an uncompressed segment, WAL readers stop at the eight zeroes, and the final length lets kedge find the moments. */
static void emit_trailer(struct encoder *e, const struct backup_content *content)
{
    struct buffer trailer = {0};
    if (content->plain) {
        append_le64(&trailer, 0);
        append_notes(content, &trailer);
        append_le64(&trailer, content->segment.len);
    } else {
        emit_compressed(e, bytes_str(""), ZSTD_e_end);
        append_notes(content, &trailer);
    }
    emit(e, buffer_bytes(&trailer));
    buffer_free(&trailer);
    if (e->sealer != NULL) {
        age_sealer_end(e->sealer, e->waiting);
    }
}

struct bytes backup_content_pack(struct backup_content *content, const struct age_recipients *recipients,
                                 struct buffer *scratch)
{
    const struct buffer *segment = &content->segment;
    scratch->len = 0;
    struct encoder e = {.compressor = content->plain ? NULL : compressor_new(segment->len),
                        .sealer = recipients->count == 0 ? NULL : age_sealer_new(recipients, scratch),
                        .waiting = scratch};
    size_t placed = encode_in_place(&e, segment);
    emit_trailer(&e, content);
    ZSTD_freeCCtx(e.compressor);
    age_sealer_free(e.sealer);
    buffer_free(&e.compressed);
    if (scratch->len <= segment->capacity - placed) {
        memcpy(segment->data + placed, scratch->data, scratch->len);
        return bytes_of(segment->data, placed + scratch->len);
    }
    if (placed > 0) { /* a long table of times does not fit */
        buffer_reserve(scratch, placed);
        memmove(scratch->data + placed, scratch->data, scratch->len);
        memcpy(scratch->data, segment->data, placed);
        scratch->len += placed;
    }
    return buffer_bytes(scratch);
}

/* Parses the skippable frame. A frame of a later version is read as this version. */
static const char *take_notes(struct bytes frame, struct backup_content *out)
{
    static const char none[] = "its table of times is missing or corrupt";
    uint64_t head = frame.len < FRAME_HEAD + NOTES_HEAD ? 0 : get_le64(frame.data);
    if ((uint32_t)head != NOTES_MAGIC || head >> 32 != frame.len - FRAME_HEAD) {
        return none;
    }
    uint64_t version = get_le64(frame.data + FRAME_HEAD);
    if ((uint32_t)version < NOTES_VERSION ||
        version >> 32 != crc32c(0, frame.data + FRAME_HEAD + 8, frame.len - FRAME_HEAD - 8)) {
        return none;
    }
    out->before_term = get_le64(frame.data + FRAME_HEAD + 8);
    out->count = (frame.len - FRAME_HEAD - NOTES_HEAD) / NOTES_MOMENT;
    out->moments = mem_alloc((out->count + 1) * sizeof *out->moments);
    const uint8_t *p = frame.data + FRAME_HEAD + NOTES_HEAD;
    for (size_t i = 0; i < out->count; i++, p += NOTES_MOMENT) {
        out->moments[i] = (struct backup_moment){
            .time_s = (int64_t)get_le64(p), .index = get_le64(p + 8), .revision = (int64_t)get_le64(p + 16)};
    }
    return NULL;
}

static const char *unpack_plain(struct bytes all, struct backup_content *out)
{
    uint64_t len = all.len < 8 ? 0 : get_le64(all.data + all.len - 8);
    if (len < 8 || all.len < 16 || len > all.len - 16 || get_le64(all.data + len) != 0) {
        return "it is not a WAL segment";
    }
    buffer_append(&out->segment, all.data, (size_t)len);
    return take_notes(bytes_of(all.data + len + 8, (size_t)(all.len - 16 - len)), out);
}

const char *backup_content_unpack(struct bytes packed, bool plain, struct backup_content *out)
{
    *out = (struct backup_content){.plain = plain};
    if (plain) {
        return unpack_plain(packed, out);
    }
    size_t len = ZSTD_findFrameCompressedSize(packed.data, packed.len);
    unsigned long long size = ZSTD_getFrameContentSize(packed.data, packed.len);
    if (ZSTD_isError(len) || size == ZSTD_CONTENTSIZE_UNKNOWN || size > SEGMENT_MAX) {
        return "it is not a compressed WAL segment";
    }
    uint8_t *to = buffer_reserve(&out->segment, (size_t)size + 1);
    if (ZSTD_decompress(to, (size_t)size, packed.data, len) != size) {
        return "it is corrupt";
    }
    out->segment.len = (size_t)size;
    return take_notes(bytes_skip(packed, len), out);
}

/* --- the target --------------------------------------------------------------------------------------------------- */

int backup_segment_put(struct backup_store *store, struct backup_segment *segment, struct backup_content *content)
{
    struct buffer scratch = {0};
    struct bytes stored = backup_content_pack(content, &store->recipients, &scratch);
    segment->sealed = store->recipients.count > 0;
    segment->plain = content->plain;
    segment->crc = crc32c(0, stored.data, stored.len);
    backup_segment_name(segment);
    int error = store->target->ops->put(store->target, segment->name, stored);
    buffer_free(&scratch);
    return backup_store_result(store, error);
}

static int fail(struct backup_store *store, const struct backup_segment *segment, int error, const char *why)
{
    snprintf(store->reason, sizeof store->reason, "%s: %s", segment->name, why);
    return error;
}

static int read_stored(struct backup_store *store, const struct backup_segment *segment, struct buffer *out)
{
    int error = backup_store_result(store, store->target->ops->get(store->target, segment->name, SEGMENT_MAX, out));
    if (error == 0 && !segment->legacy && crc32c(0, out->data, out->len) != segment->crc) {
        return fail(store, segment, ERR_CORRUPT_DATA, "the file is corrupt: its checksum does not match its name");
    }
    return error;
}

int backup_segment_check(struct backup_store *store, const struct backup_segment *segment)
{
    struct buffer stored = {0};
    int error = read_stored(store, segment, &stored);
    buffer_free(&stored);
    return error;
}

/* Replaces the content of `file` with its plaintext. */
static int decrypt(struct backup_store *store, const struct backup_segment *segment, const struct age_keys *keys,
                   struct buffer *file)
{
    static const struct age_keys none;
    char reason[AGE_REASON_BYTES];
    struct snapshot_memory memory;
    struct age_opener *opener = NULL;
    struct buffer plain = {0};
    int number = 0;
    snapshot_memory_init(&memory, buffer_bytes(file));
    int error = age_opener_open(&memory.source, keys == NULL ? &none : keys, &opener, reason);
    if (error != 0) {
        /* A file that has passed its CRC is intact, so the key is the wrong one. */
        return fail(store, segment, segment->legacy ? error : ERR_PERMISSION_DENIED, reason);
    }
    struct snapshot_source *source = age_opener_source(opener);
    if (source->read(source, 0, buffer_reserve(&plain, (size_t)source->size + 1), (size_t)source->size, &number) != 0) {
        error = fail(store, segment, ERR_CORRUPT_DATA, age_opener_corruption(opener));
    }
    plain.len = (size_t)source->size;
    age_opener_free(opener);
    buffer_free(file);
    *file = plain;
    return error;
}

static bool is_encrypted(struct bytes file)
{
    struct snapshot_memory memory;
    int number = 0;
    snapshot_memory_init(&memory, file);
    return age_is_sealed(&memory.source, &number) > 0;
}

int backup_segment_get(struct backup_store *store, const struct backup_segment *segment, const struct age_keys *keys,
                       struct backup_content *out)
{
    struct buffer file = {0};
    *out = (struct backup_content){0};
    int error = read_stored(store, segment, &file);
    if (error == 0 && is_encrypted(buffer_bytes(&file))) {
        error = decrypt(store, segment, keys, &file);
    }
    const char *wrong = error != 0 ? NULL : backup_content_unpack(buffer_bytes(&file), segment->plain, out);
    buffer_free(&file);
    if (wrong != NULL) {
        error = fail(store, segment, ERR_CORRUPT_DATA, wrong);
    }
    if (error != 0) {
        backup_content_free(out);
    }
    return error;
}
