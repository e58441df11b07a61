/* The WebSocket handshake and transport of the JSON gateway. */
#include "grpc/gateway/gateway_socket.h"

#include "base/net/http/http1_parse.h"
#include <strings.h>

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

static struct bytes without_port(struct bytes authority)
{
    size_t len = authority.len;
    while (len > 0 && authority.data[len - 1] >= '0' && authority.data[len - 1] <= '9') {
        len--;
    }
    return len > 0 && authority.data[len - 1] == ':' ? bytes_of(authority.data, len - 1) : authority;
}

/* Ports do not matter, because a cookie goes to every port of its host anyway. Only browsers send an Origin. */
static bool from_own_host(const struct http1_request *request)
{
    struct bytes origin = http1_header(request, "origin");
    if (origin.data == NULL) {
        return true;
    }
    struct bytes scheme =
        bytes_str(request->secure || bytes_has_prefix(origin, bytes_str("https:")) ? "https://" : "http://");
    if (!bytes_has_prefix(origin, scheme)) {
        return false;
    }
    struct bytes page = without_port(bytes_skip(origin, scheme.len)), host = without_port(request->host);
    return page.len > 0 && page.len == host.len &&
           strncasecmp((const char *)page.data, (const char *)host.data, host.len) == 0;
}

/* Removes the next "name=value" from a Cookie header and returns it. */
static struct bytes next_cookie(struct bytes *rest)
{
    while (rest->len > 0 && rest->data[0] == ' ') {
        *rest = bytes_skip(*rest, 1);
    }
    const uint8_t *end = rest->len == 0 ? NULL : memchr(rest->data, ';', rest->len);
    struct bytes cookie = bytes_of(rest->data, end == NULL ? rest->len : (size_t)(end - rest->data));
    *rest = bytes_skip(*rest, cookie.len + (end != NULL));
    return cookie;
}

struct bytes gateway_socket_cookie(const struct http1_request *request)
{
    const struct bytes name = bytes_str("token=");
    if (!gateway_socket_requested(request) || !from_own_host(request)) {
        return (struct bytes){0};
    }
    for (struct bytes rest = http1_header(request, "cookie"); rest.len > 0;) {
        struct bytes cookie = next_cookie(&rest);
        if (bytes_has_prefix(cookie, name)) {
            struct bytes value = bytes_skip(cookie, name.len);
            bool quoted = value.len >= 2 && value.data[0] == '"' && value.data[value.len - 1] == '"';
            return quoted ? bytes_of(value.data + 1, value.len - 2) : value;
        }
    }
    return (struct bytes){0};
}

bool gateway_socket_accept(struct http1_request *request)
{
    char accepted[WEBSOCKET_ACCEPT_BYTES];
    struct bytes key = http1_header(request, "sec-websocket-key");
    if (!http1_can_upgrade(request)) {
        http1_error(request, 400, "a websocket handshake requires HTTP/1.1");
        return false;
    }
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
