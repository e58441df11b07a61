/* The gateway's transport for a call: it turns what the service sends into a JSON response. */
#include "grpc/gateway/gateway_call.h"

#include "base/check.h"
#include "base/net/http/http1_parse.h"
#include "base/os/clock.h"
#include "grpc/call_counts.h"
#include "grpc/gateway/gateway_messages.h"
#include "grpc/gateway/gateway_requests.h"
#include "grpc/gateway/gateway_routes.h"
#include "grpc/gateway/gateway_stream.h"
#include "grpc/gateway/json.h"
#include "grpc/gateway_clients.h"
#include "grpc/long_request.h"
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define METADATA_PREFIX "grpc-metadata-"

/* A call that arrived as an HTTP/1 request. */
struct gateway_call {
    struct call call; /* must be the first field */
    struct http1_request *request;
    /* Copies of the headers. The originals are freed with the response, before the call is observed. */
    struct http1_header *metadata;
    size_t metadata_count;
    struct bytes authorization;
    struct loop_timer deadline;
    struct gateway *gateway;
    struct gateway_stream *stream; /* sends a large response */
    struct call_source source;     /* reads a large response that is already fully encoded */
    struct bytes source_rest;
    struct long_request *decoded;     /* the request of a method that takes one */
    struct gateway_requests requests; /* the requests of a client-streaming method */
    struct json_transcoder rest;      /* of a message that call_send_framed has started */
    enum grpc_code code;              /* the final status */
    const char *text;
    struct gateway_client *client; /* NULL = not counted */
    size_t sent_bytes;             /* in protobuf encoding, as for gRPC */
    bool begun;                    /* the body of a streamed response has started */
    bool ended;
    bool *freed; /* set when the call is freed; NULL unless its service is opening it */
};

#define LONG_ANSWER_BYTES ((size_t)64 * 1024)
#define FREE_AT_ONCE ((size_t)256 * 1024)

void gateway_respond_error(struct http1_request *request, int status, enum grpc_code code, const char *text)
{
    struct buffer out = {0};
    buffer_printf(&out, "{\"code\":%d,\"message\":", (int)code);
    json_print_string(bytes_str(text), &out);
    buffer_printf(&out, "}");
    http1_respond(request, status, "application/json", buffer_bytes(&out));
    buffer_free(&out);
}

/* --- the call's transport ----------------------------------------------------------------------------------------- */

static struct gateway_call *end(struct call *call)
{
    struct gateway_call *gateway = container_of(call, struct gateway_call, call);
    CHECK(!gateway->ended);
    gateway->ended = true;
    call->stage_ns[CALL_ANSWERED] = clock_monotonic_ns();
    gateway->request->on_abort = NULL;
    gateway->request->on_writable = NULL;
    loop_timer_stop(gateway->request->loop, &gateway->deadline);
    gateway_requests_stop(&gateway->requests);
    return gateway;
}

static void count_bytes(struct gateway_call *gateway, size_t bytes)
{
    gateway->sent_bytes += bytes;
    if (gateway->client != NULL) {
        gateway_client_sent(gateway->client, bytes, loop_now_ms(gateway->request->loop));
    }
}

static void count_sent(struct call *call, size_t messages, size_t bytes)
{
    count_bytes(container_of(call, struct gateway_call, call), bytes);
    call_count_sent(call, messages, bytes);
}

/* The arena of a large response, which a worker thread frees. */
struct spent {
    struct loop_work work;
    struct arena arena;
    size_t *open;
};

static void free_spent(struct loop_work *work)
{
    arena_free(&container_of(work, struct spent, work)->arena);
}

static void spent_freed(struct loop_work *work)
{
    struct spent *spent = container_of(work, struct spent, work);
    --*spent->open;
    free(spent);
}

static void free_arena(struct gateway *gateway, struct loop *loop, struct arena *arena)
{
    if (arena->total <= FREE_AT_ONCE) {
        arena_free(arena);
        return;
    }
    struct spent *spent = mem_zalloc(sizeof *spent);
    spent->work.run = free_spent;
    spent->work.done = spent_freed;
    spent->arena = *arena;
    spent->open = server_work_count(gateway->server);
    *arena = (struct arena){0};
    ++*spent->open;
    loop_work_start(loop, &spent->work);
}

/* Counts and frees the call. The HTTP/1 server still owns the HTTP request. */
static void done(struct gateway_call *gateway)
{
    struct loop *loop = gateway->request->loop;
    const struct gateway *options = gateway->gateway;
    call_count_over(&gateway->call, gateway->code, loop->now_ns);
    if (options->observe != NULL) {
        options->observe(options->owner, &gateway->call, gateway->code,
                         bytes_str(gateway->text == NULL ? "" : gateway->text), gateway->sent_bytes);
    }
    if (gateway->client != NULL) {
        gateway_client_end(gateway->client, loop_now_ms(loop));
    }
    free_arena(gateway->gateway, loop, &gateway->call.message_arena);
    free_arena(gateway->gateway, loop, &gateway->call.arena);
    if (gateway->decoded != NULL) {
        long_request_end(gateway->decoded);
    }
    json_transcode_free(&gateway->rest);
    if (gateway->freed != NULL) {
        *gateway->freed = true;
    }
    free(gateway);
}

static void respond(struct gateway_call *gateway, const ProtobufCMessage *message)
{
    struct buffer out = {0};
    json_print_message(message, &out);
    http1_set(gateway->request, "Grpc-Metadata-Content-Type", "application/grpc");
    http1_respond(gateway->request, 200, "application/json", buffer_bytes(&out));
    buffer_free(&out);
    done(gateway);
}

static void reply(struct call *call, const ProtobufCMessage *message)
{
    count_sent(call, 1, pb_size(message));
    respond(end(call), message);
}

static void stream_ended(void *owner)
{
    done(owner);
}

static void reply_stream(struct call *call, uint64_t length, struct call_source *source)
{
    count_sent(call, 1, (size_t)length);
    struct gateway_call *gateway = end(call);
    http1_set(gateway->request, "Grpc-Metadata-Content-Type", "application/grpc");
    gateway->stream =
        gateway_stream_begin(gateway->request, call->route->response, length, source, stream_ended, gateway);
}

static ssize_t read_whole(struct call_source *source, uint8_t *out, size_t cap)
{
    struct gateway_call *gateway = container_of(source, struct gateway_call, source);
    struct bytes *rest = &gateway->source_rest;
    size_t n = rest->len < cap ? rest->len : cap;
    memcpy(out, rest->data, n);
    *rest = bytes_skip(*rest, n);
    return (ssize_t)n;
}

static void end_whole(struct call_source *source)
{
    (void)source;
}

static void reply_encoded(struct call *call, struct bytes encoded, bool copied)
{
    if (encoded.len > LONG_ANSWER_BYTES) { /* convert to JSON one slice per event loop iteration */
        struct gateway_call *gateway = container_of(call, struct gateway_call, call);
        gateway->source = (struct call_source){.read = read_whole, .end = end_whole};
        gateway->source_rest = copied ? arena_copy(&call->arena, encoded) : encoded;
        reply_stream(call, encoded.len, &gateway->source);
        return;
    }
    const ProtobufCMessage *message = pb_unpack(call->route->response, encoded, &call->message_arena, NULL);
    count_sent(call, 1, encoded.len);
    CHECK(message != NULL, "failed to decode the response of %s", call->route->path);
    respond(end(call), message);
}

static void source_ready(struct call *call)
{
    gateway_stream_ready(container_of(call, struct gateway_call, call)->stream);
}

/* Sends the final status: as the last line of a stream, or as the error response of a unary call. */
static void respond_status(struct gateway_call *gateway, enum grpc_code code, const char *text)
{
    if (gateway->rest.left > 0) {
        http1_stream_abort(gateway->request); /* no status can follow half a message */
    } else if (gateway->call.route->kind != CALL_UNARY) {
        gateway_messages_end(gateway->request, gateway->begun, gateway_status(code), code, text);
    } else {
        gateway_respond_error(gateway->request, gateway_status(code), code, text);
    }
}

static void finish(struct call *call, enum grpc_code code, const char *text)
{
    struct gateway_call *gateway = end(call);
    gateway->code = code;
    gateway->text = text;
    respond_status(gateway, code, text);
    done(gateway);
}

/* --- streaming methods -------------------------------------------------------------------------------------------- */

static void begin(struct call *call)
{
    struct gateway_call *gateway = container_of(call, struct gateway_call, call);
    if (!gateway->begun) {
        gateway->begun = true;
        gateway_messages_begin(gateway->request);
    }
}

static void send_parts(struct call *call, const struct call_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        count_sent(call, i == 0, parts[i].bytes.len);
    }
    begin(call);
    gateway_messages_write(container_of(call, struct gateway_call, call)->request, call->route->response, parts, count);
}

static void send_framed(struct call *call, const struct call_part *parts, size_t count)
{
    struct gateway_call *gateway = container_of(call, struct gateway_call, call);
    struct buffer all = {0};
    for (size_t i = 0; i < count; i++) {
        buffer_append(&all, parts[i].bytes.data, parts[i].bytes.len);
    }
    count_bytes(gateway, all.len);
    begin(call);
    gateway_messages_write_framed(gateway->request, call->route->response, &gateway->rest, buffer_bytes(&all));
    buffer_free(&all);
}

static void hold(struct call *call)
{
    gateway_requests_hold(&container_of(call, struct gateway_call, call)->requests, true);
}

static void resume(struct call *call)
{
    gateway_requests_hold(&container_of(call, struct gateway_call, call)->requests, false);
}

static void wait_for_others(struct call *call)
{
    if (call->route->kind == CALL_UNARY) { /* a stream has its own rules for the end of its input */
        http1_abort_at_end_of_input(container_of(call, struct gateway_call, call)->request);
    }
}

static bool is_writable(struct call *call)
{
    return http1_writable(container_of(call, struct gateway_call, call)->request);
}

static void writable(struct http1_request *request)
{
    struct gateway_call *gateway = request->state;
    if (gateway->call.handler != NULL && gateway->call.handler->on_writable != NULL) {
        gateway->call.handler->on_writable(&gateway->call);
    }
}

static bool printable(struct bytes value)
{
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < ' ' || value.data[i] > '~') {
            return false;
        }
    }
    return true;
}

static struct bytes authorization(const struct http1_request *request)
{
    struct bytes token = gateway_socket_token(request);
    token = token.data != NULL ? token : http1_header(request, "authorization");
    return token.data != NULL ? token : gateway_socket_cookie(request);
}

struct bytes gateway_call_token(const struct http1_request *request)
{
    struct bytes token = http1_header(request, "grpc-metadata-token");
    return token.data != NULL && printable(token) ? token : authorization(request);
}

/* Only Authorization and Grpc-Metadata-* headers become metadata (grpc.md), the latter only with values that gRPC
 * allows. Services recognize a gateway call by its grpcgateway-accept metadata. */
static struct bytes metadata(const struct call *call, struct bytes name)
{
    const struct gateway_call *gateway = container_of(call, const struct gateway_call, call);
    if (bytes_equal(name, bytes_str("authorization"))) {
        return gateway->authorization;
    }
    if (bytes_equal(name, bytes_str("grpcgateway-accept"))) {
        return bytes_str("*/*");
    }
    char header[128];
    snprintf(header, sizeof header, METADATA_PREFIX "%.*s", (int)name.len, (const char *)name.data);
    struct bytes value = http1_find_header(gateway->metadata, gateway->metadata_count, header);
    return printable(value) ? value : (struct bytes){0};
}

static void copy_metadata(struct gateway_call *gateway, const struct http1_request *request)
{
    struct arena *arena = &gateway->call.arena;
    struct bytes token = authorization(request);
    gateway->authorization = token.data == NULL ? token : arena_copy(arena, token);
    gateway->metadata = arena_alloc(arena, request->header_count * sizeof *gateway->metadata);
    for (size_t i = 0; i < request->header_count; i++) {
        const struct http1_header *header = &request->headers[i];
        if (header->name.len > strlen(METADATA_PREFIX) &&
            strncasecmp((const char *)header->name.data, METADATA_PREFIX, strlen(METADATA_PREFIX)) == 0) {
            gateway->metadata[gateway->metadata_count++] =
                (struct http1_header){arena_copy(arena, header->name), arena_copy(arena, header->value)};
        }
    }
}

static void ask_to_reconnect(struct call *call)
{
    http1_last(container_of(call, struct gateway_call, call)->request);
}

static const struct call_ops gateway_ops = {
    .ask_to_reconnect = ask_to_reconnect,
    .metadata = metadata,
    .reply = reply,
    .reply_encoded = reply_encoded,
    .reply_stream = reply_stream,
    .source_ready = source_ready,
    .finish = finish,
    .send = send_parts,
    .send_framed = send_framed,
    .hold = hold,
    .resume = resume,
    .wait = wait_for_others,
    .headers = begin,
    .writable = is_writable,
};

/* Ends the call from the transport's side, and notifies the service through on_cancel. */
static void cancel(struct gateway_call *gateway, int reason)
{
    end(&gateway->call);
    gateway->code = error_code(reason);
    gateway->text = error_text(reason);
    if (gateway->call.handler != NULL && gateway->call.handler->on_cancel != NULL) {
        gateway->call.handler->on_cancel(&gateway->call, reason);
    }
}

static void aborted(struct http1_request *request)
{
    struct gateway_call *gateway = request->state;
    cancel(gateway, ERR_CONTEXT_CANCELED);
    done(gateway);
}

/* Handles data received on a WebSocket. */
static void on_websocket_data(struct http1_request *request, struct bytes data)
{
    struct gateway_call *gateway = request->state;
    if (!gateway_requests_feed(&gateway->requests, data)) {
        cancel(gateway, ERR_CONTEXT_CANCELED);
        gateway_messages_end(request, true, 0, GRPC_OK, "");
        done(gateway);
    }
}

static void exhausted(struct call *call, const char *text)
{
    struct gateway_call *gateway = container_of(call, struct gateway_call, call);
    cancel(gateway, ERR_CONTEXT_CANCELED);
    gateway->code = GRPC_RESOURCE_EXHAUSTED;
    gateway->text = text;
    respond_status(gateway, gateway->code, gateway->text);
    done(gateway);
}

static void revoked(struct long_request *decoded)
{
    struct gateway_call *gateway = decoded->owner;
    if (gateway->stream != NULL) {
        gateway_stream_cut(gateway->stream);
    } else {
        exhausted(&gateway->call, REQUEST_MEMORY_TEXT);
    }
}

static void too_late(struct loop_timer *timer)
{
    struct gateway_call *gateway = container_of(timer, struct gateway_call, deadline);
    cancel(gateway, ERR_CONTEXT_DEADLINE_EXCEEDED);
    respond_status(gateway, error_code(ERR_CONTEXT_DEADLINE_EXCEEDED), error_text(ERR_CONTEXT_DEADLINE_EXCEEDED));
    done(gateway);
}

/* --- from request to call ----------------------------------------------------------------------------------------- */

static struct gateway_call *new_call(struct gateway *gateway, struct http1_request *request,
                                     const struct gateway_target *target)
{
    const struct call_route *route = target->route;
    uint64_t timeout_ms = target->timeout_ms;
    struct gateway_call *owner = mem_zalloc(sizeof *owner);
    owner->request = request;
    owner->gateway = gateway;
    owner->deadline.fire = too_late;
    owner->call = (struct call){
        .ops = &gateway_ops,
        .route = route,
        .service = target->service,
        .peer = request->peer,
        .common_name = request->common_name,
        .deadline_ms = timeout_ms == UINT64_MAX ? CALL_NO_DEADLINE : loop_now_ms(request->loop) + timeout_ms,
        .lane = route->lane,
    };
    list_init(&owner->call.node);
    copy_metadata(owner, request);
    owner->call.stage_ns[CALL_RECEIVED] = request->loop->now_ns;
    call_count_started(&owner->call, server_counts(gateway->server, route));
    if (gateway->clients != NULL) {
        owner->client =
            gateway_client_begin(gateway->clients, request->peer, request->common_name, loop_now_ms(request->loop));
    }
    request->state = owner;
    request->on_abort = aborted;
    request->on_writable = writable;
    return owner;
}

/* Runs the interceptor and starts the deadline. Returns false if the interceptor or `error` failed the call. */
static bool may_begin(struct gateway_call *owner, int error)
{
    const struct gateway *gateway = owner->gateway;
    struct call *call = &owner->call;
    struct loop *loop = owner->request->loop;
    int refused = error == ERR_INVALID || gateway->intercept == NULL ? 0 : gateway->intercept(gateway->owner, call);
    error = refused != 0 ? refused : error;
    if (error != 0) {
        call_fail(call, error);
        return false;
    }
    if (call->deadline_ms != CALL_NO_DEADLINE) {
        loop_timer_set(loop, &owner->deadline, call->deadline_ms);
    }
    call->stage_ns[CALL_RECEIVED] = call->stage_ns[CALL_READ] = call->stage_ns[CALL_STARTED] = loop->now_ns;
    return true;
}

void gateway_call_start(struct gateway *gateway, struct http1_request *request, const struct gateway_target *target,
                        struct long_request *decoded)
{
    struct gateway_call *owner = new_call(gateway, request, target);
    struct call *call = &owner->call;
    owner->decoded = decoded;
    decoded->owner = owner;
    decoded->revoked = revoked;
    call->request_bytes = decoded->encoded.len;
    call_count_received(call, call->request_bytes);
    if (decoded->encoded.len > SMALL_REQUEST_BYTES) {
        call->encoded = buffer_bytes(&decoded->encoded);
    }
    if (may_begin(owner, decoded->message == NULL ? ERR_INVALID : decoded->error)) {
        call->request = decoded->message;
        target->route->unary(target->service, call, decoded->message);
    }
}

void gateway_call_start_stream(struct gateway *gateway, struct http1_request *request,
                               const struct gateway_target *target)
{
    struct gateway_call *owner = new_call(gateway, request, target);
    owner->requests =
        (struct gateway_requests){.gateway = gateway, .call = &owner->call, .request = request, .exhausted = exhausted};
    if (!may_begin(owner, 0)) {
        return;
    }
    bool freed = false;
    owner->freed = &freed;
    target->route->open(target->service, &owner->call);
    if (freed) {
        return;
    }
    owner->freed = NULL;
    if (http1_upgraded(request)) {
        request->on_body = on_websocket_data;
    }
    gateway_requests_begin(&owner->requests);
}
