/* Streams a Txn, Put or DeleteRange response whose reads were deferred, as fast as the client accepts it. */
#ifndef GRPC_SERVICE_DEFERRED_REPLY_H
#define GRPC_SERVICE_DEFERRED_REPLY_H

#include "grpc/service/services.h"

/* Ends the call in a later iteration. Call it from the core's `done` callback. The message and its request are in
 * call->arena or in `arena`, which may be NULL. The function takes over its memory and leaves it empty. */
void deferred_reply(struct services *services, struct call *call, const ProtobufCMessage *message,
                    const struct kv_deferred *deferred, struct arena *arena);

#endif
