/* The watch hub: delivers every change to each watcher that asked for it, in order and exactly once.
 *
 * The hub connects apply to the transports. Apply publishes each revision's events once. The hub encodes an event once
 * and shares it between all watchers. A transport has one watch_stream for each client stream. The hub calls `ready`
 * when there is something to send, and the transport pulls bytes as its flow control allows. Responses are built only
 * when they are pulled. A slow stream holds references to shared events up to its limit (stream_credit_bytes). Beyond
 * that its watchers lag (etcd calls them unsynced), and catch up later from the ring of recent events or from history.
 *
 * Everything runs on the core thread. Long work (fan-out, catching up, closing big streams) is done by watch_step in
 * slices. Rules: mvcc.md "Watch", errors.tsv kind watch-cancel, limits.tsv area watch.
 *
 * Invariants: each watcher sees ascending revisions without gaps or repeats, and all events of a revision in one
 * response (or its fragments). A progress notification never names the revision of an event that is still to come. */
#ifndef KV_WATCH_WATCH_H
#define KV_WATCH_WATCH_H

#include "base/bytes.h"

/* --- the source of history ---------------------------------------------------------------------------------------- */

/* A position in history: the first record not read yet. */
struct watch_position {
    int64_t main, sub;
};

/* Receives one record of table `key`. `row` is the stored KeyValue; a tombstone's has only the key. Return false to
 * stop after this record. */
typedef bool watch_visit(void *arg, int64_t main, int64_t sub, bool tombstone, struct bytes row);

enum watch_rows { WATCH_ROWS_END, WATCH_ROWS_MORE, WATCH_ROWS_WAIT };

struct watch_source {
    /* The store's current and compacted revision, as of the last applied entry. A revision must be published before
     * `revision` returns it. */
    int64_t (*revision)(void *arg);
    int64_t (*compacted)(void *arg);
    /* Visits about `budget` records from *from up to revision to_main, in order, and advances *from past them. The
     * source may also limit the bytes. END: no more records up to to_main. WAIT: the next records are not available
     * yet, and the source calls watch_source_ready when they are. The hub asks for records below the compacted revision
     * only while watch_holds_compaction keeps them. */
    enum watch_rows (*rows)(void *arg, struct watch_position *from, int64_t to_main, size_t budget, watch_visit *visit,
                            void *visit_arg);
    /* Appends the KeyValue that `key` had at revision `rev` to out: 0, ERR_ABSENT (the key did not exist then), or
     * ERR_COMPACTED. For prev_kv only. */
    int (*key_at)(void *arg, struct bytes key, int64_t rev, struct buffer *out);
    /* Optional: key_at for unsynced watchers. It may also return ERR_AGAIN, which is like WAIT. */
    int (*try_key_at)(void *arg, struct bytes key, int64_t rev, struct buffer *out);
    void *arg;
};

/* --- the hub ------------------------------------------------------------------------------------------------------ */

struct watch_stream;

struct watch_config {
    uint64_t cluster_id, member_id;
    size_t max_request_bytes;      /* a response is fragmented at this + 512 KiB; 0 = 1.5 MiB */
    size_t max_response_bytes;     /* a larger response cancels its watcher; 0 = the 2 GiB of gRPC */
    uint64_t progress_interval_ms; /* --watch-progress-notify-interval; 0 = 10 minutes; plus up to 10 % jitter */
    size_t ring_bytes;             /* limit of the ring of recent events; 0 = 8 MiB */
    size_t stream_credit_bytes;    /* events queued on one stream before its watchers lag; 0 = 1 MiB */
    size_t held_bytes;             /* limit on events that only streams still hold; 0 = 64 MiB */
    uint64_t seed;                 /* for the jitter and the hash tables */
    bool prompt_progress;          /* --watch-progress=prompt */
    struct watch_source source;
    /* Signals that the stream has something to pull. It is called again only after watch_pull has returned false. It
     * runs inside watch_step, watch_create, watch_cancel, watch_refuse and watch_progress, so it must not pull
     * itself. */
    void (*ready)(struct watch_stream *s, void *stream_arg);
};

struct watch_hub;
struct watch_hub *watch_hub_new(const struct watch_config *config, uint64_t now_ms);
void watch_hub_free(struct watch_hub *h); /* streams that are still open are freed too */

/* Sets the Raft term for response headers. */
void watch_set_term(struct watch_hub *h, uint64_t term);

/* Apply publishes every revision, in order: begin, each change (at least one) in order of sub, end. Nothing is copied
 * if there are no watchers. `kv` is a put's encoded KeyValue. `prev` is the key's KeyValue before the transaction; if
 * its data is NULL, the hub calls key_at when a watcher needs it. */
void watch_publish_begin(struct watch_hub *h, int64_t revision);
void watch_publish_put(struct watch_hub *h, struct bytes key, struct bytes kv, bool created, struct bytes prev);
void watch_publish_delete(struct watch_hub *h, struct bytes key, struct bytes prev);
void watch_publish_end(struct watch_hub *h);

/* Publishes a bulk delete of [key, end) ("\0": to the last key) without its events. Only the watchers of those keys
 * become unsynced. They read the events from history, for which the source returns WAIT until it has them. */
void watch_publish_later(struct watch_hub *h, int64_t revision, struct bytes key, struct bytes end);
/* The watchers of a bulk delete were synced, so a compaction must not cancel them. While this returns true, the
 * compaction at `revision` must not start to remove records. A stalled stream does not delay it. */
bool watch_holds_compaction(struct watch_hub *h, int64_t revision);

/* Runs one slice of the pending work: fan-out of published events, catching up, due progress notifications, and freeing
 * closed streams. budget: roughly the number of watchers or records to touch (2,000 take well below 1 ms). True = call
 * again now. */
bool watch_step(struct watch_hub *h, uint64_t now_ms, size_t budget);
bool watch_busy(const struct watch_hub *h);            /* would watch_step do something now? */
uint64_t watch_deadline(const struct watch_hub *h);    /* ms of the next timed work; UINT64_MAX = none */
size_t watch_backlog_bytes(const struct watch_hub *h); /* published, not yet fanned out: apply pauses above a limit */
void watch_source_ready(struct watch_hub *h);          /* after WATCH_ROWS_WAIT */

/* Call it after a snapshot has replaced the store. All watchers continue from their positions, in the new history. The
 * source must already refer to the new store. */
void watch_restore(struct watch_hub *h);
/* Replaces the source of history. Call it before watch_restore. */
void watch_set_source(struct watch_hub *h, struct watch_source source);

/* --- streams ------------------------------------------------------------------------------------------------------ */

struct watch_stream *watch_stream_open(struct watch_hub *h, void *stream_arg, uint64_t now_ms);
/* Call it when the client is gone or the call ends; the transport sends the status. `ready` is not called again, and
 * watch_step frees the memory in slices. */
void watch_stream_close(struct watch_stream *s);

struct watch_request {
    struct bytes key, range_end; /* exactly as in WatchCreateRequest, including an empty key and "\0" */
    int64_t start_revision;
    int64_t watch_id;
    bool prev_kv, progress_notify, fragment;
    bool no_put, no_delete; /* filters */
};
/* Handles a WatchCreateRequest that the caller has authorized. An invalid request gets a cancel response on the stream
 * (errors.tsv watch-cancel). The request's bytes are copied. */
void watch_create(struct watch_stream *s, const struct watch_request *request);
/* Rejects a WatchCreateRequest: responds with created + canceled, watch_id -1 and this reason. */
void watch_refuse(struct watch_stream *s, const char *reason);
/* Handles a WatchCancelRequest: responds with {id, canceled}, or not at all for an unknown id. */
void watch_cancel(struct watch_stream *s, int64_t watch_id);
/* Call it after users or permissions have changed. Passes each watcher's range, in the form of a request, to `may`. If
 * that returns false, the watcher gets {canceled, cancel_reason} and none of its queued events. Works in slices: start
 * with *left = SIZE_MAX; true = done. */
typedef bool watch_may(void *arg, struct bytes key, struct bytes range_end);
bool watch_authorize(struct watch_stream *s, size_t *left, watch_may *may, void *arg, const char *reason,
                     size_t budget);
/* Handles a WatchProgressRequest: responds with id -1 only if all watchers of the stream are synced and none starts in
 * the future. With prompt_progress, the stream then takes part in watch_progress_wanted for a short time. */
void watch_progress(struct watch_stream *s);
/* Keys hash into a few slots, so that a bit mask can tell all members which keys are being read. A prefix has the same
 * slot with and without its last slash, because kube-apiserver reads /registry/pods and watches /registry/pods/. */
#define WATCH_SLOTS 64
#define WATCH_ALL_SLOTS UINT64_MAX
unsigned watch_slot(struct bytes key);
/* A client may be waiting for a watch whose key is in one of these slots to reach the last published revision. The
 * progress_notify watchers with such a key are notified, if their stream asked for progress recently. */
void watch_progress_wanted(struct watch_hub *h, uint64_t slots);
/* True if too many control responses are unread. Stop reading the stream's requests until a pull makes it false. */
bool watch_stream_full(const struct watch_stream *s);
/* True if the stream is in the middle of a large response, while such responses for other events already exceed
 * held_bytes. Only closing the stream frees that memory, so close it if its client has stopped reading. */
bool watch_stream_hoards(const struct watch_stream *s);

struct watch_stream_info {
    size_t watchers, behind; /* behind: the number of unsynced watchers */
    size_t waiting_bytes;    /* of events that are queued but not pulled */
    struct bytes key, end;   /* the range of one of the watchers; valid until the next call to the hub */
};
struct watch_stream_info watch_stream_info(const struct watch_stream *s);

/* --- pulling ------------------------------------------------------------------------------------------------------ */

/* A sequence of encoded WatchResponses, each with gRPC's 5-byte prefix (0, big endian length). Small events are copied
 * into `bytes`. Large ones (WATCH_SHARE_BYTES and up) are referenced by cuts: each cut's `content` is to be inserted
 * before bytes.data[at], or at the end if at == bytes.len. Each cut holds one reference to `owner`. A zeroed watch_out
 * is valid and empty; reuse it to save allocations. */
#define WATCH_SHARE_BYTES 4096
struct watch_cut {
    size_t at;
    struct bytes content;
    struct shared *owner;
};
struct watch_out {
    struct buffer bytes;
    struct watch_cut *cuts;
    size_t cut_count, cut_capacity;
    size_t total;    /* total bytes, including the cuts */
    size_t messages; /* that start in this output */
    bool may_split;  /* set by the owner: a large message may continue in the next pull */
};
void watch_out_reset(struct watch_out *out); /* drops the references and empties it; keeps memory for reuse */
void watch_out_free(struct watch_out *out);

/* Appends messages until `out` holds at least max_bytes or the queue is empty. True: more is ready, so pull again
 * when flow control allows. False: `ready` is called when there is more. */
bool watch_pull(struct watch_stream *s, struct watch_out *out, size_t max_bytes);

/* --- metrics ------------------------------------------------------------------------------------------------------ */

struct watch_stats {
    size_t streams, watchers; /* etcd_debugging_mvcc_watch_stream_total, _watcher_total */
    size_t slow_watchers;     /* unsynced watchers: etcd_debugging_mvcc_slow_watcher_total */
    uint64_t events;          /* delivered: etcd_debugging_mvcc_events_total */
    uint64_t pending_events;  /* etcd_debugging_mvcc_pending_events_total */
    size_t held_bytes;        /* event bytes in memory, ring included */
};
struct watch_stats watch_stats(const struct watch_hub *h);
/* CHECKs the invariants that hold between calls. With `whole`, it also visits every stream. */
void watch_check(const struct watch_hub *h, bool whole);

#endif
