/* Encodes and parses the framing of a snapshot that is sent for a repair. */
#include "server/repair/peer_frame.h"

#include "base/check.h"
#include "raft/wal/snap_file.h"
#include "snapshot/export.h"
#include <openssl/evp.h>

enum { MARK = 'S', SIZES_BYTES = 12, MAX_METADATA_BYTES = 16 << 20 };
#define MAX_DATABASE_BYTES (UINT64_C(1) << 50)

void peer_frame_head(struct buffer *out, uint64_t database_bytes, struct raft_position at,
                     const struct raft_conf_state *conf, struct bytes v2_json)
{
    struct buffer metadata = {0};
    uint8_t head[1 + SIZES_BYTES] = {MARK};
    snap_file_encode(&metadata, at, conf, v2_json);
    put_be64(head + 1, database_bytes);
    put_be32(head + 9, (uint32_t)metadata.len);
    buffer_append(out, head, sizeof head);
    buffer_append(out, metadata.data, metadata.len);
    buffer_free(&metadata);
}

static void expect(struct peer_frame *frame, enum peer_frame_part part, uint64_t bytes)
{
    frame->part = part;
    frame->left = bytes;
    frame->collected.len = 0;
}

static const char *skip_padding(struct peer_frame *frame, struct bytes *in)
{
    while (in->len > 0 && frame->part == FRAME_PADDING) {
        if (in->data[0] == MARK) {
            expect(frame, FRAME_SIZES, SIZES_BYTES);
        } else if (in->data[0] != 0) {
            return "the response is not a snapshot";
        }
        *in = bytes_skip(*in, 1);
    }
    return NULL;
}

static const char *end_sizes(struct peer_frame *frame)
{
    uint32_t metadata_bytes = get_be32(frame->collected.data + 8);
    frame->database_bytes = get_be64(frame->collected.data);
    if (frame->database_bytes == 0 || frame->database_bytes > MAX_DATABASE_BYTES || metadata_bytes == 0 ||
        metadata_bytes > MAX_METADATA_BYTES) {
        return "the snapshot has an invalid size";
    }
    expect(frame, FRAME_METADATA, metadata_bytes);
    return NULL;
}

static const char *end_metadata(struct peer_frame *frame)
{
    frame->metadata = frame->collected;
    frame->collected = (struct buffer){0};
    if (snap_file_decode(buffer_bytes(&frame->metadata), &frame->at, &frame->conf, &frame->v2_json, NULL) != 0) {
        return "the snapshot's metadata is corrupt";
    }
    frame->digest = EVP_MD_CTX_new();
    CHECK(frame->digest != NULL && EVP_DigestInit_ex(frame->digest, EVP_sha256(), NULL) == 1);
    expect(frame, FRAME_DATABASE, frame->database_bytes);
    return NULL;
}

static const char *end_checksum(struct peer_frame *frame)
{
    uint8_t computed[SNAPSHOT_CHECKSUM];
    CHECK(EVP_DigestFinal_ex(frame->digest, computed, NULL) == 1);
    if (!bytes_equal(buffer_bytes(&frame->collected), bytes_of(computed, sizeof computed))) {
        return "the snapshot's checksum does not match";
    }
    expect(frame, FRAME_END, 0);
    return NULL;
}

static const char *end_part(struct peer_frame *frame)
{
    switch (frame->part) {
    case FRAME_SIZES:
        return end_sizes(frame);
    case FRAME_METADATA:
        return end_metadata(frame);
    case FRAME_DATABASE:
        expect(frame, FRAME_CHECKSUM, SNAPSHOT_CHECKSUM);
        return NULL;
    default:
        return end_checksum(frame);
    }
}

const char *peer_frame_read(struct peer_frame *frame, struct bytes *in, struct bytes *database)
{
    *database = (struct bytes){0};
    if (frame->part == FRAME_PADDING || in->len == 0) {
        return skip_padding(frame, in);
    }
    if (frame->part == FRAME_END) {
        return "the response continues after the snapshot";
    }
    struct bytes taken = bytes_of(in->data, in->len < frame->left ? in->len : (size_t)frame->left);
    *in = bytes_skip(*in, taken.len);
    frame->left -= taken.len;
    if (frame->part == FRAME_DATABASE) {
        CHECK(EVP_DigestUpdate(frame->digest, taken.data, taken.len) == 1);
        *database = taken;
    } else {
        buffer_append(&frame->collected, taken.data, taken.len);
    }
    return frame->left > 0 ? NULL : end_part(frame);
}

void peer_frame_free(struct peer_frame *frame)
{
    raft_conf_state_free(&frame->conf);
    buffer_free(&frame->collected);
    buffer_free(&frame->metadata);
    EVP_MD_CTX_free(frame->digest);
    *frame = (struct peer_frame){0};
}
