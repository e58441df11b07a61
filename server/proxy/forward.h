/* Calls passed on to the members, message by message: each method that a member has, but for Watch, whose streams are put together
 * (watches.h). Who calls is known by the metadata, which go along; deadlines and cancellations too. Nothing is kept: what a client reads
 * is what the cluster says.
 *
 * Thread: the loop's. */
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
    const struct registry *registry; /* whom MemberList tells of in place of the members */
    struct ordering ordering;
    size_t max_send_bytes;     /* longest request */
    struct call_route *routes; /* the proxy's own */
    struct watches watches;
};

void forward_register(struct forward *forward, struct server *server);

#endif
