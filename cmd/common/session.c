/* Creates the client from the global flags, sends unary requests with retries, and formats errors as etcd's Go
 * client does. */
#include "cmd/common/session.h"
#include "base/net/loop.h"
#include "base/net/srv.h"
#include "base/os/clock.h"
#include "base/text/redact.h"
#include "cmd/common/printable.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define MS INT64_C(1000000)
#define DEFAULT_SEND_LIMIT ((size_t)2 << 20)
#define RETRY_MS 25
#define RETRY_ATTEMPTS 100 /* for a call without a timeout, as in etcd's client */

static struct session_target target;
static atomic_bool is_unreachable; /* calls fail on several threads */

/* --- settings ----------------------------------------------------------------------------------------------------- */

static uint64_t milliseconds(const struct cli_call *call, const char *flag)
{
    int64_t ns = cli_number(call, flag);
    return ns <= 0 ? 0 : (uint64_t)((ns + MS - 1) / MS);
}

static int compare_values(const void *a, const void *b)
{
    return strcmp((*(const struct cli_value *const *)a)->flag->name, (*(const struct cli_value *const *)b)->flag->name);
}

/* For --debug: prints the global settings in the form of environment variables. etcdctl prints passwords and
 * tokens here, but this output ends up in logs. */
static void print_settings(struct cli_call *call)
{
    const struct cli_value *sorted[64];
    size_t count = 0;
    for (size_t i = 0; i < call->value_count && count < 64; i++) {
        if (call->values[i].inherited) {
            sorted[count++] = &call->values[i];
        }
    }
    qsort(sorted, count, sizeof sorted[0], compare_values);
    for (size_t i = 0; i < count; i++) {
        fprintf(stderr, "%s_", call->program->variables);
        for (const char *p = sorted[i]->flag->name; *p != '\0'; p++) {
            fputc(*p == '-' ? '_' : *p - (*p >= 'a' && *p <= 'z' ? 'a' - 'A' : 0), stderr);
        }
        bool list = sorted[i]->flag->type == CLI_STRINGS;
        fprintf(stderr, list ? "=[%s]\n" : "=%s\n", redact_flag(&call->arena, sorted[i]->flag->name, sorted[i]->text));
    }
}

static bool is_socket(const char *endpoint)
{
    return strncmp(endpoint, "unix:", 5) == 0 || strncmp(endpoint, "unixs:", 6) == 0;
}

/* Rejects an invalid port, as in "host:99999". A missing port is fine and defaults to 2379. */
static bool good_port(const char *endpoint)
{
    const char *scheme = strstr(endpoint, "://");
    const char *host = scheme == NULL ? endpoint : scheme + 3;
    const char *colon = memrchr(host, ':', strcspn(host, "/"));
    if (colon == NULL || strchr(colon, ']') != NULL) {
        return true;
    }
    char *end;
    long port = strtol(colon + 1, &end, 10);
    return end != colon + 1 && (*end == '\0' || *end == '/') && port > 0 && port <= 65535;
}

/* Rejects a mistyped scheme, as in "http//host", "http:/host" or "https:host". */
static bool good_scheme(const char *endpoint)
{
    size_t len = strncasecmp(endpoint, "http", 4) == 0 ? 4 : 0;
    len += len > 0 && tolower((unsigned char)endpoint[4]) == 's';
    return len == 0 || (endpoint[len] != ':' && endpoint[len] != '/') || strncmp(endpoint + len, "://", 3) == 0 ||
           strspn(endpoint + len + 1, "0123456789") > 0; /* a host named http, with a port */
}

int session_check_endpoints(const char *const *endpoints)
{
    for (; *endpoints != NULL; endpoints++) {
        const char *wrong = is_socket(*endpoints)                 ? NULL /* a socket path may contain any character */
                            : strcmp(*endpoints, "=") == 0        ? "remove the spaces around the flag's \"=\""
                            : strpbrk(*endpoints, " ;") != NULL   ? "separate endpoints with commas"
                            : !good_scheme(*endpoints)            ? "the URL must start with http:// or https://"
                            : redact_url_has_userinfo(*endpoints) ? "pass the user name and password with --user"
                            : !good_port(*endpoints)              ? "the port must be a number from 1 to 65535"
                                                                  : NULL;
        if (wrong != NULL) {
            struct arena arena = {0};
            int status = cli_fail(CLI_ERROR, "endpoint %s: %s", redact_url(&arena, *endpoints), wrong);
            arena_free(&arena);
            return status;
        }
    }
    return 0;
}

/* Strips the spaces around each endpoint, as in "a:1, b:1". */
static const char *const *trimmed(struct arena *arena, const char *const *texts)
{
    size_t count = 0;
    while (texts[count] != NULL) {
        count++;
    }
    const char **out = arena_zalloc(arena, (count + 1) * sizeof *out);
    for (size_t i = 0; i < count; i++) {
        const char *start = texts[i] + strspn(texts[i], " \t\n");
        size_t len = strlen(start);
        while (len > 0 && strchr(" \t\n", start[len - 1]) != NULL) {
            len--;
        }
        out[i] = arena_printf(arena, "%.*s", (int)len, start);
    }
    return out;
}

const char *const *session_split_endpoints(struct arena *arena, const char *list)
{
    static const struct cli_flag flag = {.name = "endpoints", .type = CLI_STRINGS};
    struct cli_value value = {.flag = &flag};
    return cli_assign(arena, &value, list) == NULL ? trimmed(arena, value.items) : NULL;
}

/* Not ETCDCTL_WRITE_OUT: etcdutl ignores it, so scripts that set it expect kedgeutl's usual output. */
void session_take_variables(struct cli_call *call)
{
    static const char *const flags[] = {
        "endpoints", "cacert",   "cert",           "key",          "insecure-skip-tls-verify", "insecure-transport",
        "user",      "password", "auth-jwt-token", "dial-timeout", "command-timeout",          NULL};
    cli_take_variables_of(call, "ETCDCTL", flags);
}

/* An empty file name is most likely a script's variable that is not set. */
static int check_files(const struct cli_call *call)
{
    static const char *const names[] = {"cert", "key", "cacert"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (cli_given(call, names[i]) && *cli_string(call, names[i]) == '\0') {
            return cli_fail(CLI_BAD_ARGS, "empty string is passed to --%s option", names[i]);
        }
    }
    return 0;
}

static bool shows_status(const struct cli_command *command)
{
    return command != NULL && (strcmp(command->path, "status") == 0 || strcmp(command->path, "top") == 0 ||
                               strcmp(command->path, "console") == 0);
}

struct client_options session_options(const struct session *s, const char *const *endpoints)
{
    uint64_t dial_ms = milliseconds(s->call, "dial-timeout");
    struct client_options options = {
        .endpoints = endpoints,
        .user_agent = "kedgectl",
        .for_status = shows_status(s->call->command),
        .tls = &s->tls.options,
        .tls_always = s->tls.always,
        .dial_timeout_ms = dial_ms,
        .connect_wait_ms = dial_ms > s->timeout_ms ? dial_ms : s->timeout_ms,
        .keepalive_time_ms = client_ping_ms(milliseconds(s->call, "keepalive-time")),
        .keepalive_timeout_ms = milliseconds(s->call, "keepalive-timeout"),
        .max_receive_bytes = (size_t)cli_number(s->call, "max-recv-bytes"),
        .window_bytes = CLIENT_WIDE_WINDOW,
    };
    login_apply(&s->login, &options);
    return options;
}

uint64_t session_long_timeout_ms(const struct session *s)
{
    return cli_given(s->call, "command-timeout") ? s->timeout_ms : 0;
}

static uint64_t now_ms(void)
{
    return clock_monotonic_ns() / 1000000;
}

/* Reports a wait for a connection once: after 1 s on a terminal, otherwise after 5 s. The longer delay keeps brief
 * waits out of the output that scripts read. */
static void on_waiting(void *owner, struct client *client, uint64_t since_ms)
{
    enum { PERSON_MS = 1000, LOG_MS = 5000 };
    struct session *s = owner;
    struct arena arena = {0};
    if (!s->quiet && s->reported_ms != since_ms &&
        now_ms() - since_ms >= (isatty(STDERR_FILENO) ? PERSON_MS : LOG_MS)) {
        s->reported_ms = since_ms;
        fprintf(stderr, "No connection yet: %s\n", client_connect_errors(client, &arena));
        arena_free(&arena);
    }
}

/* Like etcd's client, rejects a receive limit that is below the send limit. */
static int check_limits(const struct cli_call *call)
{
    long long receive = cli_number(call, "max-recv-bytes"), send = cli_number(call, "max-request-bytes");
    return receive <= 0 || send <= receive
               ? 0
               : cli_fail(CLI_BAD_CONNECTION,
                          "gRPC message recv limit (%lld bytes) must be greater than send limit (%lld bytes)", receive,
                          send);
}

static void warn_left_out(const char *url)
{
    fprintf(stderr, "ignoring discovered insecure endpoint \"%s\"\n", url);
}

/* Replaces *out with the endpoints that --discovery-srv finds, if any. Returns 0, or an exit status after an error. */
static int discover(struct cli_call *call, const char *const **out)
{
    const char *domain = cli_string(call, "discovery-srv");
    struct srv_clients found;
    const char *error =
        *domain == '\0' ? NULL : srv_clients(&call->arena, domain, cli_string(call, "discovery-srv-name"), &found);
    if (*domain == '\0' || error != NULL) {
        return error == NULL ? 0 : cli_fail(CLI_ERROR, "%s", error);
    }
    if (!cli_bool(call, "insecure-discovery")) {
        srv_clients_secure(&found, warn_left_out);
    }
    *out = found.count > 0 ? found.urls : *out;
    return 0;
}

static void remember_target(const struct session *s)
{
    target = (struct session_target){.has_tls = client_uses_tls(s->endpoints[0], s->tls.always),
                                     .has_ca = *s->tls.options.ca_file != '\0',
                                     .has_cert = *s->tls.options.cert_file != '\0'};
    snprintf(target.endpoint, sizeof target.endpoint, "%s", s->endpoints[1] == NULL ? s->endpoints[0] : "");
    is_unreachable = false;
}

const struct session_target *session_unreachable(void)
{
    return is_unreachable && *target.endpoint != '\0' ? &target : NULL;
}

void session_note_unreachable(void)
{
    is_unreachable = true;
}

/* If `known` is set, the endpoints come from --endpoints and DNS discovery is skipped. */
static int open_settings(struct session *s, struct cli_call *call, bool known)
{
    static const char *const watch_variables[] = {"ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END", NULL};
    bool watches = strcmp(call->command->path, "watch") == 0;
    *s = (struct session){.call = call, .printer = {.arena = &call->arena}};
    cli_take_variables(call, watches ? watch_variables : NULL);
    if (cli_bool(call, "debug")) {
        print_settings(call);
    }
    int status = check_files(call);
    if (status != 0) {
        return status;
    }
    if (!cli_reject_unsupported(call)) {
        return CLI_BAD_FEATURE;
    }
    if ((status = session_read_tls_flags(call, "", &s->tls)) != 0) {
        return status;
    }
    login_read_flags(call, "", "Password: ", &s->login);
    s->endpoints = trimmed(&call->arena, cli_strings(call, "endpoints"));
    status = known ? 0 : discover(call, &s->endpoints);
    status = status != 0 ? status : session_check_endpoints(s->endpoints);
    if (status != 0) {
        return status;
    }
    s->login.endpoints = s->endpoints;
    if ((status = printer_select_format(&s->printer, call)) != 0) {
        return status;
    }
    s->printer.hex = cli_bool(call, "hex");
    status = check_limits(call);
    if (status != 0) {
        return status;
    }
    s->timeout_ms = milliseconds(call, "command-timeout");
    s->no_time = s->timeout_ms == 0;
    s->timeout_ms = s->no_time ? 1 : s->timeout_ms;
    int64_t limit = cli_number(call, "max-request-bytes");
    s->send_limit = limit > 0 ? (size_t)limit : DEFAULT_SEND_LIMIT;
    if (s->endpoints[0] != NULL) {
        struct client_options options = session_options(s, s->endpoints);
        options.on_waiting = on_waiting;
        options.owner = s;
        s->client = client_new(NULL, &options);
        remember_target(s);
    }
    return 0;
}

int session_open_each(struct session *s, struct cli_call *call)
{
    return open_settings(s, call, true);
}

int session_open_offline(struct session *s, struct cli_call *call)
{
    int status = open_settings(s, call, false);
    if (status == 0 && s->client == NULL) {
        session_close(s);
        return cli_fail(CLI_BAD_CONNECTION, "etcdclient: no available endpoints");
    }
    return status;
}

int session_open(struct session *s, struct cli_call *call)
{
    int status = session_open_offline(s, call);
    if (status != 0) {
        return status;
    }
    const char *error = login_begin(s);
    if (error != NULL) {
        session_close(s);
        return cli_fail(CLI_BAD_CONNECTION, "%s", error);
    }
    return 0;
}

void session_close(struct session *s)
{
    if (s->client != NULL) {
        if (client_connected(s->client) == NULL && client_connect_errors(s->client, &s->call->arena) != NULL) {
            session_note_unreachable(); /* streams do not all fail through session_failure */
        }
        client_free(s->client);
        s->client = NULL;
    }
    printer_free(&s->printer);
}

int session_end(struct session *s, int status)
{
    printer_flush(&s->printer);
    session_close(s);
    return status;
}

/* --- calls -------------------------------------------------------------------------------------------------------- */

/* etcd's client knows these texts and shows them without the gRPC status around them (errors.tsv, kind client). */
static bool is_etcd_error(const char *text)
{
    static const struct {
        enum grpc_code code;
        const char *text;
    } errors[] = {
#define X(name, grpc, words) {grpc, words},
        ERROR_LIST(X)
#undef X
    };
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (errors[i].code != GRPC_UNKNOWN && strncmp(errors[i].text, "etcdserver: ", 12) == 0 &&
            strcmp(errors[i].text, text) == 0) {
            return true;
        }
    }
    return false;
}

const char *session_status(struct arena *arena, enum grpc_code code, const char *text)
{
    return arena_printf(arena, "rpc error: code = %s desc = %s", grpc_code_name(code), printable(arena, text));
}

const char *session_error(struct arena *arena, enum grpc_code code, const char *text, bool timed)
{
    if (is_etcd_error(text)) {
        bool nobody = strcmp(text, error_text(ERR_USER_EMPTY)) == 0;
        return arena_printf(arena, "%s%s", text,
                            nobody ? cli_advice(" (authentication is enabled: pass --user NAME:PASSWORD)") : "");
    }
    if (timed && code == GRPC_DEADLINE_EXCEEDED) {
        return SESSION_TIMED_OUT;
    }
    return session_status(arena, code, text);
}

/* Explains a timeout by requesting the endpoint's Status, which a member serves even without a leader. */
static void explain_answer(const struct session *s, struct arena *arena, const char *endpoint)
{
    enum { ASK_MS = 500 };
    const char *const one[] = {endpoint, NULL};
    struct client_options options = session_options(s, one);
    struct client *client = client_new(NULL, &options);
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    Etcdserverpb__StatusResponse *response;
    struct client_status status;
    client_unary(client, MAINTENANCE_STATUS, ASK_MS, &request.base, &etcdserverpb__status_response__descriptor, arena,
                 (ProtobufCMessage **)&response, &status);
    if (status.code == GRPC_OK && response->leader == 0) {
        fprintf(stderr, "No leader: %s cannot reach a quorum of its cluster\n", endpoint);
    } else {
        fprintf(stderr, "No response: %s is connected, but %s\n", endpoint,
                status.code == GRPC_OK ? "took too long" : "does not respond");
    }
    client_free(client);
}

static void explain(const struct session *s, struct client *client, struct arena *arena, const char *endpoint)
{
    const char *trouble = client_connect_errors(client, arena);
    if (endpoint != NULL) {
        explain_answer(s, arena, endpoint);
    } else if (trouble != NULL && (client != s->client || s->reported_ms == 0)) {
        fprintf(stderr, "No connection: %s\n", trouble);
    }
}

const char *session_failure(const struct session *s, struct client *client, struct arena *arena,
                            const struct client_status *status, bool timed)
{
    if (client_connected(client) == NULL && s->client != NULL && client_connected(s->client) == NULL) {
        session_note_unreachable();
    }
    if (status->code == GRPC_UNAVAILABLE && client_no_grpc_endpoint(client)) {
        return client_connect_errors(client, arena);
    }
    timed = timed || status->endpoint == NULL; /* the wait for a connection always has a limit */
    if (status->code == GRPC_DEADLINE_EXCEEDED && timed && !s->quiet) {
        explain(s, client, arena, status->endpoint);
    }
    return session_error(arena, status->code, status->text, timed);
}

/* ResourceExhausted also means a full database or too many requests, so only gRPC's text identifies a size limit. */
bool session_message_too_large(enum grpc_code code, const char *error)
{
    return code == GRPC_RESOURCE_EXHAUSTED && strstr(error, "larger than max") != NULL;
}

const char *session_unary_code(const struct session *s, struct client *client, struct arena *arena,
                               const struct session_call *what, const ProtobufCMessage *request,
                               const ProtobufCMessageDescriptor *type, ProtobufCMessage **response,
                               enum grpc_code *code)
{
    struct client_status status = {0}, refusal = {0};
    uint64_t end = now_ms() + what->timeout_ms, left = what->timeout_ms;
    size_t size = protobuf_c_message_get_packed_size(request);
    if (s->no_time && what->timeout_ms == s->timeout_ms) {
        *code = GRPC_DEADLINE_EXCEEDED;
        return SESSION_TIMED_OUT;
    }
    if (size > s->send_limit) {
        *code = GRPC_RESOURCE_EXHAUSTED;
        return arena_printf(arena,
                            "rpc error: code = ResourceExhausted desc = trying to send message larger than max "
                            "(%zu vs. %zu)",
                            size, s->send_limit);
    }
    for (int attempt = 1;; attempt++) {
        *code = client_unary(client, what->path, left, request, type, arena, response, &status);
        if (*code == GRPC_OK) {
            return NULL;
        }
        if (status.text != NULL && error_text_is_refusal(status.text)) {
            refusal = status;
        } else if (*code == GRPC_DEADLINE_EXCEEDED && refusal.text != NULL) {
            status = refusal; /* the earlier refusal explains the timeout */
        }
        uint64_t now = now_ms();
        bool again = *code == GRPC_UNAVAILABLE && what->repeatable &&
                     (what->timeout_ms > 0 ? now + RETRY_MS < end : attempt < RETRY_ATTEMPTS);
        if (!again || client_no_grpc_endpoint(client)) {
            return session_failure(s, client, arena, &status, what->timeout_ms > 0);
        }
        usleep(RETRY_MS * 1000);
        left = what->timeout_ms > 0 ? end - now : 0;
    }
}

const char *session_unary_on(const struct session *s, struct client *client, struct arena *arena,
                             const struct session_call *what, const ProtobufCMessage *request,
                             const ProtobufCMessageDescriptor *type, ProtobufCMessage **response)
{
    enum grpc_code code;
    return session_unary_code(s, client, arena, what, request, type, response, &code);
}

const char *session_unary(struct session *s, const struct session_call *what, const ProtobufCMessage *request,
                          const ProtobufCMessageDescriptor *type, ProtobufCMessage **response)
{
    return session_unary_on(s, s->client, &s->call->arena, what, request, type, response);
}
