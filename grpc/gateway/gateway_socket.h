/* WebSocket access to the gateway's streaming methods, for browsers. Each incoming message is a request, and each
 * line of the response is sent as a message (docs/internals/etcd/grpc.md "Streams"). */
#ifndef GRPC_GATEWAY_GATEWAY_SOCKET_H
#define GRPC_GATEWAY_GATEWAY_SOCKET_H

#include "base/net/http/http1.h"
#include "base/net/http/websocket.h"

/* Returns true if the request asks for an upgrade to WebSocket. */
bool gateway_socket_requested(const struct http1_request *request);
/* Completes the handshake. If the request is invalid, responds with an error and returns false. */
bool gateway_socket_accept(struct http1_request *request);
/* The token from the subprotocol "Bearer, TOKEN"; data NULL = none. Browsers use it, as they cannot set headers. */
struct bytes gateway_socket_token(const struct http1_request *request);
/* The token in the cookie "token", as etcd takes it for a WebSocket. data is NULL if there is none, or if a page of
 * another host opened the socket: a browser attaches the cookie whichever page asks. */
struct bytes gateway_socket_cookie(const struct http1_request *request);

void gateway_socket_write(struct http1_request *request, enum websocket_frame frame, struct bytes content);

#endif
