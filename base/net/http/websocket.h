/* Server-side WebSocket framing (RFC 6455), without I/O. */
#ifndef BASE_NET_HTTP_WEBSOCKET_H
#define BASE_NET_HTTP_WEBSOCKET_H

#include "base/bytes.h"

#define WEBSOCKET_MESSAGE_BYTES ((size_t)2621440) /* as long as a request's body (http1.h) */
#define WEBSOCKET_ACCEPT_BYTES 29                 /* with its NUL */
#define WEBSOCKET_CONTROL_BYTES 125               /* at most, of a ping or a close */

enum websocket_frame { WEBSOCKET_TEXT = 1, WEBSOCKET_CLOSE = 8, WEBSOCKET_PING = 9, WEBSOCKET_PONG = 10 };

/* What a client sends. Zeroed = nothing yet. */
struct websocket {
    struct buffer in;
    size_t read;           /* of in */
    struct buffer message; /* what the last call gave out, or the message so far */
    bool open;             /* its last frame has not come */
    uint8_t control[WEBSOCKET_CONTROL_BYTES];
};

/* Sec-WebSocket-Accept for a client's Sec-WebSocket-Key (section 4.2.2). */
void websocket_accept(struct bytes key, char out[WEBSOCKET_ACCEPT_BYTES]);

void websocket_feed(struct websocket *w, struct bytes data);
/* True: *frame and *content are there, valid until the next call: WEBSOCKET_TEXT for a whole message of either kind,
 * WEBSOCKET_PING, or WEBSOCKET_CLOSE, also for what breaks the rules, after which nothing may be read. */
bool websocket_read(struct websocket *w, enum websocket_frame *frame, struct bytes *content);
/* Call it when websocket_read returns false. Frees large buffers that are no longer needed, and returns the number of
 * bytes of the incomplete message. */
size_t websocket_trim(struct websocket *w);
void websocket_free(struct websocket *w);

void websocket_write(struct buffer *out, enum websocket_frame frame, struct bytes content);

#endif
