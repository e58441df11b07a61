/* Maintenance.Snapshot: streams the database as a bbolt file in messages of 32 KiB, followed by its SHA-256
 * (bbolt.md "Snapshot stream and file"). The file is generated while it is sent (core/member/snapshot_stream.h). */
#include "base/os/clock.h"
#include "grpc/service/services.h"

#include "base/check.h"
#include "base/log.h"
#include "core/member/snapshot_stream.h"
#include "grpc/service/revocation.h"
#include <stdlib.h>

/* Not allocated in the call's arena, because `feed` may outlive the call. */
struct snapshot_call {
    struct snapshot_stream feed;
    struct call *call; /* NULL once the call has ended */
    struct services *services;
    uint64_t checked; /* for revocation_end_call */
    bool begun;
    uint64_t remaining, begun_ns;
    struct snapshot_chunk chunk;
    size_t sent; /* number of the chunk's blobs that were sent */
};

/* --- messages ----------------------------------------------------------------------------------------------------- */

/* SnapshotResponse{2 remaining_bytes, 3 blob, 4 version}; zero fields are left out. */
static void send_blob(struct snapshot_call *s, struct bytes blob, struct shared *owner)
{
    uint8_t head[32], tail[48];
    const char *version = s->feed.view->storage_version;
    size_t head_len = 0, version_len = strlen(version), tail_len = 0;
    if (s->remaining > 0) {
        head[head_len++] = 0x10;
        head_len += varint_put(head + head_len, s->remaining);
    }
    head[head_len++] = 0x1a;
    head_len += varint_put(head + head_len, blob.len);
    if (version_len > 0 && version_len < 32) {
        tail[tail_len++] = 0x22;
        tail_len += varint_put(tail + tail_len, version_len);
        memcpy(tail + tail_len, version, version_len);
        tail_len += version_len;
    }
    const struct call_part parts[] = {
        {.bytes = bytes_of(head, head_len)}, {.bytes = blob, .owner = owner}, {.bytes = bytes_of(tail, tail_len)}};
    call_send(s->call, parts, 3);
    snapshot_stream_progress(&s->feed);
}

/* Sends the checksum after the last blob, and ends the call. */
static void send_checksum(struct snapshot_call *s)
{
    struct call *call = s->call;
    log_info("successfully sent database snapshot to client", log_uint("total-bytes", snapshot_stream_bytes(&s->feed)),
             log_duration("took", clock_monotonic_ns() - s->begun_ns),
             log_str("storage-version", s->feed.view->storage_version), log_str("remote", call->peer));
    send_blob(s, bytes_of(s->chunk.checksum, sizeof s->chunk.checksum), NULL);
    s->call = NULL;
    snapshot_stream_close(&s->feed);
    call_finish(call, GRPC_OK, "");
}

/* Takes the next chunk. Returns false if it is not ready yet. */
static bool next_chunk(struct snapshot_call *s)
{
    snapshot_chunk_free(&s->chunk);
    s->sent = 0;
    return snapshot_stream_take(&s->feed, &s->chunk);
}

/* Sends blobs until the stream's send queue is full. */
static void send_blobs(struct snapshot_call *s)
{
    if (revocation_end_call(s->services, s->call, &s->checked)) {
        return;
    }
    while (call_writable(s->call)) {
        if (s->sent == s->chunk.count && !next_chunk(s)) {
            return;
        }
        struct shared *blob = s->chunk.blobs[s->sent++];
        CHECK(blob->len > 0 && blob->len <= s->remaining);
        s->remaining -= blob->len;
        send_blob(s, shared_bytes(blob), blob);
        if (s->chunk.last && s->sent == s->chunk.count) {
            CHECK(s->remaining == 0);
            send_checksum(s);
            return;
        }
    }
}

/* --- snapshot_consumer callbacks ---------------------------------------------------------------------------------- */

static struct snapshot_call *of_feed(struct snapshot_stream *feed)
{
    return container_of(feed, struct snapshot_call, feed);
}

static void ready(struct snapshot_stream *feed)
{
    struct snapshot_call *s = of_feed(feed);
    if (!s->begun) {
        s->begun = true;
        s->remaining = snapshot_stream_bytes(feed);
        log_info("sending database snapshot to client", log_uint("total-bytes", s->remaining),
                 log_str("storage-version", feed->view->storage_version), log_str("remote", s->call->peer));
    }
    send_blobs(s);
}

/* Aborts the transfer, and logs a warning if it had started. Returns the call. */
static struct call *break_off(struct snapshot_call *s, const char *why)
{
    struct call *call = s->call;
    if (s->begun) {
        log_warn("failed to send database snapshot to client", log_uint("missing-bytes", s->remaining),
                 log_str("remote", call->peer), log_str("error", why));
    }
    s->call = NULL;
    snapshot_stream_close(&s->feed);
    return call;
}

static void failed(struct snapshot_stream *feed, int error)
{
    if (error == ERR_TIMEOUT && !of_feed(feed)->begun) {
        const char *why = "the member's disk does not respond: take the snapshot from another member";
        call_fail_text(break_off(of_feed(feed), why), GRPC_UNAVAILABLE, "%s", why);
    } else if (error == ERR_TIMEOUT) {
        const char *why = "the client did not read the snapshot for 30 s";
        call_fail_text(break_off(of_feed(feed), why), GRPC_CANCELLED, "%s", why);
    } else {
        call_fail(break_off(of_feed(feed), error_text(error)), error);
    }
}

static void closed(struct snapshot_stream *feed)
{
    struct snapshot_call *s = of_feed(feed);
    snapshot_chunk_free(&s->chunk);
    free(s);
}

/* --- the call ----------------------------------------------------------------------------------------------------- */

static void cancelled(struct call *call, int reason)
{
    break_off(call->state, error_text(reason));
}

static void writable(struct call *call)
{
    send_blobs(call->state);
}

void service_snapshot(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = cancelled, .on_writable = writable};
    static const struct snapshot_consumer target = {.ready = ready, .failed = failed, .closed = closed};
    (void)message;
    struct services *services = service;
    /* A degraded member's snapshot lacks the others' newer writes. Without a leader, it may be the only copy. */
    if (core_degraded(services->core) && core_raft_status(services->core).leader != RAFT_NONE) {
        call_fail(call, ERR_MEMBER_FULL);
        return;
    }
    struct snapshot_call *s = mem_zalloc(sizeof *s);
    s->call = call;
    s->services = services;
    s->checked = revocation_revision(services);
    s->begun_ns = clock_monotonic_ns();
    s->feed = (struct snapshot_stream){
        .target = &target, .chunk_blobs = SNAPSHOT_CHUNK_BLOBS, .checksum = true, .patient = true};
    call->state = s;
    call->handler = &handler;
    int error = snapshot_stream_open(&s->feed, services->core);
    if (error != 0) {
        free(s);
        call_fail(call, error);
    }
}
