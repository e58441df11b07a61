/* Reports the busiest clients and watch streams of this member. Only two counters per connection are kept
 * (grpc/server.h), so the cost arises only on request.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_ACTIVITY_H
#define GRPC_SERVICE_OBSERVE_ACTIVITY_H

#include "grpc/insight.pb-c.h"
#include "grpc/service/services.h"

#define ACTIVITY_ROWS 50

/* Fills out->clients and out->watches, allocated in the arena, with at most `most` (up to ACTIVITY_ROWS) of each. */
void activity_report(const struct services *services, struct arena *arena, size_t most, Kedgepb__ActivityResponse *out);

/* Like out->clients, but adds up all connections that have the same host and certificate. */
Kedgepb__Client **activity_client_hosts(const struct services *services, struct arena *arena, size_t most,
                                        size_t *count);

#endif
