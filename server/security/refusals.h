/* Counts the failed TLS handshakes on this member's ports, for /metrics and for its health stats.
 *
 * Thread: the event loop. */
#ifndef SERVER_SECURITY_REFUSALS_H
#define SERVER_SECURITY_REFUSALS_H

#include "base/net/tls/tls.h"
#include "core/health/vitals.pb-c.h"

enum refusal_port { REFUSAL_CLIENT, REFUSAL_PEER, REFUSAL_PORTS };
enum { REFUSAL_HOSTS = 16 };

/* All zero is valid. */
struct refusals {
    uint64_t of_certificate[REFUSAL_PORTS], other[REFUSAL_PORTS];
    /* The clients that keep failing because of a certificate. */
    struct refused_host {
        char host[64], error[200];
        uint64_t count, first_ms, last_ms;
        bool by_client;
    } hosts[REFUSAL_HOSTS];
};

void refusals_add(struct refusals *refusals, enum refusal_port port, const struct tls_rejection *rejection,
                  uint64_t now_ms);
void refusals_report(const struct refusals *refusals, uint64_t now_ms, Kedgepb__Vitals *vitals, struct arena *arena);
void refusals_metrics(const struct refusals *refusals, struct buffer *out);

#endif
