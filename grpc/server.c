/* The client-facing server: listening addresses, protocol detection from the first bytes, and shutdown. */
#include "grpc/server.h"
#include "base/check.h"
#include "grpc/server_impl.h"
#include "grpc/status_client.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static const char preface[] = HTTP2_PREFACE;
#define PREFACE_BYTES (sizeof preface - 1)
#define HELD_BYTES 8192 /* reading pauses when a held connection has sent this much */

struct port {
    struct listener listener;
    struct server *server;
    enum server_protocols protocols;
    struct list node;
};

/* A connection whose protocol is not known yet. */
struct sniff {
    struct server *server;
    enum server_protocols protocols;
    const struct http1_options *peer_pages; /* NULL unless it came through the peer port */
    struct connection *connection;
    struct loop_timer timer;
    uint8_t first[PREFACE_BYTES];
    size_t len;
};

/* --- protocol choice (grpc.md, "Ports and protocol choice") ------------------------------------------------------- */

static void sniff_free(struct sniff *sniff)
{
    loop_timer_stop(sniff->connection->loop, &sniff->timer);
    free(sniff);
}

static void sniff_closed(struct connection *connection)
{
    sniff_free(connection->state);
}

static void sniff_late(struct loop_timer *timer)
{
    connection_close(container_of(timer, struct sniff, timer)->connection);
}

static size_t sniff_produce(struct connection *connection, uint8_t *out, size_t cap)
{
    (void)connection, (void)out, (void)cap;
    return 0;
}

static enum http2_speech speech_of(const struct sniff *sniff)
{
    return sniff->peer_pages != NULL                                            ? HTTP2_FORWARDED_CALLS
           : !sniff->connection->secure || sniff->protocols == SERVER_GRPC_ONLY ? HTTP2_CALLS
           : sniff->protocols == SERVER_HTTP_ONLY                               ? HTTP2_PAGES
                                                                                : HTTP2_CALLS_AND_PAGES;
}

static void chosen(struct sniff *sniff, bool is_http2, struct bytes in)
{
    struct connection *connection = sniff->connection;
    struct server *server = sniff->server;
    const struct http1_options *pages = sniff->peer_pages != NULL ? sniff->peer_pages : &server->http1;
    enum http2_speech speech = speech_of(sniff);
    struct buffer all = {0};
    if (sniff->len > 0) {
        buffer_append(&all, sniff->first, sniff->len);
        buffer_append(&all, in.data, in.len);
        in = buffer_bytes(&all);
    }
    if (is_http2 ? sniff->protocols == SERVER_HTTP_ONLY && speech == HTTP2_CALLS
                 : sniff->protocols == SERVER_GRPC_ONLY) {
        connection_close(connection);
    } else {
        sniff_free(sniff);
        if (is_http2) {
            http2_accept(server, connection, speech, in);
        } else {
            http1_serve(connection, pages, in);
        }
    }
    buffer_free(&all);
}

static void sniff_read(struct connection *connection, struct bytes in)
{
    struct sniff *sniff = connection->state;
    size_t missing = PREFACE_BYTES - sniff->len;
    size_t n = in.len < missing ? in.len : missing;
    if (memcmp(preface + sniff->len, in.data, n) != 0) {
        chosen(sniff, false, in);
    } else if (n == missing) {
        chosen(sniff, true, in);
    } else {
        memcpy(sniff->first + sniff->len, in.data, n);
        sniff->len += n;
    }
}

static const struct connection_protocol sniff_protocol = {
    .on_read = sniff_read,
    .produce = sniff_produce,
    .on_close = sniff_closed,
};

static struct sniff *sniff_new(struct server *server, struct connection *connection)
{
    struct sniff *sniff = mem_zalloc(sizeof *sniff);
    sniff->server = server;
    sniff->connection = connection;
    sniff->timer.fire = sniff_late;
    loop_timer_set(server->loop, &sniff->timer, loop_now_ms(server->loop) + server->http1.header_timeout_ms);
    return sniff;
}

static void begin_sniff(struct port *port, struct connection *connection, struct bytes already_read)
{
    struct sniff *sniff = sniff_new(port->server, connection);
    sniff->protocols = port->protocols;
    connection_switch(connection, &sniff_protocol, sniff, already_read);
}

void server_accept_peer(struct server *server, struct connection *connection, const struct http1_options *pages)
{
    struct sniff *sniff = sniff_new(server, connection);
    sniff->protocols = SERVER_BOTH;
    sniff->peer_pages = pages;
    connection_switch(connection, &sniff_protocol, sniff, (struct bytes){0});
}

/* --- connections that wait for server_start ----------------------------------------------------------------------- */

struct held {
    struct port *port;
    struct buffer received;
};

static void held_closed(struct connection *connection)
{
    struct held *held = connection->state;
    buffer_free(&held->received);
    free(held);
}

static void release(struct connection *connection)
{
    struct held *held = connection->state;
    connection_read_resume(connection);
    begin_sniff(held->port, connection, buffer_bytes(&held->received));
    buffer_free(&held->received);
    free(held);
}

static void held_read(struct connection *connection, struct bytes in)
{
    struct held *held = connection->state;
    buffer_append(&held->received, in.data, in.len);
    if (status_client_detect(buffer_bytes(&held->received))) {
        release(connection);
    } else if (held->received.len >= HELD_BYTES) {
        connection_read_pause(connection);
    }
}

static const struct connection_protocol held_protocol = {
    .on_read = held_read,
    .produce = sniff_produce,
    .on_close = held_closed,
};

static void release_all(struct server *server)
{
    server->releasing = false;
    list_each(node, &server->ports)
    {
        list_each(inner, &container_of(node, struct port, node)->listener.connections)
        {
            struct connection *connection = container_of(inner, struct connection, node);
            if (connection->protocol == &held_protocol && !connection->closing) {
                release(connection);
            }
        }
    }
}

static void on_accept(struct listener *listener, struct connection *connection)
{
    struct port *port = listener->owner;
    if (port->server->started) {
        begin_sniff(port, connection, (struct bytes){0});
        return;
    }
    struct held *held = mem_zalloc(sizeof *held);
    held->port = port;
    connection_switch(connection, &held_protocol, held, (struct bytes){0});
}

/* --- the server --------------------------------------------------------------------------------------------------- */

static bool run_hook(struct loop_hook *hook)
{
    struct server *server = container_of(hook, struct server, hook);
    struct list resumed, *node;
    server->compressed_bytes = 0;
    if (server->releasing) { /* deferred from server_start, which the core calls in mid-iteration */
        release_all(server);
    }
    list_init(&resumed);
    list_splice(&resumed, &server->resumed);
    while ((node = list_pop_front(&resumed)) != NULL) {
        stream_resume(container_of(node, struct stream, resume_node));
    }
    lane_run(server, stream_start);
    return false;
}

static void not_found(void *owner, struct http1_request *request)
{
    (void)owner;
    http1_not_found(request);
}

static void set_defaults(struct server *server)
{
    struct server_options *o = &server->options;
    o->max_concurrent_streams = o->max_concurrent_streams == 0 ? UINT32_MAX : o->max_concurrent_streams;
    o->max_receive_bytes = o->max_receive_bytes == 0 ? 2097152 : o->max_receive_bytes;
    o->keepalive_min_time_ms = o->keepalive_min_time_ms == 0 ? 5000 : o->keepalive_min_time_ms;
    o->keepalive_interval_ms = o->keepalive_interval_ms == 0 ? 7200000 : o->keepalive_interval_ms;
    o->keepalive_timeout_ms = o->keepalive_timeout_ms == 0 ? 20000 : o->keepalive_timeout_ms;
    /* Aborting a stalled response also releases the revision that it pins (architecture.md, "pin"). */
    o->answer_timeout_ms = o->answer_timeout_ms == 0 ? 30000 : o->answer_timeout_ms;
    server->http1 = o->http1;
    server->http1.memory = &server->request_memory;
    if (server->http1.handle == NULL) {
        server->http1.handle = not_found;
    }
    server->http1.header_timeout_ms = server->http1.header_timeout_ms == 0 ? 10000 : server->http1.header_timeout_ms;
    for (size_t i = 0; i < CALL_LANES; i++) {
        server->lanes[i].limit = o->lanes[i];
        list_init(&server->lanes[i].waiting);
    }
}

static void grace_over(struct loop_timer *timer);

struct server *server_new(struct loop *loop, const struct server_options *options)
{
    struct server *server = mem_zalloc(sizeof *server);
    server->loop = loop;
    server->options = *options;
    server->last_look_ms = server->look_before_ms = loop_now_ms(loop);
    list_init(&server->ports);
    list_init(&server->sessions);
    list_init(&server->pool);
    list_init(&server->resumed);
    list_init(&server->paused);
    list_init(&server->wide);
    request_memory_init(&server->request_memory, loop);
    set_defaults(server);
    http2_globals(server);
    server->grace.fire = grace_over;
    server->hook.run = run_hook;
    loop_hook_add(loop, &server->hook);
    return server;
}

void server_route(struct server *server, const struct call_route *routes, size_t count, void *service)
{
    for (size_t i = 0; i < count; i++) {
        routes_add(&server->routes, &routes[i], service);
    }
}

struct call_counts *server_counts(const struct server *server, const struct call_route *route)
{
    const struct routes_entry *entry = routes_find(&server->routes, bytes_str(route->path));
    return entry == NULL ? NULL : entry->counts;
}

void server_each_route(const struct server *server,
                       void (*visit)(void *arg, const struct call_route *route, const struct call_counts *counts),
                       void *arg)
{
    for (size_t i = 0; i < server->routes.capacity; i++) {
        const struct routes_entry *entry = &server->routes.entries[i];
        if (entry->route != NULL) {
            visit(arg, entry->route, entry->counts);
        }
    }
}

const struct call_route *server_find(const struct server *server, struct bytes path, void **service)
{
    const struct routes_entry *entry = routes_find(&server->routes, path);
    if (entry == NULL) {
        return NULL;
    }
    *service = entry->service;
    return entry->route;
}

static void port_gone(struct listener *listener)
{
    struct port *port = listener->owner;
    struct server *server = port->server;
    list_remove(&port->node);
    free(port);
    server_session_gone(server);
}

int server_listen(struct server *server, const char *host, int port_number, enum server_protocols protocols,
                  struct tls *tls, char *reason, size_t reason_size)
{
    struct port *port = mem_zalloc(sizeof *port);
    int error = listener_open(&port->listener, server->loop, host, port_number, reason, reason_size);
    if (error != 0) {
        free(port);
        return error;
    }
    port->server = server;
    port->protocols = protocols;
    port->listener.owner = port;
    port->listener.tls = tls;
    port->listener.limit = server->options.max_connections;
    port->listener.on_accept = on_accept;
    port->listener.on_gone = port_gone;
    list_push_back(&server->ports, &port->node);
    if (!server->started) {
        listener_pause(&port->listener);
    }
    const char *colon = strrchr(port->listener.address, ':');
    return port_number < 0 || colon == NULL ? 0 : atoi(colon + 1);
}

void server_accept_status_clients(struct server *server)
{
    list_each(node, &server->ports)
    {
        listener_resume(&container_of(node, struct port, node)->listener);
    }
}

void server_start(struct server *server)
{
    server->started = server->releasing = true;
    server_accept_status_clients(server);
    loop_again(server->loop);
}

/* --- shutdown ----------------------------------------------------------------------------------------------------- */

static void stopped(struct loop_timer *timer)
{
    struct server *server = container_of(timer, struct server, grace);
    void (*on_stopped)(void *owner) = server->on_stopped;
    server->on_stopped = NULL;
    if (on_stopped != NULL) {
        on_stopped(server->on_stopped_owner);
    }
}

/* on_stopped runs later, because it may close the peer port, and this may be the on_close of a connection there. */
void server_session_gone(struct server *server)
{
    if (server->stopping && list_empty(&server->ports) && server->session_count == 0 && server->on_stopped != NULL) {
        server->grace.fire = stopped;
        loop_timer_set(server->loop, &server->grace, loop_now_ms(server->loop));
    }
}

static void close_connections(struct server *server, bool all)
{
    while (all && !list_empty(&server->sessions)) { /* those of the peer port belong to no port here */
        connection_close(list_first(&server->sessions, struct http2, node)->connection);
    }
    list_each(node, &server->ports)
    {
        struct port *port = container_of(node, struct port, node);
        list_each(inner, &port->listener.connections)
        {
            struct connection *connection = container_of(inner, struct connection, node);
            if (all || connection->protocol == &sniff_protocol || connection->protocol == &held_protocol) {
                connection_close(connection);
            } else if (http1_idle(connection)) {
                connection_close_when_drained(connection); /* a response may not be fully sent yet */
            }
        }
    }
}

static void grace_over(struct loop_timer *timer)
{
    close_connections(container_of(timer, struct server, grace), true);
}

void server_cut_streams(struct server *server, bool (*wanted)(const struct call *call), int error)
{
    list_each(session, &server->sessions)
    {
        http2_cut_streams(container_of(session, struct http2, node), wanted, error);
    }
}

void server_stop(struct server *server, uint64_t grace_ms, void (*on_stopped)(void *owner), void *owner)
{
    server->stopping = true;
    server->on_stopped = on_stopped;
    server->on_stopped_owner = owner;
    list_each(node, &server->ports)
    {
        listener_close(&container_of(node, struct port, node)->listener);
    }
    list_each(session, &server->sessions)
    {
        http2_drain(container_of(session, struct http2, node));
    }
    close_connections(server, grace_ms == 0);
    loop_timer_set(server->loop, &server->grace, loop_now_ms(server->loop) + grace_ms);
    if (list_empty(&server->ports)) {
        server_session_gone(server);
    }
}

void server_free(struct server *server)
{
    server->stopping = true;
    server->on_stopped = NULL;
    list_each(node, &server->ports)
    {
        listener_close(&container_of(node, struct port, node)->listener);
    }
    close_connections(server, true);
    while (!list_empty(&server->ports)) {
        loop_step(server->loop, 0);
    }
    while (server->long_requests > 0) {
        loop_step(server->loop, 10);
    }
    loop_timer_stop(server->loop, &server->grace);
    loop_hook_remove(server->loop, &server->hook);
    request_memory_close(&server->request_memory);
    stream_pool_free(server);
    pool_free(&server->memory);
    routes_free(&server->routes);
    nghttp2_session_callbacks_del(server->callbacks);
    nghttp2_option_del(server->session_options);
    free(server);
}

void server_stats(const struct server *server, struct server_stats *out)
{
    *out = (struct server_stats){.streams = server->stream_count,
                                 .calls_total = server->calls_total,
                                 .received_bytes = server->received_bytes,
                                 .sent_bytes = server->sent_bytes};
    list_each(node, &server->ports)
    {
        const struct listener *listener = &container_of(node, struct port, node)->listener;
        out->connections += listener->count;
        list_each(inner, &listener->connections)
        {
            const struct connection *connection = container_of(inner, struct connection, node);
            out->received_bytes += connection->received_bytes;
            out->sent_bytes += connection->sent_bytes;
        }
    }
    for (size_t i = 0; i < CALL_LANES; i++) {
        out->calls[i] = server->lanes[i].operations;
        out->waiting[i] = server->lanes[i].waiting_count;
    }
}

size_t *server_work_count(struct server *server)
{
    return &server->long_requests;
}

struct request_memory *server_request_memory(struct server *server)
{
    return &server->request_memory;
}

struct long_request *server_long_request(struct server *server)
{
    struct long_request *request = mem_zalloc(sizeof *request);
    request->memory = &server->request_memory;
    request->open = &server->long_requests;
    return request;
}
