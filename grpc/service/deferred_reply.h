/* Streams a Txn, Put or DeleteRange response whose reads were deferred, as fast as the client accepts it. */
#ifndef GRPC_SERVICE_DEFERRED_REPLY_H
#define GRPC_SERVICE_DEFERRED_REPLY_H

#include "grpc/service/services.h"

/* Ends the call in a later iteration. Call it from the core's `done` callback. The message and its request must live as
 * long as the call. */
void deferred_reply(struct services *services, struct call *call, const ProtobufCMessage *message,
                    const struct kv_deferred *deferred);

#endif
