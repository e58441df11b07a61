/* Parses the headers of a request and rejects invalid ones, in grpc-go's order and with its texts (grpc.md, table of
 * faults). */
#include "grpc/http_request.h"
#include "grpc/text.h"
#include <stdio.h>

enum { SEEN_METHOD = 1, SEEN_PATH = 2, SEEN_SCHEME = 4, SEEN_AUTHORITY = 8 };

#define IS(name, text) (memcmp((name).data, (text), sizeof(text) - 1) == 0)

static void keep(struct stream *s, struct bytes name, struct bytes value)
{
    struct stream_header *h = arena_alloc(&s->call.arena, sizeof *h + name.len + value.len);
    uint8_t *text = (uint8_t *)(h + 1);
    memcpy(text, name.data, name.len);
    memcpy(text + name.len, value.data, value.len);
    *h = (struct stream_header){
        .next = NULL, .name = bytes_of(text, name.len), .value = bytes_of(text + name.len, value.len)};
    *(s->headers == NULL ? &s->headers : &s->last_header->next) = h;
    s->last_header = h;
    s->name_lengths |= 1u << name.len % 32;
}

/* Accepts "application/grpc", optionally followed by "+" or ";" and a suffix. */
static void content_type(struct stream *s, struct bytes value)
{
    const struct bytes base = bytes_str("application/grpc");
    const size_t len = base.len;
    bool is_grpc =
        bytes_has_prefix(value, base) && (value.len == len || value.data[len] == '+' || value.data[len] == ';');
    if (!is_grpc) {
        s->bad_type = arena_copy(&s->call.arena, value);
        return;
    }
    s->has_type = true;
    if (value.len > len + 1) {
        s->content_type = arena_copy(&s->call.arena, value);
    }
}

static void bad_timeout(struct stream *s, struct bytes value)
{
    const char *text = "malformed grpc-timeout: transport: timeout unit is not recognized: %.*s";
    if (value.len < 2) {
        text = "malformed grpc-timeout: transport: timeout string is too short: %.*s";
    } else if (value.len > 9) {
        text = "malformed grpc-timeout: transport: timeout string is too long: %.*s";
    } else if (strchr("HMSmun", value.data[value.len - 1]) != NULL) {
        text = "malformed grpc-timeout: strconv.ParseUint: parsing %.*s: invalid syntax";
        value.len--;
    }
    struct bytes quoted = text_quote(value, &s->call.arena);
    s->malformed = arena_printf(&s->call.arena, text, (int)quoted.len, quoted.data);
}

static void timeout(struct stream *s, struct bytes value)
{
    s->has_timeout = true;
    if (text_timeout(value, &s->timeout_ns) != 0) {
        bad_timeout(s, value);
    }
}

static bool is_binary(struct bytes name)
{
    return name.len >= 4 && memcmp(name.data + name.len - 4, "-bin", 4) == 0;
}

static void check_binary(struct stream *s, struct bytes name, struct bytes value)
{
    ssize_t at = text_binary_fault(value);
    if (at >= 0) {
        struct bytes text = text_quote(value, &s->call.arena), header = text_quote(name, &s->call.arena);
        s->malformed = arena_printf(
            &s->call.arena, "malformed binary metadata %.*s in header %.*s: illegal base64 data at input byte %zd",
            (int)text.len, text.data, (int)header.len, header.data, at);
    }
}

static void encoding(struct stream *s, struct bytes value)
{
    bool none = value.len == 0 || (value.len == 8 && IS(value, "identity"));
    s->gzip = value.len == 4 && IS(value, "gzip");
    s->encoding = none || s->gzip ? (struct bytes){0} : arena_copy(&s->call.arena, value);
}

static bool protocol_error(struct stream *s)
{
    s->reset_code = NGHTTP2_PROTOCOL_ERROR;
    return false;
}

static bool pseudo(struct stream *s, struct bytes name, struct bytes value)
{
    uint8_t which;
    if (name.len == 5 && IS(name, ":path")) {
        which = SEEN_PATH;
        s->path = arena_copy(&s->call.arena, value);
    } else if (name.len == 7 && IS(name, ":method")) {
        which = SEEN_METHOD;
        s->post = value.len == 4 && IS(value, "POST");
        if (!s->post) {
            s->method = arena_copy(&s->call.arena, value);
        }
    } else if (name.len == 7 && IS(name, ":scheme")) {
        which = SEEN_SCHEME;
    } else if (name.len == 10 && IS(name, ":authority")) {
        which = SEEN_AUTHORITY;
        if (s->http2->speech != HTTP2_CALLS) {
            s->authority = arena_copy(&s->call.arena, value);
        }
    } else {
        return protocol_error(s);
    }
    if (s->regular_count > 0 || (s->pseudo_seen & which) != 0) {
        return protocol_error(s);
    }
    s->pseudo_seen |= which;
    return true;
}

/* Processes a header that belongs to the transport. Returns false for any other, which becomes call metadata. */
static bool reserved(struct stream *s, struct bytes name, struct bytes value)
{
    switch (name.len) {
    case 2:
        return IS(name, "te");
    case 4:
        if (IS(name, "host") && s->hosts < UINT8_MAX) {
            s->hosts++;
        }
        return false;
    case 12:
        if (IS(name, "content-type")) {
            content_type(s, value);
            return true;
        }
        if (IS(name, "grpc-timeout")) {
            timeout(s, value);
            return true;
        }
        return false;
    case 13:
        if (IS(name, "grpc-encoding")) {
            encoding(s, value);
            return true;
        }
        return false;
    case 20:
        return IS(name, "grpc-accept-encoding");
    default:
        return false;
    }
}

/* Validates a header that is not a pseudo-header. */
static bool is_good(const struct http2_header *header)
{
    return nghttp2_check_header_name(header->name.data, header->name.len) &&
           nghttp2_check_header_value(header->value.data, header->value.len) &&
           !(header->name.len == 10 && IS(header->name, "connection"));
}

void stream_header_forget(struct http2_known_header *known)
{
    if (known->name != NULL) {
        nghttp2_rcbuf_decref(known->name);
        nghttp2_rcbuf_decref(known->value);
        *known = (struct http2_known_header){0};
    }
}

static void know(struct http2_known_header *known, const struct http2_header *header)
{
    stream_header_forget(known);
    if (header->name.len + header->value.len > HTTP2_KNOWN_BYTES) {
        return;
    }
    *known = (struct http2_known_header){header->name_buffer, header->value_buffer};
    nghttp2_rcbuf_incref(known->name);
    nghttp2_rcbuf_incref(known->value);
}

/* Processes a regular header. Skips validation if the previous call had the same header at the same position. */
static bool regular(struct stream *s, const struct http2_header *header)
{
    unsigned place = s->regular_count++ % HTTP2_KNOWN_HEADERS;
    struct http2_known_header *known = &s->http2->known[place];
    bool again = known->name == header->name_buffer && known->value == header->value_buffer;
    if (!again && !is_good(header)) {
        return protocol_error(s);
    }
    if (!again) {
        know(known, header);
    }
    if (!reserved(s, header->name, header->value)) {
        keep(s, header->name, header->value);
        s->metadata_places |= (uint8_t)(1 << place);
        s->http2->alike = again ? s->http2->alike : 0;
    }
    if (is_binary(header->name)) {
        check_binary(s, header->name, header->value);
    }
    return true;
}

/* Sets call.alike. With more than HTTP2_KNOWN_HEADERS headers, cache slots are shared, so it is 0 (unknown). */
static void find_alike(struct stream *s)
{
    struct http2 *h = s->http2;
    if (h->alike == 0 || h->metadata_places != s->metadata_places) {
        h->alike = ++h->server->unlike_calls;
        h->metadata_places = s->metadata_places;
    }
    s->call.alike = s->regular_count <= HTTP2_KNOWN_HEADERS ? h->alike : 0;
}

bool stream_header(struct stream *s, const struct http2_header *header)
{
    struct bytes name = header->name, value = header->value;
    s->header_bytes += name.len + value.len + 32; /* as HTTP/2 counts a header list */
    if (s->header_bytes > HTTP2_HEADER_BYTES) {
        s->reset_code = NGHTTP2_FRAME_SIZE_ERROR; /* grpc-go's code for a truncated header list */
        return false;
    }
    return name.len > 0 && name.data[0] == ':' ? pseudo(s, name, value) : regular(s, header);
}

/* Rejects an unknown path. The last slash in "/package.Service/Method" separates the service from the method. */
static void refuse_path(struct stream *s)
{
    const struct routes *routes = &s->http2->server->routes;
    bool rooted = s->path.len > 0 && s->path.data[0] == '/';
    struct bytes path = rooted ? bytes_skip(s->path, 1) : (struct bytes){0};
    const uint8_t *slash = path.len == 0 ? NULL : memrchr(path.data, '/', path.len);
    if (slash == NULL) {
        struct bytes quoted = text_quote(s->path, &s->call.arena);
        stream_fail_text(s, GRPC_UNIMPLEMENTED, "malformed method name: %.*s", (int)quoted.len, quoted.data);
        return;
    }
    struct bytes service = bytes_of(path.data, (size_t)(slash - path.data));
    struct bytes method = bytes_of(slash + 1, path.len - service.len - 1);
    if (!routes_has_service(routes, service)) {
        stream_fail_text(s, GRPC_UNIMPLEMENTED, "unknown service %.*s", (int)service.len, service.data);
    } else {
        stream_fail_text(s, GRPC_UNIMPLEMENTED, "unknown method %.*s for service %.*s", (int)method.len, method.data,
                         (int)service.len, service.data);
    }
}

static void refuse_head(struct stream *s, const char *status, enum grpc_code code, const char *text, struct bytes what)
{
    struct bytes quoted = text_quote(what, &s->call.arena);
    char *message = arena_printf(&s->call.arena, text, (int)quoted.len, quoted.data);
    stream_refuse(s, status, code, bytes_str(message));
}

/* Rejects a request whose headers are not those of a valid gRPC call. Returns true if it did. */
static bool refused(struct stream *s)
{
    if (s->hosts > 1) {
        stream_refuse(
            s, "400", GRPC_INTERNAL,
            bytes_str(arena_printf(&s->call.arena,
                                   "num values of :authority: %d, num values of host: %d, both must only have "
                                   "1 value as per HTTP/2 spec",
                                   (s->pseudo_seen & SEEN_AUTHORITY) != 0, s->hosts)));
    } else if (!s->has_type) {
        refuse_head(s, "415", GRPC_INVALID_ARGUMENT, "invalid gRPC request content-type %.*s", s->bad_type);
    } else if (s->malformed != NULL) {
        stream_refuse(s, "400", GRPC_INTERNAL, bytes_str(s->malformed));
    } else if (!s->post) {
        refuse_head(s, "405", GRPC_INTERNAL, "Received a HEADERS frame with :method %.*s which should be POST",
                    s->method);
    } else if (s->has_timeout && s->timeout_ns == 0) {
        stream_refuse(s, "200", GRPC_DEADLINE_EXCEEDED, bytes_str("context deadline exceeded"));
    } else {
        return false;
    }
    return true;
}

/* A content type that contains "application/grpc" anywhere marks a gRPC call, even if the type is invalid. */
static bool asks_for_page(const struct stream *s)
{
    static const char call[] = "application/grpc";
    return s->http2->speech == HTTP2_PAGES ||
           (s->http2->speech == HTTP2_CALLS_AND_PAGES && !s->has_type &&
            (s->bad_type.len == 0 || memmem(s->bad_type.data, s->bad_type.len, call, sizeof call - 1) == NULL));
}

static void set_deadline(struct stream *s)
{
    struct loop *loop = s->http2->server->loop;
    uint64_t at_ns = loop->now_ns + s->timeout_ns;
    s->call.deadline_ms = at_ns / 1000000 + (at_ns % 1000000 != 0);
    loop_timer_set(loop, &s->deadline, s->call.deadline_ms);
}

void stream_headers_done(struct stream *s)
{
    s->call.stage_ns[CALL_RECEIVED] = s->http2->server->loop->now_ns;
    stream_enter(s, STREAM_BODY);
    find_alike(s);
    if (s->header_bytes > HTTP2_UNCOUNTED_HEADER_BYTES) {
        stream_recount(s);
    }
    if (asks_for_page(s)) {
        page_begin(s);
        return;
    }
    if (refused(s)) {
        return;
    }
    if (s->has_timeout) {
        set_deadline(s);
    }
    struct bytes path = s->path;
    const struct routes_entry *entry = routes_find(&s->http2->server->routes, path);
    if (entry == NULL) {
        refuse_path(s);
        return;
    }
    s->call.route = entry->route;
    s->call.service = entry->service;
    s->call.lane = entry->route->lane;
    call_count_started(&s->call, entry->counts);
    if (s->encoding.data != NULL) {
        struct bytes quoted = text_quote(s->encoding, &s->call.arena);
        stream_fail_text(s, GRPC_UNIMPLEMENTED, "grpc: Decompressor is not installed for grpc-encoding %.*s",
                         (int)quoted.len, quoted.data);
    } else if (entry->route->kind == CALL_STREAM) {
        stream_start(s);
    }
}
