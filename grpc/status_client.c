/* Recognizes a client that only asks for the cluster's status. */
#include "grpc/status_client.h"

#include "base/check.h"
#include <nghttp2/nghttp2.h>

#define FRAME_HEAD_BYTES 9
#define SETTING_BYTES 6
#define PRIORITY_BYTES 5

/* `end` is the character that follows a bare path; '\0' stands for the end of the text. */
static bool is_status_target(struct bytes target, char end)
{
    const struct bytes path = bytes_str("/status");
    if (!bytes_has_prefix(target, path)) {
        return false;
    }
    uint8_t next = target.len > path.len ? target.data[path.len] : '\0';
    return next == (uint8_t)end || next == '?' || next == '/';
}

static bool has_setting(struct bytes payload)
{
    for (; payload.len >= SETTING_BYTES; payload = bytes_skip(payload, SETTING_BYTES)) {
        if ((payload.data[0] << 8 | payload.data[1]) == STATUS_CLIENT_SETTING) {
            return true;
        }
    }
    return false;
}

/* Browsers and curl send their request without waiting for the server's settings. */
static bool requests_status(struct bytes payload, uint8_t flags)
{
    size_t skipped = (flags & NGHTTP2_FLAG_PADDED ? 1u : 0u) + (flags & NGHTTP2_FLAG_PRIORITY ? PRIORITY_BYTES : 0u);
    struct bytes block = bytes_skip(payload, skipped < payload.len ? skipped : payload.len);
    nghttp2_hd_inflater *inflater;
    bool found = false;
    CHECK(nghttp2_hd_inflate_new(&inflater) == 0);
    while (block.len > 0) {
        nghttp2_nv header;
        int state = 0;
        ssize_t used = nghttp2_hd_inflate_hd2(inflater, &header, &state, block.data, block.len, 0);
        if (used < 0 || (state & NGHTTP2_HD_INFLATE_EMIT) == 0) {
            break;
        }
        if (bytes_equal(bytes_of(header.name, header.namelen), bytes_str(":path"))) {
            found = is_status_target(bytes_of(header.value, header.valuelen), '\0');
            break;
        }
        block = bytes_skip(block, (size_t)used);
    }
    nghttp2_hd_inflate_del(inflater);
    return found;
}

static bool detect_in_frames(struct bytes frames)
{
    while (frames.len >= FRAME_HEAD_BYTES) {
        const uint8_t *head = frames.data;
        size_t len = (size_t)head[0] << 16 | (size_t)head[1] << 8 | head[2];
        if (len > frames.len - FRAME_HEAD_BYTES) {
            return false;
        }
        const struct bytes payload = bytes_of(head + FRAME_HEAD_BYTES, len);
        if (head[3] == NGHTTP2_HEADERS) {
            return requests_status(payload, head[4]);
        }
        if (head[3] == NGHTTP2_SETTINGS && has_setting(payload)) {
            return true;
        }
        frames = bytes_skip(frames, FRAME_HEAD_BYTES + len);
    }
    return false;
}

bool status_client_detect(struct bytes first)
{
    const struct bytes preface = bytes_str(HTTP2_PREFACE), get = bytes_str("GET ");
    if (bytes_has_prefix(first, preface)) {
        return detect_in_frames(bytes_skip(first, preface.len));
    }
    return bytes_has_prefix(first, get) && is_status_target(bytes_skip(first, get.len), ' ');
}
