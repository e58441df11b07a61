/* Reports when this member's certificates expire: in its health stats, on /metrics, and in the log once a day during
 * the last month. trust.h reloads the files.
 *
 * Thread: the event loop. */
#ifndef SERVER_SECURITY_CERT_EXPIRY_H
#define SERVER_SECURITY_CERT_EXPIRY_H

#include "core/health/vitals.pb-c.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "server/security/certificates.h"

enum { CERT_USE_CLIENT, CERT_USE_PEER, CERT_USE_PEER_CLIENT, CERT_USES };

struct cert_use {
    struct tls *tls;                   /* NULL = none */
    int64_t warned_s, warned_expiry_s; /* when the last warning was logged, and for which expiry */
};

struct cert_expiry {
    struct loop *loop;
    struct loop_timer timer;
    struct metrics_source metrics;
    struct cert_use uses[CERT_USES];
};

/* expiry must live as long as the loop. to_members is the context for connections to peers, or NULL. */
void cert_expiry_start(struct cert_expiry *expiry, struct loop *loop, const struct certificates *certificates,
                       struct tls *to_members, const struct config *config);
/* Lists the loaded certificates. */
void cert_expiry_report(struct cert_expiry *expiry, Kedgepb__Vitals *vitals, struct arena *arena);

#endif
