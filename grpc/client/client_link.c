/* One client connection: dialing, handshake, keepalive pings and closing. Calls are sent only after the server's
 * SETTINGS frame arrives. Until then the endpoint might not be a gRPC server, and a request that has been sent
 * cannot be retried. */
#include "base/check.h"
#include "base/net/tls/tls.h"
#include "base/net/tls/tls_identity.h"
#include "base/os/clock.h"
#include "grpc/client/client_impl.h"
#include "grpc/status_client.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LAST_STREAM_ID (INT32_MAX - (1 << 24)) /* a busy proxy uses up the IDs of a connection within days */
#define BACKOFF_FIRST_MS 100
#define BACKOFF_MOST_MS 10000
#define UNRESPONSIVE_MS 1000
#define AVOID_LEARNER_MS 5000  /* short, because a learner may be promoted at any time */
#define GREETING_LEAST_MS 2000 /* minimum wait for SETTINGS, even with a shorter dial timeout */

static uint64_t now_ms(const struct client_link *link)
{
    return loop_now_ms(link->client->loop);
}

static void set_timer(struct client_link *link, uint64_t in_ms)
{
    loop_timer_set(link->client->loop, &link->timer, clock_monotonic_ns() / 1000000 + in_ms);
}

static void back_off(struct client_link *link)
{
    link->phase = LINK_BACKOFF;
    link->backoff_ms = link->backoff_ms == 0 ? BACKOFF_FIRST_MS : link->backoff_ms * 8 / 5;
    if (link->backoff_ms > BACKOFF_MOST_MS) {
        link->backoff_ms = BACKOFF_MOST_MS;
    }
    set_timer(link, link->backoff_ms);
}

/* --- pings -----------------------------------------------------------------------------------------------------------
 * As in grpc-go, pings are sent only while there are calls, and only after a silence. If a server's GOAWAY reports
 * too_many_pings, the ping interval doubles. */

static void watch_silence(struct client_link *link)
{
    const struct client_options *o = &link->client->options;
    if (link->ping_sent || (o->keepalive_time_ms != 0 && !list_empty(&link->calls))) {
        uint64_t due =
            link->ping_sent ? link->pinged_ms + o->keepalive_timeout_ms : link->last_read_ms + o->keepalive_time_ms;
        loop_timer_set(link->client->loop, &link->timer, due);
    }
}

void client_link_busy(struct client_link *link)
{
    if (link->asked_ms == 0) {
        link->asked_ms = clock_monotonic_ns() / 1000000;
    }
    if (link->timer.node.slot == 0) {
        watch_silence(link);
    }
}

/* A slow call and a frozen server look the same, so the server is probed, and any byte from it clears the suspicion.
 * The probe is an empty SETTINGS frame: servers must acknowledge it like a ping, but do not limit its rate. */
bool client_link_preferred(struct client_link *link)
{
    uint64_t now = now_ms(link);
    bool unresponsive = link->asked_ms != 0 && now >= link->asked_ms + UNRESPONSIVE_MS;
    if (unresponsive && !link->ping_sent) {
        link->ping_sent = true;
        link->pinged_ms = now;
        nghttp2_submit_settings(link->session, NGHTTP2_FLAG_NONE, NULL, 0);
        connection_flush(link->connection);
        watch_silence(link);
    }
    return !unresponsive && now >= link->avoid_until_ms;
}

void client_link_avoid(struct client_link *link)
{
    link->avoid_until_ms = now_ms(link) + AVOID_LEARNER_MS;
}

/* Returns true if the server has sent GOAWAY and no calls remain. */
static bool is_over(const struct client_link *link)
{
    return link->draining && list_empty(&link->calls);
}

static void keep_alive(struct client_link *link)
{
    const struct client_options *o = &link->client->options;
    uint64_t now = now_ms(link);
    link->silent = link->ping_sent && now >= link->pinged_ms + o->keepalive_timeout_ms;
    if (is_over(link) || link->silent) {
        connection_close(link->connection);
        return;
    }
    if (!link->ping_sent && o->keepalive_time_ms != 0 && !list_empty(&link->calls) &&
        now >= link->last_read_ms + o->keepalive_time_ms) {
        link->ping_sent = true;
        link->pinged_ms = now;
        nghttp2_submit_ping(link->session, NGHTTP2_FLAG_NONE, NULL);
        connection_flush(link->connection);
    }
    watch_silence(link);
}

void client_link_on_goaway(struct client_link *link, const nghttp2_goaway *why)
{
    static const char pings[] = "too_many_pings";
    link->draining = true;
    if (why->error_code == NGHTTP2_ENHANCE_YOUR_CALM &&
        bytes_equal(bytes_of(why->opaque_data, why->opaque_data_len), bytes_str(pings))) {
        link->client->options.keepalive_time_ms *= 2;
    }
}

/* --- the connection ----------------------------------------------------------------------------------------------- */

/* Returns true if the server does not speak HTTP/2. Its first frame must be SETTINGS; the type is the fourth byte. */
static bool is_stranger(struct client_link *link, struct bytes in)
{
    size_t available = sizeof link->first - link->first_len;
    size_t n = in.len < available ? in.len : available;
    memcpy(link->first + link->first_len, in.data, n);
    link->first_len += n;
    return link->first_len > 3 && link->first[3] != NGHTTP2_SETTINGS;
}

/* Returns true if an anonymous client's certificate has a common name. A reload may have changed the certificate. */
static bool lends_identity(struct client_link *link)
{
    if (link->client->options.anonymous && link->endpoint->tls) {
        link->identity_error = tls_identity_check_anonymous(link->client->tls);
    }
    return link->identity_error != NULL;
}

static void greeted(struct client_link *link)
{
    link->phase = LINK_READY;
    link->backoff_ms = 0;
    loop_timer_stop(link->client->loop, &link->timer);
    client_link_ready(link);
}

static void on_read(struct connection *connection, struct bytes in)
{
    struct client_link *link = connection->state;
    link->last_read_ms = now_ms(link);
    link->asked_ms = 0;
    if (link->ping_sent) {
        link->ping_sent = false;
        watch_silence(link);
    }
    if (link->phase == LINK_GREETING && is_stranger(link, in)) {
        connection_close(connection);
        return;
    }
    ssize_t n = nghttp2_session_mem_recv(link->session, in.data, in.len);
    link->draining |= nghttp2_session_get_next_stream_id(link->session) > LAST_STREAM_ID;
    if (n < 0 || is_over(link) || (link->phase == LINK_GREETING && link->settled && lends_identity(link))) {
        connection_close(connection);
        return;
    }
    connection_flush(connection);
    if (link->phase == LINK_GREETING && link->settled) {
        greeted(link);
    }
    if (link->draining && !link->retired) {
        client_link_retire(link);
    }
}

static size_t produce(struct connection *connection, uint8_t *out, size_t cap)
{
    struct client_link *link = connection->state;
    ssize_t n = pump_run(&link->pump, link->session, out, cap);
    if (n < 0) {
        connection_close(connection);
        return 0;
    }
    if (link->phase == LINK_READY && is_over(link)) {
        set_timer(link, 0); /* close the connection after this output is sent */
    }
    return (size_t)n;
}

static void end_calls(struct client_link *link)
{
    while (!list_empty(&link->calls)) {
        struct client_call *call = list_first(&link->calls, struct client_call, node);
        call->id = 0;
        call->link = NULL;
        if (link->client->freeing) {
            client_end(call, GRPC_CANCELLED, "context canceled");
        } else if (link->silent) {
            client_end(call, GRPC_UNAVAILABLE, "keepalive ping failed to receive ACK within timeout");
        } else {
            client_end(call, GRPC_UNAVAILABLE, "error reading from server: EOF");
        }
    }
}

/* A rejected certificate or handshake does not get better by waiting. */
static void refused(struct client_link *link, enum net_failure kind, const char *failure)
{
    char text[512];
    bool lasting = kind == NET_FAILURE_NOT_TLS || kind == NET_FAILURE_HANDSHAKE || net_failure_is_of_certificate(kind);
    snprintf(text, sizeof text, "%.160s: %.320s", link->endpoint->name, failure);
    back_off(link);
    client_link_failed(link, kind, "transport: authentication handshake failed: ", text, lasting);
}

static void fail_with_diagnosis(struct client_link *link)
{
    char text[sizeof link->first + 256];
    back_off(link);
    bool lasting = client_diagnose(link, text, sizeof text);
    client_link_failed(link, NET_FAILURE_OTHER, "error reading server preface: ", text, lasting);
}

/* Handles a connection that closed before the server's SETTINGS. A server that closed it without sending anything may
 * expect TLS, so it is probed. It is probed only once, because it may also be a proxy whose backend is starting. */
static void not_greeted(struct client_link *link, const struct connection *connection)
{
    if (link->identity_error != NULL) {
        char *error = link->identity_error;
        link->identity_error = NULL;
        refused(link, NET_FAILURE_CERTIFICATE, error);
        free(error);
        return;
    }
    if (link->endpoint->tls && tls_failure(connection) != NULL) {
        refused(link, tls_failure_kind(connection), tls_failure(connection));
        return;
    }
    if (link->first_len == 0 && !link->silent && !link->asked_tls && !link->endpoint->tls) {
        link->asked_tls = true;
        link->phase = LINK_ASKING;
        client_tls_probe(link, fail_with_diagnosis);
        return;
    }
    fail_with_diagnosis(link);
}

static void free_retired(struct loop_later *later)
{
    client_link_free(container_of(later, struct client_link, freeing));
}

static void on_close(struct connection *connection)
{
    struct client_link *link = connection->state;
    enum client_link_phase phase = link->phase;
    link->phase = LINK_IDLE;
    link->connection = NULL;
    loop_timer_stop(link->client->loop, &link->timer);
    end_calls(link);
    nghttp2_session_del(link->session);
    link->session = NULL;
    pump_free(&link->pump);
    link->pump = (struct pump){0};
    if (link->retired) {
        list_remove(&link->node);
        loop_later(link->client->loop, &link->freeing, free_retired);
        return;
    }
    if (link->client->freeing || link->phase != LINK_IDLE) {
        return;
    }
    if (phase == LINK_GREETING) {
        not_greeted(link, connection);
    } else if (!list_empty(&link->client->waiting)) {
        client_link_dial(link);
    }
}

static const struct connection_protocol protocol = {
    .on_read = on_read,
    .produce = produce,
    .on_close = on_close,
};

static void greet(struct client_link *link)
{
    uint32_t window = link->client->options.window_bytes;
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window},
        {STATUS_CLIENT_SETTING, 1},
    };
    nghttp2_session_client_new2(&link->session, link->client->callbacks, link, link->client->session_options);
    nghttp2_submit_settings(link->session, NGHTTP2_FLAG_NONE, settings, link->client->options.for_status ? 3 : 2);
    /* Only the streams' windows bound memory, because on_data renews this one at once. */
    nghttp2_session_set_local_window_size(link->session, NGHTTP2_FLAG_NONE, 0, 4 * CLIENT_WIDE_WINDOW);
}

/* For a Unix socket, the certificate must match the socket's file name. */
static const char *name_to_verify(const struct client_endpoint *endpoint)
{
    const char *slash = endpoint->port < 0 ? strrchr(endpoint->host, '/') : NULL;
    return slash == NULL ? endpoint->host : slash + 1;
}

static void on_dialed(struct dial *dial, int fd, const char *failure)
{
    struct client_link *link = dial->owner;
    if (fd >= 0 && link->endpoint->tls && link->client->tls == NULL) {
        close(fd);
        refused(link, NET_FAILURE_HANDSHAKE, link->client->tls_reason);
        return;
    }
    if (fd < 0) {
        back_off(link);
        client_link_failed(link, NET_FAILURE_OTHER, "transport: Error while dialing: ", failure, false);
        return;
    }
    uint64_t dial_ms = link->client->options.dial_timeout_ms;
    link->phase = LINK_GREETING;
    link->draining = link->settled = link->ping_sent = link->bandwidth_ping_sent = link->silent = false;
    link->first_len = 0;
    greet(link);
    link->connection = connection_new(link->client->loop, fd, &protocol, link);
    if (link->endpoint->tls) {
        tls_start(link->client->tls, link->connection, name_to_verify(link->endpoint));
    }
    connection_flush(link->connection);
    set_timer(link, dial_ms > GREETING_LEAST_MS ? dial_ms : GREETING_LEAST_MS);
}

static void refuse_plain_text(struct client_link *link)
{
    char text[512];
    snprintf(text, sizeof text, "%.160s " CLIENT_PLAIN_TEXT, link->endpoint->name);
    back_off(link);
    client_link_failed(link, NET_FAILURE_OTHER, "transport: ", text, true);
}

static void on_timer(struct loop_timer *timer)
{
    struct client_link *link = container_of(timer, struct client_link, timer);
    if (link->phase == LINK_READY) {
        keep_alive(link);
    } else if (link->phase == LINK_DIALING) {
        refuse_plain_text(link);
    } else if (link->phase == LINK_GREETING || link->phase == LINK_ASKING) {
        link->silent = link->phase == LINK_GREETING;
        connection_close(link->connection);
    } else {
        link->phase = LINK_IDLE;
        if (!list_empty(&link->client->waiting)) {
            client_link_dial(link);
        }
    }
}

void client_link_dial(struct client_link *link)
{
    link->phase = LINK_DIALING;
    link->timer.fire = on_timer;
    if (link->endpoint->forbidden) {
        set_timer(link, 0); /* report the failure in a later event loop iteration */
        return;
    }
    link->dial.on_done = on_dialed;
    link->dial.owner = link;
    dial_start(&link->dial, link->client->loop, link->endpoint->host, link->endpoint->port,
               link->client->options.dial_timeout_ms);
}

void client_link_close(struct client_link *link)
{
    dial_cancel(&link->dial);
    loop_timer_stop(link->client->loop, &link->timer);
    if (link->connection != NULL) {
        connection_close(link->connection);
    }
}
