/* Lets a script call the members with kedge's own client. */
#include "tests/support/script_client.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include "grpc/client/client_login.h"
#include <stdio.h>

#define BLOCKING_MS 500

struct library_call {
    struct library_call *earlier;
    const struct call_route *route;
    struct client_call *call; /* NULL after its end */
    bool half_closed;
};

static struct {
    struct script *script;
    struct loop loop;
    struct client_options options;
    struct login login;
    struct client *client;
    struct library_call *last;
} the;

static void on_message(struct client_call *call, struct bytes message)
{
    script_client_response(((struct library_call *)client_call_state(call))->route, message);
}

static void on_end(struct client_call *call, enum grpc_code code, const char *text)
{
    ((struct library_call *)client_call_state(call))->call = NULL;
    if (member_fixture_verbose()) {
        fprintf(stderr, "    status %d %s\n", code, text);
    }
}

static const char *text_option(struct bytes line, const char *name, const char *otherwise)
{
    const struct bytes value = script_option(the.script, line, name);
    return value.data == NULL ? otherwise : (const char *)value.data;
}

static void free_client(void)
{
    if (the.client != NULL) {
        client_connect_errors(the.client, &the.script->arena);
        client_free(the.client);
    }
    the.client = NULL;
    the.last = NULL;
}

/* .endpoints has a letter for each. */
void script_library_dial(struct bytes line)
{
    static const char *const known[] = {"127.0.0.1:12379", "http://localhost:22379", "[::1]:32379", "127.0.0.1:12381",
                                        "unix:///absent"};
    struct arena *arena = &the.script->arena;
    const char *letters = text_option(line, ".endpoints", "a");
    const char **endpoints = arena_zalloc(arena, 5 * sizeof *endpoints);
    for (size_t i = 0; i < 4 && (i == 0 || letters[i] != '\0'); i++) {
        endpoints[i] = known[(uint8_t)(letters[i] - 'a') % 5];
        letters = letters[0] == '\0' ? "a" : letters;
    }
    free_client();
    the.options = (struct client_options){
        .endpoints = endpoints,
        .connect_wait_ms = 2000,
        .keepalive_time_ms = client_ping_ms(script_number(the.script, line, ".keepalive", 0) % 100000),
        .window_bytes = script_number(the.script, line, ".window", 0) == 0 ? 0 : 65536,
        .max_receive_bytes = script_number(the.script, line, ".limit", 0) & INT32_MAX,
        .for_status = script_number(the.script, line, ".status", 0) != 0,
        .fail_fast = script_number(the.script, line, ".fast", 0) != 0};
    login_name(arena, text_option(line, ".user", ""), text_option(line, ".password", ""), &the.login);
    login_apply(&the.login, &the.options);
    the.loop.now_ns = member_system.now_ns;
    the.client = client_new(&the.loop, &the.options);
}

static void let_members_run(int timeout_ms)
{
    if (!member_fixture_step()) {
        member_fixture_advance(timeout_ms < 0 || timeout_ms > 100 ? 100 : (uint64_t)timeout_ms);
    }
}

static void call_and_block(const struct call_route *route, const ProtobufCMessage *request)
{
    struct arena *arena = &the.script->arena;
    struct client *client = client_new(NULL, &the.options);
    struct client_status status;
    ProtobufCMessage *response;
    member_system_sleep = let_members_run;
    if (route->kind == CALL_UNARY) {
        client_unary(client, route->path, BLOCKING_MS, request, route->response, arena, &response, &status);
    } else {
        struct client_stream *stream = client_stream_open(client, route->path, BLOCKING_MS);
        client_stream_send(stream, request);
        client_stream_half_close(stream);
        while (client_stream_receive(stream, BLOCKING_MS / 2, route->response, arena, &response, &status) == 1) {
        }
        client_stream_close(stream);
    }
    member_system_sleep = NULL;
    client_free(client);
}

static struct library_call *start_call(const struct call_route *route, struct bytes line)
{
    static const struct client_handler handler = {.on_message = on_message, .on_end = on_end};
    struct library_call *call = arena_alloc(&the.script->arena, sizeof *call);
    const struct client_metadata leader = {"hasleader", bytes_str("true")};
    const struct client_call_options options = {.timeout_ms = script_number(the.script, line, ".timeout", 0) % 100000,
                                                .metadata = &leader,
                                                .metadata_count = script_number(the.script, line, ".leader", 0) != 0,
                                                .state = call};
    *call = (struct library_call){.earlier = the.last, .route = route};
    call->call = client_open(the.client, route->path, &handler, &options);
    return the.last = call;
}

void script_library_call(struct bytes what, const struct call_route *route, struct bytes line)
{
    if (the.client == NULL) {
        script_library_dial(line);
    }
    const struct bytes message = script_message(the.script, route->request, line);
    if (script_is(what, "block")) {
        const ProtobufCMessage *request = pb_unpack(route->request, message, &the.script->arena, NULL);
        if (request != NULL) {
            call_and_block(route, request);
        }
        return;
    }
    struct library_call *call = script_is(what, "call") ? start_call(route, line) : the.last;
    while (call != NULL && (call->route != route || call->call == NULL)) {
        call = call->earlier;
    }
    if (call == NULL) {
        return;
    }
    if (script_is(what, "abort")) {
        client_cancel(call->call);
    } else if (script_is(what, "hold") || script_is(what, "release")) {
        client_hold(call->call, script_is(what, "hold"));
    } else if (!call->half_closed && client_writable(call->call)) {
        client_send(call->call, message);
        call->half_closed = route->kind != CALL_STREAM || script_number(the.script, line, ".end", 0) != 0;
        if (call->half_closed) {
            client_half_close(call->call);
        }
    }
}

struct loop *script_library_open(struct script *script)
{
    if (the.script == NULL) {
        CHECK(loop_init(&the.loop) == 0);
    }
    the.script = script;
    return &the.loop;
}

void script_library_close(void)
{
    free_client();
}
