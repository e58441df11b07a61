/* The server on the client port: one listener for both gRPC over HTTP/2 and HTTP/1.1 (grpc.md, "Ports and protocol
 * choice"), the routing table, and the limits that apply to all connections. With TLS, the plain HTTP endpoints are
 * also served over HTTP/2.
 *
 *     struct server *server = server_new(loop, &options);
 *     server_route(server, kv_routes, kv_route_count, kv_service);
 *     error = server_listen(server, "127.0.0.1", 2379, SERVER_BOTH, NULL, reason, sizeof reason);
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVER_H
#define GRPC_SERVER_H

#include "base/net/http/http1.h"
#include "base/net/loop.h"
#include "grpc/call.h"

struct long_request;
struct server;
struct tls;

struct server_lane {
    size_t operations; /* maximum concurrent calls in the priority class; 0 = no limit */
    size_t bytes;      /* maximum total size of their encoded requests; 0 = no limit */
};

/* A zeroed struct means etcd's defaults. */
struct server_options {
    uint32_t max_concurrent_streams; /* per connection; 0 or UINT32_MAX = no limit is announced */
    size_t max_receive_bytes;        /* longest request message; 0 = 2,097,152 */
    uint64_t keepalive_min_time_ms;  /* more frequent client pings count as violations; 0 = 5 s */
    uint64_t keepalive_interval_ms;  /* server PING after this idle time; 0 = 2 h */
    uint64_t keepalive_timeout_ms;   /* close the connection if that PING gets no ack in this time; 0 = 20 s */
    uint64_t answer_timeout_ms;      /* a client that reads nothing for this long is stalled; 0 = 30 s */
    size_t max_connections;          /* 0 = no limit */
    struct server_lane lanes[CALL_LANES];
    struct http1_options http1; /* its `handle` serves all non-gRPC requests; NULL = respond with 404 */
    /* Called before a call reaches its service (for unary calls after decoding, as in grpc-go). Returns 0, or an error
     * that fails the call. Used for the capability, learner, client-api-version and hasleader checks. May be NULL. */
    int (*intercept)(void *owner, struct call *call);
    /* Validates a unary request after `intercept`; returns 0 or an error. It is meant for checks that are expensive
     * for large requests. It may run on any thread, so it may read only the request and immutable state. It is
     * also called with the first fields of a large request; only ERR_TOO_MANY_OPS counts then. May be NULL. */
    int (*check)(const void *owner, const ProtobufCMessage *request);
    /* Called when a call has ended, for metrics, tracing and the slow log. code and text are the status that the
     * client received; sent_bytes counts message bytes. May be NULL. */
    void (*observe)(void *owner, const struct call *call, enum grpc_code code, struct bytes text, size_t sent_bytes);
    void *owner;
};

struct server *server_new(struct loop *loop, const struct server_options *options);

/* Registers methods. The table is referenced, not copied. A duplicate path fails a CHECK. */
void server_route(struct server *server, const struct call_route *routes, size_t count, void *service);
/* The route of a path and its service, for the gateway and callers inside the process. NULL if there is none. */
const struct call_route *server_find(const struct server *server, struct bytes path, void **service);

/* Visits the call counters of every method. */
void server_each_route(const struct server *server,
                       void (*visit)(void *arg, const struct call_route *route, const struct call_counts *counts),
                       void *arg);
struct call_counts *server_counts(const struct server *server, const struct call_route *route);

enum server_protocols { SERVER_BOTH, SERVER_GRPC_ONLY, SERVER_HTTP_ONLY };

/* Binds and listens; see listener_open for host, port and reason. May be called for several addresses. Connections are
 * accepted only after server_start, because etcd serves clients only after the member has published itself. Returns the
 * bound port, 0 for a Unix socket, or a negative errno. */
int server_listen(struct server *server, const char *host, int port, enum server_protocols protocols, struct tls *tls,
                  char *reason, size_t reason_size);
void server_start(struct server *server); /* may be repeated */
/* Before server_start: accepts connections, but serves only those of grpc/status_client.h. The others get no response
 * until server_start. */
void server_accept_status_clients(struct server *server);
/* Serves a connection of the peer port: HTTP/1 with `pages`, or gRPC calls that have call.forwarded set. The
 * interceptor must check who sent those. */
void server_accept_peer(struct server *server, struct connection *connection, const struct http1_options *pages);

/* The time that a client gets to reconnect before its streams fail. Node's etcd3 closes its channel when a stream fails.
 * That fails the calls that still wait for the new connection, and the client then sends nothing for 5 s. */
#define SERVER_STREAM_GRACE_MS 200

/* Stops gracefully: closes the listeners and sends GOAWAY on each connection. Long-lived streams (watches, keepalives)
 * fail with ERR_STOPPED, SERVER_STREAM_GRACE_MS after their client has acknowledged GOAWAY. Connections that remain
 * after grace_ms are closed. on_stopped is called when no connection is left. (etcd keeps streams open for its grace
 * period of 7 s and then closes their connections; clients see Unavailable in both cases.) */
void server_stop(struct server *server, uint64_t grace_ms, void (*on_stopped)(void *owner), void *owner);
/* Fails the streaming calls for which `wanted` returns true with this error, after their queued messages. Their
 * services get on_cancel. */
void server_cut_streams(struct server *server, bool (*wanted)(const struct call *call), int error);
void server_free(struct server *server); /* closes any remaining connections immediately */

struct server_stats {
    size_t connections, streams, calls[CALL_LANES], waiting[CALL_LANES];
    uint64_t calls_total, received_bytes, sent_bytes;
};
void server_stats(const struct server *server, struct server_stats *out);

/* A connected client, with its number of completed calls and response bytes. */
struct server_client {
    const char *peer;                /* "127.0.0.1:53412" */
    struct bytes common_name;        /* of its certificate; data NULL = none */
    uint64_t calls, bytes;           /* totals */
    double calls_per_s, bytes_per_s; /* since the second-to-last sample */
    size_t streams;                  /* open now */
};
void server_sample_clients(struct server *server);
void server_each_client(const struct server *server, void (*visit)(void *arg, const struct server_client *client),
                        void *arg);

/* Checks the invariants of every stream between loop iterations. For tests. */
void server_check(const struct server *server);
/* The number of worker-thread jobs (loop_work) running for calls. Count each job here; server_free waits for zero. */
size_t *server_work_count(struct server *server);
/* The memory limit for requests in flight. Other ports of the process share it through http1_options.memory. */
struct request_memory *server_request_memory(struct server *server);
/* Allocates a request to decode (grpc/long_request.h), with `memory` and `open` set. */
struct long_request *server_long_request(struct server *server);

#endif
