/* Requests a page of the console from the members, with failover and token renewal. */
#include "cmd/kedgectl/console/fetch.h"

#include "base/net/http/http1_client.h"
#include "cmd/common/endpoints.h"
#include <stdlib.h>

#define HEAD_START_MS 1500 /* a member waits up to a second for its peers, and the page turns stale after five */
#define TOKEN_WAIT_MS 1000 /* a login needs a leader, but the page must also load without one */
#define MAX_PAGE_BYTES ((size_t)16 << 20)

struct attempt {
    struct fetch *fetch;
    size_t source;
    struct client_call *token_check;
    struct http1_client http;
    struct buffer body;
};

struct fetch {
    struct fetch_sources *sources;
    const char *target, *errors;
    fetch_done *done;
    void *owner;
    struct arena arena;
    struct loop_timer next;
    struct loop_later freeing;
    size_t first, started, failed;
    struct attempt attempts[];
};

const char *fetch_open(struct fetch_sources *sources, struct session *session)
{
    struct arena *arena = &session->call->arena;
    *sources = (struct fetch_sources){
        .session = session, .loop = client_loop(session->client), .count = endpoints_count(session)};
    sources->clients = arena_alloc(arena, sources->count * sizeof(struct client *));
    for (size_t i = 0; i < sources->count; i++) {
        const char *const one[] = {session->endpoints[i], NULL};
        struct client_options options = session_options(session, one);
        options.fail_fast = true;
        sources->clients[i] = client_new(sources->loop, &options);
    }
    struct tls_options options = session->tls.options;
    char *reason = NULL;
    options.http2 = false;
    sources->tls = tls_new(&options, &reason);
    const char *error = reason == NULL ? NULL : arena_printf(arena, "%s", reason);
    free(reason);
    return error;
}

void fetch_close(struct fetch_sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) {
        client_free(sources->clients[i]);
    }
    tls_free(sources->tls);
}

/* --- the end of a fetch ------------------------------------------------------------------------------------------- */

static void free_fetch(struct loop_later *later)
{
    struct fetch *fetch = container_of(later, struct fetch, freeing);
    arena_free(&fetch->arena);
    free(fetch);
}

void fetch_cancel(struct fetch *fetch)
{
    fetch->done = NULL;
    loop_timer_stop(fetch->sources->loop, &fetch->next);
    for (struct attempt *a = fetch->attempts; a < fetch->attempts + fetch->started; a++) {
        if (a->token_check != NULL) {
            client_cancel(a->token_check);
        }
        http1_client_close(&a->http);
        buffer_free(&a->body);
    }
    loop_later(fetch->sources->loop, &fetch->freeing, free_fetch); /* an HTTP client's callback may be running */
}

static void finish(struct fetch *fetch, const struct fetch_result *result)
{
    fetch->done(fetch->owner, result);
    fetch_cancel(fetch);
}

static void fail(struct attempt *a, const char *cause)
{
    struct fetch *fetch = a->fetch;
    const struct fetch_sources *sources = fetch->sources;
    fetch->errors =
        arena_printf(&fetch->arena, "%s\n  %s: %s", fetch->errors, sources->session->endpoints[a->source], cause);
    http1_client_close(&a->http);
    if (++fetch->failed == sources->count) {
        finish(fetch, &(struct fetch_result){.error = fetch->errors});
    } else if (fetch->started < sources->count) {
        loop_timer_set(sources->loop, &fetch->next, loop_now_ms(sources->loop));
    }
}

/* --- one endpoint ------------------------------------------------------------------------------------------------- */

static void on_data(struct http1_client *http, struct bytes data)
{
    struct attempt *a = http->owner;
    buffer_append(&a->body, data.data, data.len);
    if (a->body.len > MAX_PAGE_BYTES) {
        fail(a, "the response is too large for a status page");
    }
}

static const char *header_or(struct attempt *a, const char *name, const char *fallback)
{
    const struct bytes value = http1_client_header(&a->http, name);
    return value.len == 0 ? fallback : arena_printf(&a->fetch->arena, "%.*s", (int)value.len, (const char *)value.data);
}

static void on_done(struct http1_client *http, const char *failure)
{
    struct attempt *a = http->owner;
    struct fetch *fetch = a->fetch;
    if (failure != NULL) {
        fail(a, failure);
    } else if (http->status != 200) {
        fail(a, arena_printf(&fetch->arena, "HTTP status %d%s", http->status,
                             http->status == 404 ? " (only a kedge member has the console)" : ""));
    } else {
        fetch->sources->preferred = a->source;
        finish(fetch, &(struct fetch_result){.content_type = header_or(a, "content-type", "text/plain"),
                                             .policy = header_or(a, "content-security-policy", "default-src 'none'"),
                                             .body = &a->body});
    }
}

static void request_page(struct attempt *a, struct bytes token)
{
    const struct fetch_sources *sources = a->fetch->sources;
    const struct client_endpoint *endpoint = client_first_endpoint(sources->clients[a->source]);
    const char *headers = "User-Agent: kedgectl\r\nAccept: text/html\r\n";
    if (token.len > 0) {
        const char *text = arena_printf(&a->fetch->arena, "%.*s", (int)token.len, (const char *)token.data);
        headers =
            arena_printf(&a->fetch->arena, "%sAuthorization: %.*s\r\n", headers, (int)strcspn(text, "\r\n"), text);
    }
    a->http = (struct http1_client){.loop = sources->loop, .owner = a, .on_data = on_data, .on_done = on_done};
    http1_client_start(&a->http, &(struct http1_ask){.host = endpoint->host,
                                                     .port = endpoint->port,
                                                     .tls = endpoint->tls ? sources->tls : NULL,
                                                     .method = "GET",
                                                     .target = a->fetch->target,
                                                     .headers = bytes_str(headers),
                                                     .dial_ms = sources->session->timeout_ms,
                                                     .total_ms = sources->session->timeout_ms});
}

static void on_token_checked(struct client_call *call, enum grpc_code code, const char *text)
{
    struct attempt *a = client_call_state(call);
    struct fetch_sources *sources = a->fetch->sources;
    const struct bytes fixed = sources->session->login.fixed.value;
    a->token_check = NULL;
    if (a->fetch->done == NULL) {
        return;
    }
    if (login_is_refused(text) || (fixed.len > 0 && code == GRPC_UNAUTHENTICATED)) {
        sources->login_error = session_error(&sources->session->call->arena, code, text, false);
    }
    request_page(a, fixed.len > 0 ? fixed : bytes_str(client_token(sources->clients[a->source])));
}

/* With an expired token, the page only lacks the key names. A gRPC call is refused, so its client logs in again. */
static void check_token(struct attempt *a)
{
    static const struct client_handler handler = {.on_end = on_token_checked};
    const Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    a->token_check = client_open(a->fetch->sources->clients[a->source], CLUSTER_MEMBER_LIST, &handler,
                                 &(struct client_call_options){.timeout_ms = TOKEN_WAIT_MS, .state = a});
    client_send_message(a->token_check, &request.base);
    client_half_close(a->token_check);
}

static void start_next(struct loop_timer *timer)
{
    struct fetch *fetch = container_of(timer, struct fetch, next);
    const struct fetch_sources *sources = fetch->sources;
    const struct login *login = &sources->session->login;
    struct attempt *a = &fetch->attempts[fetch->started];
    a->fetch = fetch;
    a->source = (fetch->first + fetch->started) % sources->count;
    if (++fetch->started < sources->count) {
        loop_timer_set(sources->loop, timer, loop_now_ms(sources->loop) + HEAD_START_MS);
    }
    if (*login->user != '\0' || login->fixed.name != NULL) {
        check_token(a);
    } else {
        request_page(a, (struct bytes){0});
    }
}

struct fetch *fetch_start(struct fetch_sources *sources, const char *target, fetch_done *done, void *owner)
{
    struct fetch *fetch = mem_zalloc(sizeof *fetch + sources->count * sizeof(struct attempt));
    *fetch = (struct fetch){.sources = sources,
                            .target = target,
                            .errors = "no endpoint serves the console. Check the members, --endpoints, --cacert, "
                                      "--cert and --key:",
                            .done = done,
                            .owner = owner,
                            .next = {.fire = start_next},
                            .first = sources->preferred};
    loop_timer_set(sources->loop, &fetch->next, loop_now_ms(sources->loop));
    return fetch;
}
