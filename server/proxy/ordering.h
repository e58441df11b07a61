/* --experimental-serializable-ordering: members may lag behind each other, but the proxy's clients never see the
 * revision go backwards. A serializable read that would go backwards is retried as a linearizable read.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_ORDERING_H
#define SERVER_PROXY_ORDERING_H

#include "grpc/call.h"

/* Zeroed = it is off. */
struct ordering {
    bool on;
    int64_t newest; /* revision that an answer had */
};

/* Notes the answer to a range or a txn. False: it is older than one before, and the request was changed so that another answer to
 * it will not be. */
bool ordering_take(struct ordering *ordering, const struct call *call, ProtobufCMessage *request, struct bytes answer);
/* A stream of rows can't be taken back: it is a linearizable one from the beginning. */
void ordering_prepare(const struct ordering *ordering, const struct call *call, ProtobufCMessage *request);

#endif
