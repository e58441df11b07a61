/* KV.RangeStream: a range as a stream of chunks at one revision (mvcc.md "RangeStream"). The first chunk has 10
 * keys. That number doubles while a chunk is smaller than half of --max-request-bytes, and halves when a chunk
 * exceeds twice that limit. A chunk is also cut off at that size, so that large values after small ones need no
 * extra memory. Only the last chunk carries header, more and count.
 *
 * A sort target without a sort order gives the result of Range. etcd sorts each chunk separately, which gives the same
 * result for a single chunk, but repeats or skips keys after it. */
#include "grpc/service/service_range.h"

#include "base/check.h"
#include "base/failpoint.h"
#include "grpc/service/range_fetch.h"
#include "grpc/service/revocation.h"

#define FIRST_CHUNK_ROWS 10
#define PIN_CHECK_MS 1000 /* between checks whether the stream's pin (architecture.md "pin") holds anything up */
#define SILENT_CHECKS 5

struct stream_call {
    struct core_range range;
    struct service_task task;
    struct loop_timer pin_check;
    size_t checked_bytes;   /* call_queued at the last check */
    unsigned silent_checks; /* since the client last read anything */
    struct call *call;
    struct services *services;
    uint64_t checked; /* for revocation_end_call */
    uint64_t rows;    /* maximum number of keys in the next chunk */
    /* the chunk in progress */
    bool cutting, building, last;
    uint64_t chunk_rows, chunk_bytes;
    struct shared *chunk;
    size_t filled;
    uint64_t rows_left;
    bool open;
    struct range_fetch *fetch; /* non-NULL while the task waits for records from disk */
};

static void finish(struct stream_call *stream)
{
    service_task_remove(&stream->task);
    loop_timer_stop(stream->services->loop, &stream->pin_check);
    range_fetch_cancel(stream->fetch);
    stream->fetch = NULL;
    if (stream->open) {
        kv_range_end(&stream->range.range);
        stream->open = false;
    }
    shared_unref(stream->chunk);
    stream->chunk = NULL;
}

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    struct stream_call *stream = call->state;
    core_range_cancel(&stream->range);
    finish(stream);
}

/* RangeStreamResponse{1: RangeResponse{…}}: tag, length, then the inner bytes. */
static void send_message(struct stream_call *stream, struct bytes head, struct bytes kvs, struct bytes tail)
{
    uint8_t prefix[11];
    prefix[0] = 0x0a;
    size_t n = 1 + varint_put(prefix + 1, head.len + kvs.len + tail.len);
    const struct call_part parts[] = {
        {.bytes = bytes_of(prefix, n)}, {.bytes = head}, {.bytes = kvs, .owner = stream->chunk}, {.bytes = tail}};
    call_send(stream->call, parts, 4);
}

static void send_chunk(struct stream_call *stream)
{
    FAILPOINT(beforeRangeStreamChunk);
    uint8_t head[RANGE_EDGE_MAX], tail[RANGE_EDGE_MAX];
    size_t head_len = 0, tail_len = 0;
    if (stream->last) {
        head_len = range_head_encode(stream->services->core, stream->range.range.header_revision, head);
        tail_len = range_tail_encode(&stream->range.range, tail);
    }
    send_message(stream, bytes_of(head, head_len), shared_bytes(stream->chunk), bytes_of(tail, tail_len));
    uint64_t size = head_len + stream->chunk_bytes + tail_len;
    if (size < stream->services->max_request_bytes / 2) {
        stream->rows *= 2;
    } else if (size > 2 * (uint64_t)stream->services->max_request_bytes && stream->rows > 1) {
        stream->rows /= 2;
    }
    shared_unref(stream->chunk);
    stream->chunk = NULL;
    stream->building = false;
}

/* Decides which keys the next chunk holds. Returns true if that needs more slices. */
static bool cut(struct stream_call *stream)
{
    stream->cutting = true;
    int progress = kv_range_chunk(&stream->range.range, stream->rows, 2 * (uint64_t)stream->services->max_request_bytes,
                                  KV_BUDGET, &stream->chunk_rows, &stream->chunk_bytes);
    CHECK(progress >= 0, "%s", error_name(progress));
    if (progress == KV_MORE) {
        return true;
    }
    stream->cutting = false;
    stream->building = true;
    stream->rows_left -= stream->chunk_rows;
    stream->last = stream->rows_left == 0;
    stream->chunk = shared_new(stream->chunk_bytes);
    stream->filled = 0;
    return false;
}

static void fetched(void *owner)
{
    struct stream_call *stream = owner;
    stream->fetch = NULL;
    service_task_add(stream->services, &stream->task);
}

static void fill(struct stream_call *stream)
{
    size_t got = 0;
    int progress = stream->chunk_bytes == 0 ? KV_DONE
                                            : kv_range_read(&stream->range.range, stream->chunk->data + stream->filled,
                                                            stream->chunk_bytes - stream->filled, &got);
    if (progress < 0) {
        struct call *call = stream->call;
        finish(stream);
        call_fail(call, progress);
        return;
    }
    stream->filled += got;
    if (progress == KV_COLD) {
        service_task_remove(&stream->task);
        stream->fetch = range_fetch_start(stream->services, &stream->range.range, fetched, stream);
    }
    if (progress != KV_DONE) {
        return;
    }
    CHECK(stream->filled == stream->chunk_bytes);
    bool last = stream->last;
    send_chunk(stream);
    if (last) {
        struct call *call = stream->call;
        finish(stream);
        call_finish(call, GRPC_OK, "");
    }
}

static void check_pin_later(struct stream_call *stream)
{
    struct loop *loop = stream->services->loop;
    stream->checked_bytes = call_queued(stream->call);
    loop_timer_set(loop, &stream->pin_check, loop_now_ms(loop) + PIN_CHECK_MS);
}

/* The pin keeps the records of a compacted revision, or a whole database that a snapshot has replaced. In etcd too,
 * the stream fails once its revision is compacted. */
static void check_pin(struct loop_timer *timer)
{
    struct stream_call *stream = container_of(timer, struct stream_call, pin_check);
    struct call *call = stream->call;
    const struct kv *kv = core_kv(stream->services->core);
    bool compacted = stream->range.range.revision < kv_stats(kv).compact_revision;
    bool silent = stream->checked_bytes > 0 && call_queued(call) == stream->checked_bytes;
    stream->silent_checks = silent ? stream->silent_checks + 1 : 0;
    if (!compacted && (kv == stream->range.range.kv || stream->silent_checks < SILENT_CHECKS)) {
        check_pin_later(stream);
        return;
    }
    finish(stream);
    if (compacted) {
        call_fail(call, ERR_COMPACTED);
    } else {
        call_fail_text(call, GRPC_UNAVAILABLE, "a snapshot has replaced the member's database: repeat the request");
    }
}

static void run(struct service_task *task)
{
    struct stream_call *stream = container_of(task, struct stream_call, task);
    if (revocation_end_call(stream->services, stream->call, &stream->checked)) {
        return;
    }
    if (!stream->building && !call_writable(stream->call)) {
        service_task_remove(task); /* on_writable adds it again */
        return;
    }
    if (stream->building || !cut(stream)) {
        fill(stream);
    }
}

static void writable(struct call *call)
{
    struct stream_call *stream = call->state;
    if (stream->open && list_empty(&stream->task.node) && stream->fetch == NULL) {
        stream->silent_checks = 0;
        service_task_add(stream->services, &stream->task);
    }
}

static void resume(void *owner)
{
    struct stream_call *stream = owner;
    stream->fetch = NULL;
    core_range_resume(&stream->range);
    loop_again(stream->services->loop);
}

static void cold(struct core_range *core_range)
{
    struct stream_call *stream = core_range->owner;
    stream->fetch = range_fetch_start(stream->services, &core_range->range, resume, stream);
}

static void resolved(struct core_range *core_range, int error)
{
    struct stream_call *stream = core_range->owner;
    if (error != 0) {
        call_fail(stream->call, error);
        return;
    }
    stream->open = true;
    check_pin_later(stream);
    stream->rows_left = stream->range.range.kvs;
    service_task_add(stream->services, &stream->task);
}

static int who_asks(void *owner, struct auth_who *who)
{
    struct stream_call *stream = owner;
    return access_who(stream->services, stream->call, who);
}

void service_range_stream(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = cancelled, .on_writable = writable};
    const Etcdserverpb__RangeRequest *request = (const Etcdserverpb__RangeRequest *)message;
    int error = kv_check_range_stream(request);
    if (error != 0) {
        call_fail(call, error);
        return;
    }
    struct stream_call *stream = arena_zalloc(&call->arena, sizeof *stream);
    stream->call = call;
    stream->services = service;
    stream->checked = revocation_revision(service);
    stream->rows = FIRST_CHUNK_ROWS;
    stream->range.done = resolved;
    stream->range.cold = cold;
    stream->range.owner = stream;
    stream->range.who = who_asks;
    stream->task.run = run;
    stream->pin_check.fire = check_pin;
    list_init(&stream->task.node);
    call->state = stream;
    call->handler = &handler;
    error = core_range(stream->services->core, &stream->range, request);
    if (error != 0) {
        call_fail(call, error);
    }
}
