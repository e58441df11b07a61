/* Streams a Raft snapshot to a follower. */
#include "server/cluster/snapshot_send.h"

#include "base/check.h"
#include "base/error.h"
#include "core/member/checkpoint.h"
#include "core/member/snapshot_stream.h"
#include <stdlib.h>

#define PIECE_BLOBS 8 /* nobody waits for it, so a job of the worker is short */

struct image_make {
    struct list node; /* of peers.images */
    struct peers *peers;
    struct snapshot_stream feed;
    struct raft_message message; /* without pointers; they are filled in when it is sent */
    struct buffer v2;
    struct peer_source source;
    bool sending; /* the transport has the source */
    int error;
};

static struct image_make *of_feed(struct snapshot_stream *feed)
{
    return container_of(feed, struct image_make, feed);
}

/* --- the transport's side ----------------------------------------------------------------------------------------- */

static ssize_t take(struct peer_source *source, uint8_t *out, size_t cap)
{
    struct image_make *image = container_of(source, struct image_make, source);
    return image->error != 0 ? image->error : snapshot_stream_read(&image->feed, out, cap);
}

static void source_closed(struct peer_source *source)
{
    snapshot_stream_close(&container_of(source, struct image_make, source)->feed);
}

static void send_off(struct image_make *image)
{
    const struct core_view *view = image->feed.view;
    struct raft_message message = image->message;
    message.snapshot = view->at;
    message.snapshot_conf = &view->conf;
    message.snapshot_data = buffer_bytes(&image->v2);
    image->source.read = take;
    image->source.close = source_closed;
    image->source.size_known = true;
    image->source.size_bytes = snapshot_stream_bytes(&image->feed);
    image->sending = true;
    peer_send_snapshot(image->peers->transport, &message, &image->source);
}

/* --- the feed's side ---------------------------------------------------------------------------------------------- */

static void ready(struct snapshot_stream *feed)
{
    struct image_make *image = of_feed(feed);
    if (image->sending) {
        peer_source_ready(&image->source);
    } else {
        send_off(image);
    }
}

/* Before the transport has it: nobody else will report. */
static void give_up(struct image_make *image)
{
    struct member *member = image->peers->member;
    uint64_t to = image->message.to;
    snapshot_stream_close(&image->feed);
    core_snapshot_reported(member->core, to, false);
    loop_again(member->loop);
}

static void failed(struct snapshot_stream *feed, int error)
{
    struct image_make *image = of_feed(feed);
    image->error = error;
    if (image->sending && error == ERR_STOPPED) {
        peer_source_abort(&image->source); /* the member waits for the view, and the receiver may take nothing */
    } else if (image->sending) {
        peer_source_ready(&image->source); /* take says it */
    } else {
        give_up(image);
    }
}

static void closed(struct snapshot_stream *feed)
{
    struct image_make *image = of_feed(feed);
    buffer_free(&image->v2);
    list_remove(&image->node);
    free(image);
}

void snapshot_send_start(struct peers *peers, const struct raft_message *message, struct core_view *view)
{
    static const struct snapshot_consumer target = {.ready = ready, .failed = failed, .closed = closed};
    struct image_make *image = mem_zalloc(sizeof *image);
    image->peers = peers;
    image->message = *message;
    image->feed = (struct snapshot_stream){.target = &target, .piece_blobs = PIECE_BLOBS};
    list_push_back(&peers->images, &image->node);
    checkpoint_v2_json(core_kv(peers->member->core), &image->v2);
    snapshot_stream_begin(&image->feed, view);
}
