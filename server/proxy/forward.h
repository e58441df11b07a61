/* Forwards gRPC calls to the members, message by message. This covers every method except Watch, whose streams are
 * coalesced (watches.h). Metadata (which identifies the client), deadlines and cancellations are forwarded too.
 * Nothing is cached.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_FORWARD_H
#define SERVER_PROXY_FORWARD_H

#include "grpc/server.h"
#include "server/proxy/ordering.h"
#include "server/proxy/registry.h"
#include "server/proxy/watches.h"

/* Zeroed, then filled in, all to outlive the server. */
struct forward {
    struct members *members;
    struct bytes prefix;             /* --namespace; empty = none */
    const struct registry *registry; /* supplies the MemberList response instead of the cluster */
    struct ordering ordering;
    size_t max_send_bytes;     /* longest request */
    struct call_route *routes; /* the proxy's own */
    struct watches watches;
};

void forward_register(struct forward *forward, struct server *server);

#endif
