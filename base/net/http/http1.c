/* The state machine of one HTTP/1 server connection: headers, body, handler, response, repeat. Reading continues (up
 * to a limit) while a handler runs, so that a client disconnect is noticed. */
#include "base/check.h"
#include "base/net/http/http1_impl.h"
#include <stdlib.h>

#define AHEAD_BYTES ((size_t)64 * 1024) /* read-ahead limit while a handler runs */
#define UNREAD_BYTES ((size_t)8 << 20)
#define TLS_HANDSHAKE 0x16 /* the first byte of a TLS ClientHello */

void http1_set_timer(struct http1 *h, uint64_t ms, uint64_t otherwise)
{
    struct loop *loop = h->connection->loop;
    loop_timer_set(loop, &h->timer, loop_now_ms(loop) + (ms == 0 ? otherwise : ms));
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

struct bytes http1_header(const struct http1_request *request, const char *name)
{
    return http1_find_header(request->headers, request->header_count, name);
}

bool http1_method_is(const struct http1_request *request, const char *method)
{
    return bytes_equal(request->method, bytes_str(method));
}

struct bytes http1_query(struct http1_request *request, const char *name, size_t nth)
{
    struct bytes rest = request->query;
    while (rest.len > 0) {
        const uint8_t *end = memchr(rest.data, '&', rest.len);
        size_t len = end == NULL ? rest.len : (size_t)(end - rest.data);
        struct bytes pair = bytes_of(rest.data, len);
        size_t used = end == NULL ? len : len + 1;
        rest = bytes_skip(rest, used);
        const uint8_t *equals = pair.len == 0 ? NULL : memchr(pair.data, '=', pair.len);
        size_t key_len = equals == NULL ? pair.len : (size_t)(equals - pair.data);
        struct bytes key, value = bytes_str("");
        if (!http1_unescape(bytes_of(pair.data, key_len), true, &request->arena, &key) ||
            !bytes_equal(key, bytes_str(name))) {
            continue;
        }
        if (equals != NULL &&
            !http1_unescape(bytes_of(equals + 1, pair.len - key_len - 1), true, &request->arena, &value)) {
            continue;
        }
        if (nth-- == 0) {
            return value;
        }
    }
    return (struct bytes){0};
}

/* --- input -------------------------------------------------------------------------------------------------------- */

/* Rejects input before it reaches a handler, as net/http does, and closes. `reason` starts with the status code. */
static void refuse_with(struct http1 *h, const char *reason, const char *body)
{
    buffer_printf(&h->out, "HTTP/1.1 %s\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n%s",
                  reason, body);
    h->phase = HTTP1_LAST;
    buffer_free(&h->in);
    buffer_free(&h->body);
    claim_release(&h->claim);
    claim_release(&h->buffered);
    http1_set_timer(h, h->options->idle_timeout_ms, 180000); /* the client may never read the response */
    connection_close_when_drained(h->connection);
}

static void refuse(struct http1 *h, const char *reason)
{
    refuse_with(h, reason, reason);
}

/* --- the memory limit --------------------------------------------------------------------------------------------- */

static void out_of_memory(struct http1 *h)
{
    if (h->phase == HTTP1_HEAD || h->phase == HTTP1_BODY) {
        refuse_with(h, "429 Too Many Requests", REQUEST_MEMORY_TEXT);
    } else {
        connection_close(h->connection);
    }
}

static void on_claim(struct memory_claim *claim, bool granted)
{
    struct http1 *h = container_of(claim, struct http1, claim);
    if (!granted) {
        out_of_memory(h);
        return;
    }
    http1_set_timer(h, h->options->body_timeout_ms, 60000);
    connection_read_resume(h->connection);
    http1_advance(h);
}

static void on_buffered(struct memory_claim *claim, bool granted)
{
    (void)granted;
    out_of_memory(container_of(claim, struct http1, buffered));
}

/* Returns false if the body must wait for memory; reading then pauses. Memory is claimed only once more than
 * SMALL_REQUEST_BYTES have arrived, so a head alone claims nothing. A chunked body claims the maximum size. */
static bool has_memory(struct http1 *h)
{
    size_t length = h->head.chunked ? h->max_body : (size_t)h->head.length;
    if (h->options->memory != NULL && h->claim.share == NULL && length > SMALL_REQUEST_BYTES &&
        h->body.len + h->in.len > SMALL_REQUEST_BYTES && !claim_to_receive(h->options->memory, &h->claim, length)) {
        connection_read_pause(h->connection);
    }
    return !h->claim.waiting;
}

/* A streamed body, such as Raft messages, is not counted: it has its own flow control and must never be cut off. */
static void count_buffered(struct http1 *h)
{
    size_t bytes = h->phase == HTTP1_TAKEN ? 0 : h->in.len;
    if (h->phase == HTTP1_BODY) {
        bytes += h->request.arena.total + (claim_held(&h->claim) > 0 ? 0 : h->body.len);
    }
    if (h->options->memory != NULL && bytes != h->buffered.bytes) {
        claim_buffered(h->options->memory, &h->buffered, bytes);
    }
}

struct buffer http1_body_take(struct http1_request *request)
{
    struct http1 *h = http1_of(request);
    struct buffer body = h->body;
    h->body = (struct buffer){0};
    request->body = (struct bytes){0};
    return body;
}

void http1_body_freed(struct http1_request *request)
{
    claim_release(&http1_of(request)->claim);
}

/* --- from head to handler ----------------------------------------------------------------------------------------- */

static bool split_target(struct http1 *h)
{
    struct http1_request *r = &h->request;
    struct bytes target = h->head.target;
    static const char scheme[] = "http://";
    if (target.len > sizeof scheme - 1 && memcmp(target.data, scheme, sizeof scheme - 1) == 0) { /* absolute form */
        const uint8_t *slash = memchr(target.data + 7, '/', target.len - 7);
        target = slash == NULL ? bytes_str("/") : bytes_of(slash, target.len - (size_t)(slash - target.data));
    }
    const uint8_t *mark = memchr(target.data, '?', target.len);
    size_t path_len = mark == NULL ? target.len : (size_t)(mark - target.data);
    r->query = mark == NULL ? (struct bytes){0} : bytes_of(mark + 1, target.len - path_len - 1);
    bool star = target.len == 1 && target.data[0] == '*';
    return (star || (path_len > 0 && target.data[0] == '/')) &&
           http1_unescape(bytes_of(target.data, path_len), false, &r->arena, &r->path);
}

static void run_handler(struct http1 *h)
{
    struct http1_request *r = &h->request;
    h->phase = HTTP1_HANDLER;
    loop_timer_stop(h->connection->loop, &h->timer);
    r->body = buffer_bytes(&h->body);
    if (r->body.len > SMALL_REQUEST_BYTES) {
        claim_keep(&h->claim, r->body.len);
    } else {
        claim_release(&h->claim);
    }
    h->in_handler = true;
    h->options->handle(h->options->owner, r);
    h->in_handler = false;
}

static void begin_request(struct http1 *h)
{
    struct http1_request *r = &h->request;
    r->method = h->head.method;
    r->target = h->head.target;
    r->host = h->head.host;
    r->headers = h->head.headers;
    r->header_count = h->head.header_count;
    r->state = NULL;
    r->on_abort = NULL;
    r->on_writable = NULL;
    r->is_finite = h->ends_with_input = false;
    r->on_body = NULL;
    r->on_body_end = NULL;
    r->fill_body = NULL;
    r->body = (struct bytes){0};
    h->paused = false;
    h->body_given = 0;
    h->no_body = bytes_equal(r->method, bytes_str("HEAD"));
    h->keep_alive = h->head.minor == 1 ? !h->head.close : h->head.keep_alive && !h->head.close;
    h->chunks = (struct http1_chunks){.state = HTTP1_SIZE};
    h->was_full = false;
    r->common_name = h->connection->common_name;
    r->secure = h->connection->secure;
}

static void expect_body(struct http1 *h)
{
    http1_set_timer(h, h->options->body_timeout_ms, 60000);
    if (h->head.expect_continue && (h->head.chunked || h->head.length > 0) && h->head.minor == 1) {
        buffer_printf(&h->out, "HTTP/1.1 100 Continue\r\n\r\n");
        connection_flush(h->connection);
    }
}

/* Offers the request to options.take. Returns true if that wants to stream the body. */
static bool taken(struct http1 *h)
{
    if (h->options->take == NULL) {
        return false;
    }
    h->phase = HTTP1_TAKEN;
    h->in_handler = true;
    bool wanted = h->options->take(h->options->take_owner, &h->request);
    h->in_handler = false;
    if (!wanted) {
        h->phase = HTTP1_HEAD;
    } else if (h->phase == HTTP1_TAKEN) { /* otherwise `take` has already responded */
        expect_body(h);
    }
    return wanted;
}

/* True when a head was read and the body is next. */
static bool read_head(struct http1 *h)
{
    size_t blank = 0; /* empty lines before a request are skipped (RFC 9112, 2.2) */
    while (blank < h->in.len && (h->in.data[blank] == '\r' || h->in.data[blank] == '\n')) {
        blank++;
    }
    buffer_consume(&h->in, blank);
    if (h->in.len > 0 && h->served) {
        h->served = false; /* the next request has started: switch from the idle to the header timeout */
        http1_set_timer(h, h->options->header_timeout_ms, 10000);
    }
    if (h->in.len > 0 && h->in.data[0] == TLS_HANDSHAKE) { /* or both sides would wait until the timeout */
        refuse(h, "400 Bad Request");
        return false;
    }
    size_t len = http1_head_length(buffer_bytes(&h->in));
    if (len > HTTP1_HEAD_BYTES || (len == 0 && h->in.len > HTTP1_HEAD_BYTES)) {
        refuse(h, "431 Request Header Fields Too Large");
        return false;
    }
    if (len == 0) {
        return false;
    }
    if (h->out.len > UNREAD_BYTES) { /* the client pipelines requests, and does not read the responses */
        refuse(h, "429 Too Many Requests");
        return false;
    }
    struct bytes text = arena_copy(&h->request.arena, bytes_of(h->in.data, len));
    buffer_consume(&h->in, len);
    const char *reason;
    int status = http1_parse_head(text, &h->request.arena, &h->head, &reason);
    if (status == 0) {
        begin_request(h);
    }
    if (status != 0 || !split_target(h)) {
        reason = status == 0 ? "400 Bad Request" : reason;
        refuse_with(h, reason, status == 501 ? "Unsupported transfer encoding" : reason);
        return false;
    }
    if (taken(h)) {
        return true;
    }
    if (h->head.has_length && h->head.length > h->max_body) {
        refuse(h, "413 Request Entity Too Large");
        return false;
    }
    h->phase = HTTP1_BODY;
    expect_body(h);
    return true;
}

/* True when the body is complete. */
static bool read_body(struct http1 *h)
{
    if (!has_memory(h)) {
        return false;
    }
    claim_progress(&h->claim, h->in.len);
    if (h->head.chunked) {
        struct bytes in = buffer_bytes(&h->in);
        int status = http1_dechunk(&h->chunks, &in, &h->body, h->max_body);
        buffer_consume(&h->in, h->in.len - in.len);
        if (status != 0) {
            refuse(h, status == 413 ? "413 Request Entity Too Large" : "400 Bad Request");
            return false;
        }
        return h->chunks.state == HTTP1_DONE;
    }
    size_t missing = h->head.length - h->body.len;
    size_t n = missing < h->in.len ? missing : h->in.len;
    buffer_append(&h->body, h->in.data, n);
    buffer_consume(&h->in, n);
    return h->body.len == h->head.length;
}

/* Sets *part to the next part of a streamed body, as a view into *in. */
static int next_part(struct http1 *h, struct bytes *in, struct bytes *part)
{
    if (h->head.chunked) {
        return http1_dechunk_next(&h->chunks, in, part);
    }
    uint64_t left = h->head.length - h->body_given;
    *part = bytes_of(in->data, left < in->len ? (size_t)left : in->len);
    *in = bytes_skip(*in, part->len);
    return 0;
}

static bool body_complete(const struct http1 *h)
{
    return h->head.chunked ? h->chunks.state == HTTP1_DONE : h->body_given == h->head.length;
}

/* Aborts a request whose streamed body is malformed, without sending a response. */
static void abandon(struct http1 *h)
{
    if (h->request.on_abort != NULL) {
        h->request.on_abort(&h->request);
    }
    h->request.on_abort = NULL;
    h->phase = HTTP1_LAST;
    h->in.len = 0;
    loop_timer_stop(h->connection->loop, &h->timer);
    connection_close_when_drained(h->connection);
}

/* Passes buffered input to on_body, unless paused. Returns true once the body or the whole request is finished. */
static bool give_body(struct http1 *h)
{
    struct bytes in = buffer_bytes(&h->in), part;
    int status = 0;
    h->in_handler = true;
    while (h->phase == HTTP1_TAKEN && !h->paused) {
        status = next_part(h, &in, &part);
        if (status != 0 || part.len == 0) {
            break;
        }
        h->body_given += part.len;
        h->request.on_body(&h->request, part);
    }
    if (h->phase == HTTP1_TAKEN) { /* otherwise the handler has responded, and the rest is dropped */
        buffer_consume(&h->in, h->in.len - in.len);
        if (status != 0) {
            abandon(h);
        } else if (!h->paused && body_complete(h)) {
            h->phase = HTTP1_HANDLER;
            loop_timer_stop(h->connection->loop, &h->timer);
            h->request.on_body_end(&h->request);
        }
    }
    h->in_handler = false;
    return h->phase != HTTP1_TAKEN;
}

static bool step(struct http1 *h)
{
    switch (h->phase) {
    case HTTP1_HEAD:
        return read_head(h);
    case HTTP1_BODY:
        if (!read_body(h)) {
            return false;
        }
        run_handler(h);
        return true;
    case HTTP1_TAKEN:
        return give_body(h);
    default:
        return false;
    }
}

void http1_advance(struct http1 *h)
{
    while (step(h)) {
    }
    if (h->peer_ended && (h->phase == HTTP1_HEAD || h->phase == HTTP1_BODY)) {
        connection_close_when_drained(h->connection);
        h->phase = HTTP1_LAST;
        claim_release(&h->claim);
    }
    count_buffered(h);
}

/* Restarts the timeout of a streamed body. An upgraded connection may stay silent indefinitely. */
static void expect_more(struct http1 *h)
{
    if (!h->upgraded) {
        http1_set_timer(h, h->options->body_timeout_ms, 60000);
    }
}

void http1_body_pause(struct http1_request *request)
{
    struct http1 *h = http1_of(request);
    h->paused = true;
    loop_timer_stop(h->connection->loop, &h->timer);
    connection_read_pause(h->connection);
}

void http1_body_resume(struct http1_request *request)
{
    struct http1 *h = http1_of(request);
    if (h->phase != HTTP1_TAKEN || !h->paused) {
        return;
    }
    h->paused = false;
    expect_more(h);
    connection_read_resume(h->connection);
    if (!h->in_handler) {
        http1_advance(h);
    }
}

static void on_read(struct connection *connection, struct bytes in)
{
    struct http1 *h = connection->state;
    if (h->phase == HTTP1_LAST) {
        return;
    }
    buffer_append(&h->in, in.data, in.len);
    if (h->phase == HTTP1_TAKEN) {
        expect_more(h);
    }
    http1_advance(h);
    if (h->phase == HTTP1_HANDLER && h->in.len > AHEAD_BYTES) {
        connection_read_pause(connection);
    }
}

static void on_end(struct connection *connection)
{
    struct http1 *h = connection->state;
    h->peer_ended = true;
    if (h->phase == HTTP1_TAKEN || (h->streaming && !h->request.is_finite) ||
        (h->phase == HTTP1_HANDLER && h->ends_with_input)) {
        connection_close(connection);
    } else if (h->phase != HTTP1_HANDLER) { /* the last response may not be fully sent yet */
        connection_close_when_drained(connection);
    }
}

void http1_abort_at_end_of_input(struct http1_request *request)
{
    struct http1 *h = http1_of(request);
    h->ends_with_input = true;
    if (h->peer_ended) {
        http1_set_timer(h, 1, 1); /* the caller does not expect on_abort here */
    }
}

static void on_timer(struct loop_timer *timer)
{
    connection_close(container_of(timer, struct http1, timer)->connection);
}

/* Returns true if the connection needs more input to make progress. Reading may have paused in the middle of a
 * pipelined request, so this is not only the case between requests. */
static bool wants_input(const struct http1 *h)
{
    return h->phase == HTTP1_HEAD || (h->phase == HTTP1_BODY && !h->claim.waiting) ||
           (h->phase == HTTP1_TAKEN && !h->paused);
}

static size_t produce(struct connection *connection, uint8_t *out, size_t cap)
{
    struct http1 *h = connection->state;
    size_t n = http1_produce(h, out, cap);
    if (h->was_full && h->out.len < HTTP1_QUEUE_BYTES / 2 && (h->phase == HTTP1_HANDLER || h->upgraded)) {
        h->was_full = false;
        if (h->request.on_writable != NULL) {
            h->request.on_writable(&h->request);
        }
    }
    if (wants_input(h) && !connection->reading && !h->peer_ended) {
        connection_read_resume(connection);
    }
    return n;
}

static void on_close(struct connection *connection)
{
    struct http1 *h = connection->state;
    loop_timer_stop(connection->loop, &h->timer);
    if ((h->phase == HTTP1_HANDLER || h->phase == HTTP1_TAKEN) && h->request.on_abort != NULL) {
        h->request.on_abort(&h->request);
    }
    claim_release(&h->claim);
    claim_release(&h->buffered);
    buffer_free(&h->in);
    buffer_free(&h->out);
    buffer_free(&h->body);
    buffer_free(&h->answer_head);
    arena_free(&h->request.arena);
    connection->state = NULL;
    free(h);
}

static const struct connection_protocol protocol = {
    .on_read = on_read,
    .on_end = on_end,
    .produce = produce,
    .on_close = on_close,
};

bool http1_idle(const struct connection *connection)
{
    const struct http1 *h = connection->state;
    return connection->protocol == &protocol && h != NULL && h->phase == HTTP1_HEAD;
}

void http1_serve(struct connection *connection, const struct http1_options *options, struct bytes already_read)
{
    struct http1 *h = mem_zalloc(sizeof *h);
    h->connection = connection;
    h->options = options;
    h->max_body = options->max_body_bytes == 0 ? (size_t)2621440 : options->max_body_bytes;
    h->request.peer = connection->peer;
    h->request.loop = connection->loop;
    h->timer.fire = on_timer;
    h->claim.notify = on_claim;
    h->buffered.notify = on_buffered;
    http1_set_timer(h, options->header_timeout_ms, 10000);
    connection_switch(connection, &protocol, h, already_read);
}
