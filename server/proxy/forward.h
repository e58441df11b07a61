/* Forwards gRPC calls to the members, message by message. This covers every method except Watch (watches.h) and
 * LeaseKeepAlive (keepalives.h). Metadata (which identifies the client), deadlines and cancellations are forwarded too.
 * Nothing is cached.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_FORWARD_H
#define SERVER_PROXY_FORWARD_H

#include "grpc/server.h"
#include "server/proxy/ordering.h"
#include "server/proxy/registry.h"
#include "server/proxy/watches.h"

/* The caller zeroes and fills in this struct. It and everything that it points to must outlive the server. */
struct forward {
    struct members *members;
    struct bytes prefix;             /* --namespace; empty = none */
    const struct registry *registry; /* supplies the MemberList response instead of the cluster */
    struct ordering ordering;
    size_t max_send_bytes;     /* maximum request size */
    struct call_route *routes; /* the routes that the proxy serves */
    struct watches watches;
};

void forward_register(struct forward *forward, struct server *server);

#endif
