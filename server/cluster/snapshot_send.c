/* Streams a Raft snapshot to a follower. */
#include "server/cluster/snapshot_send.h"

#include "base/check.h"
#include "base/error.h"
#include "core/member/checkpoint.h"
#include "core/member/snapshot_stream.h"
#include <stdlib.h>

#define CHUNK_BLOBS 8 /* keeps the worker's jobs short; no client waits for this snapshot */

struct outgoing_export {
    struct list node; /* in peers.snapshots */
    struct peers *peers;
    struct snapshot_stream feed;
    struct raft_message message; /* without pointers; they are filled in when it is sent */
    struct buffer v2;
    struct peer_source source;
    bool sending; /* the transport is reading from `source` */
    int error;
};

static struct outgoing_export *of_feed(struct snapshot_stream *feed)
{
    return container_of(feed, struct outgoing_export, feed);
}

/* --- transport callbacks ------------------------------------------------------------------------------------------ */

static ssize_t take(struct peer_source *source, uint8_t *out, size_t cap)
{
    struct outgoing_export *snapshot = container_of(source, struct outgoing_export, source);
    return snapshot->error != 0 ? snapshot->error : snapshot_stream_read(&snapshot->feed, out, cap);
}

static void source_closed(struct peer_source *source)
{
    snapshot_stream_close(&container_of(source, struct outgoing_export, source)->feed);
}

static void send_off(struct outgoing_export *snapshot)
{
    const struct core_view *view = snapshot->feed.view;
    struct raft_message message = snapshot->message;
    message.snapshot = view->at;
    message.snapshot_conf = &view->conf;
    message.snapshot_data = buffer_bytes(&snapshot->v2);
    snapshot->source.read = take;
    snapshot->source.close = source_closed;
    snapshot->source.size_known = true;
    snapshot->source.size_bytes = snapshot_stream_bytes(&snapshot->feed);
    snapshot->sending = true;
    peer_send_snapshot(snapshot->peers->transport, &message, &snapshot->source);
}

/* --- snapshot stream callbacks ------------------------------------------------------------------------------------ */

static void ready(struct snapshot_stream *feed)
{
    struct outgoing_export *snapshot = of_feed(feed);
    if (snapshot->sending) {
        peer_source_ready(&snapshot->source);
    } else {
        send_off(snapshot);
    }
}

/* Reports a failure to the core. Used before the transport has the snapshot; after that, the transport reports it. */
static void give_up(struct outgoing_export *snapshot)
{
    struct member *member = snapshot->peers->member;
    uint64_t to = snapshot->message.to;
    snapshot_stream_close(&snapshot->feed);
    core_snapshot_reported(member->core, to, false);
    loop_again(member->loop);
}

static void failed(struct snapshot_stream *feed, int error)
{
    struct outgoing_export *snapshot = of_feed(feed);
    snapshot->error = error;
    if (snapshot->sending && error == ERR_STOPPED) {
        peer_source_abort(&snapshot->source); /* shutdown waits for the view, and the receiver may be stalled */
    } else if (snapshot->sending) {
        peer_source_ready(&snapshot->source); /* the transport gets the error from its next read */
    } else {
        give_up(snapshot);
    }
}

static void closed(struct snapshot_stream *feed)
{
    struct outgoing_export *snapshot = of_feed(feed);
    buffer_free(&snapshot->v2);
    list_remove(&snapshot->node);
    free(snapshot);
}

void snapshot_send_start(struct peers *peers, const struct raft_message *message, struct core_view *view)
{
    static const struct snapshot_consumer target = {.ready = ready, .failed = failed, .closed = closed};
    struct outgoing_export *snapshot = mem_zalloc(sizeof *snapshot);
    snapshot->peers = peers;
    snapshot->message = *message;
    snapshot->feed = (struct snapshot_stream){.target = &target, .chunk_blobs = CHUNK_BLOBS, .outline = true};
    list_push_back(&peers->snapshots, &snapshot->node);
    checkpoint_v2_json(core_kv(peers->member->core), &snapshot->v2);
    snapshot_stream_begin(&snapshot->feed, view);
}
