/* Passes one gRPC call on to another server. */
#include "server/proxy/passage.h"

#include "grpc/call_counts.h"
#include "grpc/frame.h"

void passage_abandon(struct passage *p)
{
    struct client_call *upstream = p->upstream;
    p->upstream = NULL;
    if (upstream != NULL) {
        client_cancel(upstream);
    }
}

void passage_finish(struct passage *p, enum grpc_code code, const char *text)
{
    passage_abandon(p);
    if (p->source.read != NULL) {
        call_source_ready(p->call); /* the source reports the failure */
    } else if (code != GRPC_OK || p->call->route->kind != CALL_UNARY) {
        call_finish(p->call, code, text);
    } else if (p->responded) {
        call_reply_encoded(p->call, p->response, false);
    } else {
        call_finish(p->call, GRPC_INTERNAL, "the member ended the call without a response");
    }
}

/* --- long responses ----------------------------------------------------------------------------------------------- */

static ssize_t read_piece(struct call_source *source, uint8_t *out, size_t cap)
{
    struct passage *p = container_of(source, struct passage, source);
    if (p->piece_read == p->piece.len && p->upstream != NULL) {
        p->piece.len = p->piece_read = 0;
        p->reading = true;
        client_hold(p->upstream, false);
        p->reading = false;
    }
    const size_t left = p->piece.len - p->piece_read, n = left < cap ? left : cap;
    if (n == 0) {
        return p->upstream == NULL ? ERR_TIMEOUT_DUE_TO_CONNECTION_LOST : 0;
    }
    memcpy(out, p->piece.data + p->piece_read, n);
    p->piece_read += n;
    return (ssize_t)n;
}

static void end_source(struct call_source *source)
{
    struct passage *p = container_of(source, struct passage, source);
    passage_abandon(p);
    buffer_free(&p->piece);
    p->hooks->on_cancel(p);
}

static void wake_source(const struct passage *p)
{
    if (!p->reading) {
        call_source_ready(p->call);
    }
}

/* The server's call is held until the client has read the piece, so flow control limits the memory. */
static void pass_unary_piece(struct passage *p, struct bytes piece, size_t offset, size_t length)
{
    buffer_append(&p->piece, piece.data, piece.len);
    client_hold(p->upstream, true);
    if (offset > 0) {
        wake_source(p);
        return;
    }
    p->source = (struct call_source){.read = read_piece, .end = end_source};
    call_reply_stream(p->call, length, &p->source);
}

static void pass_stream_piece(struct passage *p, struct bytes piece, size_t offset, size_t length)
{
    if (offset == 0) {
        uint8_t head[FRAME_HEAD];
        frame_put_head(head, false, (uint32_t)length);
        call_count_sent(p->call, 1, length);
        call_send_framed(p->call, &(struct call_part){.bytes = bytes_of(head, sizeof head)}, 1);
    }
    call_send_framed(p->call, &(struct call_part){.bytes = piece}, 1);
    if (!call_writable(p->call)) {
        client_hold(p->upstream, true);
    }
}

static void on_piece(struct client_call *upstream, struct bytes piece, size_t offset, size_t length)
{
    struct passage *p = client_call_state(upstream);
    if (offset == 0 && !p->hooks->on_long_response(p, length)) {
        return;
    }
    p->responded = true;
    (p->call->route->kind == CALL_UNARY ? pass_unary_piece : pass_stream_piece)(p, piece, offset, length);
}

/* --- from the server ---------------------------------------------------------------------------------------------- */

static void deliver(struct passage *p, struct bytes message)
{
    p->responded = true;
    if (p->call->route->kind == CALL_UNARY) {
        p->response = arena_copy(&p->call->arena, message);
        return;
    }
    call_send(p->call, &(struct call_part){.bytes = message}, 1);
    if (!call_writable(p->call)) {
        client_hold(p->upstream, true);
    }
}

static void on_response(struct client_call *upstream, struct bytes message)
{
    struct passage *p = client_call_state(upstream);
    struct arena arena = {0};
    if (p->hooks->on_response == NULL || p->hooks->on_response(p, &arena, &message)) {
        deliver(p, message);
    }
    arena_free(&arena);
}

static void on_headers(struct client_call *upstream)
{
    struct passage *p = client_call_state(upstream);
    if (p->call->route->kind != CALL_UNARY) {
        call_headers(p->call);
    }
}

static void on_server_writable(struct client_call *upstream)
{
    struct passage *p = client_call_state(upstream);
    if (p->call->route->kind == CALL_STREAM) {
        call_resume(p->call);
    }
}

static void on_end(struct client_call *upstream, enum grpc_code code, const char *text)
{
    struct passage *p = client_call_state(upstream);
    if (p->upstream == NULL) {
        return;
    }
    p->upstream = NULL;
    if (p->source.read != NULL) {
        wake_source(p);
        return;
    }
    p->unsent = code == GRPC_UNAVAILABLE && !client_call_may_have_run(upstream);
    p->hooks->on_end(p, code, text);
}

void passage_start(struct passage *p, struct client *client, const struct client_metadata *metadata, size_t count)
{
    static const struct client_handler handler = {.on_message = on_response,
                                                  .on_piece = on_piece,
                                                  .on_headers = on_headers,
                                                  .on_writable = on_server_writable,
                                                  .on_end = on_end};
    const struct call *call = p->call;
    struct client_call_options options = {
        .metadata = metadata, .metadata_count = count, .whole_bytes = p->whole_bytes, .state = p};
    uint64_t now_ms = loop_now_ms(client_loop(client));
    if (call->deadline_ms != CALL_NO_DEADLINE) {
        options.timeout_ms = call->deadline_ms > now_ms ? call->deadline_ms - now_ms : 1;
    }
    p->responded = false;
    p->upstream = client_open(client, call->route->path, &handler, &options);
    if (call->route->kind != CALL_STREAM) {
        client_send_message(p->upstream, call->request);
        client_half_close(p->upstream);
    }
}

/* --- from the client ---------------------------------------------------------------------------------------------- */

static void on_request(struct call *call, const ProtobufCMessage *message)
{
    struct passage *p = call->state;
    if (p->hooks->on_request != NULL) {
        p->hooks->on_request(p, (ProtobufCMessage *)(uintptr_t)message);
    }
    if (p->upstream != NULL) {
        client_send_message(p->upstream, message);
    }
    if (p->upstream == NULL || !client_writable(p->upstream)) {
        call_hold(call);
    }
}

static void on_half_close(struct call *call)
{
    struct passage *p = call->state;
    p->half_closed = true;
    if (p->upstream != NULL) {
        client_half_close(p->upstream);
    }
}

static void on_client_writable(struct call *call)
{
    const struct passage *p = call->state;
    if (p->upstream != NULL) {
        client_hold(p->upstream, false);
    }
}

static void on_cancel(struct call *call, int reason)
{
    struct passage *p = call->state;
    (void)reason;
    passage_abandon(p);
    if (p->hooks->on_cancel != NULL) {
        p->hooks->on_cancel(p);
    }
}

void passage_init(struct passage *p, struct call *call, const struct passage_hooks *hooks)
{
    static const struct call_handler handler = {.on_message = on_request,
                                                .on_half_close = on_half_close,
                                                .on_writable = on_client_writable,
                                                .on_cancel = on_cancel};
    *p = (struct passage){.hooks = hooks, .call = call};
    call->state = p;
    call->handler = &handler;
}
