/* Formats the messages of a server-streaming method as JSON lines. */
#include "grpc/gateway/gateway_messages.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include "grpc/frame.h"
#include "grpc/gateway/gateway_socket.h"
#include "grpc/gateway/json.h"

/* `line` ends with a newline, which is dropped on a WebSocket. */
static void put_line(struct http1_request *request, const struct buffer *line)
{
    if (http1_upgraded(request)) {
        gateway_socket_write(request, WEBSOCKET_TEXT, bytes_of(line->data, line->len - 1));
    } else {
        http1_stream_write(request, buffer_bytes(line));
    }
}

void gateway_messages_begin(struct http1_request *request)
{
    if (http1_upgraded(request)) {
        return;
    }
    http1_set(request, "Grpc-Metadata-Content-Type", "application/grpc");
    http1_set(request, "X-Accel-Buffering", "no"); /* nginx would hold the messages back until its buffer is full */
    http1_stream_begin(request, 200, "application/json");
}

void gateway_messages_write(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                            const struct call_part *parts, size_t count)
{
    struct buffer encoded = {0}, line = {0};
    struct arena arena = {0};
    for (size_t i = 0; i < count; i++) {
        buffer_append(&encoded, parts[i].bytes.data, parts[i].bytes.len);
    }
    const ProtobufCMessage *message = pb_unpack(type, buffer_bytes(&encoded), &arena, NULL);
    CHECK(message != NULL, "failed to decode a response of type %s", type->name);
    buffer_printf(&line, "{\"result\":");
    json_print_message(message, &line);
    buffer_append(&line, "}\n", 2);
    put_line(request, &line);
    buffer_free(&line);
    buffer_free(&encoded);
    arena_free(&arena);
}

static void write_part(struct http1_request *request, struct json_transcoder *rest, struct bytes part, bool first)
{
    struct buffer text = {0};
    if (first) {
        buffer_printf(&text, "{\"result\":");
    }
    bool valid = json_transcode_feed(rest, part, &text), last = rest->left == 0;
    CHECK(valid, "failed to decode a streamed response");
    if (last) {
        buffer_append(&text, "}\n", http1_upgraded(request) ? 1 : 2);
        json_transcode_free(rest);
    }
    if (http1_upgraded(request)) {
        struct buffer frame = {0};
        websocket_write_fragment(&frame, buffer_bytes(&text), first, last);
        http1_stream_write(request, buffer_bytes(&frame));
        buffer_free(&frame);
    } else if (text.len > 0) {
        http1_stream_write(request, buffer_bytes(&text));
    }
    buffer_free(&text);
}

void gateway_messages_write_framed(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                                   struct json_transcoder *rest, struct bytes in)
{
    while (in.len > 0) {
        bool first = rest->left == 0;
        if (first) {
            CHECK(in.len >= FRAME_HEAD);
            json_transcode_start(rest, type, get_be32(in.data + 1));
            in = bytes_skip(in, FRAME_HEAD);
        }
        size_t len = in.len < rest->left ? in.len : (size_t)rest->left;
        write_part(request, rest, bytes_of(in.data, len), first);
        in = bytes_skip(in, len);
    }
}

void gateway_messages_end(struct http1_request *request, bool begun, int status, enum grpc_code code, const char *text)
{
    struct buffer line = {0};
    if (code != GRPC_OK) {
        buffer_printf(&line, "{\"error\":{\"code\":%d,\"message\":", (int)code);
        json_print_string(bytes_str(text), &line);
        buffer_append(&line, "}}\n", 3);
    }
    if (http1_upgraded(request)) {
        static const uint8_t normal[] = {1000 >> 8, 1000 & 0xff}; /* RFC 6455, section 7.4.1 */
        if (line.len > 0) {
            put_line(request, &line);
        }
        gateway_socket_write(request, WEBSOCKET_CLOSE, bytes_of(normal, sizeof normal));
        http1_stream_end(request);
    } else if (!begun && code != GRPC_OK) {
        http1_respond(request, status, "application/json", buffer_bytes(&line));
    } else {
        if (!begun) {
            gateway_messages_begin(request);
        }
        http1_stream_write(request, buffer_bytes(&line));
        http1_stream_end(request);
    }
    buffer_free(&line);
}
