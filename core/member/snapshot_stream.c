/* Produces a snapshot of the backend chunk by chunk, at the pace of its receiver. */
#include "core/member/snapshot_stream.h"

#include "base/check.h"
#include "base/error.h"
#include <stdlib.h>

/* The records to lay out in one job, per blob of a chunk. Laying them out takes about as long as producing a blob. */
#define PLAN_ROWS 625

void snapshot_chunk_free(struct snapshot_chunk *chunk)
{
    for (size_t i = 0; i < chunk->count; i++) {
        shared_unref(chunk->blobs[i]);
    }
    chunk->count = 0;
}

/* --- on the worker ------------------------------------------------------------------------------------------------ */

static int produce_chunk(struct snapshot_stream *feed)
{
    struct snapshot_chunk *chunk = &feed->made;
    CHECK(chunk->count == 0 && !chunk->last, "the previous chunk was not taken, or was the last");
    int progress = SNAPSHOT_MORE;
    while (chunk->count < feed->chunk_blobs && progress == SNAPSHOT_MORE) {
        struct shared *blob = chunk->blobs[chunk->count++] = shared_new(SNAPSHOT_BLOB_BYTES);
        progress = snapshot_export_read(feed->export, blob->data, SNAPSHOT_BLOB_BYTES, &blob->len);
    }
    if (progress == SNAPSHOT_DONE && feed->checksum) {
        snapshot_export_checksum(feed->export, chunk->checksum);
    }
    return progress;
}

static int work(void *arg)
{
    struct snapshot_stream *feed = arg;
    return feed->planned ? produce_chunk(feed) : snapshot_export_plan(feed->export, PLAN_ROWS * feed->chunk_blobs);
}

/* --- on the core's thread ----------------------------------------------------------------------------------------- */

static void worked(struct core_view *view, int result);

static void work_next(struct snapshot_stream *feed)
{
    feed->working = true;
    core_view_work(feed->view, work, feed, worked);
}

static void worked(struct core_view *view, int result)
{
    struct snapshot_stream *feed = view->owner;
    feed->working = false;
    if (result < 0) {
        snapshot_chunk_free(&feed->made);
        feed->target->failed(feed, result);
    } else if (!feed->planned) {
        feed->planned = result == SNAPSHOT_DONE;
        work_next(feed);
    } else {
        feed->made.last = result == SNAPSHOT_DONE;
        if (feed->wanted) {
            feed->wanted = false;
            feed->target->ready(feed);
        }
    }
}

static void cut(struct core_view *view, int reason)
{
    struct snapshot_stream *feed = view->owner;
    feed->target->failed(feed, reason);
}

static void closed(struct core_view *view)
{
    struct snapshot_stream *feed = view->owner;
    snapshot_export_free(feed->export);
    snapshot_chunk_free(&feed->made);
    snapshot_chunk_free(&feed->reading);
    free(view);
    feed->target->closed(feed);
}

void snapshot_stream_begin(struct snapshot_stream *feed, struct core_view *view)
{
    CHECK(feed->chunk_blobs > 0 && feed->chunk_blobs <= SNAPSHOT_CHUNK_BLOBS);
    view->owner = feed;
    view->cut = cut;
    view->closed = closed;
    feed->view = view;
    if (view->for_client) { /* otherwise corruption must be fatal, or a follower could wait forever */
        backend_read_may_fail(view->read);
    }
    feed->export = snapshot_export_new(view->read, feed->checksum);
    if (feed->outline) {
        snapshot_export_add_outline(feed->export);
    }
    feed->wanted = true;
    work_next(feed);
}

static void opened(struct core_view *view, int error)
{
    struct snapshot_stream *feed = view->owner;
    if (error != 0) {
        feed->target->failed(feed, error);
        return;
    }
    snapshot_stream_begin(feed, view);
    if (feed->target->opened != NULL) {
        feed->target->opened(feed);
    }
}

static int open_view(struct snapshot_stream *feed, struct core *core, bool for_client)
{
    struct core_view *view = feed->view = mem_zalloc(sizeof *view);
    *view = (struct core_view){.opened = opened,
                               .cut = cut,
                               .closed = closed,
                               .owner = feed,
                               .for_client = for_client,
                               .patient = feed->patient,
                               .may_be_unstored = for_client};
    int error = core_view_open(core, view, 0);
    if (error != 0) {
        free(view);
    }
    return error;
}

int snapshot_stream_open(struct snapshot_stream *feed, struct core *core)
{
    return open_view(feed, core, true);
}

int snapshot_stream_open_for_member(struct snapshot_stream *feed, struct core *core)
{
    return open_view(feed, core, false);
}

uint64_t snapshot_stream_bytes(const struct snapshot_stream *feed)
{
    return snapshot_export_bytes(feed->export);
}

bool snapshot_stream_take(struct snapshot_stream *feed, struct snapshot_chunk *chunk)
{
    if (feed->working || feed->made.count == 0) {
        feed->wanted = true;
        return false;
    }
    *chunk = feed->made;
    feed->made = (struct snapshot_chunk){0};
    snapshot_stream_progress(feed);
    if (!chunk->last) {
        work_next(feed);
    }
    return true;
}

ptrdiff_t snapshot_stream_read(struct snapshot_stream *feed, uint8_t *out, size_t cap)
{
    size_t len = 0;
    while (len < cap) {
        if (feed->read_blobs == feed->reading.count) {
            if (feed->reading.last) {
                break;
            }
            snapshot_chunk_free(&feed->reading);
            feed->read_blobs = 0;
            if (!snapshot_stream_take(feed, &feed->reading)) {
                break;
            }
        }
        struct bytes left = bytes_skip(shared_bytes(feed->reading.blobs[feed->read_blobs]), feed->read_bytes);
        size_t part = left.len < cap - len ? left.len : cap - len;
        memcpy(out + len, left.data, part);
        len += part;
        feed->read_bytes = part < left.len ? feed->read_bytes + part : 0;
        feed->read_blobs += part == left.len;
        snapshot_stream_progress(feed);
    }
    return len > 0 || feed->reading.last ? (ptrdiff_t)len : ERR_AGAIN;
}

void snapshot_stream_progress(struct snapshot_stream *feed)
{
    core_view_progress(feed->view);
}

void snapshot_stream_close(struct snapshot_stream *feed)
{
    core_view_close(feed->view);
}
