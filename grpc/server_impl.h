/* Declarations that are private to the gRPC server: server.c (addresses, start, stop), http2.c (a connection's
 * session), window.c (its receive windows), stream.c, stream_message.c and stream_send.c (a call over a stream),
 * and lane.c (admission control). */
#ifndef GRPC_SERVER_IMPL_H
#define GRPC_SERVER_IMPL_H

#include "base/net/listener.h"
#include "grpc/bandwidth_ping.h"
#include "grpc/frame.h"
#include "grpc/idle_resets.h"
#include "grpc/long_request.h"
#include "grpc/outgoing.h"
#include "grpc/pool.h"
#include "grpc/pump.h"
#include "grpc/routes.h"
#include "grpc/server.h"
#include <nghttp2/nghttp2.h>

/* A connection gets no window updates while more than this many bytes of its complete requests wait for admission.
 * Those requests are admitted eventually, so the pause cannot deadlock. */
#define HTTP2_WAITING_BYTES ((size_t)8 * 1024 * 1024)
/* Per-connection limit for incomplete requests (at most 2 MiB each) and for messages that services hold back.
 * Withholding the window for these could deadlock, so the stream that exceeds the limit fails instead. */
#define HTTP2_PARTIAL_BYTES ((size_t)64 * 1024 * 1024)
/* Initial receive windows. A stream keeps HTTP/2's default until a length prefix announces a longer message. */
#define HTTP2_CONNECTION_WINDOW ((size_t)1024 * 1024)
#define HTTP2_STREAM_WINDOW 65535
/* Hard limit on the open streams of a connection. It bounds memory even if max_concurrent_streams is unlimited. */
#define HTTP2_STREAM_CEILING 32768u
/* A connection gets no new streams while this many responses (2-4 KiB each) wait for the client's window. */
#define HTTP2_ANSWERS 8192u
/* A stream is refused if its headers exceed the first limit. A header block that decompresses to more than the second
 * limit is treated as an attack (HPACK bomb), and closes the connection. */
#define HTTP2_HEADER_BYTES ((size_t)64 * 1024)
#define HTTP2_HEADER_BOMB_BYTES ((size_t)1024 * 1024)
/* A request's headers count toward the memory limit if they are longer than this. */
#define HTTP2_UNCOUNTED_HEADER_BYTES ((size_t)8 * 1024)
/* The number of validated headers that a connection caches, and the maximum size of each. They come from HPACK's
 * dynamic table, which holds 4 KiB. */
#define HTTP2_KNOWN_HEADERS 8
#define HTTP2_KNOWN_BYTES ((size_t)2048)
/* call_writable returns false once this many bytes are queued. */
#define STREAM_QUEUE_BYTES ((size_t)64 * 1024)

struct lane {
    struct server_lane limit;
    size_t operations, bytes; /* currently admitted */
    struct list waiting;      /* of stream.lane_node, oldest first */
    size_t waiting_count;
};

struct server {
    struct loop *loop;
    struct server_options options;
    struct routes routes;
    struct list ports;    /* of port.node */
    struct list sessions; /* of http2.node */
    size_t session_count, stream_count;
    struct list pool; /* of stream.node: unused streams, kept for reuse */
    size_t pool_count;
    size_t long_requests;    /* jobs on worker threads */
    size_t compressed_bytes; /* response bytes compressed since the hook last ran */
    struct request_memory request_memory;
    struct lane lanes[CALL_LANES];
    struct list resumed; /* of stream.resume_node: streams on which call_resume was called */
    struct list paused;  /* of stream.paused_node, longest paused first (stalled.c) */
    size_t paused_bytes;
    struct list wide;  /* of http2.window.node */
    size_t lent_bytes; /* the sum of their windows */
    struct loop_hook hook;
    struct pool memory; /* allocator for the nghttp2 sessions */
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *session_options;
    struct http1_options http1;
    uint64_t calls_total, received_bytes, sent_bytes;
    uint64_t unlike_calls;                 /* the last value assigned to call.alike */
    uint64_t last_look_ms, look_before_ms; /* times of the last two server_sample_clients calls */
    bool started, stopping;
    bool releasing; /* the next iteration serves the connections that waited for server_start */
    struct loop_timer grace;
    void (*on_stopped)(void *owner);
    void *on_stopped_owner;
};

/* What a connection serves: gRPC calls, plain HTTP requests ("pages"), or both. As in Go's net/http, pages need TLS. */
enum http2_speech { HTTP2_CALLS, HTTP2_CALLS_AND_PAGES, HTTP2_PAGES, HTTP2_FORWARDED_CALLS };

/* A header as nghttp2 delivers it: its reference-counted buffers, and their contents. */
struct http2_header {
    nghttp2_rcbuf *name_buffer, *value_buffer;
    struct bytes name, value;
};

/* A header that was already validated on this connection. For a repeated header, HPACK delivers the same two buffers,
 * so comparing pointers is enough. This struct holds references, so that their addresses cannot be reused. */
struct http2_known_header {
    nghttp2_rcbuf *name, *value; /* NULL: none */
};

struct http2_window {
    struct list node;
    size_t lent_bytes;   /* the window of a wide connection; 0 = it is narrow */
    size_t probed_bytes; /* of the large messages that began since the ping; 0 = no ping is outstanding */
    uint64_t next_probe_ms;
    unsigned unacknowledged; /* SETTINGS frames. nghttp2 keeps each, so they must not pile up. */
};

/* A connection that speaks HTTP/2. */
struct http2 {
    struct server *server;
    struct connection *connection;
    nghttp2_session *session;
    struct pump pump;
    struct http2_window window;
    struct bandwidth_ping bandwidth_ping;
    struct idle_resets idle_resets;
    struct list node;
    struct list streams; /* of stream.node */
    size_t stream_count;
    struct http2_traffic {
        uint64_t calls, bytes;
    } traffic, last, before; /* totals of the closed streams, and at the last two server_sample_clients */
    size_t answering;        /* streams whose response is ready but not completely sent */
    size_t partial;          /* bytes of incomplete requests and of messages held back */
    size_t waiting;          /* bytes of requests that wait for admission */
    size_t unconsumed;       /* bytes whose window update is withheld because of HTTP2_WAITING_BYTES */
    uint64_t sender_due_ms;  /* until this time, the connection's large messages arrive fast enough overall */
    struct stream *heading;  /* the stream whose headers are being read; NULL = ignore the headers */
    size_t block_bytes;      /* decompressed size of the header block that is being read */
    struct http2_known_header known[HTTP2_KNOWN_HEADERS];
    uint64_t alike;          /* call.alike of the last call; 0 if the metadata has changed since */
    uint8_t metadata_places; /* bit i is set if known[i] was metadata of the last call */
    struct loop_timer timer;
    uint64_t opened_ms, last_read_ms;
    uint64_t ping_deadline_ms; /* 0 = no keepalive ping is outstanding */
    uint64_t streams_end_ms;   /* from then on, a stopping server ends the bidirectional streams; 0 = not due */
    uint64_t last_ping_ms;     /* when the client last sent a ping */
    bool pinged;               /* last_ping_ms is set */
    bool sent_since_ping;      /* DATA or HEADERS were sent since the client's last ping; resets `strikes` */
    unsigned strikes;
    bool draining, goaway_final;
    bool streaming; /* a running server-streaming call may have unsent messages */
    bool late;      /* writing stopped because this event loop iteration ran out of time */
    enum http2_speech speech;
};

enum stream_phase {
    STREAM_HEAD,      /* receiving headers */
    STREAM_BODY,      /* receiving the request of a unary call */
    STREAM_WAITING,   /* the request is complete and waits for admission */
    STREAM_UNPACKING, /* a worker thread decodes the request */
    STREAM_TAKEN,     /* transient: the transport is passing the call to the service, or has just canceled it */
    STREAM_RUNNING,   /* the service owns the call */
    STREAM_ENDED,     /* the service has finished; the response is being sent */
};

struct page; /* grpc/http_request.h */

struct stream_header {
    struct stream_header *next;
    struct bytes name, value;
};

struct stream {
    struct call call; /* must be the first field */
    struct http2 *http2;
    int32_t id;
    enum stream_phase phase;
    struct list node;

    /* request */
    bool post, has_timeout, has_type;
    uint8_t pseudo_seen;           /* bits: method, path, scheme, authority */
    uint16_t regular_count;        /* number of headers other than pseudo-headers */
    uint32_t reset_code;           /* RST_STREAM error code if stream_header returned false */
    uint8_t hosts;                 /* number of "host" headers; more than one is an error */
    const char *malformed;         /* error text for the last malformed header; NULL = none */
    struct bytes bad_type, method; /* a non-gRPC content-type, a non-POST method; in the arena, or data NULL */
    bool half_closed;              /* END_STREAM was received */
    bool end_delivered;            /* END_STREAM was processed, after all messages before it */
    bool gzip;                     /* request says grpc-encoding: gzip */
    bool held;                     /* between call_hold and call_resume */
    bool in_message;               /* inside the service's on_message or open */
    uint64_t timeout_ns;
    size_t header_bytes;
    struct bytes path, content_type, encoding;
    struct bytes authority; /* set only if the connection serves plain HTTP requests */
    struct page *page;      /* state of a plain HTTP request; NULL for a gRPC call */
    struct stream_header *headers, *last_header;
    uint32_t name_lengths;   /* bit (name length % 32) for each header, so that most misses are fast */
    uint8_t metadata_places; /* like http2.metadata_places, for this call */
    struct frame_reader reader;
    struct buffer backlog;  /* bytes received while the stream is paused */
    size_t backlog_read;    /* bytes at its start that were delivered */
    struct buffer unpacked; /* a decompressed message, or one that waits for admission */
    struct buffer request;  /* the request of a server-streaming call, kept until the client half-closes */
    bool asked;             /* the request of a server-streaming call was received */
    bool compressed;        /* the message is still in gzip, because it is too large to inflate on the event loop */
    struct long_request *long_request;
    struct memory_claim claim;    /* for a message that is not small, and its decoded copy */
    struct memory_claim buffered; /* for buffered bytes that `claim` does not cover */
    size_t partial, waiting;      /* this stream's share of http2.partial and http2.waiting */
    struct list resume_node;

    /* admission */
    struct list lane_node;
    size_t lane_bytes; /* the size of the request as it arrived */
    bool lane_taken;

    /* response */
    struct outgoing out;
    struct call_source *source;
    uint64_t source_left;
    enum grpc_code code;
    struct bytes text; /* percent-encoded, in the arena */
    bool headers_sent, deferred, answered, trailers_sent, finished, was_full, was_reset;
    uint64_t progress_ms;
    struct list paused_node;
    size_t paused_bytes; /* its share of server.paused_bytes; 0 = not paused */
    size_t sent_bytes;
    struct loop_timer deadline;
};

/* --- server.c ----------------------------------------------------------------------------------------------------- */
void server_session_gone(struct server *server);

/* --- http2.c ------------------------------------------------------------------------------------------------------ */
void http2_accept(struct server *server, struct connection *connection, enum http2_speech speech,
                  struct bytes already_read);
void http2_drain(struct http2 *http2); /* sends GOAWAY, and closes after the last stream */
void http2_ask_to_reconnect(struct http2 *http2);
void http2_cut_streams(struct http2 *http2, bool (*chosen)(const struct call *call), int error);
/* Sends a held ack if this much more data would make the ping matter (bandwidth_ping.h). */
void http2_release_ping(struct http2 *http2, size_t queued_bytes);
void http2_flush(struct http2 *http2);
void http2_globals(struct server *server);
/* Sends the withheld window update, if http2.waiting is now low enough. */
void http2_renew(struct http2 *http2);

/* --- window.c ----------------------------------------------------------------------------------------------------- */
void window_expect(struct http2 *http2, size_t message_bytes); /* a large message has begun */
void window_ping_answered(struct http2 *http2, const uint8_t *data);
void window_top_up(struct http2 *http2);  /* call it after received data is consumed */
void window_narrow(struct http2 *http2);  /* returns to the initial windows; no effect on a narrow connection */
void window_release(struct http2 *http2); /* the connection has closed */

/* --- stream.c ----------------------------------------------------------------------------------------------------- */
struct stream *stream_new(struct http2 *http2, int32_t id);
void stream_enter(struct stream *stream, enum stream_phase phase); /* CHECKs that the transition is legal */
/* Returns false if the stream must be reset with stream->reset_code. */
bool stream_header(struct stream *stream, const struct http2_header *header);
void stream_header_forget(struct http2_known_header *known);
void stream_headers_done(struct stream *stream);
void stream_data(struct stream *stream, struct bytes in);
void stream_end(struct stream *stream);
/* Called when the stream or its connection closes. Cancels the call if the service still owns it; frees the stream. */
void stream_closed(struct stream *stream, int reason);
void stream_resume(struct stream *stream);
void stream_renew_window(struct stream *stream);       /* after the client has acknowledged another initial window */
void stream_cancel(struct stream *stream, int reason); /* calls on_cancel; sends no status */
void stream_cut(struct stream *stream, bool (*chosen)(const struct call *call), int error);
void stream_pool_free(struct server *server);
/* Reports the stream's buffered input to its connection and to the memory limit. */
void stream_recount(struct stream *stream);
/* Frees the input of a call that has ended, except for a request that was passed to its service. */
void stream_drop_input(struct stream *stream);
/* Fails a call because of a client error. If the service owns the call, it gets on_cancel first. */
void stream_break_off(struct stream *stream, enum grpc_code code, const char *text);
void stream_out_of_memory(struct stream *stream); /* ends a call in any phase, because its claim was revoked */

/* --- stream_message.c --------------------------------------------------------------------------------------------- */
void stream_start(struct stream *stream); /* starts a streaming call, or a call that was just admitted */
void stream_deliver(struct stream *stream, struct bytes message, bool compressed);
void stream_deliver_only(struct stream *stream);    /* the client of a server-streaming call has half-closed */
void stream_deliver_decoded(struct stream *stream); /* delivers the stream message that long_request decoded */

/* --- stream_send.c ------------------------------------------------------------------------------------------------ */
extern const struct call_ops stream_ops;
void stream_finish(struct stream *stream, enum grpc_code code, struct bytes text);
void stream_fail_text(struct stream *stream, enum grpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Rejects a request with a trailers-only response: HTTP status, grpc-status, grpc-message and END_STREAM. */
void stream_refuse(struct stream *stream, const char *http_status, enum grpc_code code, struct bytes text);
void stream_sent_end(struct stream *stream); /* called after END_STREAM was sent */
void stream_drop_source(struct stream *stream);

/* --- stalled.c ---------------------------------------------------------------------------------------------------- */
void stalled_check(struct http2 *http2);    /* pauses or resets the streams whose client reads nothing */
void stalled_forget(struct stream *stream); /* the stream has made progress, or is closed */

/* --- lane.c ------------------------------------------------------------------------------------------------------- */
bool lane_take(struct stream *stream); /* admits the call, or queues it and returns false */
void lane_give(struct stream *stream); /* releases the call's admission, if any, or dequeues the call */
/* Starts the waiting calls that now fit the admission limit. The server's hook calls it. */
void lane_run(struct server *server, void (*start)(struct stream *stream));

#endif
