/* Server-side WebSocket framing (RFC 6455), without I/O. */
#ifndef BASE_NET_HTTP_WEBSOCKET_H
#define BASE_NET_HTTP_WEBSOCKET_H

#include "base/bytes.h"

#define WEBSOCKET_MESSAGE_BYTES ((size_t)2621440) /* the default limit of a request body (http1.h) */
#define WEBSOCKET_ACCEPT_BYTES 29                 /* with its NUL */
#define WEBSOCKET_CONTROL_BYTES 125               /* maximum payload of a control frame */
#define WEBSOCKET_MASK_BYTES 4

enum websocket_frame { WEBSOCKET_TEXT = 1, WEBSOCKET_CLOSE = 8, WEBSOCKET_PING = 9, WEBSOCKET_PONG = 10 };

/* The parser state for a client's frames. Zero-initialize it. */
struct websocket {
    struct buffer in;
    size_t read;                        /* bytes of `in` already parsed */
    struct buffer message;              /* the message last returned, or the incomplete one */
    bool open;                          /* the message's last frame is not complete yet */
    bool in_frame;                      /* inside a data frame, whose payload is unmasked as it arrives */
    bool last;                          /* that frame is the message's last */
    size_t left;                        /* remaining payload bytes of that frame */
    uint8_t mask[WEBSOCKET_MASK_BYTES]; /* rotated so that mask[0] applies to the next byte */
    uint8_t control[WEBSOCKET_CONTROL_BYTES];
};

/* Sec-WebSocket-Accept for a client's Sec-WebSocket-Key (section 4.2.2). */
void websocket_accept(struct bytes key, char out[WEBSOCKET_ACCEPT_BYTES]);

void websocket_feed(struct websocket *w, struct bytes data);
/* Returns false if more input is needed. Otherwise sets *frame and *content, valid until the next call: WEBSOCKET_TEXT
 * (a whole text or binary message), WEBSOCKET_PING, or WEBSOCKET_CLOSE (also for a protocol error; stop reading). */
bool websocket_read(struct websocket *w, enum websocket_frame *frame, struct bytes *content);
/* Moves the buffer of the message that websocket_read just returned to the caller. */
struct buffer websocket_take_message(struct websocket *w);
/* The bytes that have arrived of an incomplete message. */
static inline size_t websocket_incomplete(const struct websocket *w)
{
    return w->open ? w->message.len : 0;
}
void websocket_free(struct websocket *w);

void websocket_write(struct buffer *out, enum websocket_frame frame, struct bytes content);
/* Writes a part of a text message. Only control frames may come between the parts (section 5.4). */
void websocket_write_fragment(struct buffer *out, struct bytes text, bool first, bool last);

#endif
