/* Parses and writes WebSocket frames. */
#include "base/net/http/websocket.h"

#include "base/check.h"
#include <openssl/evp.h>

#define LAST 0x80   /* FIN bit, in the first byte */
#define MASKED 0x80 /* MASK bit, in the second byte */
#define CONTROL 8   /* opcodes from 8 up are control frames, which are never fragmented */

void websocket_accept(struct bytes key, char out[WEBSOCKET_ACCEPT_BYTES])
{
    static const char fixed[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"; /* section 1.3 */
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned len;
    struct buffer text = {0};
    buffer_append(&text, key.data, key.len);
    buffer_append(&text, fixed, sizeof fixed - 1);
    CHECK(EVP_Digest(text.data, text.len, digest, &len, EVP_sha1(), NULL) == 1 && len == 20);
    EVP_EncodeBlock((unsigned char *)out, digest, (int)len);
    buffer_free(&text);
}

void websocket_feed(struct websocket *w, struct bytes data)
{
    buffer_consume(&w->in, w->read);
    w->read = 0;
    buffer_append(&w->in, data.data, data.len);
}

struct buffer websocket_take_message(struct websocket *w)
{
    struct buffer message = w->message;
    w->message = (struct buffer){0};
    return message;
}

void websocket_free(struct websocket *w)
{
    buffer_free(&w->in);
    buffer_free(&w->message);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

struct head {
    unsigned type;
    bool last;
    size_t len; /* size of the frame header, including the mask */
    uint64_t content;
};

/* Parses a frame header. Returns false if it is incomplete. */
static bool read_head(struct bytes in, struct head *head)
{
    if (in.len < 2) {
        return false;
    }
    unsigned short_len = in.data[1] & 0x7f;
    size_t more = short_len == 126 ? 2 : short_len == 127 ? 8 : 0;
    if (in.len < 2 + more + WEBSOCKET_MASK_BYTES) {
        return false;
    }
    *head = (struct head){.type = in.data[0] & 0x7f, /* reserved bits, if set, make the opcode invalid */
                          .last = (in.data[0] & LAST) != 0,
                          .len = 2 + more + WEBSOCKET_MASK_BYTES,
                          .content = more == 0 ? short_len : 0};
    for (size_t i = 0; i < more; i++) {
        head->content = head->content << 8 | in.data[2 + i];
    }
    return true;
}

/* Validates the opcode and size. A message starts with opcode 1 or 2, and continues with opcode 0. */
static bool allowed(const struct websocket *w, const struct head *head)
{
    if (head->type >= CONTROL) {
        return head->type <= WEBSOCKET_PONG && head->last && head->content <= WEBSOCKET_CONTROL_BYTES;
    }
    return head->type <= 2 && (head->type == 0) == w->open &&
           head->content <= WEBSOCKET_MESSAGE_BYTES - (w->open ? w->message.len : 0);
}

static void unmask(uint8_t *to, struct bytes content, const uint8_t *mask)
{
    uint32_t half;
    memcpy(&half, mask, sizeof half);
    uint64_t wide = (uint64_t)half << 32 | half, word;
    size_t i = 0;
    for (; i + sizeof word <= content.len; i += sizeof word) {
        memcpy(&word, content.data + i, sizeof word);
        word ^= wide;
        memcpy(to + i, &word, sizeof word);
    }
    for (; i < content.len; i++) {
        to[i] = content.data[i] ^ mask[i % WEBSOCKET_MASK_BYTES];
    }
}

static void begin_frame(struct websocket *w, const struct head *head, const uint8_t *in)
{
    w->read += head->len;
    w->message.len = websocket_incomplete(w);
    w->open = w->in_frame = true;
    w->last = head->last;
    w->left = (size_t)head->content;
    memcpy(w->mask, in + head->len - WEBSOCKET_MASK_BYTES, WEBSOCKET_MASK_BYTES);
}

/* Adds what has arrived of the frame to the message. True: the frame is complete. */
static bool continue_frame(struct websocket *w, struct bytes in)
{
    uint8_t mask[WEBSOCKET_MASK_BYTES];
    size_t len = in.len < w->left ? in.len : w->left;
    memcpy(mask, w->mask, sizeof mask);
    unmask(buffer_reserve(&w->message, len + 1), bytes_of(in.data, len), mask);
    for (size_t i = 0; i < sizeof mask; i++) {
        w->mask[i] = mask[(len + i) % sizeof mask];
    }
    w->message.len += len;
    w->read += len;
    w->left -= len;
    w->in_frame = w->left > 0;
    w->open = w->in_frame || !w->last;
    return !w->in_frame;
}

/* Consumes a control frame. Returns false for a pong, which is not reported to the caller. */
static bool take_control(struct websocket *w, const struct head *head, const uint8_t *in, enum websocket_frame *frame,
                         struct bytes *content)
{
    size_t len = (size_t)head->content;
    unmask(w->control, bytes_of(in + head->len, len), in + head->len - WEBSOCKET_MASK_BYTES);
    w->read += head->len + len;
    *frame = (enum websocket_frame)head->type;
    *content = bytes_of(w->control, len);
    return head->type != WEBSOCKET_PONG;
}

bool websocket_read(struct websocket *w, enum websocket_frame *frame, struct bytes *content)
{
    for (;;) {
        struct bytes in = bytes_skip(buffer_bytes(&w->in), w->read);
        if (w->in_frame) {
            if (!continue_frame(w, in)) {
                return false;
            }
            if (w->open) {
                continue;
            }
            *frame = WEBSOCKET_TEXT;
            *content = buffer_bytes(&w->message);
            return true;
        }
        struct head head;
        bool whole = read_head(in, &head);
        if (in.len >= 2 && ((in.data[1] & MASKED) == 0 || (whole && !allowed(w, &head)))) {
            *frame = WEBSOCKET_CLOSE;
            *content = (struct bytes){0};
            return true;
        }
        if (!whole || (head.type >= CONTROL && in.len - head.len < head.content)) {
            return false;
        }
        if (head.type < CONTROL) {
            begin_frame(w, &head, in.data);
        } else if (take_control(w, &head, in.data, frame, content)) {
            return true;
        }
    }
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static void write_frame(struct buffer *out, uint8_t first_byte, struct bytes content)
{
    uint8_t head[10] = {first_byte};
    size_t more = content.len <= WEBSOCKET_CONTROL_BYTES ? 0 : content.len <= UINT16_MAX ? 2 : 8;
    head[1] = (uint8_t)(more == 0 ? content.len : more == 2 ? 126 : 127);
    for (size_t i = 0; i < more; i++) {
        head[2 + i] = (uint8_t)(content.len >> 8 * (more - 1 - i));
    }
    buffer_append(out, head, 2 + more);
    if (content.len > 0) {
        buffer_append(out, content.data, content.len);
    }
}

void websocket_write(struct buffer *out, enum websocket_frame frame, struct bytes content)
{
    write_frame(out, LAST | (uint8_t)frame, content);
}

void websocket_write_fragment(struct buffer *out, struct bytes text, bool first, bool last)
{
    write_frame(out, (uint8_t)((first ? WEBSOCKET_TEXT : 0) | (last ? LAST : 0)), text);
}
