/* Checks and decompresses a frame. */
#include "cmd/common/kubernetes/frame.h"

#include "base/check.h"
#include "base/crc32c.h"
#include <limits.h>
#define ZLIB_CONST
#include <zlib.h>

enum { ALGORITHM_AT = 4, CHECKSUM_AT = 5, BODY_AT = 9 };
enum { ALGORITHM_STORED, ALGORITHM_DEFLATE };
enum { MAX_VALUE_BYTES = 1472 * 1024 }; /* the API server compresses nothing larger */

bool kubernetes_is_frame(struct bytes stored)
{
    return bytes_has_prefix(stored, bytes_of("\0k8s", 4));
}

static bool inflate_body(struct arena *arena, struct bytes body, struct bytes *out)
{
    uint64_t len;
    const size_t header_len = varint_get(body, &len);
    if (header_len == 0 || len == 0 || len > MAX_VALUE_BYTES || body.len > UINT_MAX) {
        return false;
    }
    uint8_t *value = arena_alloc(arena, len);
    z_stream stream = {.next_in = body.data + header_len,
                       .avail_in = (uInt)(body.len - header_len),
                       .next_out = value,
                       .avail_out = (uInt)len};
    CHECK(inflateInit2(&stream, -MAX_WBITS) == Z_OK);
    const bool is_exact = inflate(&stream, Z_FINISH) == Z_STREAM_END && stream.avail_in == 0 && stream.avail_out == 0;
    inflateEnd(&stream);
    *out = bytes_of(value, len);
    return is_exact;
}

const char *kubernetes_frame_open(struct arena *arena, struct bytes frame, struct bytes *out)
{
    if (frame.len < BODY_AT) {
        return "is compressed, and is cut short";
    }
    const struct bytes body = bytes_skip(frame, BODY_AT);
    if (crc32c(crc32c(0, frame.data, CHECKSUM_AT), body.data, body.len) !=
        __builtin_bswap32(get_be32(frame.data + CHECKSUM_AT))) {
        return "is compressed, and has a wrong checksum";
    }
    switch (frame.data[ALGORITHM_AT]) {
    case ALGORITHM_STORED:
        *out = body;
        return NULL;
    case ALGORITHM_DEFLATE:
        return inflate_body(arena, body, out) ? NULL : "is compressed, and its stream is malformed";
    default:
        return arena_printf(arena, "is compressed with algorithm %u, which this version of kedge does not know",
                            frame.data[ALGORITHM_AT]);
    }
}
