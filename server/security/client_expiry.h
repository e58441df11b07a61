/* Reports the clients whose certificates expire soon, in the health stats and on /metrics.
 * base/net/tls/tls_callers.h decides which those are.
 *
 * Thread: the event loop. */
#ifndef SERVER_SECURITY_CLIENT_EXPIRY_H
#define SERVER_SECURITY_CLIENT_EXPIRY_H

#include "core/health/vitals.pb-c.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "server/security/certificates.h"

struct client_expiry {
    const struct certificates *certificates;
    struct metrics_source metrics, named_metrics;
};

/* expiry and certificates must live as long as the endpoint. */
void client_expiry_start(struct client_expiry *expiry, const struct certificates *certificates,
                         struct metrics_endpoint *endpoint);
void client_expiry_report(const struct client_expiry *expiry, Kedgepb__Vitals *vitals, struct arena *arena);

#endif
