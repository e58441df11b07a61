/* The WebSocket handshake and transport of the JSON gateway. */
#include "grpc/gateway/gateway_socket.h"

#include "base/net/http/http1_parse.h"

bool gateway_socket_requested(const struct http1_request *request)
{
    return http1_method_is(request, "GET") && http1_same_text(http1_header(request, "upgrade"), "websocket");
}

struct bytes gateway_socket_token(const struct http1_request *request)
{
    static const char bearer[] = "Bearer,";
    struct bytes protocols = http1_header(request, "sec-websocket-protocol");
    if (protocols.len < sizeof bearer - 1 || memcmp(protocols.data, bearer, sizeof bearer - 1) != 0) {
        return (struct bytes){0};
    }
    struct bytes token = bytes_skip(protocols, sizeof bearer - 1);
    while (token.len > 0 && token.data[0] == ' ') {
        token = bytes_skip(token, 1);
    }
    return token;
}

bool gateway_socket_accept(struct http1_request *request)
{
    char accepted[WEBSOCKET_ACCEPT_BYTES];
    struct bytes key = http1_header(request, "sec-websocket-key");
    if (key.len != 24 || !http1_same_text(http1_header(request, "sec-websocket-version"), "13")) {
        http1_error(request, 400, "a websocket handshake requires version 13 and a base64 key of 16 bytes");
        return false;
    }
    websocket_accept(key, accepted);
    http1_set(request, "Sec-WebSocket-Accept", accepted);
    if (gateway_socket_token(request).data != NULL) {
        http1_set(request, "Sec-WebSocket-Protocol", "Bearer");
    }
    http1_upgrade(request, "websocket");
    return true;
}

void gateway_socket_write(struct http1_request *request, enum websocket_frame frame, struct bytes content)
{
    struct buffer out = {0};
    websocket_write(&out, frame, content);
    http1_stream_write(request, buffer_bytes(&out));
    buffer_free(&out);
}
