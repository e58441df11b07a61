/* The peer transport: etcd 3.7's rafthttp protocol (peer.md), on the core's event loop. It covers both the server side
 * (streams, /raft, /raft/snapshot) and the client side.
 *
 * Each member opens two streams (message, msgapp) to every other member, so a pair has four connections. The member
 * that opens a stream reads from it. A message uses the first available channel (peer.md "Channels"):
 *
 *     MsgApp                msgapp stream, message stream, pipeline (a POST)
 *     MsgSnap               POST /raft/snapshot, with the database
 *     everything else       message stream, pipeline
 *
 * Queues are bounded in messages and bytes. If a message does not fit, or is lost with its connection, the member is
 * reported as unreachable, and Raft retries. Nothing blocks: other threads resolve host names.
 *
 * A *remote* is a member that is not in this member's configuration yet. It is reached only by POST. This lets a new
 * member respond to the leader before it has learned the membership from the log or from a snapshot.
 *
 * Callbacks run from the loop's poll, timers or flush. Unless noted, they never run inside a function of this header. A
 * callback may call any function here except peer_transport_free.
 *
 * Thread: event loop only. */
#ifndef RAFT_PEER_PEER_H
#define RAFT_PEER_PEER_H

#include "base/containers/histogram.h"
#include "base/net/http/http1.h"
#include "raft/message.h"
#include "raft/peer/identity.h"

struct peer_transport;
struct peer_snapshot;

#define PEER_STOPPING_PATH "/kedge/stopping"
#define PEER_DESCRIPTION_HEADER "X-Kedge-Conflict"
#define PEER_DESCRIPTION_BYTES 3500

/* --- callbacks to the transport's owner ------------------------------------------------------------------------------
 * Each receives `owner`. Only `gone`, `connected`, `stopping` and the four about histories may be NULL. */
struct peer_events {
    /* A message for this member has arrived from a member that was not removed. It is valid until the callback returns
     * (Raft takes its own references). A RAFT_MSG_SNAPSHOT goes to the snapshot callbacks instead. */
    void (*message)(void *owner, const struct raft_message *message);
    /* A message to member `id` was dropped or lost. At most once per member and iteration. For core_unreachable. */
    void (*report_unreachable)(void *owner, uint64_t id);
    /* Member `id` has no open stream, and its host refuses connections. Repeats while that lasts. For
     * core_peer_gone. */
    void (*gone)(void *owner, uint64_t id);
    /* Another member has opened its message stream, so this one can send to it. For core_peer_connected. */
    void (*connected)(void *owner);
    /* The outcome of a peer_send_snapshot; exactly once for each call. */
    void (*snapshot_reported)(void *owner, uint64_t id, bool ok);
    /* A peer reports that this member was removed from the cluster, so it must stop. May be called repeatedly. */
    void (*removed)(void *owner);
    /* A member announces that it is about to stop cleanly (POST PEER_STOPPING_PATH). */
    void (*stopping)(void *owner, uint64_t id);
    /* Returns true if `id` is a member that was removed. */
    bool (*was_removed)(void *owner, uint64_t id);
    /* Appends a description of this member's history for a conflicting peer, of at most PEER_DESCRIPTION_BYTES. */
    void (*describe)(void *owner, struct buffer *out);
    /* A peer's identity conflicts with this member's; `description` is the peer's. Repeats while the conflict lasts. */
    void (*conflict)(void *owner, struct bytes description);
    /* Returns true if this member of another history is to be told that it was removed. */
    bool (*stops_other_history)(void *owner, uint64_t id, uint64_t history);
    /* Optional. `removed` is about to be called, and `description` is that of the peer that has said so. */
    void (*removed_by)(void *owner, struct bytes description);
    /* Returns true if a restore holds this place. Any other member that responds at its URL is then in conflict. */
    bool (*expects)(void *owner, uint64_t id);

    /* Receiving a snapshot (POST /raft/snapshot). begin: the MsgSnap has arrived; return 0, or an error to refuse it
     * with status 500. data: the next bytes, valid only during the call; return false to pause until
     * peer_snapshot_more. finish: all data has arrived; sync and rename the file, give the message to Raft, and call
     * peer_snapshot_done, now or later. abort: the transfer broke off before peer_snapshot_done; discard the data and
     * forget the snapshot. */
    int (*snapshot_begin)(void *owner, struct peer_snapshot *snapshot);
    bool (*snapshot_data)(void *owner, struct peer_snapshot *snapshot, struct bytes data);
    void (*snapshot_finish)(void *owner, struct peer_snapshot *snapshot);
    void (*snapshot_abort)(void *owner, struct peer_snapshot *snapshot);
};

/* An incoming snapshot. The transport owns it. It is invalid after peer_snapshot_done or snapshot_abort. */
struct peer_snapshot {
    const struct raft_message *message; /* has the position, the configuration and the v2 JSON */
    uint64_t received_bytes;            /* database bytes so far */
    void *state;                        /* for the owner's use */
};

void peer_snapshot_more(struct peer_snapshot *snapshot); /* resumes after snapshot_data returned false */
/* Ends the transfer. Error 0 means saved and given to Raft, and responds with 204. Any other error responds with 500,
 * and is allowed at any time after snapshot_begin returned 0. reason: the text to report; NULL = error_text(error). */
void peer_snapshot_done(struct peer_snapshot *snapshot, int error, const char *reason);

/* --- the transport ------------------------------------------------------------------------------------------------ */

struct peer_config {
    struct loop *loop;
    uint64_t member_id, cluster_id;
    const char *version;     /* "3.7.1"; must outlive the transport */
    const char *min_version; /* "3.0.0" */
    const char *urls;        /* this member's peer URLs, comma-joined; copied (peer_set_urls changes them) */
    uint64_t election_ms;    /* --election-timeout; a dial times out one second later */
    struct tls *tls;         /* for members with https URLs; NULL: they cannot be reached */
    const struct peer_events *events;
    void *owner;
    size_t spare_calls; /* idle connections that are kept for later calls; 0 = 16 */
    uint64_t spare_ms;  /* how long one is kept; 0 = 30 s */
};

struct peer_transport *peer_transport_new(const struct peer_config *config);
/* Closes all connections. Outgoing snapshots are reported as failed and their sources closed, incoming ones are
 * aborted, and calls fail with ERR_STOPPED. No callback runs afterwards. Memory is freed at the end of the
 * iteration. */
void peer_transport_free(struct peer_transport *t);
void peer_set_urls(struct peer_transport *t, const char *urls);
/* Members whose identities conflict refuse each other, even if their cluster IDs are equal. After a change, the members
 * that are connected are checked again. */
void peer_set_identity(struct peer_transport *t, struct peer_identity identity);

/* Add or remove another member. peer_add connects at once, or updates the URLs of a known member. urls is
 * comma-separated ("http://127.0.0.1:2380,https://h:2380"). Without a TLS configuration, https URLs are skipped, never
 * used in plain text. A removed member is notified when it reconnects (was_removed). */
void peer_add(struct peer_transport *t, uint64_t id, const char *urls);
void peer_remove(struct peer_transport *t, uint64_t id);
bool peer_known(const struct peer_transport *t, uint64_t id);
/* Adds a remote, unless `id` is known. Unknown members that contact this one become remotes automatically. */
void peer_add_remote(struct peer_transport *t, uint64_t id, const char *urls);

/* Sends messages in order, except RAFT_MSG_SNAPSHOT, which is not allowed. Entry data is referenced, and the rest is
 * copied. As in etcd, messages to ID 0, to this member or to an unknown member are dropped silently. */
void peer_send(struct peer_transport *t, const struct raft_message *messages, size_t count);

/* Since when member `id` has been reachable without interruption (loop_now_ms); 0 = it is unreachable. A member is
 * reachable from the first successful stream or POST until the next failure (peer.md). Unlike in etcd, it is also
 * reachable again when data arrives while the message streams are open in both directions. */
uint64_t peer_active_since_ms(const struct peer_transport *t, uint64_t id);
/* Why the last attempt to open a member's message stream failed. */
struct peer_failure {
    enum peer_cause {
        PEER_CAUSE_OTHER,
        PEER_CAUSE_NOT_LISTENING,
        PEER_CAUSE_NO_RESPONSE,
        PEER_CAUSE_NAME_LOOKUP,
        PEER_CAUSE_CERTIFICATE,
        PEER_CAUSE_PROTOCOL,
        PEER_CAUSE_CLUSTER_ID,
        PEER_CAUSE_VERSION,
        PEER_CAUSE_REMOVED,
        PEER_CAUSE_UNKNOWN_SENDER,
    } cause;
    char text[256]; /* printable; "" if the last attempt succeeded */
};
const struct peer_failure *peer_last_failure(const struct peer_transport *t, uint64_t id); /* NULL = unknown member */
/* Traffic statistics for one peer, since it was added. */
struct peer_counts {
    uint64_t sent_bytes, received_bytes;
    uint64_t sent_failures;     /* lost messages, or broken streams that may have held some */
    uint64_t received_failures; /* malformed messages */
    uint64_t disconnects;       /* how often the peer became unreachable */
    struct histogram trips;     /* round-trip times of probes */
    struct peer_snapshots {
        uint64_t good, failed, under_way;
        struct histogram took; /* durations of the successful transfers */
    } snapshots_out, snapshots_in;
};
const struct peer_counts *peer_counts(const struct peer_transport *t, uint64_t id); /* NULL = unknown member */
/* Whether the last probe found the member's clock more than 250 ms behind this host's. */
bool peer_clock_is_behind(const struct peer_transport *t, uint64_t id);
/* Round trip of the last probe in nanoseconds, 0 = none yet. */
uint64_t peer_round_trip_ns(const struct peer_transport *t, uint64_t id);

/* --- sending a snapshot ------------------------------------------------------------------------------------------- */

/* The source of a snapshot's database. Embed it in its owner, zero it, and set the first four fields. */
struct peer_source {
    /* Reads up to `cap` bytes into `out`, when the connection can take them. Returns their number; 0 at the end;
     * ERR_AGAIN if none are ready (call peer_source_ready later); or another error, which aborts the transfer. */
    ssize_t (*read)(struct peer_source *source, uint8_t *out, size_t cap);
    /* The transfer has ended, successfully or not. Called exactly once, before snapshot_reported, and possibly from
     * inside peer_send_snapshot or peer_transport_free. */
    void (*close)(struct peer_source *source);
    bool size_known;
    uint64_t size_bytes; /* the total, if size_known; any other length aborts the transfer */
    void *transfer;      /* private */
};

/* Sends a RAFT_MSG_SNAPSHOT, which is copied, and its database. `source` must live until its close callback. At most 16
 * transfers run at a time (peer.md). Any more, and those to an unknown member, are reported as failed in the next
 * iteration. A transfer also fails if the receiver reads nothing, or delays its response, for 30 s. */
void peer_send_snapshot(struct peer_transport *t, const struct raft_message *message, struct peer_source *source);
void peer_source_ready(struct peer_source *source);
/* Aborts the transfer in the next iteration, even if the receiver is not reading. */
void peer_source_abort(struct peer_source *source);

/* --- requests to another member's peer port --------------------------------------------------------------------------
 * POST /leases, /leases/internal, /members/promote/ID; GET /members, /version, /downgrade/enabled. */
struct peer_call {
    /* Set by the caller. The strings and the body must stay valid until `done`. */
    uint64_t to;              /* a known member, whose URLs are tried in order */
    const char *urls;         /* if not NULL, these URLs are tried instead, and `to` is ignored */
    struct loop *loop;        /* needed with `urls` if there is no transport yet (t is NULL at bootstrap) */
    const char *method;       /* "GET" */
    const char *path;         /* "/leases" */
    const char *content_type; /* NULL = none */
    const char *token;        /* the Authorization header; NULL = none */
    struct bytes body;
    uint64_t timeout_ms;   /* for the whole call */
    size_t max_body_bytes; /* limit on the response body; 0 = 1 MiB */
    /* Runs in a later iteration than peer_call_start. error is 0 for a response with any status, ERR_TIMEOUT,
     * ERR_ABSENT (unknown member), ERR_IO (see `failure`) or ERR_STOPPED (the transport was freed). `answer` and
     * `failure` are valid until it returns. The callback may reuse or free the call. */
    void (*done)(struct peer_call *call, int error);
    void *owner;

    /* The response. */
    int status;
    struct bytes answer;
    uint64_t cluster_id; /* from X-Etcd-Cluster-Id; 0 = absent */
    const char *failure; /* with ERR_IO: "dial tcp 127.0.0.1:2380: connect: connection refused" */

    void *exchange; /* private */
};

void peer_call_start(struct peer_transport *t, struct peer_call *call);
void peer_call_cancel(struct peer_call *call); /* `done` is not called; does nothing if the call is idle */

/* --- the peer port ------------------------------------------------------------------------------------------------ */

/* Checks a request's version and cluster ID (peer.md "Checks, in order" 2 and 3), and sets X-Etcd-Cluster-Id. False: the
 * request was refused. */
bool peer_admit(struct peer_transport *t, struct http1_request *request);
/* Parses a hexadecimal ID from a header or path of the peer protocol. */
bool peer_hexadecimal(struct bytes text, uint64_t *out);

/* For http1_options.take; owner is the transport. It must see every request on the peer port, because it refuses senders
 * whose identity conflicts with this member's, and adds X-Kedge-History to the response. It takes the requests whose
 * bodies may be large (POST /raft, /raft/snapshot). */
bool peer_take(void *owner, struct http1_request *request);
/* Serves /raft, /raft/snapshot, /raft/stream/KIND/ID and PEER_STOPPING_PATH. Returns false for any other path. owner is
 * the transport. */
bool peer_handle(void *owner, struct http1_request *request);

/* Adds the description of this member's history to the response, as PEER_DESCRIPTION_HEADER. */
void peer_describe(const struct peer_transport *t, struct http1_request *request);
const char *peer_description_text(struct bytes description, struct arena *arena); /* as that header's value */
/* Decodes that header's value into `out`. The result is empty if the value is invalid. */
struct bytes peer_description(struct bytes text, uint8_t out[PEER_DESCRIPTION_BYTES]);

#endif
