/* Sends a large unary response as JSON, in slices, as the client reads it. */
#include "grpc/gateway/gateway_stream.h"

#include "base/check.h"
#include "grpc/gateway/json_transcode.h"
#include <stdlib.h>

/* A slice can hold thousands of tiny messages, each of which becomes a JSON object. source->read accepts at most
 * 16 KiB (call.h). */
#define SLICE_BYTES ((size_t)8 * 1024)
/* A response is aborted if the client reads nothing for this long, to release its pin (architecture.md, "pin"). */
#define STALL_MS 30000

struct gateway_stream {
    struct http1_request *request;
    struct call_source *source;
    struct loop *loop;
    struct loop_flush slice;
    struct loop_timer stall;
    struct json_transcoder json;
    void (*on_end)(void *owner);
    void *owner;
};

static void finish(struct gateway_stream *s)
{
    s->source->end(s->source);
    loop_flush_cancel(&s->slice);
    loop_timer_stop(s->loop, &s->stall);
    json_transcode_free(&s->json);
    s->on_end(s->owner);
    free(s);
}

static void go_on(struct gateway_stream *s)
{
    loop_flush_schedule(s->loop, &s->slice);
    loop_again(s->loop);
}

static void aborted(struct http1_request *request)
{
    finish(request->state);
}

static void writable(struct http1_request *request)
{
    go_on(request->state);
}

void gateway_stream_cut(struct gateway_stream *s)
{
    struct http1_request *request = s->request;
    finish(s);
    http1_stream_abort(request);
}

static void stalled(struct loop_timer *timer)
{
    gateway_stream_cut(container_of(timer, struct gateway_stream, stall));
}

void gateway_stream_ready(struct gateway_stream *s)
{
    go_on(s);
}

/* Reads one slice from the source. Returns the byte count (0 if none is available now), or the source's error. */
static ssize_t read_slice(struct gateway_stream *s, uint8_t slice[SLICE_BYTES])
{
    size_t len = 0, cap = s->json.left < SLICE_BYTES ? (size_t)s->json.left : SLICE_BYTES;
    while (len < cap) {
        ssize_t n = s->source->read(s->source, slice + len, cap - len);
        if (n < 0) {
            return n;
        }
        if (n == 0) {
            break;
        }
        len += (size_t)n;
    }
    return (ssize_t)len;
}

/* Returns false if the response is malformed. */
static bool send_slice(struct gateway_stream *s, struct bytes slice)
{
    struct buffer out = {0};
    bool valid = json_transcode_feed(&s->json, slice, &out);
    if (valid && out.len > 0) {
        http1_stream_write(s->request, buffer_bytes(&out));
    }
    buffer_free(&out);
    return valid;
}

static void end(struct gateway_stream *s)
{
    struct http1_request *request = s->request;
    finish(s);
    http1_stream_end(request);
}

static void run(struct loop_flush *flush)
{
    struct gateway_stream *s = container_of(flush, struct gateway_stream, slice);
    if (!http1_writable(s->request)) {
        return; /* on_writable resumes the stream */
    }
    uint8_t slice[SLICE_BYTES];
    ssize_t n = read_slice(s, slice);
    if (n < 0 || !send_slice(s, bytes_of(slice, (size_t)n))) {
        gateway_stream_cut(s);
    } else if (s->json.left == 0) {
        end(s);
    } else {
        loop_timer_set(s->loop, &s->stall, loop_now_ms(s->loop) + STALL_MS);
        if (n > 0) {
            go_on(s);
        } /* otherwise gateway_stream_ready resumes the stream */
    }
}

struct gateway_stream *gateway_stream_begin(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                                            uint64_t length, struct call_source *source, void (*on_end)(void *owner),
                                            void *owner)
{
    struct gateway_stream *s = mem_zalloc(sizeof *s);
    *s = (struct gateway_stream){
        .request = request, .source = source, .loop = request->loop, .on_end = on_end, .owner = owner};
    json_transcode_start(&s->json, type, length);
    request->state = s;
    request->on_abort = aborted;
    request->on_writable = writable;
    http1_limit_unsent(request);
    http1_stream_begin(request, 200, "application/json");
    loop_flush_init(&s->slice, run);
    s->stall.fire = stalled;
    loop_timer_set(s->loop, &s->stall, loop_now_ms(s->loop) + STALL_MS);
    go_on(s);
    return s;
}
