/* Forwards non-gRPC HTTP/2 requests to the HTTP/1.1 handlers. */
#include "grpc/http_request.h"
#include "base/net/http/http1_client.h"
#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <sys/socket.h>

#define SOCKETS 2
#define AHEAD_BYTES ((size_t)64 * 1024) /* response bytes buffered while the stream's window is closed */

struct page {
    struct stream *stream;
    struct http1_client client;
    struct connection *served; /* the server end of the socket pair; NULL once it is freed */
    struct buffer in, out;
    bool in_complete, out_complete;
    bool deferred; /* nghttp2 waits for more of the response */
};

/* --- the request -------------------------------------------------------------------------------------------------- */

static bool is_one_of(struct bytes name, const char *const *names)
{
    for (; *names != NULL; names++) {
        if (bytes_equal(name, bytes_str(*names))) {
            return true;
        }
    }
    return false;
}

/* Formats the headers for HTTP/1.1. Omits Host, framing and hop-by-hop headers: the HTTP/1.1 client sets its own. */
static struct bytes headers_of(struct stream *s, struct buffer *lines)
{
    static const char *const own[] = {
        "host", "content-length", "transfer-encoding", "keep-alive", "proxy-connection", "upgrade", "expect", NULL};
    for (const struct stream_header *h = s->headers; h != NULL; h = h->next) {
        if (!is_one_of(h->name, own)) {
            buffer_printf(lines, "%.*s: %.*s\r\n", (int)h->name.len, (const char *)h->name.data, (int)h->value.len,
                          (const char *)h->value.data);
        }
    }
    if (s->bad_type.data != NULL) {
        buffer_printf(lines, "content-type: %.*s\r\n", (int)s->bad_type.len, (const char *)s->bad_type.data);
    }
    return buffer_bytes(lines);
}

static ssize_t give_body(struct http1_client *client, uint8_t *out, size_t cap)
{
    struct page *p = client->owner;
    struct stream *s = p->stream;
    size_t n = p->in.len < cap ? p->in.len : cap;
    if (n == 0) {
        return p->in_complete ? -1 : 0;
    }
    memcpy(out, p->in.data, n);
    buffer_consume(&p->in, n);
    if (p->in.len == 0) {
        buffer_free(&p->in);
    }
    stream_recount(s);
    if (!p->in_complete) {
        nghttp2_session_consume_stream(s->http2->session, s->id, n);
        http2_flush(s->http2);
    }
    return (ssize_t)n;
}

void http_request_data(struct page *p, struct bytes in)
{
    buffer_append(&p->in, in.data, in.len);
    http1_client_more(&p->client);
}

size_t http_request_unread(const struct page *p)
{
    return p->in.len;
}

void http_request_data_end(struct page *p)
{
    p->in_complete = true;
    http1_client_more(&p->client);
}

/* --- the response ------------------------------------------------------------------------------------------------- */

static ssize_t read_answer(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length, uint32_t *flags,
                           nghttp2_data_source *source, void *user)
{
    struct page *p = source->ptr;
    size_t n = p->out.len < length ? p->out.len : length;
    (void)session, (void)id, (void)buf, (void)user;
    if (n == 0 && !p->out_complete) {
        p->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    uint8_t *payload = pump_payload(&p->stream->http2->pump, length);
    if (payload == NULL) {
        return NGHTTP2_ERR_PAUSE;
    }
    if (n > 0) {
        memcpy(payload, p->out.data, n);
        buffer_consume(&p->out, n);
        http1_client_resume(&p->client);
    }
    *flags = NGHTTP2_DATA_FLAG_NO_COPY | (p->out_complete && p->out.len == 0 ? NGHTTP2_DATA_FLAG_EOF : 0);
    return (ssize_t)n;
}

static void wake(struct page *p)
{
    if (p->deferred) {
        p->deferred = false;
        nghttp2_session_resume_data(p->stream->http2->session, p->stream->id);
    }
    http2_flush(p->stream->http2);
}

static nghttp2_nv nv(struct bytes name, struct bytes value)
{
    return (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name.data,
                        .namelen = name.len,
                        .value = (uint8_t *)(uintptr_t)value.data,
                        .valuelen = value.len};
}

static void on_head(struct http1_client *client)
{
    static const char *const hops[] = {"Connection", "Transfer-Encoding", NULL};
    struct page *p = client->owner;
    struct stream *s = p->stream;
    nghttp2_nv *head = arena_alloc(&s->call.arena, (client->header_count + 1) * sizeof *head);
    size_t count = 0;
    head[count++] = nv(bytes_str(":status"), bytes_str(arena_printf(&s->call.arena, "%d", client->status)));
    for (size_t i = 0; i < client->header_count; i++) {
        if (!is_one_of(client->headers[i].name, hops)) {
            head[count++] = nv(client->headers[i].name, client->headers[i].value);
        }
    }
    nghttp2_data_provider provider = {.source.ptr = p, .read_callback = read_answer};
    nghttp2_submit_response(s->http2->session, s->id, head, count, &provider);
    http2_flush(s->http2);
}

static void on_data(struct http1_client *client, struct bytes data)
{
    struct page *p = client->owner;
    buffer_append(&p->out, data.data, data.len);
    if (p->out.len >= AHEAD_BYTES) {
        http1_client_pause(client);
    }
    wake(p);
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct page *p = client->owner;
    struct stream *s = p->stream;
    p->out_complete = true;
    if (failure != NULL) {
        nghttp2_submit_rst_stream(s->http2->session, NGHTTP2_FLAG_NONE, s->id, NGHTTP2_INTERNAL_ERROR);
    }
    wake(p);
}

/* --- setup and teardown ------------------------------------------------------------------------------------------- */

static void served_freed(struct connection *connection)
{
    struct page *p = connection->owner;
    p->served = NULL;
}

static void serve(struct page *p, int fd)
{
    const struct connection *from = p->stream->http2->connection;
    struct server *server = p->stream->http2->server;
    struct connection *served = connection_new(server->loop, fd, NULL, NULL);
    memcpy(served->peer, from->peer, sizeof served->peer);
    served->common_name = from->common_name;
    served->secure = from->secure;
    served->owner = p;
    served->on_free = served_freed;
    p->served = served;
    http1_serve(served, &server->http1, (struct bytes){0});
}

static void ask(struct page *p)
{
    struct stream *s = p->stream;
    struct arena *arena = &s->call.arena;
    struct buffer lines = {0};
    struct http1_ask what = {
        .host = "",
        .authority = arena_printf(arena, "%.*s", (int)s->authority.len, (const char *)s->authority.data),
        .method = s->post ? "POST" : arena_printf(arena, "%.*s", (int)s->method.len, (const char *)s->method.data),
        .target = arena_printf(arena, "%.*s", (int)s->path.len, (const char *)s->path.data),
        .headers = headers_of(s, &lines),
        .streamed = true,
        .length_known = s->half_closed,
    };
    http1_client_start(&p->client, &what);
    buffer_free(&lines);
}

static bool well_formed(const struct stream *s)
{
    return nghttp2_check_path(s->path.data, s->path.len) &&
           (s->post || nghttp2_check_method(s->method.data, s->method.len)) &&
           nghttp2_check_authority(s->authority.data, s->authority.len);
}

static void refuse(struct stream *s, uint32_t code)
{
    stream_enter(s, STREAM_ENDED);
    nghttp2_submit_rst_stream(s->http2->session, NGHTTP2_FLAG_NONE, s->id, code);
    http2_flush(s->http2);
}

void page_begin(struct stream *s)
{
    struct loop *loop = s->http2->server->loop;
    int pair[SOCKETS];
    if (!well_formed(s)) {
        refuse(s, NGHTTP2_PROTOCOL_ERROR);
        return;
    }
    if ((loop->max_connections != 0 && loop->connections + SOCKETS > loop->max_connections) ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        refuse(s, NGHTTP2_REFUSED_STREAM); /* the client may retry */
        return;
    }
    loop->connections += SOCKETS;
    struct page *p = s->page = mem_zalloc(sizeof *p);
    p->stream = s;
    p->in_complete = s->half_closed;
    p->client = (struct http1_client){
        .loop = loop, .owner = p, .on_head = on_head, .on_data = on_data, .fill_body = give_body, .on_done = on_done};
    serve(p, pair[0]);
    http1_client_use(&p->client, pair[1]);
    ask(p);
}

void http_request_free(struct page *p)
{
    struct loop *loop = p->client.loop;
    loop->connections -= SOCKETS;
    http1_client_close(&p->client);
    if (p->served != NULL) {
        p->served->on_free = NULL;
        connection_close(p->served);
    }
    buffer_free(&p->in);
    buffer_free(&p->out);
    free(p);
}
