/* kedgectl console: serves the members' web console on loopback, for a browser that has no credentials. */
#include "base/net/listener.h"
#include "cmd/kedgectl/console/fetch.h"
#include "cmd/kedgectl/console/guard.h"
#include "cmd/kedgectl/console/verbs.h"
#include "grpc/status/console/console.h"
#include <stdio.h>

#define IDLE_MS 10000
#define MAX_BODY_BYTES 1024 /* no request needs a body, but 0 selects the default */

const char console_about[] =
    "Serves the cluster's status page on 127.0.0.1 until interrupted, and prints a link for your browser. kedgectl\n"
    "reads the page with its own certificate or user, from any of --endpoints that responds. It passes on no other\n"
    "requests.\n"
    "\n"
    "Each link works once, and leads to a secret address. Anyone on this machine who learns that address can read the\n"
    "page. For a browser on another machine, choose a --port and forward it with ssh -L.";

const struct cli_flag console_flags[] = {
    {"port", 0, CLI_INT, "0", NULL, false, "the port to listen on; 0 = any free port"},
    {0},
};

struct console {
    struct session session;
    struct fetch_sources sources;
    struct guard guard;
    struct listener listener;
    struct http1_options options;
    bool is_probing;
    const char *probe_error;
};

static void print_link(const struct console *c, const char *label)
{
    printf("%s: http://%s%s\n", label, c->listener.address, c->guard.ticket);
    fflush(stdout);
}

static void respond(void *owner, const struct fetch_result *result)
{
    struct http1_request *request = owner;
    request->on_abort = NULL;
    if (result->error != NULL) {
        http1_error(request, 502, result->error);
        return;
    }
    console_hide_login(result->body);
    http1_set(request, "Content-Security-Policy", result->policy);
    http1_set(request, "X-Content-Type-Options", "nosniff");
    http1_respond(request, 200, result->content_type, buffer_bytes(result->body));
}

static void on_abort(struct http1_request *request)
{
    fetch_cancel(request->state);
}

/* Nothing of the browser's request reaches a member, and the member's CORS headers do not reach the browser. */
static void handle(void *owner, struct http1_request *request)
{
    struct console *c = owner;
    const struct guard_decision decision = guard_decide(&c->guard, request);
    http1_set(request, "Cache-Control", "no-store");
    http1_set(request, "Referrer-Policy", "no-referrer");
    http1_set(request, "X-Frame-Options", "DENY");
    http1_set(request, "Cross-Origin-Resource-Policy", "same-origin");
    if (decision.status == 200) {
        request->on_abort = on_abort;
        request->state = fetch_start(&c->sources, decision.text, respond, request);
    } else if (decision.status == 303) {
        print_link(c, "That link has been used. For another browser");
        http1_set(request, "Location", arena_printf(&request->arena, "%s/status", c->guard.secret));
        http1_respond_text(request, decision.status, NULL, "");
    } else {
        http1_set(request, "Allow", "GET");
        http1_last(request);
        http1_error(request, decision.status, decision.text);
    }
}

static void on_accept(struct listener *listener, struct connection *connection)
{
    struct console *c = listener->owner;
    http1_serve(connection, &c->options, (struct bytes){0});
}

static void on_probed(void *owner, const struct fetch_result *result)
{
    struct console *c = owner;
    c->is_probing = false;
    if (result->error != NULL) {
        c->probe_error = arena_printf(&c->session.call->arena, "%s", result->error);
        session_note_unreachable();
    }
}

/* Reports wrong endpoints and credentials in the terminal, before there is a link. Returns NULL or the error. */
static const char *probe(struct console *c)
{
    c->is_probing = true;
    fetch_start(&c->sources, "/status", on_probed, c);
    while (c->is_probing) {
        loop_step(c->sources.loop, -1);
    }
    return c->probe_error != NULL ? c->probe_error : c->sources.login_error;
}

/* Stops at a refused login: repeating it at every refresh would make the members delay the user's other logins. */
static int serve(struct console *c, int port)
{
    char reason[256];
    c->listener = (struct listener){.on_accept = on_accept, .owner = c};
    c->options = (struct http1_options){.handle = handle,
                                        .owner = c,
                                        .max_body_bytes = MAX_BODY_BYTES,
                                        .body_timeout_ms = IDLE_MS,
                                        .idle_timeout_ms = IDLE_MS};
    if (listener_open(&c->listener, c->sources.loop, "127.0.0.1", port, reason, sizeof reason) != 0) {
        return cli_fail(CLI_ERROR, "%s; choose another --port", reason);
    }
    guard_init(&c->guard);
    print_link(c, "Serving the console until you press Ctrl-C. Open");
    while (c->sources.login_error == NULL) {
        loop_step(c->sources.loop, -1);
    }
    listener_close(&c->listener);
    while (!list_empty(&c->listener.connections)) {
        connection_close(list_first(&c->listener.connections, struct connection, node));
        loop_step(c->sources.loop, 0);
    }
    return cli_fail(CLI_BAD_CONNECTION, "%s; start the console again with valid credentials", c->sources.login_error);
}

int verb_console(struct cli_call *call)
{
    struct console c = {0};
    const int64_t port = cli_number(call, "port");
    if (port < 0 || port > UINT16_MAX) {
        return cli_fail(CLI_BAD_ARGS, "--port must be a number from 0 to 65535");
    }
    int status = cli_expect_args(call, 0);
    status = status != 0 ? status : session_open_offline(&c.session, call);
    if (status != 0) {
        return status;
    }
    const char *login_error = login_begin(&c.session);
    if (login_error != NULL && login_is_refused(login_error)) {
        return session_end(&c.session, cli_fail(CLI_BAD_CONNECTION, "%s", login_error));
    }
    const char *error = fetch_open(&c.sources, &c.session);
    error = error != NULL ? error : probe(&c);
    if (error == NULL && login_error != NULL) {
        fprintf(stderr, "Warning: cannot log in: %s. The page may hide keys and clients until that works.\n",
                login_error);
    }
    status = error != NULL ? cli_fail(CLI_BAD_CONNECTION, "%s", error) : serve(&c, (int)port);
    fetch_close(&c.sources);
    return session_end(&c.session, status);
}
