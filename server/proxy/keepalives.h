/* Forwards a client's LeaseKeepAlive stream, and continues it on another member if its member is lost or does
 * not respond. etcd's proxy hides that too, and clients rely on it: Node's etcd3 stops renewing for 5 s if three of its
 * streams fail.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_KEEPALIVES_H
#define SERVER_PROXY_KEEPALIVES_H

#include "grpc/call.h"
#include "server/proxy/members.h"

void keepalives_open(struct members *members, struct call *call); /* takes over the call */

#endif
