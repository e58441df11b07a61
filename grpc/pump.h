/* Moves nghttp2's output into a connection's write buffer, for both server and client. A DATA payload is written
 * directly into the buffer, after the space for its frame header; nghttp2 produces only those nine bytes
 * (NGHTTP2_DATA_FLAG_NO_COPY). */
#ifndef GRPC_PUMP_H
#define GRPC_PUMP_H

#include "base/bytes.h"
#include <nghttp2/nghttp2.h>
#include <sys/types.h>

#define PUMP_FRAME_HEAD ((size_t)9)

struct pump {
    uint8_t *out;
    size_t len, cap;
    struct buffer spill; /* the rest of a frame that did not fit in `out` */
};

/* For connection_protocol.produce: fills out, returns how many bytes, or a negative nghttp2 error. */
ssize_t pump_run(struct pump *pump, nghttp2_session *session, uint8_t *out, size_t cap);

/* For the data source's read callback: returns space for up to len bytes of payload. Returns NULL if the write buffer
 * is full; the callback must then return NGHTTP2_ERR_PAUSE. */
uint8_t *pump_payload(struct pump *pump, size_t len);

/* For nghttp2's send_data callback: writes the frame header in front of the payload from pump_payload. */
void pump_head(struct pump *pump, const uint8_t *head, size_t payload_len);

void pump_free(struct pump *pump);

#endif
