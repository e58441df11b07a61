/* The gRPC client's endpoints and calls, and the queueing of calls until a connection is ready. */
#include "grpc/client/client.h"
#include "base/check.h"
#include "base/net/tls/tls.h"
#include "base/os/clock.h"
#include "base/pb/pb.h"
#include "grpc/client/client_impl.h"
#include "grpc/text.h"
#include <stdio.h>
#include <stdlib.h>

#define QUEUE_BYTES ((size_t)256 * 1024)

/* --- endpoints ---------------------------------------------------------------------------------------------------- */

static const char *skip_prefix(const char *text, const char *prefix)
{
    size_t len = strlen(prefix);
    return strncmp(text, prefix, len) == 0 ? text + len : NULL;
}

bool client_uses_tls(const char *endpoint, bool tls_always)
{
    return skip_prefix(endpoint, "https://") != NULL || skip_prefix(endpoint, "unixs:") != NULL ||
           (tls_always && skip_prefix(endpoint, "http://") == NULL);
}

bool client_may_use(const struct client_options *options, const char *endpoint)
{
    bool meant_for_tls = false;
    for (const char *const *named = options->credentials_for; named != NULL && *named != NULL; named++) {
        if (strcmp(*named, endpoint) == 0) {
            return true;
        }
        meant_for_tls = meant_for_tls || client_uses_tls(*named, options->tls_always);
    }
    return !meant_for_tls || client_uses_tls(endpoint, options->tls_always);
}

static void parse_endpoint(const char *text, const char *authority, bool tls_always, struct client_endpoint *out)
{
    const char *rest;
    out->tls = client_uses_tls(text, tls_always);
    if ((rest = skip_prefix(text, "unix:")) != NULL || (rest = skip_prefix(text, "unixs:")) != NULL) {
        rest += strncmp(rest, "//", 2) == 0 ? 2 : 0;
        out->host = mem_strdup(rest);
        out->port = -1;
        out->authority = mem_strdup(authority != NULL ? authority : "localhost");
        out->name = mem_strdup(text);
        return;
    }
    rest = skip_prefix(text, out->tls ? "https://" : "http://");
    rest = rest == NULL ? text : rest;
    size_t len = strcspn(rest, "/");
    const char *colon = memrchr(rest, ':', len);
    size_t host_len = colon == NULL ? len : (size_t)(colon - rest);
    out->port = colon == NULL ? 2379 : atoi(colon + 1);
    out->authority = authority != NULL ? mem_strdup(authority) : mem_printf("%.*s", (int)len, rest);
    out->name = mem_printf("%.*s", (int)len, rest);
    if (host_len > 1 && rest[0] == '[' && rest[host_len - 1] == ']') {
        rest++;
        host_len -= 2;
    }
    out->host = mem_printf("%.*s", (int)host_len, rest);
}

static void parse_endpoints(struct client *c)
{
    const char *const *texts = c->options.endpoints;
    while (texts[c->endpoint_count] != NULL) {
        c->endpoint_count++;
    }
    CHECK(c->endpoint_count > 0, "a client without endpoints");
    c->endpoints = mem_zalloc(c->endpoint_count * sizeof *c->endpoints);
    for (size_t i = 0; i < c->endpoint_count; i++) {
        parse_endpoint(texts[i], c->options.authority, c->options.tls_always, &c->endpoints[i]);
        c->endpoints[i].forbidden = !client_may_use(&c->options, texts[i]);
    }
}

static struct client_link *new_link(struct client *c, size_t place)
{
    struct client_link *link = mem_zalloc(sizeof *link);
    link->client = c;
    link->place = place;
    link->endpoint_index = (int)(place % c->endpoint_count);
    link->endpoint = &c->endpoints[link->endpoint_index];
    list_init(&link->calls);
    return link;
}

void client_link_free(struct client_link *link)
{
    free(link->identity_error);
    free(link->trouble);
    free(link);
}

static void make_links(struct client *c)
{
    size_t each = c->options.connections == 0 ? 1 : c->options.connections;
    c->link_count = each * c->endpoint_count;
    c->links = mem_zalloc(c->link_count * sizeof(struct client_link *));
    for (size_t i = 0; i < c->link_count; i++) {
        c->links[i] = new_link(c, i);
    }
}

/* --- the client --------------------------------------------------------------------------------------------------- */

static struct client_header *copy_metadata(struct arena *arena, const struct client_metadata *metadata, size_t count)
{
    struct client_header *first = NULL, **last = &first;
    for (size_t i = 0; i < count; i++) {
        struct client_header *h = arena_zalloc(arena, sizeof *h);
        h->name = arena_copy(arena, bytes_str(metadata[i].name));
        h->value = arena_copy(arena, metadata[i].value);
        *last = h;
        last = &h->next;
    }
    return first;
}

void client_set_metadata(struct client *c, const struct client_metadata *metadata, size_t count)
{
    arena_reset(&c->metadata_arena);
    c->metadata = copy_metadata(&c->metadata_arena, metadata, count);
}

static void make_tls(struct client *c)
{
    bool wanted = false;
    for (size_t i = 0; i < c->endpoint_count; i++) {
        wanted = wanted || c->endpoints[i].tls;
    }
    CHECK(!wanted || c->options.tls != NULL || c->options.shared_tls != NULL,
          "an endpoint needs TLS, but no TLS options were given");
    c->tls = c->options.shared_tls;
    if (wanted && c->tls == NULL) {
        c->tls = tls_new(c->options.tls, &c->tls_reason);
    }
}

struct client *client_new(struct loop *loop, const struct client_options *options)
{
    struct client *c = mem_zalloc(sizeof *c);
    c->loop = loop;
    if (loop == NULL) {
        c->own_loop = true;
        c->loop = mem_zalloc(sizeof *c->loop);
        CHECK(loop_init(c->loop) == 0, "no event loop");
    }
    c->options = *options;
    c->user_agent = mem_strdup(options->user_agent == NULL ? "kedge" : options->user_agent);
    c->options.window_bytes = options->window_bytes == 0 ? 4u << 20 : options->window_bytes;
    c->options.dial_timeout_ms = options->dial_timeout_ms == 0 ? 20000 : options->dial_timeout_ms;
    c->options.keepalive_timeout_ms = options->keepalive_timeout_ms == 0 ? 6000 : options->keepalive_timeout_ms;
    c->options.max_receive_bytes = options->max_receive_bytes == 0 ? INT32_MAX : options->max_receive_bytes;
    list_init(&c->waiting);
    list_init(&c->unnamed);
    list_init(&c->retired);
    c->token = options->token == NULL ? NULL : mem_strdup(options->token);
    parse_endpoints(c);
    make_tls(c);
    make_links(c);
    client_set_metadata(c, options->metadata, options->metadata_count);
    client_wire_globals(c);
    return c;
}

static void free_parts(struct client *c)
{
    for (size_t i = 0; i < c->endpoint_count; i++) {
        free(c->endpoints[i].host);
        free(c->endpoints[i].authority);
        free(c->endpoints[i].name);
    }
    free(c->endpoints);
    free(c->links);
    free(c->user_agent);
    free(c->last_failure);
    free(c->token);
    arena_free(&c->metadata_arena);
    nghttp2_session_callbacks_del(c->callbacks);
    nghttp2_option_del(c->session_options);
}

static void close_link(struct client_link *link)
{
    while (!list_empty(&link->calls)) {
        client_cancel(list_first(&link->calls, struct client_call, node));
    }
    client_link_close(link);
}

void client_free(struct client *c)
{
    c->freeing = true;
    client_fail_token(c, GRPC_CANCELLED, "context canceled");
    while (!list_empty(&c->waiting)) {
        client_end(list_first(&c->waiting, struct client_call, node), GRPC_CANCELLED, "context canceled");
    }
    while (!list_empty(&c->retired)) {
        close_link(list_first(&c->retired, struct client_link, node));
    }
    for (size_t i = 0; i < c->link_count; i++) {
        close_link(c->links[i]);
        client_link_free(c->links[i]);
    }
    free_parts(c);
    if (c->own_loop) {
        loop_close(c->loop);
        free(c->loop);
    }
    if (c->tls != c->options.shared_tls) {
        tls_free(c->tls);
    }
    free(c->tls_reason);
    free(c);
}

struct loop *client_loop(struct client *c)
{
    return c->loop;
}

const struct client_endpoint *client_first_endpoint(const struct client *c)
{
    return &c->endpoints[0];
}

void client_outlast_outages(struct client *c)
{
    c->options.connect_wait_ms = 0;
}

/* --- assigning calls to connections ------------------------------------------------------------------------------- */

static struct client_link *ready_link(struct client *c)
{
    struct client_link *fallback = NULL;
    for (size_t i = 0; i < c->link_count; i++) {
        struct client_link *link = c->links[c->next_link++ % c->link_count];
        if (link->phase != LINK_READY || link->draining) {
            continue;
        }
        if (c->endpoint_count == 1 || client_link_preferred(link)) {
            return link;
        }
        fallback = fallback == NULL ? link : fallback;
    }
    c->next_link += fallback != NULL; /* so that the fallback links rotate too */
    return fallback;
}

static void dial_idle(struct client *c)
{
    for (size_t i = 0; i < c->link_count; i++) {
        if (c->links[i]->phase == LINK_IDLE) {
            client_link_dial(c->links[i]);
        }
    }
}

/* A call without a deadline may take any time once it has a connection, because keepalive pings detect a server that
 * stops responding. Until then its deadline timer limits the wait for the connection. */
static void limit_wait(struct client_call *call, bool connected)
{
    struct client *c = call->client;
    if (call->deadline_ms != 0) {
        return;
    }
    if (connected) {
        loop_timer_stop(c->loop, &call->deadline);
    } else if (c->options.connect_wait_ms != 0) {
        loop_timer_set(c->loop, &call->deadline, clock_monotonic_ns() / 1000000 + c->options.connect_wait_ms);
    }
}

void client_wait(struct client_call *call)
{
    struct client *c = call->client;
    if (list_empty(&c->waiting)) {
        c->waiting_since_ms = clock_monotonic_ns() / 1000000;
    }
    list_push_back(&c->waiting, &call->node);
}

void client_begin(struct client_call *call)
{
    struct client *c = call->client;
    loop_timer_stop(c->loop, &call->retry);
    if (client_token_awaited(call)) {
        return;
    }
    struct client_link *link = ready_link(c);
    limit_wait(call, link != NULL);
    if (link != NULL) {
        client_wire_start(link, call);
    } else {
        client_wait(call);
    }
    dial_idle(c);
}

void client_link_ready(struct client_link *link)
{
    struct client *c = link->client;
    struct list waiting, *node;
    c->was_connected = true;
    free(link->trouble);
    link->trouble = NULL;
    list_init(&waiting);
    list_splice(&waiting, &c->waiting);
    while ((node = list_pop_front(&waiting)) != NULL) {
        client_begin(container_of(node, struct client_call, node));
    }
}

void client_link_retire(struct client_link *link)
{
    struct client *c = link->client;
    link->retired = true;
    list_push_back(&c->retired, &link->node);
    c->links[link->place] = new_link(c, link->place);
    if (!list_empty(&c->waiting)) {
        dial_idle(c);
    }
}

/* --- connection failures ---------------------------------------------------------------------------------------------
 * Like etcd's client, calls wait for a server that is starting, because scripts often start one and write at once. A
 * refused connection, an unknown host name and a proxy without a backend are retried until the call's deadline. Calls
 * fail immediately if every endpoint has a permanent error, such as not being a gRPC server. */

static bool any_hope(const struct client *c)
{
    for (size_t i = 0; i < c->link_count; i++) {
        if (c->links[i]->phase != LINK_IDLE && c->links[i]->phase != LINK_BACKOFF) {
            return true;
        }
    }
    return false;
}

bool client_no_grpc_endpoint(const struct client *c)
{
    for (size_t i = 0; i < c->link_count; i++) {
        if (c->links[i]->trouble == NULL || !c->links[i]->lasting) {
            return false;
        }
    }
    return !c->was_connected;
}

const char *client_connected(const struct client *c)
{
    for (size_t i = 0; i < c->link_count; i++) {
        if (c->links[i]->phase == LINK_READY) {
            return c->links[i]->endpoint->name;
        }
    }
    return NULL;
}

/* The first endpoint_count links are one per endpoint. */
const char *client_connect_errors(const struct client *c, struct arena *arena)
{
    const char *text = NULL;
    for (size_t i = 0; i < c->endpoint_count; i++) {
        const struct client_link *link = c->links[i];
        const char *before = text == NULL ? "" : arena_printf(arena, "%s; ", text);
        if (link->trouble != NULL) {
            text = arena_printf(arena, "%s%s", before, link->trouble);
        } else if (link->phase != LINK_IDLE && link->phase != LINK_READY) {
            text = arena_printf(arena, "%s%s does not answer", before, link->endpoint->name);
        }
    }
    return text;
}

enum net_failure client_certificate_failure(const struct client *c)
{
    for (size_t i = 0; i < c->endpoint_count; i++) {
        if (c->links[i]->trouble != NULL && net_failure_is_of_certificate(c->links[i]->trouble_kind)) {
            return c->links[i]->trouble_kind;
        }
    }
    return NET_FAILURE_OTHER;
}

static char *connection_error(const struct client *c, struct arena *arena)
{
    return arena_printf(arena, "connection error: desc = \"%s\"", c->last_failure);
}

void client_link_failed(struct client_link *link, enum net_failure kind, const char *words, const char *trouble,
                        bool lasting)
{
    struct client *c = link->client;
    free(c->last_failure);
    c->last_failure = mem_printf("%s%s", words, trouble);
    free(link->trouble);
    link->trouble = mem_strdup(trouble);
    link->trouble_kind = kind;
    link->lasting = lasting;
    if (client_no_grpc_endpoint(c) || (c->options.fail_fast && !any_hope(c))) {
        struct list ending; /* a separate list, because on_end may start another call */
        list_init(&ending);
        list_splice(&ending, &c->waiting);
        while (!list_empty(&ending)) {
            struct client_call *call = list_first(&ending, struct client_call, node);
            client_end(call, GRPC_UNAVAILABLE, connection_error(c, &call->arena));
        }
    } else if (!list_empty(&c->waiting) && c->options.on_waiting != NULL) {
        c->options.on_waiting(c->options.owner, c, c->waiting_since_ms);
    }
}

/* --- calls -------------------------------------------------------------------------------------------------------- */

static void on_deadline(struct loop_timer *timer)
{
    struct client_call *call = container_of(timer, struct client_call, deadline);
    const char *text = "context deadline exceeded";
    if (call->link == NULL && call->client->last_failure != NULL) {
        text = arena_printf(&call->arena, "latest balancer error: %s", connection_error(call->client, &call->arena));
    }
    client_wire_forget(call);
    client_end(call, GRPC_DEADLINE_EXCEEDED, text);
}

struct client_call *client_open(struct client *c, const char *path, const struct client_handler *handler,
                                const struct client_call_options *options)
{
    static const struct client_call_options none;
    options = options == NULL ? &none : options;
    struct client_call *call = mem_zalloc(sizeof *call);
    call->client = c;
    call->handler = handler;
    call->state = options->state;
    call->path = arena_printf(&call->arena, "%s", path);
    call->metadata = copy_metadata(&call->arena, options->metadata, options->metadata_count);
    call->reader.limit = c->options.max_receive_bytes;
    call->whole_bytes = options->whole_bytes;
    call->deadline.fire = on_deadline;
    list_init(&call->node);
    outgoing_init(&call->out);
    if (options->timeout_ms != 0) {
        call->deadline_ms = clock_monotonic_ns() / 1000000 + options->timeout_ms;
        loop_timer_set(c->loop, &call->deadline, call->deadline_ms);
    }
    client_begin(call);
    return call;
}

void *client_call_state(const struct client_call *call)
{
    return call->state;
}

const char *client_call_endpoint(const struct client_call *call)
{
    return call->link == NULL ? NULL : call->link->endpoint->name;
}

bool client_call_may_have_run(const struct client_call *call)
{
    return call->may_have_run;
}

static void free_call(struct client_call *call)
{
    outgoing_clear(&call->out);
    frame_free(&call->reader);
    buffer_free(&call->backlog);
    buffer_free(&call->sent);
    arena_free(&call->arena);
    free(call);
}

void client_end(struct client_call *call, enum grpc_code code, const char *text)
{
    if (call->ended || client_send_again(call, code, text)) {
        return;
    }
    call->ended = true;
    loop_timer_stop(call->client->loop, &call->deadline);
    loop_timer_stop(call->client->loop, &call->retry);
    list_remove(&call->node);
    if (call->handler->on_end != NULL) {
        call->handler->on_end(call, code, text);
    }
    if (!call->in_callback) { /* otherwise client_call_released frees it */
        free_call(call);
    }
}

void client_call_released(struct client_call *call)
{
    call->in_callback = false;
    if (call->ended) {
        free_call(call);
    }
}

void client_send(struct client_call *call, struct bytes message)
{
    uint8_t *dest = outgoing_reserve(&call->out, FRAME_HEAD + message.len);
    frame_put_head(dest, false, (uint32_t)message.len);
    if (message.len > 0) {
        memcpy(dest + FRAME_HEAD, message.data, message.len);
    }
    client_keep(call, bytes_of(dest, FRAME_HEAD + message.len));
    client_wire_wake(call);
}

void client_send_message(struct client_call *call, const ProtobufCMessage *message)
{
    size_t size = pb_size(message);
    uint8_t *dest = outgoing_reserve(&call->out, FRAME_HEAD + size);
    frame_put_head(dest, false, (uint32_t)size);
    pb_write(message, dest + FRAME_HEAD, size);
    client_keep(call, bytes_of(dest, FRAME_HEAD + size));
    client_wire_wake(call);
}

bool client_writable(const struct client_call *call)
{
    bool full = call->out.total >= QUEUE_BYTES;
    if (full) {
        ((struct client_call *)(uintptr_t)call)->was_full = true;
    }
    return !full;
}

void client_half_close(struct client_call *call)
{
    call->half_close = true;
    client_wire_wake(call);
}

void client_cancel(struct client_call *call)
{
    client_wire_forget(call);
    client_end(call, GRPC_CANCELLED, "context canceled");
}
