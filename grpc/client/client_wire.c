/* Sends and receives the client's calls as HTTP/2 streams. */
#include "base/check.h"
#include "base/os/clock.h"
#include "grpc/bandwidth_ping.h"
#include "grpc/client/client_impl.h"
#include "grpc/gzip.h"
#include "grpc/session_limits.h"
#include "grpc/status_client.h"
#include "grpc/text.h"
#include <stdio.h>
#include <stdlib.h>

#define QUEUE_BYTES ((size_t)256 * 1024)

/* --- messages and status of a call -------------------------------------------------------------------------------- */

static void fail_call(struct client_call *call, enum grpc_code code, const char *text)
{
    client_wire_forget(call);
    client_end(call, code, text);
}

/* A message is buffered whole in any case, so a window below its length would only add round trips. */
static void widen(struct client_call *call)
{
    int32_t wanted = (int32_t)(call->reader.length < CLIENT_WIDE_WINDOW ? call->reader.length : CLIENT_WIDE_WINDOW);
    if (call->reader.in_message && call->link != NULL && call->id != 0 &&
        wanted > nghttp2_session_get_stream_effective_local_window_size(call->link->session, call->id)) {
        nghttp2_session_set_local_window_size(call->link->session, NGHTTP2_FLAG_NONE, call->id, wanted);
    }
}

static bool comes_in_pieces(const struct client_call *call)
{
    const struct frame_reader *reader = &call->reader;
    return call->whole_bytes != 0 && reader->in_message && reader->head[0] == 0 && reader->length > call->whole_bytes;
}

static void deliver_piece(struct client_call *call, struct bytes piece)
{
    const size_t length = call->reader.length, offset = length - call->pieces_left;
    call->pieces_left -= piece.len;
    if (piece.len > 0) {
        call->handler->on_piece(call, piece, offset, length);
    }
}

/* Takes the message over from the reader, which has its first bytes. */
static void begin_pieces(struct client_call *call)
{
    client_answered(call);
    call->pieces_left = call->reader.length;
    deliver_piece(call, buffer_bytes(&call->reader.body));
    frame_free(&call->reader);
}

/* Delivers messages until the call is held or ends. Returns the input that a held call has left. */
static struct bytes read_messages(struct client_call *call, struct bytes in)
{
    while (!call->ended && !call->held) {
        if (call->pieces_left > 0) {
            const struct bytes piece = bytes_of(in.data, in.len < call->pieces_left ? in.len : call->pieces_left);
            in = bytes_skip(in, piece.len);
            deliver_piece(call, piece);
            if (call->pieces_left > 0) {
                break;
            }
            continue;
        }
        struct bytes message;
        bool compressed;
        enum frame_result result = frame_read(&call->reader, &in, &message, &compressed);
        if (result == FRAME_MORE && comes_in_pieces(call)) {
            begin_pieces(call);
            break;
        }
        if (result == FRAME_MORE) {
            widen(call);
            break;
        }
        if (result == FRAME_TOO_LONG) {
            fail_call(call, GRPC_RESOURCE_EXHAUSTED,
                      arena_printf(&call->arena, "grpc: received message larger than max (%u vs. %zu)",
                                   call->reader.length, call->reader.limit));
            break;
        }
        if (result == FRAME_BAD_FLAG) {
            fail_call(call, GRPC_INTERNAL,
                      arena_printf(&call->arena, "grpc: received unexpected payload format %u", call->reader.head[0]));
            break;
        }
        struct buffer unpacked = {0};
        if (compressed && gzip_unpack(message, call->reader.limit, &unpacked, NULL, NULL) != 0) {
            buffer_free(&unpacked);
            fail_call(call, GRPC_INTERNAL, "grpc: failed to decompress the received message");
            break;
        }
        client_answered(call);
        if (call->handler->on_message != NULL) {
            call->handler->on_message(call, compressed ? buffer_bytes(&unpacked) : message);
        }
        buffer_free(&unpacked);
    }
    return call->held && !call->ended ? in : (struct bytes){0};
}

/* The conventional mapping from an HTTP status to a gRPC code, for a response without grpc-status. */
static enum grpc_code code_of_http(unsigned status)
{
    switch (status) {
    case 400:
        return GRPC_INTERNAL;
    case 401:
        return GRPC_UNAUTHENTICATED;
    case 403:
        return GRPC_PERMISSION_DENIED;
    case 404:
        return GRPC_UNIMPLEMENTED;
    case 429:
    case 502:
    case 503:
    case 504:
        return GRPC_UNAVAILABLE;
    default:
        return GRPC_UNKNOWN;
    }
}

static void stream_over(struct client_call *call, uint32_t error_code)
{
    if (call->has_status) {
        struct bytes text = text_percent_decode(call->text, &call->arena);
        client_end(call, call->code, arena_printf(&call->arena, "%.*s", (int)text.len, text.data));
    } else if (call->http_status != 0 && call->http_status != 200) {
        client_end(
            call, code_of_http(call->http_status),
            arena_printf(&call->arena, "unexpected HTTP status code received from server: %u", call->http_status));
    } else if (error_code == NGHTTP2_REFUSED_STREAM) {
        call->may_have_run = false;
        client_end(call, GRPC_UNAVAILABLE, "stream terminated by RST_STREAM with error code: REFUSED_STREAM");
    } else if (error_code == NGHTTP2_CANCEL) {
        client_end(call, GRPC_CANCELLED, "stream terminated by RST_STREAM with error code: CANCEL");
    } else if (error_code != NGHTTP2_NO_ERROR) {
        client_end(call, GRPC_INTERNAL,
                   arena_printf(&call->arena, "stream terminated by RST_STREAM with error code: %s",
                                nghttp2_http2_strerror(error_code)));
    } else {
        client_end(call, GRPC_INTERNAL, "server closed the stream without sending trailers");
    }
}

static void read_backlog(struct client_call *call)
{
    struct buffer backlog = call->backlog;
    call->backlog = (struct buffer){0}; /* on_message may call client_hold */
    struct bytes unread = bytes_skip(buffer_bytes(&backlog), call->backlog_read);
    struct bytes rest = read_messages(call, unread);
    if (!call->ended) {
        client_wire_consume(call, unread.len - rest.len);
    }
    call->backlog_read = frame_trim_backlog(&backlog, rest.len);
    call->backlog = backlog;
}

void client_hold(struct client_call *call, bool hold)
{
    call->held = hold;
    if (hold || call->backlog.len == 0) {
        return;
    }
    bool outer = call->in_callback;
    call->in_callback = true;
    read_backlog(call);
    if (call->over && call->backlog.len == 0) {
        stream_over(call, call->over_code);
    }
    call->in_callback = outer;
    if (!outer) {
        client_call_released(call);
    }
}

/* --- nghttp2's callbacks ------------------------------------------------------------------------------------------ */

static struct client_call *call_of(nghttp2_session *session, int32_t id)
{
    return nghttp2_session_get_stream_user_data(session, id);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len,
                     const uint8_t *value, size_t value_len, uint8_t flags, void *user)
{
    struct client_call *call = call_of(session, frame->hd.stream_id);
    struct bytes n = bytes_of(name, name_len), v = bytes_of(value, value_len);
    (void)flags, (void)user;
    if (call == NULL) {
        return 0;
    }
    if (bytes_equal(n, bytes_str("grpc-status"))) {
        unsigned code = 0;
        for (size_t i = 0; i < v.len && i < 4; i++) {
            code = code * 10 + (unsigned)(v.data[i] - '0');
        }
        call->has_status = true;
        call->code = code > GRPC_UNAUTHENTICATED ? GRPC_UNKNOWN : (enum grpc_code)code;
    } else if (bytes_equal(n, bytes_str("grpc-message"))) {
        call->text = arena_copy(&call->arena, v);
    } else if (bytes_equal(n, bytes_str(":status")) && v.len == 3) {
        call->http_status = (unsigned)((v.data[0] - '0') * 100 + (v.data[1] - '0') * 10 + (v.data[2] - '0'));
    }
    return 0;
}

/* Resets a stream that the server has finished while the client is still sending, because the rest would be ignored. */
static void end_unheard(nghttp2_session *session, const nghttp2_frame *frame)
{
    bool last = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    if (last && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
        nghttp2_session_get_stream_local_close(session, frame->hd.stream_id) == 0) {
        nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
}

static void deliver_headers(struct client_call *call, const nghttp2_frame *frame)
{
    if (call == NULL || call->headers_delivered) {
        return;
    }
    call->headers_delivered = true;
    if (call->handler->on_headers != NULL && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) {
        call->in_callback = true;
        call->handler->on_headers(call);
        client_call_released(call);
    }
}

/* After a DATA frame, grpc-go sends a window update and a ping, unless it still waits for the last ping's ack. It also
 * sends a window update whenever a quarter of its window is used. */
static void imitate_grpc_go(struct client_link *link, const nghttp2_frame *frame)
{
    enum { QUARTER_WINDOW = 16 * 1024 };
    if (frame->hd.type == NGHTTP2_PING && bandwidth_ping_matches(frame->ping.opaque_data)) {
        link->bandwidth_ping_sent = false;
    }
    if (frame->hd.type != NGHTTP2_DATA) {
        return;
    }
    int32_t used = nghttp2_session_get_effective_recv_data_length(link->session);
    if (!link->bandwidth_ping_sent || used >= QUARTER_WINDOW) {
        nghttp2_submit_window_update(link->session, NGHTTP2_FLAG_NONE, 0, used);
    }
    if (!link->bandwidth_ping_sent) {
        link->bandwidth_ping_sent = true;
        nghttp2_submit_ping(link->session, NGHTTP2_FLAG_NONE, bandwidth_ping_payload);
    }
}

static int on_frame_recv(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct client_link *link = user;
    if (frame->hd.type == NGHTTP2_SETTINGS) {
        link->settled = true;
    } else if (frame->hd.type == NGHTTP2_GOAWAY) {
        client_link_on_goaway(link, &frame->goaway);
    } else if (frame->hd.type == NGHTTP2_HEADERS) {
        deliver_headers(call_of(session, frame->hd.stream_id), frame);
    }
    if (link->client->options.bandwidth_pings) {
        imitate_grpc_go(link, frame);
    }
    end_unheard(session, frame);
    return 0;
}

void client_wire_consume(struct client_call *call, size_t n)
{
    if (call->link != NULL && call->id != 0 && n > 0) {
        nghttp2_session_consume_stream(call->link->session, call->id, n);
        connection_flush(call->link->connection);
    }
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *user)
{
    struct client_call *call = call_of(session, id);
    (void)flags, (void)user;
    nghttp2_session_consume_connection(session, len);
    if (call == NULL) {
        return 0;
    }
    if (call->held || call->backlog.len > 0) {
        buffer_append(&call->backlog, data, len);
        return 0;
    }
    call->in_callback = true;
    struct bytes rest = read_messages(call, bytes_of(data, len));
    buffer_append(&call->backlog, rest.data, rest.len);
    if (!call->ended) {
        client_wire_consume(call, len - call->backlog.len);
    }
    client_call_released(call);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t error_code, void *user)
{
    struct client_call *call = call_of(session, id);
    (void)user;
    if (call != NULL) {
        nghttp2_session_set_stream_user_data(session, id, NULL);
        call->id = 0;
        call->over = call->backlog.len > 0;
        call->over_code = error_code;
        if (!call->over) {
            stream_over(call, error_code);
        }
    }
    return 0;
}

static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head, size_t len,
                        nghttp2_data_source *source, void *user)
{
    struct client_link *link = user;
    (void)session, (void)frame, (void)source;
    pump_head(&link->pump, head, len);
    return 0;
}

static ssize_t read_payload(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length, uint32_t *flags,
                            nghttp2_data_source *source, void *user)
{
    struct client_link *link = user;
    struct client_call *call = call_of(session, id);
    (void)buf, (void)source;
    if (call == NULL) {
        return NGHTTP2_ERR_DEFERRED; /* client_wire_forget has queued a RST_STREAM */
    }
    uint8_t *payload = pump_payload(&link->pump, length);
    if (payload == NULL) {
        return NGHTTP2_ERR_PAUSE;
    }
    size_t n = outgoing_take(&call->out, payload, length);
    if (call->was_full && call->out.total < QUEUE_BYTES / 2) {
        call->was_full = false;
        if (call->handler->on_writable != NULL) {
            call->handler->on_writable(call);
        }
    }
    *flags = NGHTTP2_DATA_FLAG_NO_COPY;
    if (call->half_close && call->out.total == 0) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    } else if (n == 0) {
        call->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    return (ssize_t)n;
}

void client_wire_globals(struct client *client)
{
    nghttp2_session_callbacks *c;
    CHECK(nghttp2_session_callbacks_new(&c) == 0 && nghttp2_option_new(&client->session_options) == 0);
    nghttp2_session_callbacks_set_on_header_callback(c, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(c, on_frame_recv);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(c, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(c, on_stream_close);
    nghttp2_session_callbacks_set_send_data_callback(c, on_send_data);
    client->callbacks = c;
    nghttp2_option_set_no_auto_window_update(client->session_options, 1);
    nghttp2_option_set_no_http_messaging(client->session_options, 1);
    session_limits_lift(client->session_options);
}

/* --- calls -------------------------------------------------------------------------------------------------------- */

static nghttp2_nv nv(struct bytes name, struct bytes value, uint8_t flags)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name.data, (uint8_t *)(uintptr_t)value.data, name.len, value.len, flags};
}

static size_t put_metadata(const struct client_header *h, nghttp2_nv *out, size_t capacity)
{
    size_t n = 0;
    for (; h != NULL && n < capacity; h = h->next) {
        out[n++] = nv(h->name, h->value, NGHTTP2_NV_FLAG_NONE);
    }
    return n;
}

void client_wire_start(struct client_link *link, struct client_call *call)
{
    enum { MOST = 64 };
    nghttp2_nv head[MOST];
    char timeout[16];
    size_t n = 0;
    head[n++] = nv(bytes_str(":method"), bytes_str("POST"), 0);
    head[n++] = nv(bytes_str(":scheme"), bytes_str("http"), 0);
    head[n++] = nv(bytes_str(":path"), bytes_str(call->path), 0);
    head[n++] = nv(bytes_str(":authority"), bytes_str(link->endpoint->authority), 0);
    head[n++] = nv(bytes_str("content-type"), bytes_str("application/grpc"), 0);
    head[n++] = nv(bytes_str("user-agent"), bytes_str(link->client->user_agent), 0);
    head[n++] = nv(bytes_str("te"), bytes_str("trailers"), 0);
    if (call->deadline_ms != 0) {
        uint64_t now = clock_monotonic_ns() / 1000000;
        size_t len = text_put_timeout(timeout, call->deadline_ms > now ? call->deadline_ms - now : 1);
        head[n++] = nv(bytes_str("grpc-timeout"), bytes_of(timeout, len), NGHTTP2_NV_FLAG_NO_INDEX);
    }
    if (link->client->options.for_status) {
        head[n++] = nv(bytes_str(STATUS_CLIENT_METADATA), bytes_str("true"), 0);
    }
    const struct client_tokens *tokens = link->client->options.tokens;
    if (tokens != NULL && link->client->endpoint_count == 1 && strcmp(call->path, tokens->path) == 0) {
        head[n++] = nv(bytes_str(LOCAL_LOGIN_METADATA), bytes_str("true"), 0);
    }
    const char *token = client_token_of(call);
    if (token != NULL) {
        head[n++] = nv(bytes_str("token"), bytes_str(token), NGHTTP2_NV_FLAG_NONE);
    }
    n += put_metadata(link->client->metadata, head + n, MOST - n);
    n += put_metadata(call->metadata, head + n, MOST - n);
    call->link = link;
    call->may_have_run = true;
    nghttp2_data_provider provider = {.source.ptr = call, .read_callback = read_payload};
    call->id = nghttp2_submit_request(link->session, NULL, head, n, &provider, call);
    CHECK(call->id > 0, "request: %s", nghttp2_strerror(call->id));
    list_push_back(&link->calls, &call->node);
    client_link_busy(link);
    connection_flush(link->connection);
}

void client_wire_wake(struct client_call *call)
{
    if (call->link == NULL || call->id == 0) {
        return;
    }
    if (call->deferred) {
        call->deferred = false;
        nghttp2_session_resume_data(call->link->session, call->id);
    }
    connection_flush(call->link->connection);
}

void client_wire_forget(struct client_call *call)
{
    if (call->link == NULL || call->id == 0) {
        return;
    }
    nghttp2_session *session = call->link->session;
    nghttp2_session_set_stream_user_data(session, call->id, NULL);
    nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, call->id, NGHTTP2_CANCEL);
    connection_flush(call->link->connection);
    call->id = 0;
}
