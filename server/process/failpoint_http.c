/* Serves gofail's HTTP protocol, with its status codes and error texts. */
#include "server/process/failpoint_http.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/net/http/http1.h"
#include "base/net/listener.h"
#include "base/os/thread.h"
#include "base/text/gotext.h"
#include <stdlib.h>
#include <strings.h>

#define PLAIN_TEXT "text/plain; charset=utf-8"
#define COUNT_SUFFIX "/count"

struct endpoint {
    struct loop loop;
    struct listener listener;
    struct http1_options options;
    bool holding_panics;
};

/* Copies the bytes to a string. Returns NULL if they contain a NUL byte. */
static char *as_text(struct http1_request *request, struct bytes bytes)
{
    char *text = arena_printf(&request->arena, "%.*s", (int)bytes.len, bytes.len == 0 ? "" : (const char *)bytes.data);
    return strlen(text) == bytes.len ? text : NULL;
}

static void respond_changed(struct http1_request *request, const char *prefix, const char *error)
{
    if (error == NULL) {
        http1_respond(request, 204, NULL, (struct bytes){0});
    } else {
        http1_error(request, 400, arena_printf(&request->arena, "%s %s", prefix, error));
    }
}

static void list_all(struct http1_request *request)
{
    struct buffer lines = {0};
    for (const char *name = failpoint_next(""); name != NULL; name = failpoint_next(name)) {
        const char *terms;
        uint64_t count;
        (void)failpoint_status(&request->arena, name, &terms, &count); /* a disabled one has empty terms */
        buffer_printf(&lines, "%s=%s\n", name, terms);
    }
    http1_respond(request, 200, PLAIN_TEXT, buffer_bytes(&lines));
    buffer_free(&lines);
}

static void get(struct http1_request *request, char *name)
{
    struct arena *arena = &request->arena;
    char *suffix = strrchr(name, '/');
    bool wants_count = suffix != NULL && strcmp(suffix, COUNT_SUFFIX) == 0;
    if (wants_count) {
        *suffix = '\0';
    }
    const char *terms;
    uint64_t count;
    const char *error = failpoint_status(arena, name, &terms, &count);
    if (error != NULL) {
        int status = wants_count && failpoint_exists(name) ? 500 : 404;
        http1_error(request, status, arena_printf(arena, "failed to GET: %s", error));
    } else if (wants_count) {
        http1_respond_text(request, 200, PLAIN_TEXT, arena_printf(arena, "%llu", (unsigned long long)count));
    } else {
        http1_respond_text(request, 200, PLAIN_TEXT, arena_printf(arena, "%s\n", terms));
    }
}

static void put(struct http1_request *request, const char *name, const char *body)
{
    const char *error = strcasecmp(name, "failpoints") == 0 ? failpoint_enable_all(&request->arena, body)
                                                            : failpoint_enable(&request->arena, name, body);
    respond_changed(request, "fail to set failpoint:", error);
}

static void handle(void *owner, struct http1_request *request)
{
    struct endpoint *endpoint = owner;
    if (!endpoint->holding_panics) {
        failpoint_hold_panics();
        endpoint->holding_panics = true;
    }
    char *name = as_text(request, bytes_skip(request->path, 1));
    const char *body = as_text(request, request->body);
    if (name == NULL || body == NULL) {
        http1_error(request, 400, "the request contains a NUL byte");
    } else if (http1_method_is(request, "GET") && *name == '\0') {
        list_all(request);
    } else if (http1_method_is(request, "GET")) {
        get(request, name);
    } else if (http1_method_is(request, "PUT")) {
        put(request, name, body);
    } else if (http1_method_is(request, "DELETE")) {
        respond_changed(request, "failed to delete failpoint", failpoint_disable(name));
    } else {
        http1_set(request, "Allow", "DELETE, GET, PUT");
        http1_error(request, 405, "Method not allowed");
    }
}

static void on_accept(struct listener *listener, struct connection *connection)
{
    struct endpoint *endpoint = listener->owner;
    http1_serve(connection, &endpoint->options, (struct bytes){0});
}

static __attribute__((noreturn)) void *run(void *arg)
{
    struct endpoint *endpoint = arg;
    for (;;) {
        loop_step(&endpoint->loop, -1);
        if (endpoint->holding_panics && list_empty(&endpoint->loop.flush)) {
            endpoint->holding_panics = false;
            failpoint_release_panics();
        }
    }
}

/* `address` is "HOST:PORT", "[HOST]:PORT" or ":PORT". Returns NULL or an error text. */
static const char *listen_at(struct endpoint *endpoint, struct arena *arena, const char *address)
{
    char reason[256];
    uint64_t port;
    const char *colon = strrchr(address, ':');
    if (colon == NULL || gotext_uint(arena, colon + 1, 10, 32, &port) != NULL || port > UINT16_MAX) {
        return "expected HOST:PORT, such as 127.0.0.1:22381";
    }
    int brackets = address[0] == '[' && colon[-1] == ']';
    const char *host = arena_printf(arena, "%.*s", (int)(colon - address) - 2 * brackets, address + brackets);
    if (loop_init(&endpoint->loop) != 0) {
        return "failed to create an event loop";
    }
    int error = listener_open(&endpoint->listener, &endpoint->loop, host, (int)port, reason, sizeof reason);
    return error == 0 ? NULL : arena_printf(arena, "%s", reason);
}

const char *failpoint_http_start(void)
{
    static struct endpoint endpoint = {.listener = {.on_accept = on_accept, .owner = &endpoint},
                                       .options = {.handle = handle, .owner = &endpoint}};
    const char *address = getenv("GOFAIL_HTTP");
    if (address == NULL || *address == '\0') {
        return NULL;
    }
    struct arena arena = {0};
    const char *error = listen_at(&endpoint, &arena, address);
    if (error != NULL) {
        log_fatal("failed to serve failpoints", log_str("GOFAIL_HTTP", address), log_str("error", error));
    }
    arena_free(&arena);
    thread_start(NULL, "failpoints", run, &endpoint);
    return endpoint.listener.address;
}
