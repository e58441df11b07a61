/* The JSON gateway: turns an HTTP request into a call, and the call's result into a JSON response. */
#include "grpc/gateway/gateway.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/pb/pb.h"
#include "grpc/call_counts.h"
#include "grpc/frame.h"
#include "grpc/gateway/clean_path.h"
#include "grpc/gateway/gateway_messages.h"
#include "grpc/gateway/gateway_requests.h"
#include "grpc/gateway/gateway_routes.h"
#include "grpc/gateway/gateway_stream.h"
#include "grpc/gateway/gateway_timeout.h"
#include "grpc/gateway/json.h"
#include "grpc/service/services.h"
#include "kv/rpc.pb-c.h"
#include <stdio.h>
#include <stdlib.h>

/* A call whose other side is an HTTP/1 request. */
struct gateway_call {
    struct call call; /* first */
    struct http1_request *request;
    struct loop_timer deadline;
    struct gateway *gateway;
    struct gateway_stream *stream; /* of a large answer */
    struct call_source source;     /* of one that is there as a whole */
    struct bytes source_rest;
    struct buffer encoded;            /* a long request's */
    struct gateway_requests requests; /* of a method that takes many */
    struct frame_reader frames;       /* of what it sends */
    enum grpc_code code;              /* what it ended with */
    const char *text;
    bool begun; /* the first of many messages is out */
    bool ended;
};

/* A request's JSON on its way to a message; a long one is read by another thread. */
struct gateway_body {
    struct loop_work work;
    struct gateway *gateway;
    const struct gateway_route *found;
    struct http1_request *request; /* NULL: gone */
    uint64_t timeout_ms;
    struct buffer copy; /* of a long one */
    struct buffer encoded;
    struct arena arena;
    const char *reason; /* NULL: it is what the method wants, as far as JSON goes */
    const ProtobufCMessage *message;
    int error; /* the check's */
};

#define LONG_BODY_BYTES ((size_t)16 * 1024)
#define LONG_ANSWER_BYTES ((size_t)64 * 1024)
#define FREE_AT_ONCE ((size_t)256 * 1024)

static void respond_error(struct http1_request *request, int status, enum grpc_code code, const char *text)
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

/* Memory that a request of very many fields took. */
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

/* Frees the call; the request lives on in HTTP/1's hands. */
static void done(struct gateway_call *gateway)
{
    struct loop *loop = gateway->request->loop;
    const struct gateway *options = gateway->gateway;
    call_count_over(&gateway->call, gateway->code, loop->now_ns);
    if (options->observe != NULL) {
        options->observe(options->owner, &gateway->call, gateway->code,
                         bytes_str(gateway->text == NULL ? "" : gateway->text), 0);
    }
    free_arena(gateway->gateway, loop, &gateway->call.message_arena);
    free_arena(gateway->gateway, loop, &gateway->call.arena);
    buffer_free(&gateway->encoded);
    frame_free(&gateway->frames);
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
    call_count_sent(call, 1, pb_size(message));
    respond(end(call), message);
}

static void stream_ended(void *owner)
{
    done(owner);
}

static void reply_stream(struct call *call, uint64_t length, struct call_source *source)
{
    call_count_sent(call, 1, (size_t)length);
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
    if (encoded.len > LONG_ANSWER_BYTES) { /* printed a slice a turn */
        struct gateway_call *gateway = container_of(call, struct gateway_call, call);
        gateway->source = (struct call_source){.read = read_whole, .end = end_whole};
        gateway->source_rest = copied ? arena_copy(&call->arena, encoded) : encoded;
        reply_stream(call, encoded.len, &gateway->source);
        return;
    }
    const ProtobufCMessage *message = pb_unpack(call->route->response, encoded, &call->message_arena, NULL);
    call_count_sent(call, 1, encoded.len);
    CHECK(message != NULL, "failed to decode the response of %s", call->route->path);
    respond(end(call), message);
}

static void source_ready(struct call *call)
{
    gateway_stream_ready(container_of(call, struct gateway_call, call)->stream);
}

/* The status of a call that ends with one. */
static void respond_status(struct gateway_call *gateway, enum grpc_code code, const char *text)
{
    if (gateway->call.route->kind != CALL_UNARY) {
        gateway_messages_end(gateway->request, gateway->begun, gateway_status(code), code, text);
    } else {
        respond_error(gateway->request, gateway_status(code), code, text);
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

/* --- of many messages --------------------------------------------------------------------------------------------- */

static void begin(struct call *call)
{
    struct gateway_call *gateway = container_of(call, struct gateway_call, call);
    if (!gateway->begun) {
        gateway->begun = true;
        gateway_messages_begin(gateway->request);
    }
}

static void write_message(struct call *call, const struct call_part *parts, size_t count)
{
    begin(call);
    gateway_messages_write(container_of(call, struct gateway_call, call)->request, call->route->response, parts, count);
}

static void send_parts(struct call *call, const struct call_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        call_count_sent(call, i == 0, parts[i].bytes.len);
    }
    write_message(call, parts, count);
}

static void send_framed(struct call *call, const struct call_part *parts, size_t count)
{
    struct frame_reader *frames = &container_of(call, struct gateway_call, call)->frames;
    for (size_t i = 0; i < count; i++) {
        struct bytes in = parts[i].bytes, message;
        bool compressed;
        while (frame_read(frames, &in, &message, &compressed) == FRAME_MESSAGE) {
            write_message(call, &(struct call_part){.bytes = message}, 1);
        }
    }
}

static void hold(struct call *call)
{
    gateway_requests_hold(&container_of(call, struct gateway_call, call)->requests, true);
}

static void resume(struct call *call)
{
    gateway_requests_hold(&container_of(call, struct gateway_call, call)->requests, false);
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

/* Only Authorization and Grpc-Metadata-* pass (grpc.md), and of those what gRPC allows as a value. By
 * grpcgateway-accept services know where a call comes from. */
static struct bytes metadata(const struct call *call, struct bytes name)
{
    const struct gateway_call *gateway = container_of(call, const struct gateway_call, call);
    if (bytes_equal(name, bytes_str("authorization"))) {
        struct bytes token = gateway_socket_token(gateway->request);
        return token.data != NULL ? token : http1_header(gateway->request, "authorization");
    }
    if (bytes_equal(name, bytes_str("grpcgateway-accept"))) {
        return bytes_str("*/*");
    }
    char header[128];
    snprintf(header, sizeof header, "grpc-metadata-%.*s", (int)name.len, (const char *)name.data);
    struct bytes value = http1_header(gateway->request, header);
    return printable(value) ? value : (struct bytes){0};
}

static const struct call_ops gateway_ops = {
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
    .headers = begin,
    .writable = is_writable,
};

/* The call ends without its service. */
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

/* A websocket has said something. */
static void said(struct http1_request *request, struct bytes data)
{
    struct gateway_call *gateway = request->state;
    if (!gateway_requests_feed(&gateway->requests, data)) {
        cancel(gateway, ERR_CONTEXT_CANCELED);
        gateway_messages_end(request, true, 0, GRPC_OK, "");
        done(gateway);
    }
}

static void respond_failure(struct http1_request *request, int error)
{
    respond_error(request, gateway_status(error_code(error)), error_code(error), error_text(error));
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
                                     const struct call_route *route, void *service, uint64_t timeout_ms)
{
    struct gateway_call *owner = mem_zalloc(sizeof *owner);
    owner->request = request;
    owner->gateway = gateway;
    owner->deadline.fire = too_late;
    owner->call = (struct call){
        .ops = &gateway_ops,
        .route = route,
        .service = service,
        .peer = request->peer,
        .common_name = request->common_name,
        .deadline_ms = timeout_ms == UINT64_MAX ? CALL_NO_DEADLINE : loop_now_ms(request->loop) + timeout_ms,
        .lane = route->lane,
    };
    list_init(&owner->call.node);
    owner->call.stage_ns[CALL_RECEIVED] = request->loop->now_ns;
    call_count_started(&owner->call, server_counts(gateway->server, route));
    request->state = owner;
    request->on_abort = aborted;
    request->on_writable = writable;
    return owner;
}

/* False: the call has ended with this error, or that of who looks at every call. */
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

static void start(struct gateway_body *body, const struct call_route *route, void *service)
{
    struct gateway_call *owner = new_call(body->gateway, body->request, route, service, body->timeout_ms);
    struct call *call = &owner->call;
    call->request_bytes = body->encoded.len;
    call_count_received(call, call->request_bytes);
    call->arena = body->arena;
    body->arena = (struct arena){0};
    if (body->encoded.len > LONG_BODY_BYTES) {
        owner->encoded = body->encoded;
        body->encoded = (struct buffer){0};
        call->encoded = buffer_bytes(&owner->encoded);
    }
    if (may_begin(owner, body->message == NULL ? ERR_INVALID : body->error)) {
        call->request = body->message;
        route->unary(service, call, body->message);
    }
}

/* Watches and keepalives: the answer goes on for as long as the caller listens. */
static void start_stream(struct gateway *gateway, struct http1_request *request, const struct call_route *route,
                         void *service, uint64_t timeout_ms)
{
    struct gateway_call *owner = new_call(gateway, request, route, service, timeout_ms);
    owner->frames.limit = UINT32_MAX;
    if (!may_begin(owner, 0)) {
        return;
    }
    route->open(service, &owner->call);
    if (http1_upgraded(request)) {
        request->on_body = said;
        gateway_requests_listen(&owner->requests, &owner->call, request);
    } else {
        gateway_requests_begin(&owner->requests, &owner->call, request->loop, request->body);
    }
}

static void start_socket(struct gateway *gateway, struct http1_request *request, const struct gateway_route *found)
{
    void *service;
    const struct call_route *route = server_find(gateway->server, bytes_str(found->method), &service);
    if (route == NULL || route->kind != CALL_STREAM) {
        respond_error(request, 501, GRPC_UNIMPLEMENTED,
                      "this method takes a single request: use a POST, not a websocket");
    } else if (gateway_socket_accept(request)) {
        start_stream(gateway, request, route, service, UINT64_MAX);
    }
}

static void refuse_length(struct gateway *gateway, struct http1_request *request, size_t length)
{
    respond_error(request, 429, GRPC_RESOURCE_EXHAUSTED,
                  arena_printf(&request->arena, "grpc: received message larger than max (%zu vs. %zu)", length,
                               gateway->max_receive_bytes));
}

/* On any thread. */
static void read_body(struct gateway_body *body, struct bytes json)
{
    const struct gateway *gateway = body->gateway;
    if (json_parse_message(body->found->request, json, &body->encoded, &body->arena, &body->reason) != 0 ||
        body->encoded.len > gateway->max_receive_bytes) {
        return;
    }
    body->message = pb_unpack(body->found->request, buffer_bytes(&body->encoded), &body->arena, NULL);
    if (body->message != NULL && gateway->check != NULL) {
        body->error = gateway->check(gateway->owner, body->message);
    }
}

static void body_is_read(struct gateway_body *body)
{
    struct gateway *gateway = body->gateway;
    struct http1_request *request = body->request;
    const struct gateway_route *found = body->found;
    void *service = NULL;
    const struct call_route *route = server_find(gateway->server, bytes_str(found->method), &service);
    if (body->reason != NULL) {
        respond_error(request, 400, GRPC_INVALID_ARGUMENT, body->reason);
    } else if (route == NULL) {
        respond_error(request, 501, GRPC_UNIMPLEMENTED,
                      arena_printf(&request->arena, "%s is not supported by kedge yet", found->method + 1));
    } else if (body->timeout_ms == 0) {
        respond_failure(request, ERR_CONTEXT_DEADLINE_EXCEEDED);
    } else if (body->encoded.len > gateway->max_receive_bytes) {
        refuse_length(gateway, request, body->encoded.len);
    } else {
        start(body, route, service);
    }
}

/* --- long ones ---------------------------------------------------------------------------------------------------- */

static void read_elsewhere(struct loop_work *work)
{
    struct gateway_body *body = container_of(work, struct gateway_body, work);
    read_body(body, buffer_bytes(&body->copy));
    buffer_free(&body->copy);
}

static void read_there(struct loop_work *work)
{
    struct gateway_body *body = container_of(work, struct gateway_body, work);
    --*server_work_count(body->gateway->server);
    if (body->request != NULL) {
        body->request->on_abort = NULL;
        body_is_read(body);
    }
    arena_free(&body->arena);
    buffer_free(&body->encoded);
    free(body);
}

static void body_aborted(struct http1_request *request)
{
    ((struct gateway_body *)request->state)->request = NULL;
}

static void read_long_body(const struct gateway_body *short_one)
{
    struct gateway_body *body = mem_alloc(sizeof *body);
    *body = *short_one;
    buffer_append(&body->copy, body->request->body.data, body->request->body.len);
    body->request->state = body;
    body->request->on_abort = body_aborted;
    body->work.run = read_elsewhere;
    body->work.done = read_there;
    ++*server_work_count(body->gateway->server);
    loop_work_start(body->request->loop, &body->work);
}

static void call_route(struct gateway *gateway, struct http1_request *request, const struct gateway_route *found)
{
    void *service;
    const struct call_route *route = server_find(gateway->server, bytes_str(found->method), &service);
    struct gateway_body body = {.gateway = gateway, .request = request, .found = found};
    if (!gateway_timeout(request, &body.timeout_ms)) {
        struct bytes timeout = http1_header(request, "grpc-timeout");
        respond_error(
            request, 400, GRPC_INVALID_ARGUMENT,
            arena_printf(&request->arena, "invalid grpc-timeout: %.*s", (int)timeout.len, (const char *)timeout.data));
    } else if (route != NULL && route->kind == CALL_STREAM && body.timeout_ms > 0) {
        start_stream(gateway, request, route, service, body.timeout_ms);
    } else if (request->body.len > LONG_BODY_BYTES) {
        read_long_body(&body);
    } else {
        read_body(&body, request->body);
        body_is_read(&body);
    }
    arena_free(&body.arena);
    buffer_free(&body.encoded);
}

bool gateway_handle(void *owner, struct http1_request *request)
{
    struct gateway *gateway = owner;
    struct bytes path = request->path;
    if (bytes_has_prefix(path, bytes_str("/v3beta/"))) {
        const char *text = arena_printf(&request->arena, "/v3/%.*s", (int)(path.len - 8), (const char *)path.data + 8);
        path = bytes_str(text);
    } else if (bytes_equal(path, bytes_str("/v3"))) {
        clean_path_send(request, "/v3/");
        return true;
    } else if (!bytes_has_prefix(path, bytes_str("/v3/"))) {
        return false;
    }
    if (request->common_name.len > 0 && gateway->by_certificate != NULL && gateway->by_certificate(gateway->owner)) {
        http1_error(request, 400,
                    "CommonName of client sending a request against gateway will be ignored and not used as expected");
        return true;
    }
    const struct gateway_route *found = gateway_find(path);
    if (found == NULL) {
        respond_error(request, 404, GRPC_NOT_FOUND, "Not Found");
    } else if (gateway_socket_requested(request)) {
        start_socket(gateway, request, found);
    } else if (!http1_method_is(request, "POST")) {
        respond_error(request, 501, GRPC_UNIMPLEMENTED, "Method Not Allowed");
    } else {
        call_route(gateway, request, found);
    }
    return true;
}
