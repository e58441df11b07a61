/* The HTTP endpoints of `kedge grpc-proxy`: /metrics (from one member), /proxy/metrics (its own), and /health and
 * /proxy/health, which read a key from the cluster.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_PROXY_ENDPOINTS_H
#define SERVER_PROXY_PROXY_ENDPOINTS_H

#include "base/net/http/http1.h"
#include "base/net/srv.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "server/proxy/members.h"

struct tls;

/* The caller fills in this struct, which must outlive the listeners. */
struct proxy_pages {
    struct members *members;
    struct srv_record measured; /* the member whose metrics are relayed */
    struct tls *tls;            /* TLS for the request to the member; NULL = plain text */
    struct metrics_endpoint own;
};

/* For http1_options.handle; owner is a struct proxy_pages. */
void proxy_pages_handle(void *owner, struct http1_request *request);

#endif
