/* Private declarations shared by watches.c (client streams) and upstream_watches.c (watches on the members). */
#ifndef SERVER_PROXY_WATCHES_IMPL_H
#define SERVER_PROXY_WATCHES_IMPL_H

#include "base/arena.h"
#include "base/net/loop.h"
#include "kv/rpc.pb-c.h"
#include "server/proxy/watches.h"

/* What makes watches identical: the request, without its start revision and prev_kv, and the client's identity. */
struct kind {
    struct keymap_node node;
    struct arena arena;
    Etcdserverpb__WatchCreateRequest *create;
    struct list upstreams;
};

/* A watch at a member. */
struct upstream {
    struct watches *all;
    struct kind *kind;
    struct list node;     /* of kind.upstreams */
    struct list watchers; /* of watcher.among; empty only while closing */
    size_t count;
    struct client_call *far; /* the stream to the member; NULL if not open */
    struct loop_timer timer; /* delays the create request */
    struct loop_later freeing;
    Etcdserverpb__ResponseHeader header;           /* the last header received */
    int64_t next;                                  /* all events before this revision have been delivered */
    struct arena received;                         /* the response that is being handled, with its earlier fragments */
    const Etcdserverpb__WatchResponse **fragments; /* heap */
    size_t fragment_count;
    bool prev_kv;
    bool begun; /* the member has created the watch */
    bool held;  /* paused: its only client's buffer is full */
    bool closing;
};

/* A client's stream; in the arena of its call. */
struct viewer {
    struct watches *all;
    struct call *call;
    struct list watchers; /* of watcher.mine */
    struct keymap by_id;  /* of watcher.id_node: those that have begun */
    int64_t next_id;
    Etcdserverpb__ResponseHeader header;   /* the last header sent to the client */
    int64_t sent_revision;                 /* the highest of any event or progress notification so far */
    size_t asked;                          /* watchers whose progress is awaited */
    Etcdserverpb__ResponseHeader progress; /* the lowest progress reported so far */
};

/* A watch of a client. */
struct watcher {
    struct list mine, among;
    struct keymap_node id_node;
    struct viewer *viewer;
    struct upstream *upstream; /* NULL: the member has cancelled the watch */
    int64_t id;
    int64_t next;                 /* next revision; until created, as the client requested (0 = now) */
    uint64_t leaderless_since_ms; /* for members_may_be_electing */
    bool begun, progress, prev_kv;
    bool asked;      /* a progress request is pending */
    bool progressed; /* the member has responded to one, so `next` is not in the future */
};

/* --- watches.c ---------------------------------------------------------------------------------------------------- */
/* Sends the response with this watcher's ID. events, if not NULL, are encoded events that replace the response's. */
void watch_stream_send(struct watcher *w, const Etcdserverpb__WatchResponse *answer, struct shared *events);
/* The member has created or rejected the watch. */
void watch_stream_created(struct watcher *w, const Etcdserverpb__WatchResponse *answer);
/* No more events will come. As on a member, the ID stays in use until the client cancels the watch. */
void viewer_end(struct watcher *w);
/* The upstream watch has delivered everything up to the header's revision. */
void viewer_progressed(struct watcher *w, const Etcdserverpb__ResponseHeader *header);
void viewer_fail(struct viewer *viewer, enum grpc_code code, const char *text);

/* --- upstream_watches.c ------------------------------------------------------------------------------------------- */
void upstream_begin(struct watcher *w, const Etcdserverpb__WatchCreateRequest *create);
void upstream_leave(struct watcher *w);
void upstream_ask_progress(struct upstream *t);
void upstream_resume(struct upstream *t); /* call when its client can receive again */

#endif
