/* Clients that have accepted nothing of a response for answer_timeout_ms.
 *
 * A gRPC library reads a unary response as fast as it arrives, so such a call is reset. It reads a stream only as the
 * application asks for messages, and buffers megabytes. A live reader can therefore be silent for minutes. Its stream
 * is only paused, and is reset if the paused streams together hold too much memory. */
#include "grpc/server_impl.h"

#define PAUSED_BYTES ((size_t)64 << 20)

void stalled_forget(struct stream *s)
{
    if (s->paused_bytes > 0) {
        s->http2->server->paused_bytes -= s->paused_bytes;
        s->paused_bytes = 0;
        list_remove(&s->paused_node);
    }
}

/* The reset cannot be sent while the socket is full, so the memory is freed here. */
static void reset(struct stream *s, uint32_t code)
{
    stalled_forget(s);
    if (s->phase == STREAM_RUNNING) {
        stream_break_off(s, GRPC_RESOURCE_EXHAUSTED, "too many clients have stopped reading their streams");
    }
    stream_drop_source(s);
    outgoing_clear(&s->out);
    s->was_reset = true;
    nghttp2_submit_rst_stream(s->http2->session, NGHTTP2_FLAG_NONE, s->id, code);
    http2_flush(s->http2);
}

static void pause_stream(struct stream *s)
{
    struct server *server = s->http2->server;
    lane_give(s);
    s->paused_bytes = s->out.total + STREAM_QUEUE_BYTES; /* also limits the number of streams with little output */
    server->paused_bytes += s->paused_bytes;
    while (server->paused_bytes > PAUSED_BYTES && !list_empty(&server->paused)) {
        /* Clients report this code as ResourceExhausted. */
        reset(list_first(&server->paused, struct stream, paused_node), NGHTTP2_ENHANCE_YOUR_CALM);
    }
    list_push_back(&server->paused, &s->paused_node);
}

/* A running bidirectional stream, such as a watch, limits its own memory. */
static bool waits_for_client(const struct stream *s)
{
    if (s->phase == STREAM_RUNNING) {
        return s->out.total > 0 && s->call.route != NULL && s->call.route->kind == CALL_SERVER_STREAM;
    }
    return s->phase == STREAM_ENDED && !s->finished && !s->was_reset;
}

void stalled_check(struct http2 *h)
{
    uint64_t now_ms = loop_now_ms(h->server->loop);
    h->streaming = false;
    list_each(node, &h->streams)
    {
        struct stream *s = container_of(node, struct stream, node);
        if (!waits_for_client(s)) {
            continue;
        }
        h->streaming |= s->phase == STREAM_RUNNING;
        if (s->paused_bytes > 0 || now_ms - s->progress_ms < h->server->options.answer_timeout_ms) {
            continue;
        }
        if (s->call.route == NULL || s->call.route->kind == CALL_UNARY) {
            reset(s, NGHTTP2_CANCEL);
        } else {
            pause_stream(s);
        }
    }
}
