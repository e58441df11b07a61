/* grpc-go's bandwidth pings, with which it sizes its receive windows.
 *
 * grpc-go sends such a ping after each response or event, unless the last one is still unacknowledged. A ping and its
 * ack cost the server about as much as the response did. The server therefore delays the ack until enough data has
 * gathered for the measurement to matter.
 *
 * A delayed ack inflates the client's estimate of the round trip, so its windows can take a few more round trips to
 * grow. Only clients that are close get delayed acks, because for them that time is negligible. */
#ifndef GRPC_BANDWIDTH_PING_H
#define GRPC_BANDWIDTH_PING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

extern const uint8_t bandwidth_ping_payload[8];
bool bandwidth_ping_matches(const uint8_t payload[8]);

/* The server's state for one connection. It starts zeroed. */
struct bandwidth_ping {
    size_t sent_bytes;      /* of DATA frames since the last ack */
    uint64_t first_sent_ms; /* when the first of them was sent */
    bool close;             /* a ping has followed its DATA frame quickly */
    bool held;              /* the client waits for an ack */
};

/* Handles a ping from the client. Returns true if its ack is now held; otherwise the caller sends the ack. */
bool bandwidth_ping_hold(struct bandwidth_ping *p, uint64_t now_ms);
void bandwidth_ping_sent(struct bandwidth_ping *p, size_t data_bytes, uint64_t now_ms);
/* Returns true if the caller must send the held ack now, ahead of this much data. SIZE_MAX releases any held ack. */
bool bandwidth_ping_release(struct bandwidth_ping *p, size_t queued_bytes);

#endif
