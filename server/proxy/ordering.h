/* --experimental-serializable-ordering: serializable reads of different members, which may be behind one another, never go back for
 * the proxy's clients. One that would is asked again as a linearizable one.
 *
 * Thread: the loop's. */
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
