/* Declarations that are private to the gRPC client: client.c (calls and endpoints), client_link.c (connections),
 * client_diagnose.c (non-gRPC endpoints), client_tokens.c (auth tokens), client_retry.c (refused calls),
 * client_wire.c (HTTP/2 streams) and client_blocking.c. */
#ifndef GRPC_CLIENT_CLIENT_IMPL_H
#define GRPC_CLIENT_CLIENT_IMPL_H

#include "base/net/connection.h"
#include "base/net/dial.h"
#include "grpc/client/client.h"
#include "grpc/frame.h"
#include "grpc/outgoing.h"
#include "grpc/pump.h"
#include <nghttp2/nghttp2.h>

enum client_link_phase {
    LINK_IDLE,
    LINK_DIALING,
    LINK_GREETING, /* connected; waiting for the server's SETTINGS */
    LINK_ASKING,   /* probing whether the server expects TLS */
    LINK_READY,
    LINK_BACKOFF
};

/* One connection to one endpoint, which is redialed when it breaks. If the server sends GOAWAY while calls are open,
 * the link is retired: a new link replaces it, and it stays open until those calls finish. */
struct client_link {
    struct client *client;
    size_t place; /* index in client.links */
    bool retired;
    struct list node; /* of client.retired */
    struct loop_later freeing;
    const struct client_endpoint *endpoint;
    int endpoint_index;
    enum client_link_phase phase;
    struct dial dial;
    struct connection *connection;
    nghttp2_session *session;
    struct pump pump;
    struct list calls;       /* of client_call.node */
    struct loop_timer timer; /* handshake timeout, backoff or keepalive, depending on the phase */
    uint64_t last_read_ms, pinged_ms, backoff_ms;
    uint64_t asked_ms;       /* when the first call since the last read started; 0 = there was none */
    uint64_t avoid_until_ms; /* set when the endpoint refuses a call; other links are preferred until then */
    bool ping_sent, draining;
    bool bandwidth_ping_sent;
    bool settled; /* the server's SETTINGS arrived */
    bool silent;  /* the server's SETTINGS or a ping ack timed out */
    bool asked_tls, sent_hello, tls;
    void (*probed)(struct client_link *link);
    uint8_t first[64]; /* the first bytes from the server */
    size_t first_len;
    char *identity_error; /* why the connection is being closed (client_options.anonymous) */
    char *trouble;        /* why the last connection attempt failed; NULL once one succeeds */
    enum net_failure trouble_kind;
    bool lasting; /* `trouble` is permanent: retrying will not help */
};

struct client_header {
    struct client_header *next;
    struct bytes name, value;
};

struct client {
    struct loop *loop;
    bool own_loop;
    struct client_options options;
    struct tls *tls;  /* for the endpoints that use TLS */
    char *tls_reason; /* why `tls` could not be created */
    struct client_endpoint *endpoints;
    size_t endpoint_count;
    struct client_link **links;
    struct list retired;
    size_t link_count, next_link;
    struct list waiting; /* of client_call.node: calls without a connection */
    struct list unnamed; /* of client_call.node: calls that wait for a token */
    char *token;         /* NULL: to be fetched */
    unsigned token_number;
    bool fetching;
    char *user_agent;
    struct arena metadata_arena;
    struct client_header *metadata;
    uint64_t waiting_since_ms;
    char *last_failure; /* "transport: Error while dialing: dial tcp …", NULL when none */
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *session_options;
    bool was_connected, freeing;
};

struct client_call {
    struct client *client;
    struct client_link *link; /* NULL while the call waits for a connection */
    int32_t id;
    const struct client_handler *handler;
    void *state;
    struct list node;
    struct arena arena;
    const char *path;
    struct client_header *metadata;
    struct loop_timer deadline;
    uint64_t deadline_ms; /* 0 = none */
    struct outgoing out;
    struct frame_reader reader;
    size_t whole_bytes; /* as in client_call_options */
    size_t pieces_left; /* bytes of the current message that on_piece has not got yet */
    struct buffer backlog;
    size_t backlog_read; /* bytes at its start that were delivered */
    bool half_close, deferred, held, was_full, ended, in_callback, headers_delivered;
    bool has_status;
    /* A copy of the sent messages for a possible retry, kept until the first response arrives. */
    struct buffer sent;
    struct loop_timer retry;
    bool may_have_run;
    unsigned token_number, learner_refusals, old_auth_refusals;
    bool answered, token_renewed;
    bool over; /* the stream has closed, but the call ends only after its backlog is delivered */
    uint32_t over_code;
    enum grpc_code code;
    unsigned http_status;
    struct bytes text;
};

/* --- client.c ----------------------------------------------------------------------------------------------------- */
void client_begin(struct client_call *call);
void client_wait(struct client_call *call); /* queues the call until a connection is ready */
void client_end(struct client_call *call, enum grpc_code code, const char *text);
void client_call_released(struct client_call *call); /* clears in_callback; frees the call if it has ended */
void client_link_ready(struct client_link *link);
void client_link_retire(struct client_link *link);
void client_link_free(struct client_link *link);
/* Reports a failed attempt after the backoff has started. `words` is grpc-go's prefix, and `trouble` the cause. */
void client_link_failed(struct client_link *link, enum net_failure kind, const char *words, const char *trouble,
                        bool lasting);

/* --- client_link.c ------------------------------------------------------------------------------------------------ */
void client_link_dial(struct client_link *link);
void client_link_close(struct client_link *link);
void client_link_busy(struct client_link *link); /* called when a call starts on the link */
/* False for a link that has stopped responding, which this function then probes, and for a learner. */
bool client_link_preferred(struct client_link *link);
void client_link_avoid(struct client_link *link); /* called when the endpoint refused a call, as a learner does */
void client_link_on_goaway(struct client_link *link, const nghttp2_goaway *why);

/* --- client_tokens.c ---------------------------------------------------------------------------------------------- */
bool client_wants_token(const struct client_call *call);
const char *client_token_of(struct client_call *call); /* NULL = none */
bool client_token_awaited(struct client_call *call);   /* true: the call was queued until a token arrives */

/* --- client_retry.c ----------------------------------------------------------------------------------------------- */
void client_keep(struct client_call *call, struct bytes); /* saves a sent message for a retry */
void client_answered(struct client_call *call);
/* Retries the call if this status allows it. Returns true if it did; the call then does not end. */
bool client_send_again(struct client_call *call, enum grpc_code code, const char *text);

/* --- client_diagnose.c -------------------------------------------------------------------------------------------- */
void client_tls_probe(struct client_link *link, void (*probed)(struct client_link *link)); /* sets link->tls */
/* Describes what the endpoint did instead of responding as a gRPC server. Returns true if waiting will not help. */
bool client_diagnose(const struct client_link *link, char *text, size_t size);

/* --- client_wire.c ------------------------------------------------------------------------------------------------ */
void client_wire_globals(struct client *client);
void client_wire_start(struct client_link *link, struct client_call *call);
void client_wire_wake(struct client_call *call);   /* called when there is more to send */
void client_wire_forget(struct client_call *call); /* sends RST_STREAM; no more callbacks follow */
void client_wire_consume(struct client_call *call, size_t n);

#endif
