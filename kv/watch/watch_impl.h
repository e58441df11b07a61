/* Internal declarations shared by the files of the watch hub.
 *
 *     watch_event.c    batches: the encoded events of one revision; the ring of recent ones
 *     watch_index.c    finds a key's watchers: a hash table for single keys, an interval tree for ranges
 *     watch_hub.c      publishing, fan-out in slices, the order of work
 *     watch_group.c    a group's place in an index
 *     watch_lag.c      unsynced watchers: their positions, parking, which sweep a stream waits for
 *     watch_catchup.c  the sweep through history and ring, rejoining
 *     watch_evict.c    the memory limit for queued events
 *     watch_stream.c   streams and watchers: create, cancel, close, progress
 *     watch_prompt.c   progress notifications that follow a progress request
 *     watch_queue.c    a stream's send queue
 *     watch_pull.c     encoding responses when they are pulled
 *
 * The watchers of one stream on the same range form a group, which is the unit of fan-out, queueing and lagging. An
 * item in a stream's queue lists events for one group, and the group's watchers get their responses when the item is
 * pulled. So an event for 10,000 watchers on 100 streams costs 100 items, plus 10,000 response headers.
 *
 * Events stay in order because a stream's queue is first in, first out, and has only two writers, which both go in
 * revision order: the fan-out for live (synced) groups, and the sweep for lagging ones. A group starts to lag at the
 * revision that the fan-out could not queue. It becomes live again when the sweep reaches the fan-out's position,
 * between two batches. A watcher skips events below its own next_rev. */
#ifndef KV_WATCH_WATCH_IMPL_H
#define KV_WATCH_WATCH_IMPL_H

#include "base/containers/heap.h"
#include "base/containers/keymap.h"
#include "base/containers/list.h"
#include "base/error.h"
#include "base/random.h"
#include "kv/watch/watch.h"

/* --- events ------------------------------------------------------------------------------------------------------- */

enum watch_prev { WATCH_PREV_UNKNOWN, WATCH_PREV_ABSENT, WATCH_PREV_THERE };

/* One event, encoded as the field `events` of WatchResponse: a head (tag, length) and a body (type, kv). With prev_kv,
 * a new head is written and the field prev_kv follows the body. */
struct watch_event {
    struct shared *block; /* owned by the batch */
    struct shared *prev;  /* the encoded field prev_kv; NULL unless WATCH_PREV_THERE */
    uint32_t offset;      /* of the head in the block */
    uint32_t body_len;
    uint32_t key_offset, key_len; /* the key inside the block */
    uint8_t head_len;
    bool is_delete;
    uint8_t prev_state; /* enum watch_prev */
};

/* The events of one revision. Shared by the ring and by items. */
struct watch_batch {
    struct watch_hub *hub;
    int64_t rev;
    unsigned refs;
    bool in_ring;
    bool sealed; /* the revision is completely queued, so its items may be pulled */
    uint32_t count, capacity;
    struct watch_event *events; /* points to `one` while there is a single event */
    struct watch_event one;
    struct shared **blocks;
    struct shared *one_block;
    uint32_t block_count, block_capacity;
    size_t block_used;      /* bytes used in the newest block */
    size_t bytes;           /* memory that it holds */
    size_t published_bytes; /* `bytes` when it was published, which counts in the hub's backlog */
    size_t senders;         /* streams whose `sending` it is */
    size_t sending_bytes;   /* `bytes` when the first of them started, which counts in the hub's `sending` */
};

struct watch_batch *watch_batch_new(struct watch_hub *h, int64_t rev);
struct watch_batch *watch_batch_ref(struct watch_batch *b);
void watch_batch_unref(struct watch_batch *b);
void watch_batch_put(struct watch_batch *b, struct bytes key, struct bytes kv, bool created, struct bytes prev);
void watch_batch_delete(struct watch_batch *b, struct bytes key, struct bytes prev);
/* Looks up the event's prev_kv, unless that was already done. */
void watch_event_want_prev(struct watch_batch *b, struct watch_event *e);
void watch_event_set_prev(struct watch_batch *b, struct watch_event *e, struct bytes prev);
/* Extracts the key from a record of table `key`, and whether this put created it. False if the record is malformed. */
bool watch_row_key(struct bytes row, struct bytes *key, bool *created);

static inline struct bytes watch_event_key(const struct watch_event *e)
{
    return bytes_of(e->block->data + e->key_offset, e->key_len);
}
static inline size_t watch_event_len(const struct watch_event *e)
{
    return (size_t)e->head_len + e->body_len;
}

/* The batches of the consecutive revisions [first, first + count). */
struct watch_ring {
    struct watch_batch **slots;
    size_t mask, head, count;
    int64_t first;
    size_t bytes;
};
void watch_ring_push(struct watch_ring *r, struct watch_batch *b); /* consumes the reference */
void watch_ring_drop(struct watch_ring *r);                        /* removes the oldest batch */
void watch_ring_clear(struct watch_ring *r, int64_t next);
struct watch_batch *watch_ring_get(const struct watch_ring *r, int64_t rev);

/* --- the index of watched keys ------------------------------------------------------------------------------------ */

/* A watched key or range. */
struct watch_target {
    struct keymap_node by_key;                  /* single keys */
    struct watch_target *left, *right, *widest; /* ranges: a treap by (key, end); widest has the subtree's last end */
    uint64_t priority;
    struct list groups;
    unsigned pins; /* references from groups and from the running fan-out */
    bool single, unbounded;
    struct bytes key, end;
    uint8_t storage[];
};

struct watch_index {
    struct keymap singles;
    struct watch_target *root;
    struct random random;
};

struct watch_targets {
    struct watch_target **at;
    size_t count, capacity;
};

void watch_index_init(struct watch_index *x, uint64_t seed);
void watch_index_free(struct watch_index *x);
/* Finds or creates the target for this range. end.len == 0 and !unbounded: a single key. */
struct watch_target *watch_index_target(struct watch_index *x, struct bytes key, struct bytes end, bool unbounded);
/* Appends all targets that contain the key. */
void watch_index_match(const struct watch_index *x, struct bytes key, struct watch_targets *out);
/* Frees the target if it has no pins left. */
void watch_index_release(struct watch_index *x, struct watch_target *t);

/* --- groups, watchers, streams ------------------------------------------------------------------------------------ */

enum watch_group_state { WATCH_LIVE, WATCH_LAGGING, WATCH_DEAD };

struct watch_group {
    struct watch_target *target; /* in `index`; NULL when dead */
    struct watch_index *index;   /* the hub's live or lag index */
    struct list in_target;
    struct list lag; /* while lagging: in its stream's lag.linked or lag.unlinked, or the sweep's `entering` */
    struct watch_stream *stream;
    struct list watchers;
    size_t count, want_prev;
    int64_t from; /* the lowest revision that any of its watchers wants */
    enum watch_group_state state;
    uint64_t evicted;        /* number of the last eviction that made it lag */
    int64_t next_rev;        /* while lagging: the first revision not yet queued; see watch_group_position */
    struct watch_item *open; /* its newest queued item, if that can still take events */
    size_t items;            /* number of its items in the stream's queue */
    bool compacted;          /* a WATCH_ITEM_COMPACTED for it is queued */
};

struct watcher {
    struct keymap_node by_id;
    uint8_t id_key[16]; /* stream serial, watch id */
    struct list in_group, in_stream, in_progress;
    struct watch_group *group; /* NULL after a compaction canceled it (watch_stream.ended) */
    int64_t id;
    uint64_t serial;          /* unique, unlike ids, which can be reused */
    int64_t start;            /* the requested start revision; 0 = from now on */
    int64_t next_rev;         /* it skips events below this revision */
    int64_t prompted;         /* a prompt notification of this revision was queued */
    int64_t delivered;        /* its responses so far are complete up to this revision */
    uint64_t progress_number; /* the stream's progress_number when this watcher was created */
    bool prev_kv, no_put, no_delete, fragment, progress;
    bool progress_due; /* no events since the last tick */
    uint8_t slot;      /* watch_slot of its key, if `progress` is set */
};

/* PROGRESS_ALL is sent with the id -1. It needs its own kind, because a client may also give that id to a watcher. */
enum watch_item_kind {
    WATCH_ITEM_BYTES,
    WATCH_ITEM_PROGRESS,
    WATCH_ITEM_PROGRESS_ALL,
    WATCH_ITEM_EVENTS,
    WATCH_ITEM_COMPACTED,
};

/* A run of events of one batch. */
struct watch_segment {
    struct watch_batch *batch; /* holds a reference */
    uint32_t first, count;
};

struct watch_item {
    struct watch_item *next;
    enum watch_item_kind kind;
    size_t cost;
    /* BYTES: an encoded message. It is in `small` if it fits, as any without a cancel reason does. */
    uint8_t *data;
    size_t len;
    uint8_t small[80];
    int64_t watch_id; /* PROGRESS */
    uint64_t number;  /* PROGRESS: the watcher's serial; PROGRESS_ALL: its sequence number */
    int64_t rev;      /* PROGRESS, PROGRESS_ALL, EVENTS: header.revision; COMPACTED: the compacted revision */
    /* EVENTS and COMPACTED. Pulling a COMPACTED item cancels all watchers of its group. */
    struct watch_group *group;
    struct watch_segment one, *segments;
    uint32_t segment_count, segment_capacity, revisions;
    bool catch_up;
    bool prompt; /* a prompt PROGRESS, which is dropped if events have reached its revision */
};

#define WATCH_HEADER_BYTES 46

/* A position among an item's events. */
struct watch_place {
    uint32_t segment, event;
};

/* One watcher's response for the stream's first item. A large one takes many pulls, and its length is sent first. So it
 * has a copy of all that decides its content: the watcher may be canceled meanwhile, and the store compacted. */
struct watch_response {
    const struct watch_item *item;
    int64_t watch_id, next_rev;
    int64_t prev_after; /* events after this revision get their prev_kv */
    bool no_put, no_delete;
    uint8_t header[WATCH_HEADER_BYTES];
    size_t header_len;
    struct watch_place at;
    size_t left, left_in_message; /* events still to write: in all, and in the current message or fragment */
};

/* A stream's lagging groups. They enter and leave a sweep together, at a cost that does not depend on their number. */
struct watch_lag {
    struct list linked;   /* groups that advance while the stream is in a sweep */
    struct list unlinked; /* groups that are linked when the stream next enters a sweep */
    int64_t reached;      /* where the stream last left a sweep */
    int64_t from;         /* where the stream has to enter its next sweep */
    int64_t accepted;     /* the last revision for which the sweep found room in the stream's buffer */
    struct list in_sweep;
    struct heap *queue; /* the one of the hub's `waiting` that holds in_queue; NULL = neither */
    struct heap_node in_queue;
    bool parked; /* it enters no sweep until its client has read more */
};

struct watch_stream {
    struct watch_hub *hub;
    void *arg;
    uint64_t serial;
    struct list all;        /* in the hub's streams or closing */
    struct list touched[2]; /* linked when the fan-out (0) or the sweep (1) has queued events */
    struct list by_pull;    /* in the hub's list of streams with events, least recently pulled first */
    struct list watchers, progress_watchers;
    struct watch_lag lag;
    /* Watchers that a compaction canceled (their group is NULL). As in etcd, their ids stay taken and progress requests
     * get no response until the client cancels them. Go's client does that automatically. */
    struct list ended;
    size_t ended_count;
    struct list progress_wait;
    int64_t progress_wanted; /* a progress request waits for the fan-out to reach this */
    size_t watcher_count, lagging_count;
    int64_t next_id;
    int64_t last_asked, last_start; /* the highest start revision of any watcher: requested, and effective */
    struct watch_item *head, **tail;
    size_t cost, control_cost;
    uint64_t pulled_ms;             /* the last pull */
    uint64_t woken_ms;              /* the last call of `ready` */
    struct list *cursor;            /* in_group node of the next watcher for the head item; NULL = not started */
    struct watch_group *last_group; /* the newest watcher's group, which the next one often shares */
    uint64_t progress_number;       /* number of PROGRESS_ALL items queued so far */
    uint64_t delivered_number;      /* number of the last one that was pulled; `delivered` is its revision */
    int64_t delivered;
    struct heap_node progress_due;
    uint64_t progress_interval_ms;
    struct {
        struct list node;  /* in the hub's prompt.streams */
        uint64_t until_ms; /* the end of the window; 0 = the next round sets it */
        int64_t asked;     /* `published` at the last progress request */
        int64_t answered;  /* the revision of the last response to one */
        size_t queued;     /* prompt items in the queue */
    } prompt;
    struct watch_response response;
    struct watch_batch *sending; /* the first item's last batch, once a response for it has been split */
    unsigned stalls;             /* how often eviction has taken its first events */
    bool rewound;                /* its groups stay parked until the item that eviction kept is pulled */
    bool idle, closed;
};

/* --- the hub ------------------------------------------------------------------------------------------------------ */

enum { WATCH_BY_FAN, WATCH_BY_SWEEP };

struct watch_fan {
    struct watch_batch *batch; /* NULL = between two batches */
    uint32_t event;
    struct watch_targets targets; /* the targets that match the event, pinned */
    size_t target;
    struct list *group; /* in_target node of the next group to get the event */
};

struct watch_sweep {
    uint64_t number;
    bool active;
    size_t rejoining;     /* groups that have rejoined since the fan-out paused for them; 0 = it is not paused */
    struct list streams;  /* of lag.in_sweep */
    struct list entering; /* the newest stream's groups that are still to be linked; the sweep waits for them */
    struct watch_position at;
    struct watch_batch *partial; /* built from history; more events of its revision may follow */
    struct watch_batch *ring;    /* the batch from the ring that is being offered */
    uint32_t ring_event;
    struct watch_targets targets;
    bool wants_prev;             /* a group that wants the current event also wants its prev_kv */
    struct watch_position retry; /* of the record whose prev_kv the source does not have yet */
    size_t work, budget;         /* for the current slice */
};

struct watch_hub {
    struct watch_config config;
    uint64_t term, now_ms;
    struct random random;
    struct list streams, closing;
    uint64_t serials;
    struct keymap by_id;
    struct watch_index live, lag;
    size_t watchers, slow_watchers, stream_count;
    uint64_t delivered, pending;
    int64_t published, fanned;
    size_t backlog;           /* bytes of the batches that are published but not fanned out */
    struct watch_batch *open; /* being published */
    bool publishing;
    struct watch_ring ring;
    size_t held;      /* bytes of all batches */
    size_t sending;   /* bytes of the batches of split responses, which eviction cannot free */
    size_t looked_up; /* bytes of prev_kv read since the last watch_look_up_work */
    struct watch_fan fan;
    struct watch_sweep sweep;
    struct heap waiting[2]; /* streams by lag.from, for the sweeps with even and with odd numbers */
    bool source_waits;
    /* The first and last revision of watch_publish_later that watchers may still have to read; 0 = none. The store
     * keeps all records from kept_from on, even below its compacted revision. */
    int64_t kept_from, kept_to;
    struct list touched[2], by_pull, progress_wait;
    struct heap progress;
    struct {
        struct list streams;         /* streams that requested progress recently */
        uint64_t next_ms;            /* the earliest time of the next round */
        int64_t wanted[WATCH_SLOTS]; /* the highest revision that a client may be waiting for */
        uint64_t sent;               /* notifications so far */
        bool pending;                /* a round is needed */
    } prompt;
    uint64_t evictions;
    uint64_t stall_check_ms;       /* when eviction next looks for stalled streams */
    struct watch_item *free_items; /* kept for reuse, up to a limit */
    size_t free_item_count;
};

static inline int64_t watch_now(const struct watch_hub *h)
{
    return h->config.source.revision(h->config.source.arg);
}

static inline bool watch_in_sweep(const struct watch_stream *s)
{
    return !list_empty(&s->lag.in_sweep);
}

/* watch_queue.c */
struct watch_item *watch_item_new(struct watch_stream *s, enum watch_item_kind kind);
void watch_item_pop(struct watch_stream *s);                           /* frees the head */
void watch_item_free(struct watch_stream *s, struct watch_item *item); /* the item must be unlinked already */
void watch_item_add(struct watch_item *item, struct watch_batch *batch, uint32_t event); /* appends an event */
/* Removes the item's last events if they belong to this batch. That may leave the item empty. */
void watch_item_take_back(struct watch_item *item, const struct watch_batch *batch);
static inline const struct watch_batch *watch_item_last(const struct watch_item *item)
{
    return item->segment_count == 0 ? NULL : item->segments[item->segment_count - 1].batch;
}
/* Marks the first item as partly sent. It then no longer fills the stream's buffer, so that later events are queued. */
void watch_item_split(struct watch_stream *s);
void watch_wake(struct watch_stream *s);
void watch_touch(struct watch_stream *s, int by);
void watch_flush_touched(struct watch_hub *h, int by);
/* Encodes ResponseHeader as field 1 of a message; at most WATCH_HEADER_BYTES. */
size_t watch_encode_header(const struct watch_hub *h, int64_t rev, uint8_t *out);
/* The fields of a WatchResponse without events. reason may be NULL; header_rev 0 omits the header's revision. */
struct watch_control {
    int64_t watch_id, header_rev, compact_rev;
    bool created, canceled;
    const char *reason;
};
/* Encodes the response with gRPC's prefix, and returns its length. */
size_t watch_encode_control(const struct watch_hub *h, const struct watch_control *control, uint8_t *out);
#define WATCH_CONTROL_BYTES (5 + WATCH_HEADER_BYTES + 48) /* plus the reason's length */
void watch_answer(struct watch_stream *s, struct watch_control control);
/* watch_hub.c */
void watch_offer(struct watch_group *g, struct watch_batch *batch, uint32_t event, int by);
/* The budget that prev_kv lookups have used since the last call. */
size_t watch_look_up_work(struct watch_hub *h);

/* watch_group.c */
/* A group always pins its target. The fan-out and the sweep find it only while it is linked. */
void watch_group_place(struct watch_group *g, struct watch_index *index, struct watch_target *target);
void watch_group_link(struct watch_group *g);
void watch_group_unlink(struct watch_group *g);
void watch_group_leave_index(struct watch_group *g); /* may free its target */
/* Adds `count` watchers to the counts of unsynced watchers, or subtracts them if !lagging. */
void watch_group_count(const struct watch_group *g, bool lagging, size_t count);

/* watch_stream.c */
void watch_group_add(struct watch_group *g, struct watcher *w);
/* Removes the watcher. A group without watchers becomes WATCH_DEAD, and is freed once no queued item refers to it. */
void watch_group_drop(struct watch_group *g, struct watcher *w);
/* Moves the watcher to the group that suits its next_rev, on the same range. */
void watcher_move(struct watcher *w);
void watcher_remove(struct watcher *w);
void watcher_end(struct watcher *w); /* after a compaction; its id stays taken until the client cancels it */
struct watcher *watcher_find(const struct watch_stream *s, int64_t id);
/* Frees closed streams; true = more to do. */
bool watch_close_step(struct watch_hub *h, size_t *budget);
void watch_progress_step(struct watch_hub *h); /* responds to progress requests that waited for the fan-out */
void watch_progress_due(struct watch_hub *h, uint64_t now_ms); /* periodic notifications */
/* Queues a progress response at `fanned` and wakes the stream. */
struct watch_item *watch_queue_progress(struct watch_stream *s, enum watch_item_kind kind, int64_t id, uint64_t number);

/* watch_prompt.c */
void watch_prompt_request(struct watch_stream *s);
void watch_prompt_step(struct watch_hub *h);
uint64_t watch_prompt_deadline(const struct watch_hub *h);

/* watch_lag.c */
void watch_group_move(struct watch_group *g, struct watch_index *x);
/* The first revision that a lagging group lacks, if its stream's linked groups have all revisions below `reached`. */
int64_t watch_group_position(const struct watch_group *g, int64_t reached);
/* Unlinks the group. It continues at `rev` when its stream next enters a sweep. */
void watch_group_lag(struct watch_group *g, int64_t rev);
void watch_park(struct watch_group *g, int64_t rev); /* also parks its stream */
/* Makes the stream wait for the right sweep, or for none. Call it after its lagging groups have changed. */
void watch_schedule(struct watch_stream *s);
void watch_enter_sweep(struct watch_stream *s);
void watch_leave_sweep(struct watch_stream *s, int64_t reached);
void watch_unpark(struct watch_stream *s);

/* watch_catchup.c */
size_t watch_sweep_step(struct watch_hub *h, size_t budget); /* returns the budget used */
/* Stops the sweep in the middle of a revision, and removes that revision's queued events. */
void watch_sweep_abort(struct watch_hub *h);
/* Makes the live groups that watch a key in [key, end) lag, so that they read from history. An
 * empty end means to the last key. */
void watch_lag_range(struct watch_hub *h, struct bytes key, struct bytes end);
/* Keeps history from this revision on for the groups that watch_lag_range has just made lag. */
void watch_keep_history(struct watch_hub *h, int64_t revision);

/* watch_evict.c */
bool watch_is_stalled(const struct watch_stream *s);
void watch_evict(struct watch_hub *h);
uint64_t watch_evict_deadline(const struct watch_hub *h);

#endif
