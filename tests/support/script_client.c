/* A script's connections and requests. nghttp2 encodes HTTP/2; it sends any header that it is given. */
#include "tests/support/script_client.h"

#include "base/check.h"
#include "base/net/http/websocket.h"
#include "base/pb/pb.h"
#include "grpc/gateway/json.h"
#include "grpc/gzip.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define NUMBERED 8
#define LINKS 48
#define HEADERS 40

struct link {
    bool open, stalled, starved, shutting_down, confused;
    int fd;
    nghttp2_session *http2; /* NULL: HTTP/1 or bare bytes */
    struct buffer in, out;
    size_t sent; /* of out */
};

struct request {
    struct request *earlier;
    const struct call_route *route; /* NULL: a plain HTTP request */
    struct link *link;              /* NULL once that is closed */
    enum { OVER_HTTP2, OVER_CHUNKS, OVER_WEBSOCKET } over;
    int32_t stream;
    bool is_grpc, gzip, ended;
    bool decodes; /* its responses must be those of its route */
    struct buffer in, out;
    size_t sent, withheld, unconsumed; /* of out, at the end of out, and of the stream's window */
};

static struct {
    struct script *script;
    const struct script_observer *observer;
    struct link links[LINKS];
    size_t unnumbered;
    struct request *last;
} the;

static void show(const char *what, struct bytes text)
{
    if (member_fixture_verbose()) {
        fprintf(stderr, "    %s %.*s\n", what, text.len < 600 ? (int)text.len : 600, (const char *)text.data);
    }
}

static bool has(struct bytes line, const char *option)
{
    return script_option(the.script, line, option).data != NULL;
}

void script_client_response(const struct call_route *route, struct bytes encoded)
{
    struct arena arena = {0};
    struct pb_fault fault;
    const ProtobufCMessage *message = pb_unpack(route->response, encoded, &arena, &fault);
    CHECK(message != NULL, "%s sent an invalid response: %s", route->path, fault.reason);
    if (member_fixture_verbose()) {
        struct buffer json = {0};
        json_print_message(message, &json);
        show(route->path, buffer_bytes(&json));
        buffer_free(&json);
    }
    the.observer->response(message);
    arena_free(&arena);
}

/* --- HTTP/2 ------------------------------------------------------------------------------------------------------- */

static void take_responses(struct request *request)
{
    struct bytes in = buffer_bytes(&request->in);
    while (in.len >= 5 && in.len - 5 >= get_be32(in.data + 1)) {
        const struct bytes message = bytes_of(in.data + 5, get_be32(in.data + 1));
        struct buffer plain = {0};
        CHECK(in.data[0] == 0 || gzip_unpack(message, INT32_MAX, &plain, NULL, NULL) == 0);
        script_client_response(request->route, in.data[0] == 0 ? message : buffer_bytes(&plain));
        buffer_free(&plain);
        in = bytes_skip(in, 5 + message.len);
    }
    if (in.len < request->in.len) {
        buffer_consume(&request->in, request->in.len - in.len);
    }
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data, size_t len, void *arg)
{
    (void)flags;
    const struct link *link = arg;
    struct request *request = nghttp2_session_get_stream_user_data(session, stream);
    if (link->starved) {
        request->unconsumed += len;
    } else {
        nghttp2_session_consume(session, stream, len);
    }
    if (request->decodes && !link->confused) {
        buffer_append(&request->in, data, len);
        take_responses(request);
    } else {
        show("body", bytes_of(data, len));
    }
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len,
                     const uint8_t *value, size_t value_len, uint8_t flags, void *arg)
{
    (void)flags, (void)arg, (void)session, (void)frame, (void)name_len;
    show((const char *)name, bytes_of(value, value_len));
    return 0;
}

static ssize_t read_body(nghttp2_session *session, int32_t stream, uint8_t *out, size_t cap, uint32_t *flags,
                         nghttp2_data_source *source, void *arg)
{
    (void)session, (void)stream, (void)arg;
    struct request *request = source->ptr;
    const size_t left = request->out.len - request->withheld - request->sent, len = left < cap ? left : cap;
    if (len > 0) {
        memcpy(out, request->out.data + request->sent, len);
    }
    request->sent += len;
    *flags = len == left && request->ended ? NGHTTP2_DATA_FLAG_EOF : 0;
    return len == 0 && !request->ended ? NGHTTP2_ERR_DEFERRED : (ssize_t)len;
}

static void start_http2(struct link *link, struct bytes line)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_max_send_header_block_length(options, 1 << 22);
    CHECK(nghttp2_session_client_new2(&link->http2, callbacks, link, options) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    const uint64_t window = script_number(the.script, line, ".window", 1 << 20) & INT32_MAX;
    /* A tiny window would take a step for every few bytes of a large response. */
    const nghttp2_settings_entry setting = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                            window > 0 && window < 200 ? 200 : (uint32_t)window};
    CHECK(nghttp2_submit_settings(link->http2, 0, &setting, 1) == 0);
}

/* --- connections -------------------------------------------------------------------------------------------------- */

static void close_link(struct link *link)
{
    if (!link->open) {
        return;
    }
    for (struct request *request = the.last; request != NULL; request = request->earlier) {
        request->link = request->link == link ? NULL : request->link;
    }
    the.observer->received(buffer_bytes(&link->in));
    nghttp2_session_del(link->http2);
    close(link->fd);
    buffer_free(&link->in);
    buffer_free(&link->out);
    *link = (struct link){0};
}

static struct link *numbered_link(struct bytes line)
{
    return &the.links[script_number(the.script, line, ".on", 0) % NUMBERED];
}

/* An open connection that speaks the other protocol is replaced. NULL if nothing listens. */
static struct link *open_link(struct bytes line, bool http2)
{
    struct link *link =
        http2 || has(line, ".on") ? numbered_link(line) : &the.links[NUMBERED + the.unnumbered++ % (LINKS - NUMBERED)];
    if (link->open && link < the.links + NUMBERED && (link->http2 != NULL) == http2) {
        return link;
    }
    close_link(link);
    const struct bytes name = script_option(the.script, line, ".port"), tls = script_option(the.script, line, ".tls");
    const enum member_port port = script_is(name, "peer")      ? MEMBER_PEER_PORT
                                  : script_is(name, "metrics") ? MEMBER_METRICS_PORT
                                                               : MEMBER_CLIENT_PORT;
    link->fd = member_system_connect(member_fixture_port(script_number(the.script, line, ".to", 1) % 4, port), tls);
    if (link->fd < 0) {
        return NULL;
    }
    link->open = true;
    the.observer->connected(port, tls);
    if (http2) {
        start_http2(link, line);
    }
    return link;
}

static void encode_frames(struct link *link)
{
    const uint8_t *data;
    for (ssize_t len; link->http2 != NULL && (len = nghttp2_session_mem_send(link->http2, &data)) > 0;) {
        buffer_append(&link->out, data, (size_t)len);
    }
}

static bool write_link(struct link *link)
{
    encode_frames(link);
    ssize_t len = 0;
    if (link->sent < link->out.len) {
        len = send(link->fd, link->out.data + link->sent, link->out.len - link->sent, MSG_NOSIGNAL);
        link->sent += len > 0 ? (size_t)len : 0;
    }
    if (link->shutting_down && link->sent == link->out.len) {
        link->shutting_down = false;
        return shutdown(link->fd, SHUT_WR) == 0;
    }
    return len > 0;
}

static bool read_link(struct link *link)
{
    static uint8_t data[1 << 16];
    const ssize_t len = link->stalled ? -1 : recv(link->fd, data, sizeof data, 0);
    if (len < 0 && (link->stalled || errno == EAGAIN)) {
        return false;
    }
    buffer_append(&link->in, data, len > 0 ? (size_t)len : 0);
    if (len <= 0 || (link->http2 != NULL && nghttp2_session_mem_recv(link->http2, data, (size_t)len) < 0)) {
        show("closed", bytes_str(""));
        close_link(link);
    } else if (link->http2 == NULL) {
        show("received", bytes_of(data, (size_t)len));
    }
    return true;
}

bool script_client_step(void)
{
    bool any = false;
    for (struct link *link = the.links; link < the.links + LINKS; link++) {
        any |= link->open && read_link(link);
        any |= link->open && write_link(link);
    }
    return any;
}

void script_client_connection(struct bytes what, struct bytes line)
{
    struct link *link = numbered_link(line);
    if (!link->open) {
        return;
    }
    link->shutting_down |= script_is(what, "shutdown");
    link->stalled = script_is(what, "stall") || (link->stalled && !script_is(what, "read"));
    link->starved = script_is(what, "starve") || (link->starved && !script_is(what, "read"));
    for (struct request *request = the.last; request != NULL && !link->starved; request = request->earlier) {
        if (request->link == link && request->unconsumed > 0) {
            nghttp2_session_consume(link->http2, request->stream, request->unconsumed);
            request->unconsumed = 0;
        }
    }
    if (script_is(what, "close")) {
        write_link(link);
        close_link(link);
    }
}

/* Bytes that nghttp2 does not know of may start a stream that it later takes for its own, so nothing is decoded. */
static void send_bare(struct link *link, struct bytes data)
{
    link->confused = true;
    encode_frames(link);
    buffer_append(&link->out, data.data, data.len);
}

void script_client_raw(struct bytes line)
{
    struct link *link = numbered_link(line);
    link = link->open ? link : open_link(line, false);
    if (link != NULL) {
        send_bare(link, script_option(the.script, line, ".body"));
    }
}

void script_client_frame(struct bytes line)
{
    struct link *link = open_link(line, true);
    if (link == NULL) {
        return;
    }
    const struct bytes body = script_option(the.script, line, ".body");
    uint8_t head[9];
    put_be32(head, (uint32_t)body.len << 8 | (uint8_t)script_number(the.script, line, ".type", NGHTTP2_PING));
    head[4] = (uint8_t)script_number(the.script, line, ".flags", 0);
    put_be32(head + 5, (uint32_t)script_number(the.script, line, ".stream", 0));
    send_bare(link, bytes_of(head, sizeof head));
    send_bare(link, body);
}

/* --- headers ------------------------------------------------------------------------------------------------------ */

struct headers {
    nghttp2_nv items[HEADERS];
    size_t count;
};

static void add_header(struct headers *headers, struct bytes name, struct bytes value)
{
    if (headers->count < HEADERS) {
        headers->items[headers->count++] =
            (nghttp2_nv){(uint8_t *)(uintptr_t)name.data, (uint8_t *)(uintptr_t)value.data, name.len, value.len, 0};
    }
}

/* `usual` has names and values by turns, and ends with NULL. The line's first header of such a name replaces it. */
static struct headers headers_of(const char *const *usual, struct bytes line)
{
    struct headers headers = {0};
    for (; *usual != NULL; usual += 2) {
        add_header(&headers, bytes_str(usual[0]), bytes_str(usual[1]));
    }
    uint64_t replaceable = (UINT64_C(1) << headers.count) - 1;
    for (struct bytes word, value; (word = script_word(&line)).len > 0;) {
        if (word.data[0] != '@') {
            continue;
        }
        const struct bytes name = script_value(the.script, script_name(bytes_skip(word, 1), &value));
        value = script_value(the.script, value);
        size_t i = 0;
        while (i < headers.count && !((replaceable >> i & 1) != 0 && script_is(name, (char *)headers.items[i].name))) {
            i++;
        }
        const size_t count = headers.count;
        headers.count = i;
        add_header(&headers, name, value);
        headers.count = i < count ? count : headers.count;
        replaceable &= ~(UINT64_C(1) << i);
    }
    return headers;
}

static void send_http1_head(struct link *link, struct bytes method, struct bytes path, const char *const *usual,
                            struct bytes line)
{
    const struct headers headers = headers_of(usual, line);
    struct buffer *out = &link->out;
    buffer_printf(out, "%s %s HTTP/1.%d\r\n", (const char *)method.data, (const char *)path.data, !has(line, ".old"));
    for (size_t i = 0; i < headers.count; i++) {
        buffer_append(out, headers.items[i].name, headers.items[i].namelen);
        buffer_append(out, ": ", 2);
        buffer_append(out, headers.items[i].value, headers.items[i].valuelen);
        buffer_append(out, "\r\n", 2);
    }
    buffer_append(out, "\r\n", 2);
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

static struct bytes json_of(const struct call_route *route, struct bytes line)
{
    const struct bytes body = script_option(the.script, line, ".body");
    if (body.data != NULL || route == NULL) {
        return body;
    }
    struct arena *arena = &the.script->arena;
    const struct bytes encoded = script_message(the.script, route->request, line);
    const ProtobufCMessage *message = pb_unpack(route->request, encoded, arena, NULL);
    struct buffer json = {0};
    if (message != NULL) {
        json_print_message(message, &json);
    }
    const struct bytes text = message == NULL ? encoded : arena_copy(arena, buffer_bytes(&json));
    buffer_free(&json);
    return text;
}

static void put_grpc(struct request *request, const struct call_route *route, struct bytes line)
{
    const struct bytes message = script_message(the.script, route->request, line);
    const bool gzip = request->gzip || has(line, ".gzip");
    const size_t at = request->out.len;
    buffer_append(&request->out, (uint8_t[5]){gzip}, 5);
    if (gzip) {
        gzip_pack(message, &request->out);
    } else {
        buffer_append(&request->out, message.data, message.len);
    }
    put_be32(request->out.data + at + 1, (uint32_t)(request->out.len - at - 5));
}

/* The mask is zero. */
static void put_websocket(struct buffer *out, uint8_t first, struct bytes content)
{
    uint8_t head[14] = {first, 0x80 | 127};
    put_be64(head + 2, content.len);
    if (content.len < 126) {
        buffer_append(out, (uint8_t[6]){first, (uint8_t)(0x80 | content.len)}, 6);
    } else if (content.len <= UINT16_MAX) {
        buffer_append(out, (uint8_t[8]){first, 0x80 | 126, head[8], head[9]}, 8);
    } else {
        buffer_append(out, head, sizeof head);
    }
    buffer_append(out, content.data, content.len);
}

static void put_chunk(struct buffer *out, struct bytes content)
{
    buffer_printf(out, "%zx\r\n", content.len);
    buffer_append(out, content.data, content.len);
    buffer_append(out, "\r\n", 2);
}

static void send_message(struct request *request, struct bytes line)
{
    const struct call_route *route = request->route;
    const size_t before = request->out.len;
    if (has(line, ".empty")) {
        /* only what was withheld, and the end */
    } else if (request->over == OVER_WEBSOCKET) {
        const uint64_t first = script_number(the.script, line, ".opcode", 0x80 | WEBSOCKET_TEXT);
        put_websocket(&request->out, (uint8_t)first, json_of(route, line));
    } else if (request->over == OVER_CHUNKS) {
        put_chunk(&request->out, json_of(route, line));
    } else if (!request->is_grpc || has(line, ".body")) {
        const struct bytes body = json_of(route, line);
        buffer_append(&request->out, body.data, body.len);
    } else {
        put_grpc(request, route, line);
    }
    const uint64_t cut = script_number(the.script, line, ".cut", 0);
    request->withheld = cut < request->out.len - before ? cut : request->out.len - before;
    request->ended = has(line, ".end") || (!has(line, ".open") && (route == NULL || route->kind != CALL_STREAM));
    if (request->over == OVER_HTTP2) {
        nghttp2_session_resume_data(request->link->http2, request->stream);
        return;
    }
    const struct bytes ready = bytes_of(request->out.data, request->out.len - request->withheld);
    buffer_append(&request->link->out, bytes_skip(ready, request->sent).data, ready.len - request->sent);
    request->sent = ready.len;
    if (request->ended && request->over == OVER_WEBSOCKET) {
        put_websocket(&request->link->out, 0x80 | WEBSOCKET_CLOSE, bytes_str("\x03\xe8"));
    } else if (request->ended) {
        put_chunk(&request->link->out, bytes_str(""));
    }
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static struct request *new_request(struct link *link, const struct call_route *route)
{
    struct request *request = arena_alloc(&the.script->arena, sizeof *request);
    *request = (struct request){.earlier = the.last, .route = route, .link = link};
    return the.last = request;
}

static void start_stream(const struct call_route *route, bool is_grpc, const char *method, const char *path,
                         struct bytes line)
{
    struct link *link = open_link(line, true);
    if (link == NULL) {
        return;
    }
    struct request *request = new_request(link, route);
    request->is_grpc = is_grpc;
    request->gzip = has(line, ".gzip");
    const char *const usual[] = {":method",
                                 method,
                                 ":scheme",
                                 "http",
                                 ":path",
                                 path,
                                 ":authority",
                                 "localhost",
                                 "content-type",
                                 is_grpc ? "application/grpc" : "application/json",
                                 request->gzip ? "grpc-encoding" : NULL,
                                 "gzip",
                                 NULL};
    const struct headers headers = headers_of(usual, line);
    request->decodes = is_grpc && strcmp((const char *)headers.items[2].value, path) == 0 &&
                       strcmp((const char *)headers.items[4].value, usual[9]) == 0;
    const nghttp2_data_provider body = {.source.ptr = request, .read_callback = read_body};
    request->stream = nghttp2_submit_request(link->http2, NULL, headers.items, headers.count, &body, request);
    send_message(request, line);
}

void script_client_grpc(const struct call_route *route, struct bytes line)
{
    start_stream(route, true, "POST", route->path, line);
}

static void request_http1(const struct call_route *route, struct bytes method, struct bytes path, struct bytes line)
{
    struct link *link = open_link(line, false);
    if (link == NULL) {
        return;
    }
    if (has(line, ".open") || has(line, ".chunked")) {
        struct request *request = new_request(link, route);
        request->over = OVER_CHUNKS;
        send_http1_head(link, method, path, (const char *[]){"host", "localhost", "transfer-encoding", "chunked", NULL},
                        line);
        send_message(request, line);
        return;
    }
    const struct bytes body = json_of(route, line);
    const uint64_t cut = script_number(the.script, line, ".cut", 0);
    const char *length = arena_printf(&the.script->arena, "%zu", body.len);
    send_http1_head(link, method, path, (const char *[]){"host", "localhost", "content-length", length, NULL}, line);
    buffer_append(&link->out, body.data, cut < body.len ? body.len - cut : 0);
    struct request *request = new_request(link, route);
    request->over = OVER_CHUNKS;
    request->ended = true;
}

void script_client_http(const struct call_route *route, struct bytes method, struct bytes path, struct bytes line)
{
    if (has(line, ".h2")) {
        start_stream(route, false, (const char *)method.data, (const char *)path.data, line);
    } else {
        request_http1(route, method, path, line);
    }
}

void script_client_websocket(const struct call_route *route, struct bytes path, struct bytes line)
{
    static const char *const usual[] = {"host",
                                        "localhost",
                                        "upgrade",
                                        "websocket",
                                        "connection",
                                        "Upgrade",
                                        "sec-websocket-version",
                                        "13",
                                        "sec-websocket-key",
                                        "AAAAAAAAAAAAAAAAAAAAAA==",
                                        NULL};
    struct link *link = open_link(line, false);
    if (link != NULL) {
        struct request *request = new_request(link, route);
        request->over = OVER_WEBSOCKET;
        send_http1_head(link, bytes_str("GET"), path, usual, line);
        send_message(request, line);
    }
}

static struct request *find_request(const struct call_route *route, struct bytes line)
{
    uint64_t back = script_number(the.script, line, ".back", 0);
    struct request *request = the.last;
    while (request != NULL && (request->link == NULL || request->route != route || back-- > 0)) {
        request = request->earlier;
    }
    return request;
}

void script_client_send(const struct call_route *route, struct bytes line)
{
    struct request *request = find_request(route, line);
    if (request != NULL && !request->ended) {
        send_message(request, line);
    }
}

void script_client_cancel(const struct call_route *route, struct bytes line)
{
    const struct request *request = find_request(route, line);
    if (request != NULL && request->over == OVER_HTTP2) {
        encode_frames(request->link); /* or nghttp2 would drop the request that it has not sent yet */
        nghttp2_submit_rst_stream(request->link->http2, 0, request->stream, NGHTTP2_CANCEL);
    } else if (request != NULL) {
        write_link(request->link);
        close_link(request->link);
    }
}

void script_client_open(struct script *script, const struct script_observer *observer)
{
    the.script = script;
    the.observer = observer;
    the.unnumbered = 0;
}

void script_client_close(void)
{
    for (size_t i = 0; i < LINKS; i++) {
        close_link(&the.links[i]);
    }
    for (; the.last != NULL; the.last = the.last->earlier) {
        buffer_free(&the.last->in);
        buffer_free(&the.last->out);
    }
}
