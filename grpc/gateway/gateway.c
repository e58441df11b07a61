/* The JSON gateway: finds the method of an HTTP request, decodes its body, and starts the call. */
#include "grpc/gateway/gateway.h"

#include "grpc/gateway/clean_path.h"
#include "grpc/gateway/gateway_call.h"
#include "grpc/gateway/gateway_json.h"
#include "grpc/gateway/gateway_routes.h"
#include "grpc/gateway/gateway_socket.h"
#include "grpc/gateway/gateway_timeout.h"

/* A request whose body is being decoded. It is allocated in the request's arena. */
struct gateway_body {
    struct gateway *gateway;
    struct http1_request *request;
    const struct gateway_route *found;
    struct gateway_target target;
};

static void refuse(struct http1_request *request, enum grpc_code code, const char *text)
{
    gateway_respond_error(request, gateway_status(code), code, text);
}

static void body_decoded(struct long_request *decoded)
{
    struct gateway_body *body = decoded->owner;
    struct http1_request *request = body->request;
    request->on_abort = NULL;
    bool valid = decoded->code != GRPC_INVALID_ARGUMENT; /* invalid JSON is reported before anything else */
    if (valid && body->target.route == NULL) {
        refuse(request, GRPC_UNIMPLEMENTED,
               arena_printf(&request->arena, "%s is not supported by kedge yet", body->found->method + 1));
    } else if (valid && body->target.timeout_ms == 0) {
        refuse(request, error_code(ERR_CONTEXT_DEADLINE_EXCEEDED), error_text(ERR_CONTEXT_DEADLINE_EXCEEDED));
    } else if (decoded->code != GRPC_OK) {
        refuse(request, decoded->code, decoded->reason);
    } else {
        gateway_call_start(body->gateway, request, &body->target, decoded);
        return;
    }
    long_request_end(decoded);
}

static void body_revoked(struct long_request *decoded)
{
    struct http1_request *request = ((struct gateway_body *)decoded->owner)->request;
    long_request_end(decoded);
    refuse(request, GRPC_RESOURCE_EXHAUSTED, REQUEST_MEMORY_TEXT);
}

static void body_aborted(struct http1_request *request)
{
    long_request_end(request->state);
}

static void decode_body(struct gateway_body *body)
{
    const struct gateway *gateway = body->gateway;
    struct http1_request *request = body->request;
    struct long_request *decoded = server_long_request(gateway->server);
    decoded->type = body->found->request;
    decoded->check = gateway->check;
    decoded->check_owner = gateway->owner;
    decoded->max_bytes = gateway->max_receive_bytes;
    decoded->done = body_decoded;
    decoded->revoked = body_revoked;
    decoded->owner = body;
    if (!gateway_json_is_small(request->body)) {
        decoded->input = http1_body_take(request);
        decoded->convert = gateway_json_convert;
    } else {
        gateway_json_read(decoded, request->body);
    }
    request->state = decoded;
    request->on_abort = body_aborted;
    if (long_request_begin(decoded)) {
        body_decoded(decoded);
    }
}

static void start_post(struct gateway *gateway, struct http1_request *request, const struct gateway_route *found)
{
    struct gateway_target target = {0};
    target.route = server_find(gateway->server, bytes_str(found->method), &target.service);
    if (!gateway_timeout(request, &target.timeout_ms)) {
        struct bytes timeout = http1_header(request, "grpc-timeout");
        refuse(
            request, GRPC_INVALID_ARGUMENT,
            arena_printf(&request->arena, "invalid grpc-timeout: %.*s", (int)timeout.len, (const char *)timeout.data));
    } else if (target.route != NULL && target.route->kind == CALL_STREAM && target.timeout_ms > 0) {
        gateway_call_start_stream(gateway, request, &target);
    } else {
        struct gateway_body *body = arena_alloc(&request->arena, sizeof *body);
        *body = (struct gateway_body){.gateway = gateway, .request = request, .found = found, .target = target};
        decode_body(body);
    }
}

static void start_socket(struct gateway *gateway, struct http1_request *request, const struct gateway_route *found)
{
    struct gateway_target target = {.timeout_ms = UINT64_MAX};
    target.route = server_find(gateway->server, bytes_str(found->method), &target.service);
    if (target.route == NULL || target.route->kind != CALL_STREAM) {
        refuse(request, GRPC_UNIMPLEMENTED, "this method takes a single request: use a POST, not a websocket");
    } else if (gateway_socket_accept(request)) {
        gateway_call_start_stream(gateway, request, &target);
    }
}

/* The gateway never takes the user from a certificate, because a browser presents its certificate for any site's
 * requests. A client with only a certificate gets an error. A password or token takes precedence, as over gRPC. */
static bool relies_on_certificate(const struct gateway *gateway, const struct http1_request *request, struct bytes path)
{
    return request->common_name.len > 0 && gateway->by_certificate != NULL && gateway->by_certificate(gateway->owner) &&
           !bytes_equal(path, bytes_str("/v3/auth/authenticate")) && gateway_call_token(request).data == NULL;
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
    if (relies_on_certificate(gateway, request, path)) {
        http1_error(request, 400,
                    "CommonName of client sending a request against gateway will be ignored and not used as expected");
        return true;
    }
    const struct gateway_route *found = gateway_find(path);
    if (found == NULL) {
        gateway_respond_error(request, 404, GRPC_NOT_FOUND, "Not Found");
    } else if (gateway_socket_requested(request)) {
        start_socket(gateway, request, found);
    } else if (!http1_method_is(request, "POST")) {
        gateway_respond_error(request, 501, GRPC_UNIMPLEMENTED, "Method Not Allowed");
    } else {
        start_post(gateway, request, found);
    }
    return true;
}
