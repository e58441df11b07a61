/* An HTTP/1.1 server for the non-gRPC endpoints (/health, /version, /metrics, the JSON gateway) and the peer port.
 * It behaves like Go's net/http wherever a client can observe it (http.tsv).
 *
 * Limits: the request line and headers must fit in 32 KiB and arrive within 10 s. The options limit the body. A
 * connection handles one request at a time (pipelined requests wait) and is closed after 180 s of idleness.
 *
 * Thread: event loop only. */
#ifndef BASE_NET_HTTP_HTTP1_H
#define BASE_NET_HTTP_HTTP1_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/net/connection.h"
#include "base/net/loop.h"

struct request_memory;

struct http1_header {
    struct bytes name, value; /* as sent, the value without white space around it */
};

/* A request and its response. The head and body have arrived, or only the head if options.take accepted the request.
 * The struct is valid until the response is complete or on_abort is called. */
struct http1_request {
    struct bytes method; /* "GET" */
    struct bytes target; /* as sent */
    struct bytes path;   /* percent-decoded, without the query; begins with '/' */
    struct bytes query;  /* raw, without '?'; empty if there is none */
    struct bytes host;
    const struct http1_header *headers;
    size_t header_count;
    struct bytes body;
    const char *peer;         /* "127.0.0.1:53412" */
    struct bytes common_name; /* from the peer's verified certificate; data NULL = none */
    bool secure;              /* it came over TLS */
    struct arena arena;       /* lives as long as the request */
    struct loop *loop;

    /* Set by the handler. on_abort: the connection was lost before the response was complete; the request is invalid
     * after it returns. on_writable: the queue has drained after http1_writable returned false. */
    void *state;
    void (*on_abort)(struct http1_request *request);
    void (*on_writable)(struct http1_request *request);
    /* A streamed response is aborted when the client stops sending, which is how a client ends a watch. Set this if the
     * response ends soon in any case. */
    bool is_finite;

    /* For a request that options.take accepted. on_body delivers each part of the body, valid until it returns.
     * on_body_end follows the last part. Responding before that closes the connection. */
    void (*on_body)(struct http1_request *request, struct bytes data);
    void (*on_body_end)(struct http1_request *request);

    /* Called after http1_stream_want_write, once the connection is writable. Writes at most cap (>= 1 KiB) bytes of a
     * streamed response directly into the write buffer, which saves a copy, and returns the count. */
    size_t (*fill_body)(struct http1_request *request, uint8_t *out, size_t cap);
};

/* First header of that name (any case); data is NULL when there is none. */
struct bytes http1_header(const struct http1_request *request, const char *name);
/* The nth value (0 = first) of a query parameter, decoded into the request's arena; data is NULL if there is none.
 * Parameters such as "exclude" may be repeated. */
struct bytes http1_query(struct http1_request *request, const char *name, size_t nth);
bool http1_method_is(const struct http1_request *request, const char *method);

/* Moves the body's buffer to the caller. It counts toward options.memory until the response is complete, or until
 * http1_body_freed. */
struct buffer http1_body_take(struct http1_request *request);
void http1_body_freed(struct http1_request *request);

/* --- responding: exactly once, now or in a later event loop iteration --------------------------------------------- */

/* Adds a response header, copying both strings. Call it before http1_respond or http1_stream_begin. */
void http1_set(struct http1_request *request, const char *name, const char *value);
/* Ends the request with this response, copying the body. content_type may be NULL. Content-Length and Date are added.
 * For HEAD, the body is not sent. */
void http1_respond(struct http1_request *request, int status, const char *content_type, struct bytes body);
void http1_respond_text(struct http1_request *request, int status, const char *content_type, const char *body);
/* As Go's http.Error: text/plain; charset=utf-8, X-Content-Type-Options: nosniff, the text and a newline. */
void http1_error(struct http1_request *request, int status, const char *text);
/* Returns true if the request uses this method. Otherwise responds with status 405 and returns false. */
bool http1_is_only(struct http1_request *request, const char *method);
/* Closes the connection after this response (Connection: close). Call it before http1_respond or http1_stream_begin. */
void http1_last(struct http1_request *request);
void http1_not_found(struct http1_request *request); /* Go's "404 page not found" */

/* A streamed response: chunked for HTTP/1.1, and ended by closing the connection for HTTP/1.0. */
void http1_stream_begin(struct http1_request *request, int status, const char *content_type);
void http1_stream_write(struct http1_request *request, struct bytes data);
bool http1_writable(struct http1_request *request); /* false above 64 KiB queued */
/* Requests a call of fill_body at the end of this event loop iteration, or once the connection is writable. */
void http1_stream_want_write(struct http1_request *request);
/* Applies connection_urgent to the connection of a long-lived streamed response. */
void http1_urgent(struct http1_request *request, unsigned give_up_ms);
/* Keeps the kernel from queueing megabytes on the connection, so that on_writable shows a slow reader's progress. */
void http1_limit_unsent(struct http1_request *request);
/* The total bytes sent on the connection, and whether output is waiting for the peer. Together they reveal a peer that
 * has stopped reading. */
uint64_t http1_sent_bytes(const struct http1_request *request);
bool http1_blocked(const struct http1_request *request);
void http1_stream_end(struct http1_request *request);
/* Switches to another protocol (status 101), if http1_can_upgrade. Input then goes to on_body, which the caller must set, and
 * http1_stream_write sends raw bytes. Finish with http1_stream_end. */
void http1_upgrade(struct http1_request *request, const char *protocol);
bool http1_can_upgrade(const struct http1_request *request); /* false for HTTP/1.0 */
/* For a response that may take indefinitely: the request is aborted as soon as the client stops sending. */
void http1_abort_at_end_of_input(struct http1_request *request);
bool http1_upgraded(const struct http1_request *request);
void http1_stream_abort(struct http1_request *request); /* closes the connection, truncating the body */
/* Closes immediately, dropping queued output, without on_abort. Do not call it from one of the request's callbacks. */
void http1_stream_cut(struct http1_request *request);

/* --- the body of a request that options.take accepted ------------------------------------------------------------- */

void http1_body_pause(struct http1_request *request); /* stops reading and delivering the body */
void http1_body_resume(struct http1_request *request);

/* --- serving ------------------------------------------------------------------------------------------------------ */

struct http1_options {
    /* Called when a request is complete, whatever its path. The owner does the routing. */
    void (*handle)(void *owner, struct http1_request *request);
    void *owner;
    /* Called when a request's head is complete. To stream the body, which may then have any length, it sets on_body and
     * returns true; `handle` is then not called. May be NULL. */
    bool (*take)(void *take_owner, struct http1_request *request);
    void *take_owner;
    struct request_memory *memory; /* limits the requests that `take` does not want; NULL = no limit */
    size_t max_body_bytes;         /* 413 above it; 0 = 2 MiB + 512 KiB */
    uint64_t header_timeout_ms;    /* 0 = 10 s */
    uint64_t body_timeout_ms;      /* 0 = 60 s; for a streamed body, the longest time without input */
    uint64_t idle_timeout_ms;      /* 0 = 180 s */
};

/* Serves HTTP/1 on the connection, and takes ownership of it. `options` must live as long as the connection.
 * already_read is the input that was read while the protocol was being detected. */
void http1_serve(struct connection *connection, const struct http1_options *options, struct bytes already_read);
/* Returns true if this is an HTTP/1 connection with no request in progress. Used at shutdown. */
bool http1_idle(const struct connection *connection);

#endif
