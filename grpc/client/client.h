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
 * With several endpoints, calls use them round-robin. A call that a learner refuses goes to another endpoint, and an
 * endpoint that has stopped responding gets no new calls while there is another one.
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

struct client_endpoint {
    char *host;             /* or the path of a Unix socket */
    int port;               /* -1 = Unix socket */
    char *authority, *name; /* name: "host:port", or "unix:…" as it was given */
    bool tls;
    bool forbidden; /* client_may_use returned false */
};

struct client_metadata {
    const char *name; /* lower case */
    struct bytes value;
};

/* Supplies the auth token that is sent in each call's metadata. Calls wait for the first token. If the server
 * rejects a call's token before it has sent any response, the call is retried once with a new token. */
struct client_tokens {
    const char *path; /* the method that issues tokens; it is called without one */
    /* Starts a call of that method. It must call client_set_token or client_fail_token later, not before it returns. */
    void (*fetch)(void *owner, struct client *client);
    /* Returns true if this status means that the token was rejected. */
    bool (*refused)(enum grpc_code code, const char *text);
    void *owner;
};

/* A receive window that fills a distant link. grpc-go's windows grow to the same size. */
#define CLIENT_WIDE_WINDOW (16u << 20)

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
    uint64_t connect_wait_ms;      /* a call without a timeout fails (code 4) if unconnected this long; 0 = never */
    uint64_t keepalive_time_ms;    /* send a PING after this much silence, while there are calls; 0 = never */
    uint64_t keepalive_timeout_ms; /* time to wait for the PING's ack; 0 = 6 s */
    size_t max_receive_bytes;      /* 0 = 2^31 - 1 */
    uint32_t window_bytes;         /* receive window of a stream, until a longer message comes; 0 = 4 MiB */
    /* Used for https endpoints and, with tls_always, for endpoints without a scheme. */
    const struct tls_options *tls;
    struct tls *shared_tls; /* replaces `tls` for several clients of one loop; must outlive them */
    bool tls_always;
    bool anonymous;       /* refuse to connect with a client certificate that has a common name, even after a reload */
    bool fail_fast;       /* fail calls with Unavailable instead of waiting if no endpoint is reachable */
    bool repeat_old_auth; /* repeat a call that is refused because users or roles changed while it was in flight */
    bool bandwidth_pings; /* send grpc-go's bandwidth pings and window updates, to put the same load on the server */
    bool for_status;      /* ask unready members and learners to serve status calls too (grpc/status_client.h) */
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

bool client_uses_tls(const char *endpoint, bool tls_always);
/* False if the endpoint would get credentials in plain text that were meant for TLS: it has no TLS, it is not in
 * credentials_for, and an endpoint there has TLS. A client never connects to such an endpoint. */
bool client_may_use(const struct client_options *options, const char *endpoint);
#define CLIENT_PLAIN_TEXT "does not use TLS, and credentials for a TLS endpoint are never sent in plain text"

/* If loop is NULL, the client creates its own, for use with the blocking functions. */
struct client *client_new(struct loop *loop, const struct client_options *options);
/* Cancels all open calls (on_end gets GRPC_CANCELLED), closes the connections and frees the client. */
void client_free(struct client *client);
/* Replaces the metadata of all later calls, for example with a new token. */
void client_set_metadata(struct client *client, const struct client_metadata *metadata, size_t count);
/* Sets the token for all later calls, and starts the calls that wait for it. "" means that no token is needed. */
void client_set_token(struct client *client, const char *token);
/* No token could be obtained: the calls that wait for one fail with this status. */
void client_fail_token(struct client *client, enum grpc_code code, const char *text);
/* The current token, or "". It is valid until the loop runs again. */
const char *client_token(const struct client *client);
/* Discards the token, so that the next call fetches a new one. */
void client_drop_token(struct client *client);
struct loop *client_loop(struct client *client);
/* Sets connect_wait_ms to 0, for commands that run until they are stopped and must survive a server restart. */
void client_outlast_outages(struct client *client);

/* The first of options.endpoints, parsed. The client owns it. */
const struct client_endpoint *client_first_endpoint(const struct client *client);
/* An endpoint that is connected ("127.0.0.1:2379", "unix:///path"); NULL = none. */
const char *client_connected(const struct client *client);
/* Describes the last connection error of each endpoint. NULL if no connection was attempted. */
const char *client_connect_errors(const struct client *client, struct arena *arena);
/* The kind of the first connection error that concerns a certificate, or NET_FAILURE_OTHER. */
enum net_failure client_certificate_failure(const struct client *client);
/* True if no connection ever succeeded and no endpoint is a gRPC server, so waiting cannot help. Calls then fail
 * with code 14 (Unavailable). */
bool client_no_grpc_endpoint(const struct client *client);

/* --- asynchronous ------------------------------------------------------------------------------------------------- */

struct client_handler {
    /* Delivers one message, without its length prefix. The bytes are valid until the function returns. May be NULL. */
    void (*on_message)(struct client_call *call, struct bytes message);
    /* Replaces on_message for a long message (whole_bytes), and delivers it as it arrives. `offset` is the piece's
     * position in the message's `length` bytes. The call may end before the last piece. */
    void (*on_piece)(struct client_call *call, struct bytes piece, size_t offset, size_t length);
    /* Called when the response headers arrive. For Watch, this means that the stream was accepted. May be NULL. */
    void (*on_headers)(struct client_call *call);
    /* Called when the call is writable again after client_writable returned false. May be NULL. */
    void (*on_writable)(struct client_call *call);
    /* Delivers the final status, exactly once. text is never NULL. The text and the call are freed afterwards. */
    void (*on_end)(struct client_call *call, enum grpc_code code, const char *text);
};

struct client_call_options {
    uint64_t timeout_ms;                    /* 0 = none; sent as grpc-timeout and also enforced locally */
    const struct client_metadata *metadata; /* in addition to the client's metadata */
    size_t metadata_count;
    size_t whole_bytes; /* an uncompressed message above this size may go to on_piece; 0 = none does */
    void *state;        /* returned by client_call_state */
};

/* Starts a call of the method at `path` ("/etcdserverpb.KV/Range"). Never returns NULL: on_end reports failures, in a
 * later event loop iteration. options may be NULL. */
struct client_call *client_open(struct client *client, const char *path, const struct client_handler *handler,
                                const struct client_call_options *options);
void *client_call_state(const struct client_call *call);
/* The call's endpoint, in client_connected's format. NULL if the call waits for a connection or has lost it. */
const char *client_call_endpoint(const struct client_call *call);
/* For on_end. False if the call never got a connection, or the server refused its stream. */
bool client_call_may_have_run(const struct client_call *call);
void client_send(struct client_call *call, struct bytes message); /* copied */
void client_send_message(struct client_call *call, const ProtobufCMessage *message);
bool client_writable(const struct client_call *call); /* false above 256 KiB queued */
void client_half_close(struct client_call *call);     /* signals that no more messages follow */
/* Sends RST_STREAM. Calls on_end with GRPC_CANCELLED and "context canceled" before it returns. */
void client_cancel(struct client_call *call);
/* Backpressure: while a call is held, on_message is not called and the stream gets no window updates. */
void client_hold(struct client_call *call, bool hold);

/* --- blocking ----------------------------------------------------------------------------------------------------- */

struct client_status {
    enum grpc_code code;
    const char *text;     /* in the arena, never NULL */
    const char *endpoint; /* client_call_endpoint when it ended */
};

/* Runs one call to completion and returns status->code. On GRPC_OK, *response is decoded into the arena. A timeout_ms
 * of 0 means none. */
enum grpc_code client_unary(struct client *client, const char *path, uint64_t timeout_ms,
                            const ProtobufCMessage *request, const ProtobufCMessageDescriptor *response_type,
                            struct arena *arena, ProtobufCMessage **response, struct client_status *status);

/* A streaming call with a blocking interface. */
struct client_stream;
struct client_stream *client_stream_open(struct client *client, const char *path, uint64_t timeout_ms);
void client_stream_send(struct client_stream *stream, const ProtobufCMessage *message);
void client_stream_half_close(struct client_stream *stream);
/* Waits up to wait_ms (-1 = forever) for the next message. Returns 1 if *message was decoded into the arena, 0 on
 * timeout, or -1 if the stream has ended; *status then has the result, with its text in the arena. */
int client_stream_receive(struct client_stream *stream, int64_t wait_ms, const ProtobufCMessageDescriptor *type,
                          struct arena *arena, ProtobufCMessage **message, struct client_status *status);
void client_stream_close(struct client_stream *stream); /* cancels the call if it is still open */

#endif
