#include "grpc/idle_resets.h"

#include <nghttp2/nghttp2.h>

enum { RESET_BYTES = 4 };

static struct bytes take(struct bytes *in, size_t most)
{
    struct bytes taken = bytes_of(in->data, in->len < most ? in->len : most);
    *in = bytes_of(in->data + taken.len, in->len - taken.len);
    return taken;
}

static void begin_frame(struct idle_resets *filter, const uint8_t *head)
{
    uint8_t type = head[3];
    uint32_t stream = get_be32(head + 5) & INT32_MAX;
    bool idle = stream > filter->last_stream;
    filter->remaining = get_be32(head) >> 8;
    filter->dropping = idle && type == NGHTTP2_RST_STREAM && filter->remaining == RESET_BYTES;
    if (idle && type == NGHTTP2_HEADERS) {
        filter->last_stream = stream;
    }
}

/* Buffers a frame header until it is complete, because only then can the filter decide whether to drop the frame. */
static struct bytes gather_head(struct idle_resets *filter, struct bytes *in)
{
    struct bytes part = take(in, IDLE_RESETS_HEAD_BYTES - filter->head_len);
    memcpy(filter->head + filter->head_len, part.data, part.len);
    filter->head_len += (uint8_t)part.len;
    if (filter->head_len < IDLE_RESETS_HEAD_BYTES) {
        return bytes_of(filter->head, 0);
    }
    filter->head_len = 0;
    begin_frame(filter, filter->head);
    return bytes_of(filter->head, filter->dropping ? 0 : IDLE_RESETS_HEAD_BYTES);
}

struct bytes idle_resets_filter(struct idle_resets *filter, struct bytes *in)
{
    struct bytes kept = bytes_of(in->data, 0);
    if (!filter->begun) {
        filter->begun = true;
        filter->remaining = NGHTTP2_CLIENT_MAGIC_LEN;
    }
    if (filter->remaining == 0 && (filter->head_len > 0 || in->len < IDLE_RESETS_HEAD_BYTES)) {
        return gather_head(filter, in);
    }
    do {
        size_t head = 0;
        if (filter->remaining == 0) {
            head = take(in, IDLE_RESETS_HEAD_BYTES).len;
            begin_frame(filter, in->data - head);
        }
        size_t payload = take(in, filter->remaining).len;
        filter->remaining -= (uint32_t)payload;
        if (filter->dropping) {
            break;
        }
        kept.len += head + payload;
    } while (in->len >= IDLE_RESETS_HEAD_BYTES);
    return kept;
}
