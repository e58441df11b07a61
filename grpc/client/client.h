/* kedge's gRPC client, used by kedgectl, the load generator and tests. It uses HTTP/2 in plaintext or over TLS.
 *
 * The API is asynchronous, with many concurrent calls over one or more connections. The blocking functions at the end
 * are for sequential programs.
 *
 * Failures are reported as in grpc-go, with a code and a text. If nothing listens on the port:
 *     14  connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused"
 * If the deadline passes while connecting (calls wait for a connection, unless fail_fast is set or no endpoint is a
 * gRPC server; see client_no_grpc_endpoint):
 *     4   latest balancer error: connection error: desc = "transport: …"
 * If it passes while waiting for the response:
 *     4   context deadline exceeded
 *
 * With several endpoints, calls take turns. A call that a learner refuses goes to another endpoint, and an endpoint
 * that has stopped responding gets no new calls while there is another one.
 *
 * Thread: event loop only. */
#ifndef GRPC_CLIENT_CLIENT_H
#define GRPC_CLIENT_CLIENT_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/net/failure.h"
#include "base/net/loop.h"
#include <protobuf-c/protobuf-c.h>

struct client;
struct client_call;
struct tls_options;

struct client_metadata {
    const char *name; /* lower case */
    struct bytes value;
};

/* Supplies the auth token that is sent in each call's metadata. Calls wait for the first token. If the server
 * rejects a call's token before it has sent any response, the call is retried once with a new token. */
struct client_tokens {
    const char *path; /* the method that issues tokens; it is called without one */
    /* Starts that call. client_set_token or client_fail_token follows later, never from inside this function. */
    void (*fetch)(void *owner, struct client *client);
    /* Returns true if this status means that the token was rejected. */
    bool (*refused)(enum grpc_code code, const char *text);
    void *owner;
};

/* All strings are copied. */
struct client_options {
    /* NULL-terminated: "127.0.0.1:2379", "http://host:port", "https://host:port", "unix:///path" */
    const char *const *endpoints;
    const char *authority;                  /* NULL = host:port of the endpoint */
    const char *user_agent;                 /* NULL = "kedge" */
    unsigned connections;                   /* per endpoint; 0 = 1 */
    const struct client_metadata *metadata; /* sent with every call ("token" after authentication) */
    size_t metadata_count;
    const struct client_tokens *tokens; /* NULL = none; outlives the client */
    const char *token;                  /* an existing token from another client, or NULL */
    /* If calls carry passwords or tokens: the endpoints that the user named for them (client_may_use). NULL-terminated,
     * and not copied. NULL = no restriction. */
    const char *const *credentials_for;
    uint64_t dial_timeout_ms;      /* one attempt to connect; 0 = 20 s */
    uint64_t connect_wait_ms;      /* a call without a timeout ends with 4 after so long unconnected; 0 = never */
    uint64_t keepalive_time_ms;    /* PING after so long without a byte, while there are calls; 0 = never */
    uint64_t keepalive_timeout_ms; /* for its answer; 0 = 6 s */
    size_t max_receive_bytes;      /* 0 = 2^31 - 1 */
    uint32_t window_bytes;         /* receive window of a stream; 0 = 4 MiB */
    /* For https endpoints; tls_always: for those without a scheme too. */
    const struct tls_options *tls;
    struct tls *shared_tls; /* in its place, for several clients of a loop; outlives them */
    bool tls_always;
    bool anonymous;  /* uses no connection on which its own certificate has a common name, even after a reload */
    bool fail_fast;  /* a call fails with 14 when no endpoint can be reached, rather than wait */
    bool for_status; /* a member that is not ready, or a learner, serves its status calls (grpc/status_client.h) */
    /* Called after each failed connection attempt, with the monotonic time since which calls wait. May be NULL. */
    void (*on_waiting)(void *owner, struct client *client, uint64_t since_ms);
    void *owner;
};

/* Raises a requested keepalive time to the minimum, as etcd's client does. Servers disconnect clients that ping too
 * often (etcd: more than once in 5 s). */
static inline uint64_t client_ping_ms(uint64_t wanted_ms)
{
    enum { LEAST_MS = 10000 };
    return wanted_ms == 0 || wanted_ms > LEAST_MS ? wanted_ms : LEAST_MS;
}

/* False if the endpoint would get credentials in plain text that were meant for TLS: it has no TLS, it is not in
 * credentials_for, and an endpoint there has TLS. A client never connects to such an endpoint. */
bool client_may_use(const struct client_options *options, const char *endpoint);
#define CLIENT_PLAIN_TEXT "does not use TLS, and credentials for a TLS endpoint are never sent in plain text"

/* loop NULL: the client makes one of its own, for the blocking functions. */
struct client *client_new(struct loop *loop, const struct client_options *options);
/* Cancels what still runs (on_end comes with code 1) and closes. */
void client_free(struct client *client);
/* The metadata of all later calls, replaced (token after a new authentication). */
void client_set_metadata(struct client *client, const struct client_metadata *metadata, size_t count);
/* The token of all calls from now on, those that wait for it included; "" = none is needed. */
void client_set_token(struct client *client, const char *token);
/* No token could be obtained: the calls that wait for one fail with this status. */
void client_fail_token(struct client *client, enum grpc_code code, const char *text);
/* The next call gets a new one. */
void client_drop_token(struct client *client);
struct loop *client_loop(struct client *client);
/* From now on connect_wait_ms is 0: for commands that run until they are stopped and must outlast a server's restart. */
void client_outlast_outages(struct client *client);

/* An endpoint that is connected ("127.0.0.1:2379", "unix:///path"); NULL = none. */
const char *client_connected(const struct client *client);
/* Describes the last connection error of each endpoint. NULL if no connection was attempted. */
const char *client_connect_errors(const struct client *client, struct arena *arena);
/* The kind of the first of those errors that concerns a certificate, or NET_FAILURE_OTHER. */
enum net_failure client_certificate_failure(const struct client *client);
/* True if no connection ever succeeded and no endpoint is a gRPC server, so waiting cannot help. Calls then fail
 * with code 14 (Unavailable). */
bool client_no_grpc_endpoint(const struct client *client);

/* --- asynchronous ------------------------------------------------------------------------------------------------- */

struct client_handler {
    /* One message, without its length prefix; valid until it returns. May be NULL. */
    void (*on_message)(struct client_call *call, struct bytes message);
    /* Response headers have come (Watch: the stream is accepted). May be NULL. */
    void (*on_headers)(struct client_call *call);
    /* After client_writable was false. May be NULL. */
    void (*on_writable)(struct client_call *call);
    /* Exactly once, last: the status. text is valid until it returns, never NULL. The call is freed after it. */
    void (*on_end)(struct client_call *call, enum grpc_code code, const char *text);
};

struct client_call_options {
    uint64_t timeout_ms;                    /* 0 = none; sent as grpc-timeout and kept here too */
    const struct client_metadata *metadata; /* besides the client's */
    size_t metadata_count;
    void *state; /* client_call_state */
};

/* Starts a call ("/etcdserverpb.KV/Range"). Never NULL: failures come by on_end, in a later turn. options may be
 * NULL. */
struct client_call *client_open(struct client *client, const char *path, const struct client_handler *handler,
                                const struct client_call_options *options);
void *client_call_state(const struct client_call *call);
/* The endpoint that it was sent to, as client_connected names it; NULL: it waits for a connection, or has lost it. */
const char *client_call_endpoint(const struct client_call *call);
void client_send(struct client_call *call, struct bytes message); /* copied */
void client_send_message(struct client_call *call, const ProtobufCMessage *message);
bool client_writable(const struct client_call *call); /* false above 256 KiB queued */
void client_half_close(struct client_call *call);     /* no more messages from here */
/* RST_STREAM CANCEL; on_end comes with code 1 "context canceled" before it returns. */
void client_cancel(struct client_call *call);
/* Reading credit: while held, on_message does not come and the window is not renewed. */
void client_hold(struct client_call *call, bool hold);

/* --- blocking ----------------------------------------------------------------------------------------------------- */

struct client_status {
    enum grpc_code code;
    const char *text;     /* in the arena, never NULL */
    const char *endpoint; /* client_call_endpoint when it ended */
};

/* One call, start to end. Returns status->code. On GRPC_OK *response is unpacked into the arena. timeout_ms 0 =
 * none. */
enum grpc_code client_unary(struct client *client, const char *path, uint64_t timeout_ms,
                            const ProtobufCMessage *request, const ProtobufCMessageDescriptor *response_type,
                            struct arena *arena, ProtobufCMessage **response, struct client_status *status);

/* A stream for programs that block. */
struct client_stream;
struct client_stream *client_stream_open(struct client *client, const char *path, uint64_t timeout_ms);
void client_stream_send(struct client_stream *stream, const ProtobufCMessage *message);
void client_stream_half_close(struct client_stream *stream);
/* Waits for the next message, at most wait_ms (-1 = as long as it takes).
 * 1: *message is unpacked into the arena. 0: nothing within wait_ms. -1: the stream is over, see *status (text in
 * arena). */
int client_stream_receive(struct client_stream *stream, int64_t wait_ms, const ProtobufCMessageDescriptor *type,
                          struct arena *arena, ProtobufCMessage **message, struct client_status *status);
void client_stream_close(struct client_stream *stream); /* cancels it if it still runs */

#endif
