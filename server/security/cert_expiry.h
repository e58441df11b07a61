/* Reports when this member's certificates expire: on /metrics, and in the log once a day during the last month.
 * Another thread reads the files every minute, so that the value is current on an idle server too.
 *
 * Thread: the event loop. */
#ifndef SERVER_SECURITY_CERT_EXPIRY_H
#define SERVER_SECURITY_CERT_EXPIRY_H

#include "grpc/metrics/metrics_endpoint.h"
#include "server/security/certificates.h"

struct expiry_side {
    const char *name, *file; /* name: as its label on /metrics */
    struct tls *tls;         /* NULL = it has no certificate */
    int64_t found;           /* by the other thread */
    int64_t ends;            /* the loop's copy of the expiry, in Unix seconds */
    int64_t told;            /* when the last warning was logged, and for which expiry */
    int64_t told_ends;
};

struct cert_expiry {
    struct loop *loop;
    struct loop_timer timer;
    struct loop_work work;
    struct metrics_source metrics;
    struct expiry_side sides[2];
};

/* Lives as long as the loop. */
void cert_expiry_start(struct cert_expiry *expiry, struct loop *loop, const struct certificates *certificates,
                       const struct config *config);

#endif
