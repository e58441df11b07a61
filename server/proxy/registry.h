/* Decides what the proxy returns for MemberList: the cluster's members, this proxy alone, or all proxies registered
 * under --resolver-prefix. A proxy's registration key expires after the proxy stops.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_REGISTRY_H
#define SERVER_PROXY_REGISTRY_H

#include "grpc/call.h"
#include "server/proxy/members.h"

/* The caller zeroes this struct and fills in the fields up to ttl_s. */
struct registry {
    struct members *members;
    const char *advertised; /* "" = clients get the cluster's member list */
    const char *prefix;     /* includes the --namespace prefix; "" = none */
    int64_t ttl_s;
    int step;
    bool taken;
    int64_t lease;
    struct loop_timer timer;
};

/* If there is a prefix, registers the proxy and keeps the registration alive. */
void registry_begin(struct registry *registry);
/* Responds to MemberList with the registered proxies, if so configured. */
void registry_list(const struct registry *registry, struct call *call);

#endif
