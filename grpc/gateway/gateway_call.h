/* A call whose transport is an HTTP/1 request or a WebSocket. The call completes the HTTP request and frees itself. */
#ifndef GRPC_GATEWAY_GATEWAY_CALL_H
#define GRPC_GATEWAY_GATEWAY_CALL_H

#include "grpc/gateway/gateway.h"

struct gateway_target {
    const struct call_route *route;
    void *service;
    uint64_t timeout_ms; /* UINT64_MAX = none */
};

/* Calls a method that takes one request. The call owns `decoded` from here on. */
void gateway_call_start(struct gateway *gateway, struct http1_request *request, const struct gateway_target *target,
                        struct long_request *decoded);
/* Calls a method that takes many requests, from the body or from the WebSocket. */
void gateway_call_start_stream(struct gateway *gateway, struct http1_request *request,
                               const struct gateway_target *target);

/* The token, as the services will see it. data NULL = none. */
struct bytes gateway_call_token(const struct http1_request *request);

/* Responds with an error in the gateway's format, for a request that has no call. */
void gateway_respond_error(struct http1_request *request, int status, enum grpc_code code, const char *text);

#endif
