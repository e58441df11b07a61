/* Sends a snapshot as the response to a repair request. */
#include "server/repair/peer_upload.h"

#include "base/error.h"
#include "base/log_limit.h"
#include "core/member/checkpoint.h"
#include "core/member/snapshot_stream.h"
#include "server/repair/peer_frame.h"
#include <stdlib.h>

#define CHUNK_BLOBS 8 /* keeps the worker's jobs short, because clients' jobs wait behind them */
#define PADDING_EVERY_MS 100

struct peer_upload {
    struct peer_upload **slot;
    struct member *member;
    struct http1_request *request;
    struct snapshot_stream stream;
    struct loop_timer timer; /* sends the padding, and later the checksum */
    uint64_t to, begun_ms;
    bool sending;
};

static struct peer_upload *of_stream(struct snapshot_stream *stream)
{
    return container_of(stream, struct peer_upload, stream);
}

static void end(struct peer_upload *upload)
{
    *upload->slot = NULL;
    loop_timer_stop(upload->member->loop, &upload->timer);
    loop_again(upload->member->loop); /* another request may be waiting for a free view */
    snapshot_stream_close(&upload->stream);
}

static void fail(struct peer_upload *upload, const char *reason)
{
    log_limited(LOG_WARN, upload->to, "failed to send a snapshot for a repair", log_hex("remote-peer-id", upload->to),
                log_str("error", reason));
    end(upload);
}

void peer_upload_cancel(struct peer_upload *upload, const char *reason)
{
    http1_stream_cut(upload->request);
    fail(upload, reason);
}

/* --- the connection ----------------------------------------------------------------------------------------------- */

static void send_checksum(struct loop_timer *timer)
{
    struct peer_upload *upload = container_of(timer, struct peer_upload, timer);
    struct http1_request *request = upload->request;
    log_info("sent a snapshot for a repair", log_hex("remote-peer-id", upload->to),
             log_uint("snapshot-index", upload->stream.view->at.index),
             log_uint("bytes", snapshot_stream_bytes(&upload->stream)),
             log_uint("took-ms", loop_now_ms(upload->member->loop) - upload->begun_ms));
    request->on_abort = NULL;
    request->fill_body = NULL;
    http1_stream_write(request, bytes_of(upload->stream.reading.checksum, SNAPSHOT_CHECKSUM));
    end(upload);
    http1_stream_end(request);
}

/* Opening the view and planning a large snapshot are slow. The padding shows the receiver that the sender is alive. */
static void send_padding(struct loop_timer *timer)
{
    struct peer_upload *upload = container_of(timer, struct peer_upload, timer);
    struct loop *loop = upload->member->loop;
    loop_timer_set(loop, timer, loop_now_ms(loop) + PADDING_EVERY_MS);
    http1_stream_write(upload->request, bytes_of("", 1));
}

static size_t fill_body(struct http1_request *request, uint8_t *out, size_t cap)
{
    struct peer_upload *upload = request->state;
    ptrdiff_t len = snapshot_stream_read(&upload->stream, out, cap);
    if (len > 0) {
        http1_stream_want_write(request);
        return (size_t)len;
    }
    if (len == 0) { /* a response cannot be ended from this callback */
        upload->timer.fire = send_checksum;
        loop_timer_set(upload->member->loop, &upload->timer, loop_now_ms(upload->member->loop));
    }
    return 0;
}

static void on_abort(struct http1_request *request)
{
    fail(request->state, "the connection was closed");
}

/* --- the snapshot stream ------------------------------------------------------------------------------------------ */

static void send_head(struct peer_upload *upload)
{
    const struct core_view *view = upload->stream.view;
    struct buffer v2_json = {0}, head = {0};
    checkpoint_v2_json(core_kv(upload->member->core), &v2_json);
    peer_frame_head(&head, snapshot_stream_bytes(&upload->stream), view->at, &view->conf, buffer_bytes(&v2_json));
    http1_stream_write(upload->request, buffer_bytes(&head));
    buffer_free(&v2_json);
    buffer_free(&head);
}

static void ready(struct snapshot_stream *stream)
{
    struct peer_upload *upload = of_stream(stream);
    if (!upload->sending) {
        upload->sending = true;
        loop_timer_stop(upload->member->loop, &upload->timer);
        send_head(upload);
    }
    http1_stream_want_write(upload->request);
}

static void failed(struct snapshot_stream *stream, int error)
{
    peer_upload_cancel(of_stream(stream), error_text(error));
}

static void closed(struct snapshot_stream *stream)
{
    free(of_stream(stream));
}

int peer_upload_start(struct peer_upload **slot, struct member *member, struct http1_request *request, uint64_t to)
{
    static const struct snapshot_consumer consumer = {.ready = ready, .failed = failed, .closed = closed};
    struct peer_upload *upload = mem_alloc(sizeof *upload);
    *upload = (struct peer_upload){
        .slot = slot,
        .member = member,
        .request = request,
        .stream = {.target = &consumer, .chunk_blobs = CHUNK_BLOBS, .checksum = true, .outline = true},
        .timer = {.fire = send_padding},
        .to = to,
        .begun_ms = loop_now_ms(member->loop)};
    int error = snapshot_stream_open_for_member(&upload->stream, member->core);
    if (error != 0) {
        free(upload);
        return error;
    }
    log_limited(LOG_INFO, to, "sending a snapshot for a repair", log_hex("remote-peer-id", to),
                log_str("remote-addr", request->peer));
    *slot = upload;
    request->state = upload;
    request->on_abort = on_abort;
    request->fill_body = fill_body;
    http1_last(request);
    http1_stream_begin(request, 200, "application/octet-stream");
    send_padding(&upload->timer);
    loop_again(member->loop);
    return 0;
}

uint64_t peer_upload_receiver(const struct peer_upload *upload)
{
    return upload->to;
}
