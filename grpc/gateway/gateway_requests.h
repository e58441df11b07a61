/* The gateway's requests for a client-streaming method: consecutive JSON values in the body (http.tsv). The service
 * gets one per loop iteration, as long as it accepts them. Invalid JSON ends the stream, as the end of the body
 * does. The body must be complete; to send more requests later, a client opens a WebSocket, whose messages are read
 * as they arrive. */
#ifndef GRPC_GATEWAY_GATEWAY_REQUESTS_H
#define GRPC_GATEWAY_GATEWAY_REQUESTS_H

#include "base/net/loop.h"
#include "grpc/call.h"
#include "grpc/gateway/gateway_socket.h"

struct gateway_requests {
    struct call *call;
    struct loop *loop;
    struct loop_timer next;
    struct bytes rest;            /* of the body */
    struct http1_request *socket; /* NULL: a body */
    struct websocket frames;
    struct buffer said; /* by its messages, and not yet read */
    bool paused;        /* nothing more is read until the service has taken some */
    bool held;
    bool over; /* the service knows that nothing more comes */
};

/* The body must live as long as the call. */
void gateway_requests_begin(struct gateway_requests *requests, struct call *call, struct loop *loop, struct bytes body);
/* The same for a websocket, which tells by gateway_requests_feed what came. */
void gateway_requests_listen(struct gateway_requests *requests, struct call *call, struct http1_request *socket);
/* False: the client ends it. */
bool gateway_requests_feed(struct gateway_requests *requests, struct bytes data);
void gateway_requests_hold(struct gateway_requests *requests, bool held); /* call_hold, call_resume */
void gateway_requests_stop(struct gateway_requests *requests);            /* the call is over */

#endif
