/* --experimental-serializable-ordering: members may lag behind each other, but the proxy's clients never see the
 * revision go backwards. A serializable read that would go backwards is retried as a linearizable read.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_ORDERING_H
#define SERVER_PROXY_ORDERING_H

#include "grpc/call.h"

/* A zeroed struct disables the feature. */
struct ordering {
    bool on;
    int64_t newest; /* highest revision seen in a response */
};

/* Records the response to a range or a txn. Returns false if it is older than an earlier response; the request has
 * then been made linearizable and must be retried. */
bool ordering_take(struct ordering *ordering, const struct call *call, ProtobufCMessage *request, struct bytes answer);
/* A streamed range cannot be retried, so it is linearizable from the start. */
void ordering_prepare(const struct ordering *ordering, const struct call *call, ProtobufCMessage *request);

#endif
