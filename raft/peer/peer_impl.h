/* Internal declarations shared by the files of the peer transport:
 *
 *     transport.c    the transport, its members, and the choice of channel
 *     peer.c         a peer's state, and the messages from it
 *     failure.c      why a member cannot be reached
 *     queue.c        bounded queues of outgoing messages
 *     stream_out.c   a stream that a peer opened, and that this member writes
 *     stream_in.c    a stream that this member opens and reads
 *     pipeline.c     POST /raft, sending
 *     post_in.c      POST /raft, receiving
 *     snapshot_out.c POST /raft/snapshot, sending
 *     snapshot_in.c  POST /raft/snapshot, receiving
 *     probe.c        GET /raft/probing
 *     call.c         all other requests to peers
 *     admit.c        request headers and version checks
 *     fence.c        refusing members of another history
 *     routes.c       the paths of the peer port */
#ifndef RAFT_PEER_PEER_IMPL_H
#define RAFT_PEER_PEER_IMPL_H

#include "base/log_limit.h"
#include "base/net/http/http1_client.h"
#include "base/text/url.h"
#include "raft/peer/peer.h"
#include "raft/peer/stream_codec.h"

/* limits.tsv and peer.md "Sizes and timing" */
#define PEER_STREAM_QUEUE 4096
#define PEER_PIPELINE_QUEUE 64
#define PEER_PIPELINE_SLOTS 4
#define PEER_QUEUE_BYTES ((size_t)64 << 20) /* entry data per queue; a single message may exceed it */
#define PEER_SNAPSHOTS_MAX 16
#define PEER_REMOTES_MAX 64
#define PEER_REDIAL_MS 100
#define PEER_REDIAL_NEW_MS 400 /* the longest wait between dials of a member that has never responded */
#define PEER_REPOST_MS 1000    /* between POSTs to a member that is down */
#define PEER_DROP_LOG_MS 10000
#define PEER_DEADLINE_MS 5000
#define PEER_LINK_HEARTBEAT_MS 1666
#define PEER_PROBE_MS 4000
#define PEER_SNAPSHOT_IDLE_MS 30000
#define PEER_ENVELOPE_BYTES ((uint64_t)64 << 20) /* limit on the MsgSnap that precedes a database */

struct peer;

/* --- queue.c ------------------------------------------------------------------------------------------------------ */

struct peer_item {
    struct list node;
    struct raft_message message;
    struct raft_message_owner owner;
    size_t bytes;
};

struct peer_queue {
    struct list items;
    size_t count, bytes;
};

/* Free items, so that queuing a message needs no allocation. */
struct peer_pool {
    struct list spare;
    size_t count;
};

void peer_pool_init(struct peer_pool *pool);
void peer_pool_free(struct peer_pool *pool);
void peer_item_free(struct peer_pool *pool, struct peer_item *item); /* NULL is allowed */
void peer_queue_init(struct peer_queue *queue);
/* Returns false if the queue is full. */
bool peer_queue_push(struct peer_queue *queue, struct peer_pool *pool, const struct raft_message *message,
                     size_t limit);
struct peer_item *peer_queue_pop(struct peer_queue *queue);                /* NULL = empty */
size_t peer_queue_clear(struct peer_queue *queue, struct peer_pool *pool); /* returns the number dropped */

/* --- stream_out.c ------------------------------------------------------------------------------------------------- */

struct stream_out {
    struct peer *peer;
    enum stream_kind kind;
    struct http1_request *request; /* the peer's open GET request; NULL = not connected */
    struct peer_queue queue;
    struct stream_writer writer;
    struct peer_item *item; /* the message that is being written */
    bool beat;              /* a heartbeat is due */
    bool wrote;             /* a message was written since the timer last fired */
    struct loop_timer timer;
    uint64_t sent_bytes; /* the connection's byte count at the last check */
    uint64_t looked_ms;  /* the time of that check */
    uint64_t moved_ms;   /* when the peer last read anything */
};

void stream_out_init(struct stream_out *out, struct peer *peer, enum stream_kind kind);
void stream_out_attach(struct stream_out *out, struct http1_request *request); /* closes any older stream */
void stream_out_close(struct stream_out *out);
/* Returns false if the peer has not opened this stream. If the queue is full, the message is dropped and reported. */
bool stream_out_send(struct stream_out *out, const struct raft_message *message);

/* --- stream_in.c -------------------------------------------------------------------------------------------------- */

struct stream_in {
    struct peer *peer;
    enum stream_kind kind;
    struct http1_client client;
    struct stream_reader reader;
    struct loop_timer redial;
    uint64_t tried_ms, redial_ms;
    bool heard_from; /* the member has responded, or has opened a stream, at least once */
    bool closed, refused, established;
    bool removed;     /* the refusal says that this member was removed */
    bool unanswered;  /* the last dial that ended got no HTTP response */
    char answer[256]; /* the body of a response that refuses the stream */
    size_t answer_len;
};

void stream_in_start(struct stream_in *in, struct peer *peer, enum stream_kind kind);
void stream_in_heard_from(struct stream_in *in); /* ends the backoff for a new member */
void stream_in_restart(struct stream_in *in, const char *why);
void stream_in_close(struct stream_in *in);
void stream_in_free(struct stream_in *in); /* only once none of its messages is in use */

/* --- pipeline.c --------------------------------------------------------------------------------------------------- */

struct pipeline_slot {
    struct peer *peer;
    struct http1_client client;
    struct buffer body;
};

struct pipeline {
    struct peer_queue queue;
    struct pipeline_slot slots[PEER_PIPELINE_SLOTS];
    uint64_t repost_ms; /* when to try again if the member is down; 0 = the last POST got a response */
};

void pipeline_init(struct pipeline *pipeline, struct peer *peer);
void pipeline_close(struct pipeline *pipeline);
void pipeline_send(struct pipeline *pipeline, const struct raft_message *message);

/* --- probe.c ------------------------------------------------------------------------------------------------------ */

struct probe {
    struct peer *peer;
    struct http1_client client;
    uint64_t asked_ns;
    int64_t asked_wall_ns;
    char answer[128];
    size_t answer_len;
    bool unhealthy;
    bool clock_is_behind;
    uint64_t extra_after_ms; /* a new connection causes no probe before then */
    struct loop_timer extra;
};

void probe_init(struct probe *probe, struct peer *peer);
void probe_send(struct probe *probe);
void probe_restart(struct probe *probe); /* cancels the probe in progress, and sends a new one */
void probe_close(struct probe *probe);

/* --- a member, or a remote ---------------------------------------------------------------------------------------- */

struct peer {
    struct list node;
    struct peer_transport *transport;
    uint64_t id;
    char hex[20];
    bool remote, gone;
    bool conflicts;     /* it refused the last stream because the identities conflict */
    struct arena arena; /* holds `urls` */
    struct url_list urls;
    char *urls_text;
    size_t url_at;                       /* the index of the URL in use */
    struct stream_out out[STREAM_KINDS]; /* out, in and probe are unused for a remote */
    struct stream_in in[STREAM_KINDS];
    struct probe probe;
    struct pipeline pipeline;
    uint64_t active_since_ms, round_trip_ns;
    struct peer_counts counts;
    struct peer_failure failure;
    bool unreachable; /* the `report_unreachable` callback is due */
    uint64_t unlogged_drops, next_drop_log_ms;
    struct loop_later freeing;
};

struct peer_transport {
    struct peer_config config;
    char *urls;
    struct peer_identity identity;
    struct buffer headers; /* header lines for every request */
    char cluster_hex[20];
    struct list peers;
    size_t remote_count;
    struct list snapshots_out, snapshots_in, posts_in, calls, spare_calls;
    size_t spare_call_count;
    size_t post_bytes; /* total size of the incomplete POST /raft bodies */
    size_t snapshot_out_count;
    struct peer_pool pool;
    struct loop_timer probe_timer;
    struct loop_later report; /* runs the `report_unreachable` callbacks */
    bool report_queued;
};

/* peer.c */
struct peer *peer_find(const struct peer_transport *t, uint64_t id); /* members and remotes; NULL = unknown */
void peer_unreachable(struct peer *peer);                            /* reported at the end of the iteration */
/* True from a failed dial of the message stream until one gets a response. That stream keeps dialing, so it alone
 * finds out when the member is back. Never true for a remote. */
bool peer_down(const struct peer *peer);
/* Reports a message that a full queue dropped. Returns the number of drops to log now, or 0 if it is too soon. */
uint64_t peer_dropped(struct peer *peer);
void peer_snapshot_begins(struct peer_snapshots *snapshots);
void peer_snapshot_ends(struct peer_snapshots *snapshots, bool good, uint64_t took_ms);
void peer_active(struct peer *peer);
void peer_inactive(struct peer *peer, const char *action, const char *why);
/* Validates a message and gives it to the owner. A forwarded message's `from` may differ from the connection's peer.
 * Returns 0; ERR_MALFORMED; or ERR_ABSENT if it is for another member or from a removed one. */
int peer_deliver(struct peer_transport *t, const struct raft_message *message);

/* Sets the host, port and TLS configuration of a request from a URL. */
void peer_address(const struct peer_transport *t, const struct url *url, struct http1_ask *request);
/* Parses comma-separated URLs, and skips those that need TLS if it is not configured. Returns NULL, or an error
 * text. */
const char *peer_parse_urls(const struct peer_transport *t, struct arena *arena, const char *text,
                            struct url_list *urls);
const struct url *peer_url(const struct peer *peer);
void peer_next_url(struct peer *peer);

/* failure.c: a dial got no HTTP response, or one that refuses the stream. */
void peer_failure_of_dial(struct peer_failure *out, enum net_failure kind, bool tls, const char *error);
void peer_failure_of_refusal(struct peer_failure *out, int status, const char *body);

/* fence.c */
bool fence_conflicts(const struct peer_transport *t, const struct http1_request *request);
bool fence_refuse(struct peer_transport *t, struct http1_request *request); /* true: it has responded with a refusal */
void fence_describe(const struct peer *peer, struct buffer *headers);       /* if the peer is, or may be, in conflict */
bool fence_removed(const struct peer_transport *t, struct http1_client *client); /* the response stops this member */
/* True if the response refuses this member because the identities conflict. Also reports the conflict. */
bool fence_refused(const struct peer_transport *t, struct http1_client *client);

/* admit.c */
void peer_make_headers(struct peer_transport *t);
/* True if a server of this version supports streams. */
bool peer_has_streams(struct bytes server_version);
/* Logs, at a limited rate, that a peer refused this member's version or cluster ID. */
void peer_refusal(struct peer *peer, int status, const char *text);
/* Responds as etcd does: 500 "error processing raft message", then closes the connection before the body ends. */
void peer_not_processed(struct http1_request *request);

/* post_in.c */
void post_in_take(struct peer_transport *t, struct http1_request *request);
void post_in_close_all(struct peer_transport *t);
/* snapshot_in.c */
void snapshot_in_take(struct peer_transport *t, struct http1_request *request);
void snapshot_in_close_all(struct peer_transport *t);
/* snapshot_out.c. Aborts the transfers to `peer`, or all transfers if it is NULL. */
void snapshot_out_close(struct peer_transport *t, const struct peer *peer);
/* call.c */
void call_close_all(struct peer_transport *t);

#endif
