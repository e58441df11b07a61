/* Decompresses and decodes the complete messages of an HTTP/2 stream, and hands them to its service. */
#include "grpc/gzip.h"
#include "grpc/server_impl.h"

/* The highest compression ratio that the event loop inflates itself. One read can hold hundreds of messages. */
#define INFLATION_ON_LOOP 8

static bool intercepted(struct stream *s)
{
    const struct server_options *options = &s->http2->server->options;
    int error = options->intercept == NULL ? 0 : options->intercept(options->owner, &s->call);
    if (error != 0) {
        stream_finish(s, error_code(error), bytes_str(error_text(error)));
    }
    return error != 0;
}

static void refuse_malformed(struct stream *s, const struct pb_fault *fault)
{
    const char *text = s->call.route->kind == CALL_UNARY ? "grpc: error unmarshalling request"
                                                         : "grpc: failed to unmarshal the received message";
    stream_break_off(s, GRPC_INTERNAL, arena_printf(&s->call.arena, "%s: %s", text, fault->reason));
}

/* Passes a decoded request to its service, unless the interceptor or `error` (from options.check) rejects it. */
static void run_checked(struct stream *s, const ProtobufCMessage *request, int error)
{
    if (intercepted(s)) {
        return;
    }
    if (error != 0) {
        stream_finish(s, error_code(error), bytes_str(error_text(error)));
        return;
    }
    stream_enter(s, STREAM_RUNNING);
    s->call.request = request;
    s->call.stage_ns[CALL_STARTED] = s->http2->server->loop->now_ns;
    s->call.route->unary(s->call.service, &s->call, request);
}

/* --- messages that take long to decode ---------------------------------------------------------------------------- */

/* Runs on the worker thread. */
static void inflate_input(struct long_request *request)
{
    int error = gzip_unpack(buffer_bytes(&request->input), request->max_bytes, &request->encoded, &request->arena,
                            &request->reason);
    buffer_free(&request->input);
    if (error == ERR_REQUEST_TOO_LARGE) {
        request->code = GRPC_RESOURCE_EXHAUSTED;
        request->reason = arena_printf(
            &request->arena, "grpc: received message after decompression larger than max %zu", request->max_bytes);
    } else if (error != 0) {
        request->code = GRPC_INTERNAL;
    }
}

/* False: the request could not be decoded, and the call has ended. */
static bool accept_decoded(struct stream *s, const struct long_request *request)
{
    if (request->code != GRPC_OK) {
        stream_break_off(s, request->code, request->reason);
        return false;
    }
    if (s->compressed) {
        s->compressed = false;
        call_count_received(&s->call, request->encoded.len);
    }
    if (request->message == NULL) {
        refuse_malformed(s, &request->fault);
        return false;
    }
    return true;
}

static void run_long(struct long_request *request)
{
    struct stream *s = request->owner;
    stream_enter(s, STREAM_TAKEN);
    if (accept_decoded(s, request)) {
        stream_recount(s);
        s->call.request_bytes = request->encoded.len;
        s->call.encoded = buffer_bytes(&request->encoded);
        run_checked(s, request->message, request->error);
    }
}

static void revoked(struct long_request *request)
{
    stream_out_of_memory(request->owner);
}

/* Returns a buffer that owns the message: the stream's buffer if the message is in one, otherwise a copy. */
static struct buffer take_over(struct stream *s, struct bytes message)
{
    struct buffer taken = {0};
    struct buffer *from = message.data == s->reader.body.data ? &s->reader.body
                          : message.data == s->unpacked.data  ? &s->unpacked
                                                              : NULL;
    if (from == NULL) {
        buffer_append(&taken, message.data, message.len);
    } else {
        taken = *from;
        *from = (struct buffer){0};
    }
    return taken;
}

/* Returns true if decoding finished immediately; `done` is then not called. */
static bool begin_long(struct stream *s, struct bytes message, void (*done)(struct long_request *request))
{
    struct server *server = s->http2->server;
    struct long_request *request = s->long_request = server_long_request(server);
    request->type = s->call.route->request;
    request->streamed = s->call.route->kind == CALL_STREAM;
    request->check = request->streamed ? NULL : server->options.check;
    request->check_owner = server->options.owner;
    *(s->compressed ? &request->input : &request->encoded) = take_over(s, message);
    request->convert = s->compressed ? inflate_input : NULL;
    request->max_bytes = s->reader.limit;
    request->done = done;
    request->revoked = revoked;
    request->owner = s;
    return long_request_begin(request);
}

/* NULL: the message is large, compressed or malformed, or has many fields. begin_long deals with all of these. */
static ProtobufCMessage *unpack_short(const struct stream *s, struct bytes message, struct arena *arena)
{
    if (message.len > SMALL_REQUEST_BYTES || s->compressed) {
        return NULL;
    }
    return pb_unpack_within(s->call.route->request, message, (struct pb_limits){.elements = FEW_FIELDS}, arena, NULL);
}

/* --- calls with one request --------------------------------------------------------------------------------------- */

static void run_unary(struct stream *s, struct bytes message)
{
    const struct server_options *options = &s->http2->server->options;
    ProtobufCMessage *request = unpack_short(s, message, &s->call.arena);
    if (request == NULL) {
        stream_enter(s, STREAM_UNPACKING);
        if (begin_long(s, message, run_long)) {
            run_long(s->long_request);
        }
        return;
    }
    s->call.encoded = message;
    run_checked(s, request, options->check == NULL ? 0 : options->check(options->owner, request));
    s->call.encoded = (struct bytes){0};
}

void stream_start(struct stream *s)
{
    if (s->call.route->kind != CALL_STREAM) { /* a call that waited for admission */
        stream_enter(s, STREAM_TAKEN);
        run_unary(s, buffer_bytes(&s->unpacked));
        buffer_free(&s->unpacked);
        stream_recount(s);
        return;
    }
    if (s->http2->server->stopping) {
        stream_finish(s, error_code(ERR_STOPPED), bytes_str(error_text(ERR_STOPPED)));
        return;
    }
    if (intercepted(s)) {
        return;
    }
    stream_enter(s, STREAM_RUNNING);
    s->call.stage_ns[CALL_STARTED] = s->http2->server->loop->now_ns;
    s->in_message = true;
    s->call.route->open(s->call.service, &s->call);
    s->in_message = false;
}

/* Passes a unary call's request to the service, or queues it for admission. */
static void unary_message(struct stream *s, struct bytes message)
{
    s->call.request_bytes = s->lane_bytes = message.len;
    s->call.stage_ns[CALL_READ] = s->http2->server->loop->now_ns;
    if (lane_take(s)) {
        run_unary(s, message);
        return;
    }
    stream_enter(s, STREAM_WAITING);
    struct buffer queued = take_over(s, message);
    buffer_free(&s->unpacked);
    s->unpacked = queued;
}

/* Keeps the request of a server-streaming call. As in grpc-go, the call starts only when the client half-closes. */
static void only_message(struct stream *s, struct bytes message)
{
    if (s->asked) {
        stream_break_off(s, GRPC_INTERNAL,
                         "cardinality violation: received multiple request messages for non-client-streaming RPC");
        return;
    }
    s->asked = true;
    s->request = take_over(s, message);
}

void stream_deliver_only(struct stream *s)
{
    if (s->reader.in_message) {
        stream_finish(s, GRPC_INTERNAL, bytes_str("unexpected EOF"));
    } else if (!s->asked) {
        stream_finish(s, GRPC_INTERNAL,
                      bytes_str("cardinality violation: received no request message from non-client-streaming RPC"));
    } else {
        struct buffer request = s->request;
        s->request = (struct buffer){0};
        unary_message(s, buffer_bytes(&request));
        buffer_free(&request);
        stream_recount(s);
    }
}

/* --- streams of messages ------------------------------------------------------------------------------------------ */

static void give_message(struct stream *s, const ProtobufCMessage *message, size_t encoded_bytes)
{
    if (s->call.request_bytes == 0) {
        s->call.request_bytes = encoded_bytes;
    }
    if (s->call.handler != NULL && s->call.handler->on_message != NULL) {
        s->in_message = true;
        s->call.handler->on_message(&s->call, message);
        s->in_message = false;
    }
}

void stream_deliver_decoded(struct stream *s)
{
    struct long_request *request = s->long_request;
    s->long_request = NULL; /* the message must outlive a call that the service ends in on_message */
    if (accept_decoded(s, request)) {
        give_message(s, request->message, request->encoded.len);
    }
    long_request_end(request);
    claim_release(&s->claim);
}

static void message_decoded(struct long_request *request)
{
    stream_resume(request->owner);
}

static void stream_message(struct stream *s, struct bytes message)
{
    arena_reset(&s->call.message_arena);
    ProtobufCMessage *request = unpack_short(s, message, &s->call.message_arena);
    if (request != NULL) {
        give_message(s, request, message.len);
    } else if (begin_long(s, message, message_decoded)) {
        stream_deliver_decoded(s);
    }
}

/* --- every message ------------------------------------------------------------------------------------------------ */

/* Inflates a message whose content is small, and leaves any other to a worker thread. False: the call has ended. */
static bool inflate_small(struct stream *s, struct bytes *message)
{
    if (!s->gzip) {
        stream_break_off(s, GRPC_INTERNAL, "grpc: compressed flag set with identity or empty encoding");
        return false;
    }
    const char *reason = NULL;
    s->unpacked.len = 0;
    size_t limit = s->reader.limit < SMALL_REQUEST_BYTES ? s->reader.limit : SMALL_REQUEST_BYTES;
    limit = limit < message->len * INFLATION_ON_LOOP ? limit : message->len * INFLATION_ON_LOOP;
    int error = message->len > SMALL_REQUEST_BYTES
                    ? ERR_REQUEST_TOO_LARGE
                    : gzip_unpack(*message, limit, &s->unpacked, &s->call.arena, &reason);
    if (error == ERR_REQUEST_TOO_LARGE) {
        s->compressed = true;
    } else if (error != 0) {
        stream_break_off(s, GRPC_INTERNAL, reason);
        return false;
    } else {
        *message = buffer_bytes(&s->unpacked);
    }
    return true;
}

void stream_deliver(struct stream *s, struct bytes message, bool compressed)
{
    if (s->claim.share != NULL) {
        claim_keep(&s->claim, s->claim.bytes);
    }
    if (compressed && !inflate_small(s, &message)) {
        return;
    }
    if (!s->compressed) {
        call_count_received(&s->call, message.len);
    }
    switch (s->call.route->kind) {
    case CALL_UNARY:
        unary_message(s, message);
        break;
    case CALL_SERVER_STREAM:
        only_message(s, message);
        break;
    case CALL_STREAM:
        stream_message(s, message);
        break;
    }
    if (s->phase != STREAM_WAITING) {
        buffer_free(&s->unpacked);
    }
    if (s->call.route->kind != CALL_STREAM) {
        buffer_free(&s->reader.body); /* the request was decoded or queued, so do not keep a second copy */
    }
}
