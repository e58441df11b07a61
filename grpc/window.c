/* Lends wide receive windows to the connections that upload large requests.
 *
 * Normally a stream may send 64 KiB, and the rest of its message once that has memory. This costs a round trip. On a
 * wide connection, a stream may send a whole message at once. A ping measures how much the client sends in one round
 * trip, and the connection's window grows to match.
 *
 * Data that then has to wait counts toward the buffered share, and makes the connection narrow again. The client sees
 * that before any later window update, so it can send at most one more connection window. The windows of all wide
 * connections together are therefore limited to half of that share. */
#include "grpc/server_impl.h"

#define WIDEST_BYTES ((size_t)16 * 1024 * 1024) /* as in grpc-go */
#define PROBE_PAUSE_MS 250                      /* after a ping that has changed nothing */
#define IDLE_MS 10000 /* after this time without a large request, another connection may take the window */

static const uint8_t probe_ping[8] = {'k', 'd', 'g', 'w', 'i', 'n', 'd', 'o'};

static size_t clamp(size_t n, size_t min, size_t max)
{
    return n < min ? min : n > max ? max : n;
}

static void set_stream_windows(struct http2 *h, size_t bytes)
{
    const nghttp2_settings_entry setting = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, (uint32_t)bytes};
    nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, &setting, 1);
    h->window.unacknowledged++;
}

void window_release(struct http2 *h)
{
    h->server->lent_bytes -= h->window.lent_bytes;
    h->window.lent_bytes = 0;
    list_remove(&h->window.node);
}

void window_narrow(struct http2 *h)
{
    if (h->window.lent_bytes > 0) {
        window_release(h);
        set_stream_windows(h, HTTP2_STREAM_WINDOW);
        nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE, 0, HTTP2_CONNECTION_WINDOW);
        connection_flush(h->connection);
    }
}

/* The widest window that the connection may have: half of what the others leave, so that the next one gets some too. */
static size_t available_bytes(const struct http2 *h)
{
    const struct memory_share *shares = h->server->request_memory.shares;
    size_t limit = shares[SHARE_BUFFERED].limit / 2;
    size_t used = shares[SHARE_BUFFERED].used + h->server->lent_bytes - h->window.lent_bytes;
    bool waiters = !list_empty(&shares[SHARE_MEDIUM].waiters) || !list_empty(&shares[SHARE_LARGE].waiters);
    return waiters || used > limit ? 0 : (limit - used) / 2;
}

/* Returns true if the window has grown. */
static bool lend(struct http2 *h, size_t wanted)
{
    struct server *server = h->server;
    list_each(node, &server->wide)
    {
        struct http2 *other = container_of(node, struct http2, window.node);
        if (available_bytes(h) < wanted && other->window.next_probe_ms + IDLE_MS < loop_now_ms(server->loop)) {
            window_narrow(other);
        }
    }
    size_t bytes = clamp(wanted, 0, available_bytes(h));
    if (bytes < HTTP2_CONNECTION_WINDOW || bytes <= h->window.lent_bytes) {
        return false;
    }
    if (h->window.lent_bytes == 0) {
        list_push_back(&server->wide, &h->window.node);
        set_stream_windows(h, clamp(server->options.max_receive_bytes, HTTP2_STREAM_WINDOW, WIDEST_BYTES));
    }
    server->lent_bytes += bytes - h->window.lent_bytes;
    h->window.lent_bytes = bytes;
    nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE, 0, (int32_t)bytes);
    return true;
}

void window_expect(struct http2 *h, size_t message_bytes)
{
    struct http2_window *w = &h->window;
    if (w->probed_bytes > 0) {
        w->probed_bytes += message_bytes;
    } else if (loop_now_ms(h->server->loop) >= w->next_probe_ms) {
        w->probed_bytes = message_bytes;
        nghttp2_submit_ping(h->session, NGHTTP2_FLAG_NONE, probe_ping);
    }
}

void window_ping_answered(struct http2 *h, const uint8_t *data)
{
    struct http2_window *w = &h->window;
    if (memcmp(data, probe_ping, sizeof probe_ping) != 0) {
        return;
    }
    /* Twice the measured amount, because the old window may have held the client back. */
    size_t wanted = clamp(2 * w->probed_bytes, HTTP2_CONNECTION_WINDOW, WIDEST_BYTES);
    w->next_probe_ms = loop_now_ms(h->server->loop);
    if (w->probed_bytes <= HTTP2_STREAM_WINDOW || w->unacknowledged > 0 || !lend(h, wanted)) {
        w->next_probe_ms += PROBE_PAUSE_MS;
    }
    w->probed_bytes = 0;
}

/* nghttp2 alone waits until half of the window is used, so a client could count on only the other half. */
void window_top_up(struct http2 *h)
{
    if (h->window.lent_bytes > 0 && h->unconsumed == 0) {
        int32_t used = nghttp2_session_get_effective_recv_data_length(h->session);
        if ((size_t)used > h->window.lent_bytes / 8) {
            nghttp2_submit_window_update(h->session, NGHTTP2_FLAG_NONE, 0, used);
        }
    }
}
