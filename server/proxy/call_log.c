/* Logs the gRPC proxy's requests and responses. */
#include "server/proxy/call_log.h"
#include "base/log.h"
#include "base/pb/pb.h"
#include "grpc/gateway/json.h"

static bool enabled;

void call_log_enable(void)
{
    enabled = true;
}

/* Logs one message. The service and method come from the call's path, such as "/etcdserverpb.KV/Range". */
static void write_line(const struct call *call, const char *line, const char *field, const ProtobufCMessage *message)
{
    const char *path = call->route->path, *slash = strrchr(path, '/');
    struct buffer content = {0};
    struct arena arena = {0};
    if (strncmp(path, "/etcdserverpb.Auth/", 19) == 0) {
        buffer_printf(&content, "{}");
    } else {
        json_print_message(message, &content);
    }
    log_info(line, log_bytes(field, buffer_bytes(&content)),
             log_str("grpc.service", arena_printf(&arena, "%.*s", (int)(slash - path) - 1, path + 1)),
             log_str("grpc.method", slash + 1), log_str("peer.address", call->peer));
    arena_free(&arena);
    buffer_free(&content);
}

void call_log_request(const struct call *call, const ProtobufCMessage *message)
{
    if (enabled) {
        write_line(call, "received payload logged as grpc.request.content field", "grpc.request.content", message);
    }
}

void call_log_response(const struct call *call, const struct call_part *parts, size_t count)
{
    if (!enabled) {
        return;
    }
    struct buffer encoded = {0};
    struct arena arena = {0};
    for (size_t i = 0; i < count; i++) {
        buffer_append(&encoded, parts[i].bytes.data, parts[i].bytes.len);
    }
    const ProtobufCMessage *message = pb_unpack(call->route->response, buffer_bytes(&encoded), &arena, NULL);
    if (message != NULL) {
        write_line(call, "returned response payload logged as grpc.response.content field", "grpc.response.content",
                   message);
    }
    arena_free(&arena);
    buffer_free(&encoded);
}
