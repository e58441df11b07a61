/* Salvages two segments that the input describes. If the end is intact, the log can be rebased at the start of its run
 * and then opens with the same term, vote and entries.
 *
 * The input is a list of steps of four bytes: an operation and three small numbers. The records get valid frames and
 * checksums, so that the rules behind those are reached, but may say anything. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/pb/wire.h"
#include "raft/wal/wal_impl.h"
#include "raft/wal/wal_salvage.h"
#include "tests/support/memory_fs.h"
#include "tests/support/wal_support.h"
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct writer {
    struct buffer segments[2];
    size_t at;
    uint32_t crc;
};

/* A record whose data has these numbers as fields, from number `first` on, followed by `rest`. */
static void add_record(struct writer *w, enum wal_record_type type, uint32_t first, const uint8_t *numbers,
                       size_t count, struct bytes rest)
{
    uint8_t head[WAL_RECORD_HEAD_MAX];
    struct buffer data = {0}, *out = &w->segments[w->at];
    size_t pad;
    for (uint32_t i = 0; i < count; i++) {
        wire_append_number(&data, first + i, numbers[i] % 16);
    }
    buffer_append(&data, rest.data, rest.len);
    w->crc = crc32c(w->crc, data.data, data.len);
    buffer_append(out, head, wal_record_encode_head(head, type, w->crc, type != WAL_RECORD_CRC, data.len, &pad));
    buffer_append(out, data.data, data.len);
    buffer_append(out, "\0\0\0\0\0\0\0", pad);
    buffer_free(&data);
}

static void begin_segment(struct writer *w)
{
    add_record(w, WAL_RECORD_CRC, 0, NULL, 0, bytes_str(""));
    add_record(w, WAL_RECORD_METADATA, 1, (const uint8_t[]){1, 2}, 2, bytes_str(""));
}

static void add_marker(struct writer *w, const uint8_t *n)
{
    uint8_t frame[WAL_MARKER_MAX];
    const struct wal_marker marker = {.sequence = w->at,
                                      .offset = w->segments[w->at].len,
                                      .crc = w->crc,
                                      .metadata = {1, 2},
                                      .state = {n[0] % 16, n[0] / 16, n[2] % 16},
                                      .last = {n[1] % 16, n[1] / 16}};
    buffer_append(&w->segments[w->at], frame, wal_marker_encode(frame, &marker));
}

static void step(struct writer *w, uint8_t operation, const uint8_t *n)
{
    struct buffer *segment = &w->segments[w->at];
    size_t offset = (size_t)(n[0] | n[1] << 8) % segment->len;
    switch (operation % 8) {
    case 0:
        add_record(w, WAL_RECORD_ENTRY, 2, n, 2, bytes_str(""));
        break;
    case 1:
        add_record(w, WAL_RECORD_STATE, 1, n, 3, bytes_str(""));
        break;
    case 2:
        add_record(w, WAL_RECORD_SNAPSHOT, 1, n, 2, bytes_str("\x1a\x02\x08\x01"));
        break;
    case 3:
        add_marker(w, n);
        break;
    case 4:
        segment->data[offset] ^= n[2];
        break;
    case 5:
        memset(segment->data + offset, 0, n[2] < segment->len - offset ? n[2] : segment->len - offset);
        break;
    default:
        w->at = 1;
        begin_segment(w);
    }
}

static void rebase_and_open(const struct wal_config *config, struct wal_salvage *s)
{
    struct wal *w;
    struct wal_contents c;
    const struct raft_conf_state conf = {0};
    const struct wal_rebase rebase = {.at = {s->first_index - 1, wal_salvage_term(s, s->first_index - 1)},
                                      .damaged_dir = "damaged/now",
                                      .conf = &conf};
    char *reason = NULL;
    CHECK(wal_rebase(s, &rebase, &reason) == 0, "%s", reason);
    /* A log without a hard state cannot have committed anything. */
    if (s->hard_state.term != 0) {
        CHECK(wal_open(config, &w, &c, &reason) == 0, "%s", reason);
        CHECK(c.first_index == s->first_index && c.last_index == s->last_index);
        CHECK(c.hard_state.term > s->hard_state.term ||
              (c.hard_state.term == s->hard_state.term && c.hard_state.vote == s->hard_state.vote));
        wal_close(w);
        wal_contents_free(&c);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory_fs *m = memory_fs_new();
    struct wal_config config = {.fs = memory_fs_vtable(m), .dir = WAL_DIR, .segment_bytes = 4096};
    struct writer w = {0};
    struct wal_salvage s;
    begin_segment(&w);
    for (size_t i = 0; i + 4 <= size; i += 4) {
        step(&w, data[i], data + i + 1);
    }
    memory_fs_put(m, WAL_FIRST_SEGMENT, buffer_bytes(&w.segments[0]));
    if (w.at == 1) {
        memory_fs_put(m, WAL_DIR "/0000000000000001-0000000000000004.wal", buffer_bytes(&w.segments[1]));
    }
    int error = wal_salvage(&config, &s, NULL);
    CHECK(error == 0 || error == ERR_INVALID);
    CHECK(error != 0 || s.first_index <= s.last_index + 1);
    if (error == 0 && s.end_intact && s.has_metadata) {
        rebase_and_open(&config, &s);
    }
    wal_salvage_free(&s);
    buffer_free(&w.segments[0]);
    buffer_free(&w.segments[1]);
    memory_fs_free(m);
    return 0;
}
