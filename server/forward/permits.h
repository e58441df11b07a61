/* Decides whose forwarded calls this member accepts.
 *
 * A forwarded call names its client's certificate, so being able to reach the peer port must not be enough to send one.
 * The sender posts a random secret to FORWARD_PERMIT_PATH. This member then posts it to FORWARD_CONFIRM_PATH at the
 * sender's peer URL from the member list, and does a linearizable read. If both succeed, it accepts calls with that
 * secret for a while. The read shows that this member serves, and that it has every write that the sender has applied.
 *
 * Thread: the event loop. */
#ifndef SERVER_FORWARD_PERMITS_H
#define SERVER_FORWARD_PERMITS_H

#include "grpc/service/services.h"
#include "server/cluster/peers.h"

#define FORWARD_PERMIT_PATH "/kedge/forward/permit"
#define FORWARD_CONFIRM_PATH "/kedge/forward/confirm"
#define FORWARD_RECOVERED_QUERY "recovered" /* the sender serves again, and only finishes its forwarded calls */
#define FORWARD_SECRET_CHARS 32

struct forward_permits {
    struct peers *peers;
    const struct services *services;
    uint64_t timeout_ms; /* of a request for a permit; the permit lasts twice as long */
    struct forward_permit *first;
};

/* Responds to FORWARD_PERMIT_PATH. */
void forward_permits_request(struct forward_permits *permits, struct http1_request *request);
bool forward_permits_any(const struct forward_permits *permits);
bool forward_permits_have(const struct forward_permits *permits, struct bytes secret);
/* Whether that member has recently asked for a permit because it cannot serve. */
bool forward_permits_cannot_serve(const struct forward_permits *permits, uint64_t member);
void forward_permits_free(struct forward_permits *permits);

/* Compares in constant time. An empty `secret` matches nothing. */
bool forward_secret_matches(const char *secret, struct bytes given);

#endif
