/* gRPC message framing (grpc.md, "Messages"): u8 compressed flag, u32 big-endian length, payload. No I/O. A message
 * that is complete in the input is returned without a copy. The length prefix alone never causes an allocation:
 * memory grows only with the bytes received. */
#ifndef GRPC_FRAME_H
#define GRPC_FRAME_H

#include "base/bytes.h"

#define FRAME_HEAD 5

struct frame_reader {
    size_t limit; /* maximum message size; set by the owner */
    uint8_t head[FRAME_HEAD];
    uint8_t head_len;
    bool in_message; /* the prefix is complete, but the payload is not */
    uint32_t length; /* payload length from the last complete prefix */
    struct buffer body;
};

enum frame_result {
    FRAME_MORE,     /* all input was consumed, and the message is still incomplete */
    FRAME_MESSAGE,  /* *message is valid until the next frame_read, and no longer than the input */
    FRAME_TOO_LONG, /* reader->length > limit */
    FRAME_BAD_FLAG, /* a whole message, but reader->head[0] is neither 0 nor 1 */
};

/* Consumes the next message, or as much of it as *in holds. After an error result, the reader must not be used. */
enum frame_result frame_read(struct frame_reader *reader, struct bytes *in, struct bytes *message, bool *compressed);

/* The number of payload bytes that the reader has buffered. */
static inline size_t frame_buffered(const struct frame_reader *reader)
{
    return reader->body.len;
}
void frame_free(struct frame_reader *reader);

/* Keeps the last `unread` bytes of a paused stream's input, and returns their offset. A reader may take megabytes one
 * message at a time, so the bytes move only once a quarter has been read. */
size_t frame_trim_backlog(struct buffer *backlog, size_t unread);

static inline void frame_put_head(uint8_t *out, bool compressed, uint32_t length)
{
    out[0] = compressed;
    put_be32(out + 1, length);
}

#endif
