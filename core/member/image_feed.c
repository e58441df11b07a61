#include "core/member/image_feed.h"

#include "base/check.h"
#include <stdlib.h>

/* Rows that are laid out at a time, for each blob that is made at a time: both take the worker about as long. */
#define PLAN_ROWS 625

void image_piece_free(struct image_piece *piece)
{
    for (size_t i = 0; i < piece->count; i++) {
        shared_unref(piece->blobs[i]);
    }
    piece->count = 0;
}

/* --- on the worker ------------------------------------------------------------------------------------------------ */

static int make(struct image_feed *feed)
{
    struct image_piece *piece = &feed->made;
    int progress = SNAPSHOT_MORE;
    while (piece->count < feed->piece_blobs && progress == SNAPSHOT_MORE) {
        struct shared *blob = piece->blobs[piece->count++] = shared_new(IMAGE_BLOB_BYTES);
        progress = snapshot_export_read(feed->export, blob->data, IMAGE_BLOB_BYTES, &blob->len);
    }
    if (progress == SNAPSHOT_DONE && feed->checksum) {
        snapshot_export_checksum(feed->export, piece->checksum);
    }
    return progress;
}

static int work(void *arg)
{
    struct image_feed *feed = arg;
    return feed->planned ? make(feed) : snapshot_export_plan(feed->export, PLAN_ROWS * feed->piece_blobs);
}

/* --- on the core's thread ----------------------------------------------------------------------------------------- */

static void worked(struct core_view *view, int result);

static void work_next(struct image_feed *feed)
{
    feed->working = true;
    core_view_work(feed->view, work, feed, worked);
}

static void worked(struct core_view *view, int result)
{
    struct image_feed *feed = view->owner;
    feed->working = false;
    if (result < 0) {
        image_piece_free(&feed->made);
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
    struct image_feed *feed = view->owner;
    feed->target->failed(feed, reason);
}

static void closed(struct core_view *view)
{
    struct image_feed *feed = view->owner;
    snapshot_export_free(feed->export);
    image_piece_free(&feed->made);
    free(view);
    feed->target->closed(feed);
}

void image_feed_begin(struct image_feed *feed, struct core_view *view)
{
    CHECK(feed->piece_blobs > 0 && feed->piece_blobs <= IMAGE_PIECE_BLOBS);
    view->owner = feed;
    view->cut = cut;
    view->closed = closed;
    feed->view = view;
    feed->export = snapshot_export_new(view->read, feed->checksum);
    feed->wanted = true;
    work_next(feed);
}

static void opened(struct core_view *view, int error)
{
    struct image_feed *feed = view->owner;
    if (error != 0) {
        feed->target->failed(feed, error);
        return;
    }
    image_feed_begin(feed, view);
    if (feed->target->opened != NULL) {
        feed->target->opened(feed);
    }
}

int image_feed_open(struct image_feed *feed, struct core *core)
{
    struct core_view *view = feed->view = mem_zalloc(sizeof *view);
    *view = (struct core_view){
        .opened = opened, .cut = cut, .closed = closed, .owner = feed, .for_client = true, .may_be_unstored = true};
    int error = core_view_open(core, view, 0);
    if (error != 0) {
        free(view);
    }
    return error;
}

uint64_t image_feed_bytes(const struct image_feed *feed)
{
    return snapshot_export_bytes(feed->export);
}

bool image_feed_take(struct image_feed *feed, struct image_piece *piece)
{
    if (feed->working || feed->made.count == 0) {
        feed->wanted = true;
        return false;
    }
    *piece = feed->made;
    feed->made = (struct image_piece){0};
    image_feed_progress(feed);
    if (!piece->last) {
        work_next(feed);
    }
    return true;
}

void image_feed_progress(struct image_feed *feed)
{
    core_view_progress(feed->view);
}

void image_feed_close(struct image_feed *feed)
{
    core_view_close(feed->view);
}
