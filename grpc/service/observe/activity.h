/* Who is connected to this member, and who watches there: those that do most. Nothing is kept for it but two numbers a
 * connection (grpc/server.h), so it costs something only when somebody asks.
 *
 * Thread: the loop's. */
#ifndef GRPC_SERVICE_OBSERVE_ACTIVITY_H
#define GRPC_SERVICE_OBSERVE_ACTIVITY_H

#include "grpc/insight.pb-c.h"
#include "grpc/service/services.h"

#define ACTIVITY_ROWS 50

/* Fills clients and watches, at most `most` of each (up to ACTIVITY_ROWS). They lie in the arena. */
void activity_tell(const struct services *services, struct arena *arena, size_t most, Kedgepb__ActivityResponse *out);

#endif
