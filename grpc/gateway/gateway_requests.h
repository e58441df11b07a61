/* The gateway's requests for a client-streaming method: consecutive JSON values in the body (http.tsv). The service
 * gets them in slices, as long as it accepts them. Invalid JSON ends the stream, as the end of the body
 * does. The body must be complete; to send more requests later, a client opens a WebSocket, whose messages are read
 * as they arrive. */
#ifndef GRPC_GATEWAY_GATEWAY_REQUESTS_H
#define GRPC_GATEWAY_GATEWAY_REQUESTS_H

#include "grpc/gateway/gateway.h"
#include "grpc/gateway/gateway_socket.h"
#include "grpc/long_request.h"

struct gateway_requests {
    /* set by the caller */
    const struct gateway *gateway;
    struct call *call;
    struct http1_request *request;
    void (*exhausted)(struct call *call, const char *text); /* must end the call with ResourceExhausted */

    /* private */
    struct loop_timer next;
    struct buffer text;           /* the body, or the WebSocket's complete messages; a worker thread may borrow it */
    size_t text_at;               /* where the next request begins */
    struct long_request *decoded; /* the next request, from the start of its decoding until it is delivered */
    struct websocket frames;
    size_t incomplete;            /* bytes of the WebSocket's next message */
    struct memory_claim claim;    /* for a WebSocket message above SMALL_REQUEST_BYTES */
    struct memory_claim buffered; /* for buffered bytes that `claim` does not cover */
    bool paused;                  /* the WebSocket is not being read */
    bool held;
    bool over; /* no more requests will be delivered */
};

/* The caller must zero the struct and set its public fields. For a WebSocket, it then calls gateway_requests_feed. */
void gateway_requests_begin(struct gateway_requests *requests);
/* Passes on data received on the WebSocket. Returns false if the connection must be closed. */
bool gateway_requests_feed(struct gateway_requests *requests, struct bytes data);
void gateway_requests_hold(struct gateway_requests *requests, bool held); /* call_hold, call_resume */
void gateway_requests_stop(struct gateway_requests *requests);            /* call it when the call has ended */

#endif
