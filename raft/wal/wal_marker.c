/* Encodes sync markers and searches a segment for them (wal.md "Sync markers"). */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/os/read_error.h"
#include "base/pb/wire.h"
#include "raft/wal/wal_impl.h"
#include <stdlib.h>

enum {
    /* etcd and older versions of kedge skip a field that they do not know. The data field would not do: those versions
     * of kedge reject a CRC record that has one. */
    MARKER_FIELD = 15,
    IDS_BYTES = 16,
    CHECK_BYTES = 4,
    SEARCH_BYTES = 256 << 10,
};

/* The check covers the position, so that a copy of a marker elsewhere, such as in a client's value, is not valid. */
static uint32_t marker_check(const struct wal_marker *m, struct bytes content)
{
    uint8_t position[16];
    put_le64(position, m->sequence);
    put_le64(position + 8, m->offset);
    return crc32c(crc32c(m->crc, position, sizeof position), content.data, content.len);
}

size_t wal_marker_encode(uint8_t out[WAL_MARKER_MAX], const struct wal_marker *m)
{
    uint8_t content[WAL_MARKER_MAX];
    const uint64_t numbers[] = {m->state.term, m->state.vote, m->state.commit, m->last.index, m->last.term};
    size_t len = IDS_BYTES;
    put_le64(content, m->metadata.node_id);
    put_le64(content + 8, m->metadata.cluster_id);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        len += varint_put(content + len, numbers[i]);
    }
    put_be32(content + len, marker_check(m, bytes_of(content, len)));
    len += CHECK_BYTES;

    uint8_t *p = out + 8;
    p += wire_put_number(p, 1, WAL_RECORD_CRC);
    p += wire_put_number(p, 2, m->crc);
    p += wire_put_head(p, MARKER_FIELD, len);
    memcpy(p, content, len);
    size_t pad, record_len = (size_t)(p - out) - 8 + len;
    put_le64(out, wal_record_length_word(record_len, &pad));
    memset(out + 8 + record_len, 0, pad);
    return 8 + record_len + pad;
}

static bool decode_content(struct bytes content, struct wal_marker *m)
{
    if (content.len < IDS_BYTES + CHECK_BYTES) {
        return false;
    }
    content.len -= CHECK_BYTES;
    if (get_be32(content.data + content.len) != marker_check(m, content)) {
        return false;
    }
    m->metadata = (struct wal_metadata){get_le64(content.data), get_le64(content.data + 8)};
    uint64_t *numbers[] = {&m->state.term, &m->state.vote, &m->state.commit, &m->last.index, &m->last.term};
    size_t at = IDS_BYTES;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        size_t len = varint_get(bytes_of(content.data + at, content.len - at), numbers[i]);
        if (len == 0) {
            return false;
        }
        at += len;
    }
    return m->state.term <= INT64_MAX && m->last.index <= INT64_MAX && m->last.term <= INT64_MAX;
}

bool wal_marker_decode(struct bytes in, uint64_t sequence, uint64_t offset, struct wal_marker *out)
{
    uint64_t len, pad;
    struct wire_field type, crc, content;
    if (in.len < 8 || !wal_record_length(get_le64(in.data), &len, &pad) || len + pad > in.len - 8) {
        return false;
    }
    in = bytes_of(in.data + 8, (size_t)len);
    if (wire_next(&in, &type) <= 0 || type.tag != WIRE_TAG(1, WIRE_VARINT) || type.number != WAL_RECORD_CRC ||
        wire_next(&in, &crc) <= 0 || crc.tag != WIRE_TAG(2, WIRE_VARINT) || wire_next(&in, &content) <= 0 ||
        content.tag != WIRE_TAG(MARKER_FIELD, WIRE_BYTES) || in.len != 0) {
        return false;
    }
    *out = (struct wal_marker){.sequence = sequence, .offset = offset, .crc = (uint32_t)crc.number};
    return decode_content(content.bytes, out);
}

struct wal_marker wal_marker_at(const struct wal *w, uint64_t sequence, uint64_t offset, uint32_t crc)
{
    return (struct wal_marker){
        .sequence = sequence, .offset = offset, .crc = crc, .metadata = w->ids, .state = w->state, .last = w->end};
}

/* --- searching ---------------------------------------------------------------------------------------------------- */

/* Reads whole blocks. One that cannot be read counts as zeroes, because a marker may still follow it. */
static int read_blocks(struct wal_file *file, uint8_t *to, size_t len, uint64_t offset, size_t *got)
{
    int error = file->fs->read(file, to, len, offset, got);
    if (!read_error_is_corruption(-error)) {
        return error;
    }
    *got = 0;
    for (size_t n = WAL_FS_BLOCK; n == WAL_FS_BLOCK && *got < len; *got += n) {
        error = file->fs->read(file, to + *got, WAL_FS_BLOCK, offset + *got, &n);
        if (read_error_is_corruption(-error)) {
            n = WAL_FS_BLOCK;
            memset(to + *got, 0, n);
        } else if (error != 0) {
            return error;
        }
    }
    return 0;
}

/* Tries the frames of a chunk that begin at `from` or later. The chunk begins at `offset` of the segment. */
static bool find_in_chunk(struct bytes chunk, uint64_t sequence, uint64_t offset, size_t from, struct wal_marker *out)
{
    static const uint8_t begins[] = {WIRE_TAG(1, WIRE_VARINT), WAL_RECORD_CRC, WIRE_TAG(2, WIRE_VARINT)};
    for (size_t at = from; at + 8 + sizeof begins <= chunk.len; at += 8) {
        const uint8_t *next = memchr(chunk.data + at + 8, begins[0], chunk.len - at - 8);
        if (next == NULL) {
            return false;
        }
        at = (size_t)(next - chunk.data) / 8 * 8 - 8;
        if (at + 8 + sizeof begins <= chunk.len && memcmp(chunk.data + at + 8, begins, sizeof begins) == 0 &&
            wal_marker_decode(bytes_of(chunk.data + at, chunk.len - at), sequence, offset + at, out)) {
            return true;
        }
    }
    return false;
}

static int search(struct wal_file *file, uint64_t sequence, uint64_t from, struct wal_marker *out)
{
    uint64_t size;
    int result = file->fs->size(file, &size);
    /* Each chunk overlaps the next by a block, for a marker that crosses the border. */
    uint8_t *chunk = aligned_alloc(WAL_FS_BLOCK, SEARCH_BYTES + WAL_FS_BLOCK);
    CHECK(chunk != NULL);
    for (uint64_t at = from / WAL_FS_BLOCK * WAL_FS_BLOCK; result == 0 && at < size; at += SEARCH_BYTES) {
        size_t got;
        result = read_blocks(file, chunk, SEARCH_BYTES + WAL_FS_BLOCK, at, &got);
        if (result == 0) {
            result = find_in_chunk(bytes_of(chunk, got), sequence, at, from > at ? (size_t)(from - at) : 0, out);
        }
    }
    free(chunk);
    return result;
}

int wal_marker_find(const struct wal *w, struct wal_name segment, uint64_t from, struct wal_marker *out)
{
    struct wal_file *file;
    char *path = wal_path(w, segment);
    /* This usually reads the unused rest of a segment, which should not fill the page cache. */
    int result = w->fs->open(w->fs, path, WAL_FS_DIRECT, &file);
    free(path);
    if (result == 0) {
        result = search(file, segment.sequence, from, out);
        w->fs->close(file);
    }
    return result;
}
