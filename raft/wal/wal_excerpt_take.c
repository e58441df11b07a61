/* Takes an excerpt from the live WAL. The segment's blocks are read straight into the output buffer, where the
 * frames are checked but not copied. The CRC is chained from frame to frame, so the excerpt starts with a seed that
 * makes its own header lead to the CRC that the WAL had at that point. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/pb/wire.h"
#include "raft/codec.h"
#include "raft/wal/wal_excerpt.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>

enum {
    HEAD_RESERVE = 2 * WAL_FS_BLOCK,
    HEAD_MIN = 256,        /* an upper bound on the header without filler */
    FIRST_READ = 64 << 10, /* reads start small, because there may be few new entries */
    LARGEST_READ = 1 << 20,
    END_RESERVE = 64,
    LARGE_PAGE = 2 << 20,
    SMALL_BUFFER = 1 << 20, /* few distinct buffer sizes, because the kernel must zero new memory */
    USUAL_BUFFER = 12 << 20,
};

struct taking {
    struct wal_excerpt *x;
    struct wal *w;
    char **reason;

    struct wal_file *file; /* the open file of `segment` */
    struct wal_name segment;
    uint64_t size;
    uint64_t read_at; /* the file offset of the next read */
    size_t filled, read_bytes;

    size_t at; /* the buffer offset of the next frame */
    uint64_t offset;
    uint32_t crc;
    size_t begin, end; /* the buffer range of the entries taken */
    uint32_t begin_crc, end_crc;
};

static int fault(struct taking *t, int error, const char *why)
{
    char *path = wal_path(t->w, t->segment);
    wal_fail(t->reason, 0, "%s: offset %" PRIu64 ": %s", path, t->offset, why);
    free(path);
    return error;
}

/* --- header and trailer ------------------------------------------------------------------------------------------- */

static void append_record(struct buffer *out, enum wal_record_type type, uint32_t crc, struct bytes data)
{
    uint8_t frame[WAL_RECORD_HEAD_MAX];
    size_t pad;
    buffer_append(out, frame, wal_record_encode_head(frame, type, crc, type != WAL_RECORD_CRC, data.len, &pad));
    buffer_append(out, data.data, data.len);
    buffer_append(out, "\0\0\0\0\0\0\0", pad);
}

/* The order of the CRC-32C polynomial: shifting a CRC by this many bytes leaves it unchanged. */
#define CRC_CIRCLE ((UINT64_C(1) << 31) - 1)

/* Computes the CRC backwards: returns the seed from which `data` yields `crc`. */
static uint32_t crc_before(uint32_t crc, struct bytes data)
{
    return crc32c_join(crc ^ crc32c(0, data.data, data.len), 0, CRC_CIRCLE - data.len);
}

/* Builds the header. Its snapshot record has an unknown field of `filling` bytes, which pads it to the required
 * length. */
static void make_head(const struct taking *t, struct wal_metadata metadata, size_t filling, struct buffer *out)
{
    static const uint8_t zeroes[HEAD_RESERVE];
    struct buffer ids = {0}, position = {0};
    wire_append_number(&ids, 1, metadata.node_id);
    wire_append_number(&ids, 2, metadata.cluster_id);
    wire_append_number(&position, 1, t->x->before.index);
    wire_append_number(&position, 2, t->x->before.term);
    wire_append_bytes(&position, 15, bytes_of(zeroes, filling));
    uint32_t second = crc_before(t->begin_crc, buffer_bytes(&position)), first = crc_before(second, buffer_bytes(&ids));
    out->len = 0;
    append_record(out, WAL_RECORD_CRC, first, bytes_of("", 0));
    append_record(out, WAL_RECORD_METADATA, second, buffer_bytes(&ids));
    append_record(out, WAL_RECORD_SNAPSHOT, t->begin_crc, buffer_bytes(&position));
    buffer_free(&ids);
    buffer_free(&position);
}

/* Writes the header so that it fills the buffer from a block boundary up to the first entry. It overwrites unwanted
 * entries or reserved space. */
static void put_head(struct taking *t, struct wal_metadata metadata)
{
    struct buffer head = {0};
    size_t begin = (t->begin - HEAD_MIN) / WAL_FS_BLOCK * WAL_FS_BLOCK, len = t->begin - begin;
    make_head(t, metadata, 0, &head);
    for (size_t filling = len - head.len + 8; head.len != len; filling--) {
        CHECK(filling > 0);
        make_head(t, metadata, filling, &head);
    }
    memcpy(t->x->buffer + begin, head.data, len);
    buffer_free(&head);
    t->begin = begin;
}

static void put_end(struct taking *t)
{
    uint8_t state[RAFT_HARD_STATE_MAX];
    struct buffer record = {0};
    struct wal_excerpt *x = t->x;
    const struct raft_hard_state last = {.term = x->last.term, .commit = x->last.index};
    struct bytes data = bytes_of(state, raft_hard_state_encode(state, last));
    append_record(&record, WAL_RECORD_STATE, crc32c(t->end_crc, data.data, data.len), data);
    CHECK(record.len <= END_RESERVE);
    memcpy(x->buffer + t->end, record.data, record.len);
    x->segment = bytes_of(x->buffer + t->begin, t->end + record.len - t->begin);
    buffer_free(&record);
}

/* --- frames ------------------------------------------------------------------------------------------------------- */

/* A large buffer uses huge pages, because the kernel handles each page separately for direct I/O. */
static uint8_t *allocate(size_t bytes)
{
    size_t alignment = bytes < LARGE_PAGE ? WAL_FS_BLOCK : LARGE_PAGE;
    uint8_t *buffer = aligned_alloc(alignment, (bytes + alignment - 1) / alignment * alignment);
    CHECK(buffer != NULL);
    if (alignment == LARGE_PAGE) {
        (void)madvise(buffer, bytes, MADV_HUGEPAGE);
    }
    return buffer;
}

static void ensure_capacity(struct wal_excerpt *x, size_t filled, size_t more)
{
    size_t wanted = filled + more + END_RESERVE + WAL_EXCERPT_SPARE;
    if (wanted > x->buffer_capacity) {
        x->buffer_capacity = wanted < SMALL_BUFFER ? SMALL_BUFFER : wanted < USUAL_BUFFER ? USUAL_BUFFER : 2 * wanted;
        uint8_t *buffer = allocate(x->buffer_capacity);
        if (x->buffer != NULL) {
            memcpy(buffer, x->buffer, filled);
        }
        free(x->buffer);
        x->buffer = buffer;
    }
}

static int read_more(struct taking *t)
{
    size_t got;
    ensure_capacity(t->x, t->filled, t->read_bytes);
    int error = t->file->fs->read(t->file, t->x->buffer + t->filled, t->read_bytes, t->read_at, &got);
    if (error != 0 || got == 0) {
        return error != 0 ? fault(t, wal_read_error(error), strerror(-error))
                          : fault(t, ERR_IO, "the segment is truncated");
    }
    t->filled += got;
    t->read_at += got;
    t->read_bytes = t->read_bytes * 4 < LARGEST_READ ? t->read_bytes * 4 : LARGEST_READ;
    return 0;
}

static int ensure_buffered(struct taking *t, uint64_t len)
{
    int error =
        len <= t->size - t->offset ? 0 : fault(t, ERR_CORRUPT_DATA, "a record extends past the end of the segment");
    while (error == 0 && t->filled < t->at + len) {
        error = read_more(t);
    }
    return error;
}

/* Verifies the next frame and advances past it. */
static int next_frame(struct taking *t, uint64_t *type)
{
    struct wal_record record;
    uint64_t n, pad;
    int error = ensure_buffered(t, 8);
    if (error == 0 && !wal_record_length(get_le64(t->x->buffer + t->at), &n, &pad)) {
        error = fault(t, ERR_CORRUPT_DATA, "a record has an invalid length field");
    }
    error = error != 0 ? error : ensure_buffered(t, 8 + n + pad);
    if (error != 0) {
        return error;
    }
    if (wal_record_decode(bytes_of(t->x->buffer + t->at + 8, (size_t)n), &record) != 0 ||
        crc32c(t->crc, record.data.data, record.data.len) != record.crc) {
        return fault(t, ERR_CORRUPT_DATA, "a record's checksum doesn't match");
    }
    if (!wal_record_parses(&record)) { /* the checksum does not cover the type */
        return fault(t, ERR_CORRUPT_DATA, "a record can't be parsed");
    }
    *type = record.type;
    t->crc = record.crc;
    t->at += (size_t)(8 + n + pad);
    t->offset += 8 + n + pad;
    return 0;
}

/* --- stretches ---------------------------------------------------------------------------------------------------- */

static int open_segment(struct taking *t, const struct wal_mark *mark)
{
    const struct wal_fs *fs = t->w->fs;
    char *path = wal_path(t->w, mark->segment);
    t->segment = mark->segment;
    t->offset = mark->offset;
    t->crc = mark->crc;
    t->read_at = mark->offset / WAL_FS_BLOCK * WAL_FS_BLOCK;
    t->read_bytes = FIRST_READ;
    t->filled = HEAD_RESERVE;
    t->at = HEAD_RESERVE + (size_t)(mark->offset - t->read_at);
    int error = fs->open(fs, path, WAL_FS_DIRECT, &t->file);
    free(path);
    if (error != 0) {
        t->file = NULL;
        return fault(t, wal_read_error(error), strerror(-error));
    }
    error = fs->size(t->file, &t->size);
    return error == 0 ? 0 : fault(t, wal_read_error(error), strerror(-error));
}

/* Advances to the next stretch, over records such as hard states. A replaced entry or a new segment ends the
 * excerpt. */
static int skip_to_mark(struct taking *t, const struct wal_mark *mark, bool *ends)
{
    int error = 0;
    *ends = mark->segment.sequence != t->segment.sequence;
    while (error == 0 && !*ends && t->offset < mark->offset) {
        uint64_t type;
        error = next_frame(t, &type);
        *ends = error == 0 && type == WAL_RECORD_ENTRY;
    }
    return error;
}

static int take_stretch(struct taking *t, uint64_t due, uint64_t from, uint64_t until)
{
    int error = 0;
    while (error == 0 && due <= until) {
        size_t at = t->at;
        uint32_t crc = t->crc;
        uint64_t type;
        error = next_frame(t, &type);
        if (error == 0 && type == WAL_RECORD_ENTRY) {
            if (due++ == from) {
                t->begin = at;
                t->begin_crc = crc;
            }
            t->end = t->at;
            t->end_crc = t->crc;
        }
    }
    return error;
}

/* Finds the stretch that contains `index`. *until is its last entry, or entry `to` if that comes first. */
static bool find_stretch(struct taking *t, uint64_t index, uint64_t to, struct wal_mark *mark,
                         struct raft_position *until)
{
    struct wal_catalog *catalog = &t->w->catalog;
    pthread_mutex_lock(&t->w->lock);
    bool found = wal_catalog_find(catalog, index, mark, &until->index);
    until->index = until->index < to ? until->index : to;
    until->term = found ? wal_catalog_term(catalog, until->index) : 0;
    if (t->file == NULL) {
        t->x->before = (struct raft_position){index - 1, wal_catalog_term(catalog, index - 1)};
    }
    pthread_mutex_unlock(&t->w->lock);
    return found;
}

static int take_entries(struct taking *t, uint64_t from, uint64_t to, size_t max_bytes)
{
    struct wal_mark mark;
    struct raft_position until = {0};
    if (!find_stretch(t, from, to, &mark, &until)) {
        return wal_fail(t->reason, ERR_ABSENT, "%s: entry %" PRIu64 " is missing", t->w->dir, from);
    }
    int error = open_segment(t, &mark);
    bool ends = false;
    while (error == 0 && !ends) {
        error = take_stretch(t, mark.index, from, until.index);
        if (error != 0) {
            return error;
        }
        t->x->last = until;
        ends = until.index == to || t->end >= max_bytes || !find_stretch(t, until.index + 1, to, &mark, &until);
        error = ends ? 0 : skip_to_mark(t, &mark, &ends);
    }
    return error;
}

int wal_excerpt_take(struct wal_excerpt *x, struct wal *w, struct wal_metadata metadata, uint64_t from, uint64_t to,
                     size_t max_bytes, char **reason)
{
    struct taking t = {.x = x, .w = w, .reason = reason};
    *x = (struct wal_excerpt){.buffer = x->buffer, .buffer_capacity = x->buffer_capacity};
    int error = take_entries(&t, from, to, max_bytes);
    if (error == 0) {
        put_head(&t, metadata);
        put_end(&t);
    }
    if (t.file != NULL) {
        w->fs->close(t.file);
    }
    return error;
}

void wal_excerpt_free(struct wal_excerpt *x)
{
    free(x->buffer);
    *x = (struct wal_excerpt){0};
}
