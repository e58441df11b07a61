/* Sends a unary response that may be large. A large one is encoded and freed incrementally so that it does not block
 * the event loop. A small one is encoded at once. */
#ifndef GRPC_SERVICE_LONG_REPLY_H
#define GRPC_SERVICE_LONG_REPLY_H

#include "grpc/service/services.h"

/* Ends the call with this message. `arena` holds the message, or is NULL if call->arena does. For a large response, the
 * function takes over the arena's memory and leaves the arena empty. */
void long_reply(struct services *services, struct call *call, const ProtobufCMessage *message, struct arena *arena);

#endif
