/* A gRPC call over an HTTP/2 stream: its lifecycle, and receiving its bytes within the memory limit. */
#include "base/check.h"
#include "base/sanitizer.h"
#include "grpc/http_request.h"
#include <stdlib.h>

/* The maximum number of streams kept for reuse. Each keeps the smallest block of its arena. */
#define POOL_STREAMS 4096

static void on_deadline(struct loop_timer *timer);

static struct stream *from_pool(struct server *server)
{
    struct list *node = list_pop_front(&server->pool);
    if (node == NULL) {
        return mem_zalloc(sizeof(struct stream));
    }
    server->pool_count--;
    struct stream *s = container_of(node, struct stream, node);
    struct arena arena = s->call.arena;
    memset(s, 0, sizeof *s);
    s->call.arena = arena;
    return s;
}

/* Releases the stream's long request, even if a worker thread is still decoding it. */
static void drop_long_request(struct stream *s)
{
    if (s->long_request != NULL) {
        long_request_end(s->long_request);
        s->long_request = NULL;
    }
}

static void to_pool(struct server *server, struct stream *s)
{
    outgoing_clear(&s->out);
    frame_free(&s->reader);
    buffer_free(&s->backlog);
    buffer_free(&s->unpacked);
    buffer_free(&s->request);
    drop_long_request(s);
    if (s->claim.share != NULL || s->buffered.share != NULL) {
        claim_release(&s->claim);
        claim_release(&s->buffered);
    }
    arena_free(&s->call.message_arena);
    if (ADDRESS_SANITIZER || server->pool_count >= POOL_STREAMS) {
        arena_free(&s->call.arena);
        free(s);
        return;
    }
    arena_reset(&s->call.arena);
    list_push_front(&server->pool, &s->node);
    server->pool_count++;
}

void stream_pool_free(struct server *server)
{
    struct list *node;
    while ((node = list_pop_front(&server->pool)) != NULL) {
        struct stream *s = container_of(node, struct stream, node);
        arena_free(&s->call.arena);
        free(s);
    }
    server->pool_count = 0;
}

struct stream *stream_new(struct http2 *h, int32_t id)
{
    struct stream *s = from_pool(h->server);
    s->http2 = h;
    s->id = id;
    s->call.ops = &stream_ops;
    s->call.peer = h->connection->peer;
    s->call.common_name = h->connection->common_name;
    s->call.forwarded = h->speech == HTTP2_FORWARDED_CALLS;
    s->call.deadline_ms = CALL_NO_DEADLINE;
    s->call.lane = CALL_NORMAL;
    s->reader.limit = h->server->options.max_receive_bytes;
    s->deadline.fire = on_deadline;
    s->progress_ms = loop_now_ms(h->server->loop);
    list_init(&s->call.node);
    list_init(&s->lane_node);
    list_init(&s->resume_node);
    outgoing_init(&s->out);
    list_push_back(&h->streams, &s->node);
    h->stream_count++;
    h->server->stream_count++;
    h->server->calls_total++;
    return s;
}

/* The table of legal transitions ensures that a call ends once, either by its service or by the transport. */
void stream_enter(struct stream *s, enum stream_phase phase)
{
    enum {
        BODY = 1 << STREAM_BODY,
        WAITING = 1 << STREAM_WAITING,
        UNPACKING = 1 << STREAM_UNPACKING,
        TAKEN = 1 << STREAM_TAKEN,
        RUNNING = 1 << STREAM_RUNNING,
        ENDED = 1 << STREAM_ENDED,
    };
    static const uint8_t next[] = {
        [STREAM_HEAD] = BODY | ENDED,
        [STREAM_BODY] = WAITING | UNPACKING | RUNNING | ENDED,
        [STREAM_WAITING] = TAKEN | ENDED,
        [STREAM_UNPACKING] = TAKEN | ENDED,
        [STREAM_TAKEN] = UNPACKING | RUNNING | ENDED,
        [STREAM_RUNNING] = TAKEN | ENDED,
    };
    CHECK(s->phase != STREAM_ENDED && (next[s->phase] & 1 << phase) != 0, "%s: from phase %d to %d",
          s->call.route == NULL ? "" : s->call.route->path, (int)s->phase, (int)phase);
    s->phase = phase;
}

/* --- memory ------------------------------------------------------------------------------------------------------- */

void stream_break_off(struct stream *s, enum grpc_code code, const char *text)
{
    if (s->phase == STREAM_RUNNING) {
        stream_cancel(s, ERR_CONTEXT_CANCELED);
    }
    stream_finish(s, code, bytes_str(text));
}

static void reset(struct stream *s)
{
    nghttp2_submit_rst_stream(s->http2->session, NGHTTP2_FLAG_NONE, s->id, NGHTTP2_CANCEL);
    http2_flush(s->http2);
}

void stream_out_of_memory(struct stream *s)
{
    if (s->phase == STREAM_ENDED || s->page != NULL) {
        reset(s);
    } else {
        stream_break_off(s, GRPC_RESOURCE_EXHAUSTED, REQUEST_MEMORY_TEXT);
    }
}

static void widen(struct stream *s);

static void on_claim(struct memory_claim *claim, bool granted)
{
    struct stream *s = container_of(claim, struct stream, claim);
    if (!granted) {
        stream_out_of_memory(s);
        return;
    }
    widen(s);
    stream_resume(s);
}

/* Returns true if a slow upload is not the client's fault: the server withholds a window, or the connection as a whole
 * is fast enough. Its streams share one window and its bandwidth, and the client chooses their order. */
static bool sender_excused(const struct memory_claim *claim)
{
    const struct stream *s = container_of(claim, const struct stream, claim);
    const struct http2 *h = s->http2;
    return s->reader.in_message && (s->held || h->unconsumed > 0 || h->sender_due_ms >= loop_now_ms(h->server->loop));
}

static void on_buffered(struct memory_claim *claim, bool granted)
{
    (void)granted;
    stream_out_of_memory(container_of(claim, struct stream, buffered));
}

/* The received bytes that wait to be read, beyond those that the initial window allows. */
static size_t excess_bytes(const struct stream *s)
{
    size_t unread = s->page != NULL ? http_request_unread(s->page) : s->backlog.len - s->backlog_read;
    return unread > HTTP2_STREAM_WINDOW ? unread - HTTP2_STREAM_WINDOW : 0;
}

/* The bytes that the stream buffers beyond its claim. Once read, a plain HTTP body counts for its HTTP/1 connection. */
static size_t unclaimed_bytes(const struct stream *s)
{
    size_t kept = s->partial + s->waiting, claimed = claim_held(&s->claim);
    kept += s->page != NULL ? excess_bytes(s) : 0;
    kept += s->long_request != NULL && !s->long_request->finished ? SMALL_REQUEST_BYTES : 0;
    return (kept > claimed ? kept - claimed : 0) +
           (s->header_bytes > HTTP2_UNCOUNTED_HEADER_BYTES ? s->header_bytes : 0);
}

void stream_recount(struct stream *s)
{
    struct http2 *h = s->http2;
    size_t partial = frame_buffered(&s->reader) + s->backlog.len + s->request.len;
    size_t waiting = s->phase == STREAM_WAITING ? s->unpacked.len : 0;
    h->partial = h->partial - s->partial + partial;
    h->waiting = h->waiting - s->waiting + waiting;
    s->partial = partial;
    s->waiting = waiting;
    size_t unclaimed = unclaimed_bytes(s);
    if (unclaimed != s->buffered.bytes) {
        s->buffered.notify = on_buffered;
        claim_buffered(&h->server->request_memory, &s->buffered, unclaimed);
    }
    if (excess_bytes(s) > 0) {
        window_narrow(h);
    }
    http2_renew(h);
}

void stream_drop_input(struct stream *s)
{
    buffer_free(&s->reader.body);
    buffer_free(&s->backlog);
    s->backlog_read = 0;
    buffer_free(&s->request);
    if (s->call.request == NULL) {
        s->call.encoded = (struct bytes){0};
        buffer_free(&s->unpacked);
        drop_long_request(s);
        claim_release(&s->claim);
    }
    stream_recount(s);
}

/* --- incoming data ------------------------------------------------------------------------------------------------ */

static bool takes_messages(const struct stream *s)
{
    return s->phase == STREAM_BODY || (s->phase == STREAM_RUNNING && s->call.route->kind == CALL_STREAM);
}

/* Enlarges the window to the announced message length, so that the client is not limited to 64 KiB per round trip. */
static void widen(struct stream *s)
{
    int64_t wanted = (int64_t)s->reader.length + FRAME_HEAD;
    nghttp2_session *session = s->http2->session;
    if (wanted > nghttp2_session_get_stream_effective_local_window_size(session, s->id) &&
        s->http2->partial + s->reader.length <= HTTP2_PARTIAL_BYTES && !s->half_closed) {
        nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, s->id, (int32_t)wanted);
    }
}

/* A window that has shrunk may be used up. nghttp2 looks for a due update only when data is consumed. */
void stream_renew_window(struct stream *s)
{
    if (!s->half_closed) {
        nghttp2_session_consume_stream(s->http2->session, s->id, 0);
    }
}

/* While a stream is paused, its input goes to the backlog and it gets no window updates. */
static bool paused(const struct stream *s)
{
    return s->held || s->claim.waiting || (s->long_request != NULL && s->call.route->kind == CALL_STREAM);
}

/* Prepares for the rest of an incomplete message. A large one must first get memory for itself and its decoded copy. */
static void expect_rest(struct stream *s)
{
    if (s->reader.length > SMALL_REQUEST_BYTES && s->claim.share == NULL) {
        s->claim.notify = on_claim;
        s->claim.excused = sender_excused;
        claim_to_receive(&s->http2->server->request_memory, &s->claim, 2 * (size_t)s->reader.length);
        window_expect(s->http2, (size_t)s->reader.length + FRAME_HEAD);
    }
    if (!s->claim.waiting) {
        widen(s);
    }
}

/* Reads messages until the input is used up, the stream is paused, or the call is over. Returns what is left. */
static struct bytes read_messages(struct stream *s, struct bytes in)
{
    while (in.len > 0 && takes_messages(s) && !paused(s)) {
        /* Read in chunks, so that a large message claims memory even if all of it is already in the backlog. */
        struct bytes chunk = bytes_of(in.data, in.len < SMALL_REQUEST_BYTES ? in.len : SMALL_REQUEST_BYTES), message;
        bool compressed;
        enum frame_result result = frame_read(&s->reader, &chunk, &message, &compressed);
        in = bytes_skip(in, (size_t)(chunk.data - in.data));
        switch (result) {
        case FRAME_MORE:
            if (s->reader.in_message) {
                expect_rest(s);
            }
            break;
        case FRAME_MESSAGE:
            stream_deliver(s, message, compressed);
            break;
        case FRAME_TOO_LONG:
            stream_break_off(s, GRPC_RESOURCE_EXHAUSTED,
                             arena_printf(&s->call.arena, "grpc: received message larger than max (%u vs. %zu)",
                                          s->reader.length, s->reader.limit));
            break;
        case FRAME_BAD_FLAG:
            stream_break_off(
                s, GRPC_INTERNAL,
                arena_printf(&s->call.arena, "grpc: received unexpected payload format %u", s->reader.head[0]));
            break;
        }
    }
    return in;
}

static void consume(struct stream *s, size_t n)
{
    if (n > 0 && !s->half_closed && s->phase != STREAM_ENDED) {
        nghttp2_session_consume_stream(s->http2->session, s->id, n);
    }
}

/* Processes END_STREAM, once all messages before it are delivered. */
static void deliver_end(struct stream *s)
{
    if (s->end_delivered || !s->half_closed || paused(s) || s->backlog.len > 0 || !takes_messages(s)) {
        return;
    }
    s->end_delivered = true;
    if (s->phase == STREAM_BODY && s->call.route->kind == CALL_SERVER_STREAM) {
        stream_deliver_only(s);
    } else if (s->phase == STREAM_BODY) {
        stream_finish(s, GRPC_UNKNOWN, bytes_str(s->reader.in_message ? "unexpected EOF" : "EOF"));
    } else if (s->reader.in_message) { /* grpc-go treats an end inside a length prefix as a normal end */
        stream_break_off(s, GRPC_INTERNAL, "unexpected EOF");
    } else if (s->call.handler != NULL && s->call.handler->on_half_close != NULL) {
        s->call.handler->on_half_close(&s->call);
    }
}

void stream_data(struct stream *s, struct bytes in)
{
    if (s->page != NULL) {
        http_request_data(s->page, in);
        stream_recount(s);
        return;
    }
    if (s->claim.share != NULL && s->reader.in_message) {
        struct http2 *h = s->http2;
        h->sender_due_ms = sender_due_ms(h->sender_due_ms, loop_now_ms(h->server->loop), in.len);
        claim_progress(&s->claim, in.len);
    }
    if (s->http2->partial + in.len > HTTP2_PARTIAL_BYTES && takes_messages(s)) {
        stream_break_off(s, GRPC_RESOURCE_EXHAUSTED, "too many bytes of unfinished requests on one connection");
    } else if (paused(s) || s->backlog.len > 0) {
        buffer_append(&s->backlog, in.data, in.len);
    } else {
        struct bytes rest = read_messages(s, in);
        if (takes_messages(s)) {
            consume(s, in.len - rest.len);
            buffer_append(&s->backlog, rest.data, rest.len);
        }
    }
    stream_recount(s);
}

void stream_end(struct stream *s)
{
    s->half_closed = true;
    if (s->page != NULL) {
        http_request_data_end(s->page);
        return;
    }
    deliver_end(s);
}

void stream_resume(struct stream *s)
{
    http2_flush(s->http2); /* for the window updates that follow */
    if (!s->held && s->long_request != NULL && s->long_request->streamed && s->long_request->finished) {
        stream_deliver_decoded(s);
    }
    if (paused(s)) {
        return;
    }
    struct buffer backlog = s->backlog;
    struct bytes unread = bytes_skip(buffer_bytes(&backlog), s->backlog_read);
    s->backlog = (struct buffer){0};
    s->backlog_read = 0;
    struct bytes rest = read_messages(s, unread);
    if (takes_messages(s)) {
        consume(s, unread.len - rest.len);
        s->backlog_read = frame_trim_backlog(&backlog, rest.len);
        s->backlog = backlog;
    } else {
        buffer_free(&backlog);
    }
    stream_recount(s);
    deliver_end(s);
}

/* --- cancellation and closing ------------------------------------------------------------------------------------- */

void stream_drop_source(struct stream *s)
{
    struct call_source *source = s->source;
    s->source = NULL;
    if (source != NULL) {
        source->end(source);
    }
}

/* Takes the call away from the service. The caller sends the status, if any. */
void stream_cancel(struct stream *s, int reason)
{
    CHECK(s->phase == STREAM_RUNNING);
    stream_enter(s, STREAM_TAKEN);
    if (s->call.handler != NULL && s->call.handler->on_cancel != NULL) {
        s->call.handler->on_cancel(&s->call, reason);
    }
    s->call.handler = NULL;
}

static void cut(struct stream *s, int error)
{
    stream_cancel(s, error);
    stream_finish(s, error_code(error), bytes_str(error_text(error)));
}

void stream_cut(struct stream *s, bool (*chosen)(const struct call *call), int error)
{
    if (s->phase == STREAM_RUNNING && s->call.route->kind != CALL_UNARY && chosen(&s->call)) {
        cut(s, error);
    }
}

static void on_deadline(struct loop_timer *timer)
{
    struct stream *s = container_of(timer, struct stream, deadline);
    if (s->phase == STREAM_RUNNING) {
        stream_cancel(s, ERR_CONTEXT_DEADLINE_EXCEEDED);
    }
    if (s->phase == STREAM_ENDED) { /* abort a response that is still being sent */
        reset(s);
        return;
    }
    stream_finish(s, GRPC_DEADLINE_EXCEEDED, bytes_str("context deadline exceeded"));
}

void stream_closed(struct stream *s, int reason)
{
    struct http2 *h = s->http2;
    struct server *server = h->server;
    if (s->page != NULL) {
        http_request_free(s->page);
    }
    if (s->phase == STREAM_RUNNING) {
        stream_cancel(s, reason);
        s->code = error_code(reason);
    }
    stream_drop_source(s);
    lane_give(s);
    stalled_forget(s);
    loop_timer_stop(server->loop, &s->deadline);
    list_remove(&s->resume_node);
    call_count_over(&s->call, s->code, server->loop->now_ns);
    if (server->options.observe != NULL && s->call.route != NULL) {
        server->options.observe(server->options.owner, &s->call, s->code, s->text, s->sent_bytes);
    }
    if (s->answered && !s->finished) {
        h->answering--;
    }
    h->heading = h->heading == s ? NULL : h->heading;
    h->traffic.calls++;
    h->traffic.bytes += s->sent_bytes;
    h->partial -= s->partial;
    h->waiting -= s->waiting;
    list_remove(&s->node);
    h->stream_count--;
    server->stream_count--;
    to_pool(server, s);
    http2_renew(h);
}
