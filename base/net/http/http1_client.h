/* An HTTP/1.1 client with one keep-alive connection and one request at a time. Bodies can be streamed: the request
 * body is pulled when the socket is writable, and the response body is delivered as it arrives.
 *
 * The server may close an idle connection at any time. So if a reused connection fails before the first byte of the
 * response, the request is retried once on a new connection, unless its body is streamed or at_most_once is set.
 *
 * Response headers are limited to 32 KiB. The caller must limit the response body.
 *
 * Thread: event loop only. */
#ifndef BASE_NET_HTTP_HTTP1_CLIENT_H
#define BASE_NET_HTTP_HTTP1_CLIENT_H

#include "base/net/dial.h"
#include "base/net/failure.h"
#include "base/net/http/http1_parse.h"
#include "base/net/http/tunnel.h"

struct tls;

/* A request. `body` must stay valid until on_done; the other pointers only during http1_client_start. */
struct http1_ask {
    const char *host; /* as for dial_start */
    int port;
    struct tls *tls;       /* NULL = plaintext; the server's certificate must match `host` */
    const char *authority; /* for Host: "h:2380"; NULL = host and port */
    const char *proxy;     /* HTTP proxy that tunnels to host and port (tunnel.h); NULL = connect directly */
    int proxy_port;
    struct bytes proxy_headers; /* extra header lines for the proxy */
    const char *method, *target;
    struct bytes headers; /* extra header lines, each ending in "\r\n" */
    struct bytes body;
    bool at_most_once;  /* do not retry after the whole request was sent, because the server may have acted on it */
    bool streamed;      /* the body comes from fill_body, chunked unless its length is known */
    bool length_known;  /* a streamed body has `length` bytes */
    uint64_t length;    /* of a streamed body, if length_known */
    uint64_t dial_ms;   /* timeout for the name lookup and the connection */
    uint64_t idle_ms;   /* fail after this long without sending or receiving a byte; 0 = no limit */
    uint64_t answer_ms; /* replaces idle_ms between the end of the request and the response's head; 0 = idle_ms */
    uint64_t total_ms;  /* timeout for the whole exchange; 0 = no limit */
};

enum http1_client_phase { HTTP1_CLIENT_IDLE, HTTP1_CLIENT_DIAL, HTTP1_CLIENT_HEAD, HTTP1_CLIENT_BODY };

/* Zero it, and set loop, owner and the callbacks before the first request. */
struct http1_client {
    struct loop *loop;
    void *owner;
    /* Delivers the response's head. status and headers are valid until on_done returns. May be NULL; may cancel. */
    void (*on_head)(struct http1_client *client);
    /* Delivers a part of the response body, valid until it returns. If NULL, the body is discarded. May cancel. */
    void (*on_data)(struct http1_client *client, struct bytes data);
    /* Supplies at most cap bytes of a streamed request body. Returns the count, 0 if there are none yet (call
     * http1_client_more later), -1 at the end of the body, or -2 to fail the request. */
    ssize_t (*fill_body)(struct http1_client *client, uint8_t *out, size_t cap);
    /* Called once per request, never from http1_client_start. `failure` is NULL if the response is complete, or an
     * error in Go's wording. The function may start another request or close the client. */
    void (*on_done)(struct http1_client *client, const char *failure);
    /* The connection has ended between two requests. May be NULL; may close the client. */
    void (*on_idle_close)(struct http1_client *client);

    /* The response: */
    int status;
    const struct http1_header *headers;
    size_t header_count;
    bool answered;                 /* the response's head has arrived */
    enum net_failure failure_kind; /* valid in on_done, if the request failed */

    /* private */
    enum http1_client_phase phase;
    struct dial dial;
    struct tunnel tunnel;
    struct connection *connection;
    char host[256]; /* of the connection */
    int port;
    char proxy[256];       /* "" = none */
    struct buffer connect; /* the CONNECT request for the proxy */
    struct tls *tls;
    bool head_only; /* the method is HEAD */
    struct http1_ask ask;
    struct buffer request; /* the request line and headers */
    size_t request_sent, body_sent;
    uint64_t streamed_bytes;
    bool request_done, starved, reused, keep, spared;
    struct buffer in;
    struct arena arena;
    struct http1_head head;
    struct http1_chunks chunks;
    uint64_t body_left;
    struct loop_timer idle_timer, total_timer;
    uint64_t active_ms;
};

/* Takes over a connected socket, on which a streamed request to host "" is then sent. */
void http1_client_use(struct http1_client *client, int fd);
void http1_client_start(struct http1_client *client, const struct http1_ask *ask);
static inline bool http1_client_busy(const struct http1_client *client)
{
    return client->phase != HTTP1_CLIENT_IDLE;
}
void http1_client_more(struct http1_client *client); /* call it when fill_body has data again */
/* Pause and resume reading the response body. */
void http1_client_pause(struct http1_client *client);
void http1_client_resume(struct http1_client *client);
/* Cancels any request without calling on_done, closes the connection and frees the client's memory. May be called at
 * any time, even on a zeroed client. */
void http1_client_close(struct http1_client *client);

struct bytes http1_client_header(const struct http1_client *client, const char *name); /* data NULL = none */

#endif
