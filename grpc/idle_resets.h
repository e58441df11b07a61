/* Removes RST_STREAM frames for streams that the client never opened from a connection's input.
 *
 * gRPC's C core, which the Python, Ruby and C++ clients use, sends them when it cancels calls whose headers it has not
 * written yet. grpc-go ignores them. nghttp2 follows RFC 9113 and closes the connection, which fails all other calls on
 * it. nghttp2 has no option against that. */
#ifndef GRPC_IDLE_RESETS_H
#define GRPC_IDLE_RESETS_H

#include "base/bytes.h"

enum { IDLE_RESETS_HEAD_BYTES = 9 };

/* All zero at the start of a connection, before the client's preface. */
struct idle_resets {
    uint32_t last_stream; /* the highest stream ID that the client has opened */
    uint32_t remaining;   /* bytes until the next frame */
    bool begun, dropping;
    uint8_t head_len; /* bytes collected of a frame header that is split across reads */
    uint8_t head[IDLE_RESETS_HEAD_BYTES];
};

/* Takes bytes from the front of *in, and returns the next run of bytes to keep, which may be empty. Call it until *in
 * is empty. The result is valid until the next call. */
struct bytes idle_resets_filter(struct idle_resets *filter, struct bytes *in);

#endif
