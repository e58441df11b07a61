/* Ends the streams and waiting calls of a user who was deleted or has a new password.
 *
 * A request is authenticated when it arrives, but a stream outlives that check. So a stream remembers the auth revision
 * at which it was last checked, and asks here before it sends more. A token that has only expired ends nothing, as in
 * etcd. A call that a client certificate authenticates does not depend on the password, and ends only with its user.
 *
 * LeaseKeepAlive needs no such check, because it authenticates each message.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_REVOCATION_H
#define GRPC_SERVICE_REVOCATION_H

#include "grpc/service/services.h"

/* The initial value of a new call's `checked`. */
uint64_t revocation_revision(const struct services *services);

/* If the call's credentials were revoked after the auth revision *checked, runs its on_cancel handler, ends it and
 * returns true. Otherwise advances *checked. Costs one comparison while users and roles stay the same. */
bool revocation_end_call(struct services *services, struct call *call, uint64_t *checked);

/* Runs revocation_end_call on every waiting Lock and Campaign, and on every Observe. */
void revocation_end_waiters(struct services *services, uint64_t checked);

#endif
