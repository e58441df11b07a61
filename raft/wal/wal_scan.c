/* Scans one WAL segment frame by frame, and classifies what follows the last valid frame.
 *
 * The file is untrusted: a record's length is checked against the rest of the file before memory is allocated. As in
 * etcd (wal.md "Torn write"), a frame that extends past the end of the file, or a bad record that contains a zeroed
 * 512-byte sector, is a torn write; anything else is corruption. Unlike etcd, this also detects valid, CRC-chained
 * records inside the range that a bad frame claims. Its length field was then corrupted in the middle of the WAL,
 * and truncating there would lose acknowledged entries. */
#include "base/crc32c.h"
#include "base/os/read_error.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>

enum { WINDOW = 1 << 20 };

int wal_scan_open(struct wal_scan *s, struct wal_file *file, uint64_t offset, uint32_t crc)
{
    *s = (struct wal_scan){.file = file, .offset = offset, .crc = crc, .window_offset = offset};
    return file->fs->size(file, &s->size);
}

void wal_scan_close(struct wal_scan *s)
{
    buffer_free(&s->window);
}

/* Returns the `len` bytes at `offset`, which must be inside the file. NULL if the read fails. */
static const uint8_t *bytes_at(struct wal_scan *s, uint64_t offset, size_t len)
{
    if (offset >= s->window_offset && offset + len <= s->window_offset + s->window.len) {
        return s->window.data + (offset - s->window_offset);
    }
    uint64_t want = len < WINDOW && offset >= s->suspect_end ? WINDOW : len;
    if (want > s->size - offset) {
        want = s->size - offset;
    }
    s->window.len = 0;
    s->window_offset = offset;
    uint8_t *to = buffer_reserve(&s->window, (size_t)want + 8);
    size_t got;
    s->error = s->file->fs->read(s->file, to, (size_t)want, offset, &got);
    if (read_error_is_corruption(-s->error) && want > len) {
        /* The bad sector may lie after the bytes that are needed. */
        s->suspect_end = offset + want;
        s->error = s->file->fs->read(s->file, to, len, offset, &got);
    }
    if (s->error == 0 && got < len) {
        s->error = -EIO; /* the file was truncated during the scan */
    }
    if (s->error != 0) {
        return NULL;
    }
    s->window.len = got;
    return to;
}

/* Decodes the frame at `offset`, if there is a plausible one. *end is the offset after its padding. */
static bool frame_at(struct wal_scan *s, uint64_t offset, struct wal_record *record, uint64_t *end)
{
    uint64_t n, pad;
    if (s->size - offset < 8) {
        return false;
    }
    const uint8_t *p = bytes_at(s, offset, 8);
    if (p == NULL || get_le64(p) == 0 || !wal_record_length(get_le64(p), &n, &pad) || n > s->size - offset - 8 ||
        pad > s->size - offset - 8 - n) {
        return false;
    }
    *end = offset + 8 + n + pad;
    /* Check the first fields before reading the whole record, because most offsets that are tried hold none. */
    p = n < 4 ? NULL : bytes_at(s, offset + 8, 4);
    if (p == NULL || p[0] != 0x08 || p[2] != 0x10) {
        return false;
    }
    p = bytes_at(s, offset + 8, (size_t)n);
    return p != NULL && wal_record_decode(bytes_of(p, (size_t)n), record) == 0 && record->type >= WAL_RECORD_METADATA &&
           record->type <= WAL_RECORD_SNAPSHOT;
}

/* True if a record starts between `offset` and region_end, and the record after it continues its CRC chain. */
static bool records_follow(struct wal_scan *s, uint64_t offset, uint64_t region_end)
{
    for (offset += 8; offset < region_end && s->error == 0; offset += 8) {
        struct wal_record a, b;
        uint64_t second, end;
        if (frame_at(s, offset, &a, &second)) {
            uint32_t crc = a.crc;
            if (frame_at(s, second, &b, &end) && b.data.data != NULL && crc32c(crc, b.data.data, b.data.len) == b.crc) {
                return true;
            }
        }
    }
    return false;
}

static enum wal_scan_result classify_overrun(struct wal_scan *s)
{
    bool more = records_follow(s, s->offset, s->size);
    if (s->error != 0) {
        return WAL_SCAN_FAILED;
    }
    s->fault = more ? "a record's length extends past the end of the file, but other records follow"
                    : "a record is not complete";
    return more ? WAL_SCAN_CORRUPT : WAL_SCAN_TORN;
}

/* Decides whether a complete but invalid record is a torn write or corruption. Invalidates `in`. */
static enum wal_scan_result classify_bad_record(struct wal_scan *s, struct bytes in, const char *fault)
{
    s->fault = fault;
    if (!wal_record_torn(in, s->offset + 8)) {
        return WAL_SCAN_CORRUPT;
    }
    bool more = records_follow(s, s->offset, s->offset + 8 + in.len);
    if (s->error != 0) {
        return WAL_SCAN_FAILED;
    }
    s->fault = more ? "a record's length overlaps the records that follow" : fault;
    return more ? WAL_SCAN_CORRUPT : WAL_SCAN_TORN;
}

/* A CRC record has no data, and every other type has some. */
static bool has_its_data(const struct wal_record *r)
{
    return (r->data.data != NULL) == (r->type != WAL_RECORD_CRC);
}

enum wal_scan_result wal_scan_next(struct wal_scan *s, struct wal_record *record)
{
    uint64_t left = s->size - s->offset, n, pad;
    if (left == 0) {
        return WAL_SCAN_END;
    }
    if (left < 8) {
        s->fault = "a record's length is not complete";
        return WAL_SCAN_TORN;
    }
    const uint8_t *p = bytes_at(s, s->offset, 8);
    if (p == NULL) {
        return WAL_SCAN_FAILED;
    }
    uint64_t word = get_le64(p);
    if (word == 0) {
        return WAL_SCAN_END;
    }
    if (!wal_record_length(word, &n, &pad)) {
        s->fault = "a record has an invalid length field";
        return WAL_SCAN_CORRUPT;
    }
    if (n > left - 8 || pad > left - 8 - n) {
        return classify_overrun(s);
    }
    p = bytes_at(s, s->offset, (size_t)(8 + n + pad));
    if (p == NULL) {
        return WAL_SCAN_FAILED;
    }
    s->frame = bytes_of(p, (size_t)(8 + n + pad));
    struct bytes in = bytes_of(p + 8, (size_t)n);
    if (wal_record_decode(in, record) != 0) {
        return classify_bad_record(s, in, "a record can't be parsed");
    }
    if (record->type < WAL_RECORD_METADATA || record->type > WAL_RECORD_SNAPSHOT || !has_its_data(record)) {
        return classify_bad_record(s, in, "a record's type is invalid or does not match its data");
    }
    uint32_t crc = s->crc;
    if (record->type != WAL_RECORD_CRC) {
        crc = crc32c(crc, record->data.data, record->data.len);
    } else if (crc == 0) {
        crc = record->crc;
    }
    if (crc != record->crc) {
        return classify_bad_record(s, in, "a record's checksum doesn't match");
    }
    s->crc = crc;
    s->offset += 8 + n + pad;
    return WAL_SCAN_RECORD;
}
