/* Decides when to acknowledge grpc-go's bandwidth pings (see bandwidth_ping.h). */
#include "grpc/bandwidth_ping.h"
#include <string.h>

/* grpc-go widens its windows only if at least two thirds of 64 KiB arrive between a ping and its ack. */
#define HOLD_BYTES ((size_t)32 * 1024)
/* The longest round trip of a close client. The time from DATA to the ping includes any TCP proxy on the way. */
#define CLOSE_MS 3

const uint8_t bandwidth_ping_payload[8] = {2, 4, 16, 16, 9, 14, 7, 7};

bool bandwidth_ping_matches(const uint8_t payload[8])
{
    return memcmp(payload, bandwidth_ping_payload, sizeof bandwidth_ping_payload) == 0;
}

bool bandwidth_ping_hold(struct bandwidth_ping *p, uint64_t now_ms)
{
    if (p->held) { /* grpc-go never has two pings outstanding */
        return false;
    }
    if (p->sent_bytes > 0 && now_ms - p->first_sent_ms <= CLOSE_MS) {
        p->close = true;
    }
    p->held = p->close && p->sent_bytes > 0 && p->sent_bytes < HOLD_BYTES;
    if (!p->held) {
        p->sent_bytes = 0;
    }
    return p->held;
}

void bandwidth_ping_sent(struct bandwidth_ping *p, size_t data_bytes, uint64_t now_ms)
{
    if (p->sent_bytes == 0) {
        p->first_sent_ms = now_ms;
    }
    p->sent_bytes += data_bytes;
}

bool bandwidth_ping_release(struct bandwidth_ping *p, size_t queued_bytes)
{
    if (!p->held || (queued_bytes < HOLD_BYTES && p->sent_bytes + queued_bytes < HOLD_BYTES)) {
        return false;
    }
    p->held = false;
    p->sent_bytes = 0;
    return true;
}
