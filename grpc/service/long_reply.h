/* Sends a unary response that may be large. A large one is encoded and freed incrementally so that it does not block
 * the event loop. A small one is encoded at once. */
#ifndef GRPC_SERVICE_LONG_REPLY_H
#define GRPC_SERVICE_LONG_REPLY_H

#include "grpc/service/services.h"

/* Ends the call. arena: where the message lies, taken over if the answer is long (it is empty then); NULL = it lies in
 * call->arena. */
void long_reply(struct services *services, struct call *call, const ProtobufCMessage *message, struct arena *arena);

#endif
