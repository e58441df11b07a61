/* A blocking HTTP client for object storage, running on a private event loop. */
#include "snapshot/s3/object_http.h"

#include "base/buffer_move.h"
#include "base/check.h"
#include "base/net/http/http1_client.h"
#include "base/net/tls/tls.h"
#include "base/os/clock.h"
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    LOOK_MS = 200, /* how often `stop` is checked */
    DIAL_MS = 10000,
    SILENCE_MS = 20000,
    PATIENT_S = 60,
    BRIEF_MS = 3000,
    LEAST_BYTES_PER_MS = 32, /* the slowest transfer rate that the overall timeout allows for */
};

struct object_http {
    struct loop loop;
    struct http1_client client;
    struct tls *tls; /* created on first use */
    const atomic_bool *stop;
    atomic_uint *moved;

    const struct object_http_request *request;
    struct arena arena; /* for the current request */
    struct buffer answer;
    uint64_t taken; /* response bytes passed to `take` so far */
    bool done, refused;
    char failure[512];
};

/* --- the response ------------------------------------------------------------------------------------------------- */

static void fail(struct object_http *http, const char *why)
{
    snprintf(http->failure, sizeof http->failure, "%s", why);
    http->done = true;
}

static void on_data(struct http1_client *client, struct bytes data)
{
    struct object_http *http = client->owner;
    const struct object_http_request *q = http->request;
    const char *why = NULL;
    if (q->take != NULL && client->status / 100 == 2) {
        why = q->take(q->owner, http->taken, data);
        http->taken += data.len;
    } else if (data.len > q->most - http->answer.len) {
        why = "the response is larger than expected";
    } else {
        buffer_append(&http->answer, data.data, data.len);
    }
    if (why != NULL) {
        fail(http, why);
        http->refused = true;
        http1_client_close(client);
    }
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct object_http *http = client->owner;
    http->done = true;
    if (failure == NULL) {
        return;
    }
    enum net_failure kind = client->failure_kind;
    bool plain = kind == NET_FAILURE_NOT_TLS, untrusted = kind == NET_FAILURE_UNKNOWN_CA;
    snprintf(http->failure, sizeof http->failure, "%s%s", failure,
             plain       ? " (if the server speaks plain HTTP, use http:// in its endpoint)"
             : untrusted ? " (set AWS_CA_BUNDLE to the file with the server's CA certificate)"
                         : "");
    http->refused = plain || untrusted || kind == NET_FAILURE_CERTIFICATE || kind == NET_FAILURE_EXPIRED ||
                    kind == NET_FAILURE_PROXY_DENIED;
}

/* --- the request -------------------------------------------------------------------------------------------------- */

static const char *make_tls(struct object_http *http)
{
    const char *bundle = getenv("AWS_CA_BUNDLE");
    const struct tls_options options = {
        .cert_file = "", .key_file = "", .ca_file = bundle == NULL ? "" : bundle, .crl_file = "", .verify = true};
    char *reason = NULL;
    if (http->tls == NULL) {
        http->tls = tls_new(&options, &reason);
    }
    if (http->tls == NULL) {
        fail(http, reason);
        free(reason);
    }
    return http->tls == NULL ? http->failure : NULL;
}

static const char *login_lines(struct arena *arena, const char *login)
{
    if (login == NULL) {
        return "";
    }
    size_t len = strlen(login);
    uint8_t *code = arena_zalloc(arena, len * 4 / 3 + 8);
    EVP_EncodeBlock(code, (const uint8_t *)login, (int)len);
    return arena_printf(arena, "Proxy-Authorization: Basic %s\r\n", (const char *)code);
}

static const char *authority(struct arena *arena, const struct object_endpoint *place)
{
    struct buffer text = {0};
    object_endpoint_print(place, &text);
    return buffer_move_text(&text, arena);
}

static const char *begin(struct object_http *http, const struct object_http_request *q)
{
    struct object_proxy proxy = {0};
    const char *error = NULL;
    bool proxied = !q->direct && object_proxy_find(&http->arena, q->place, &proxy, &error);
    error = error == NULL && q->place->tls ? make_tls(http) : error;
    if (error != NULL) {
        return error;
    }
    uint64_t patient_ms = (q->patient_s == 0 ? PATIENT_S : q->patient_s) * UINT64_C(1000);
    struct http1_ask ask = {
        .host = q->place->host,
        .port = q->place->port,
        .tls = q->place->tls ? http->tls : NULL,
        .authority = authority(&http->arena, q->place),
        .proxy = proxied ? proxy.place.host : NULL,
        .proxy_port = proxy.place.port,
        .proxy_headers = bytes_str(login_lines(&http->arena, proxy.login)),
        .method = q->method,
        .target = q->target,
        .headers = q->headers,
        .body = q->body,
        .dial_ms = q->brief ? BRIEF_MS : DIAL_MS,
        .idle_ms = q->patient_s != 0 ? patient_ms : SILENCE_MS,
        .answer_ms = patient_ms,
        .total_ms = q->brief          ? BRIEF_MS
                    : q->take != NULL ? 0
                                      : DIAL_MS + patient_ms + (q->body.len + q->most) / LEAST_BYTES_PER_MS,
    };
    http1_client_start(&http->client, &ask);
    return NULL;
}

static uint64_t carried(const struct object_http *http)
{
    const struct connection *connection = http->client.connection;
    return connection == NULL ? 0 : connection->sent_bytes + connection->received_bytes;
}

static void wait(struct object_http *http)
{
    uint64_t before = carried(http);
    while (!http->done) {
        loop_step(&http->loop, LOOK_MS);
        if (carried(http) != before && http->moved != NULL) {
            atomic_fetch_add(http->moved, 1);
        }
        before = carried(http);
        if (!http->done && object_http_stopped(http)) {
            http1_client_close(&http->client);
            fail(http, "the operation was canceled");
        }
    }
}

const char *object_http_send(struct object_http *http, const struct object_http_request *request)
{
    http->request = request;
    http->answer.len = 0;
    http->taken = 0;
    http->failure[0] = '\0';
    http->done = http->refused = false;
    http->client.status = 0;
    loop_step(&http->loop, 0); /* notices a connection that was closed meanwhile, and updates the loop's clock */
    const char *error = object_http_stopped(http) ? "the operation was canceled" : begin(http, request);
    if (error != NULL && error != http->failure) {
        fail(http, error);
    }
    http->refused = http->refused || error != NULL; /* a bad proxy URL or CA bundle stays bad */
    wait(http);
    arena_reset(&http->arena);
    http->request = NULL;
    return http->failure[0] == '\0' ? NULL : http->failure;
}

/* --- getters ------------------------------------------------------------------------------------------------------ */

bool object_http_refused(const struct object_http *http)
{
    return http->refused;
}

int object_http_status(const struct object_http *http)
{
    return http->client.status;
}

struct bytes object_http_body(const struct object_http *http)
{
    return buffer_bytes(&http->answer);
}

struct bytes object_http_header(const struct object_http *http, const char *name)
{
    return http1_client_header(&http->client, name);
}

bool object_http_stopped(const struct object_http *http)
{
    return http->stop != NULL && atomic_load(http->stop);
}

void object_http_pause(struct object_http *http, uint64_t ms)
{
    uint64_t until = clock_monotonic_ns() / 1000000 + ms;
    for (uint64_t now; !object_http_stopped(http) && (now = clock_monotonic_ns() / 1000000) < until;) {
        loop_step(&http->loop, until - now < LOOK_MS ? (int64_t)(until - now) : LOOK_MS);
    }
}

/* --- lifecycle ---------------------------------------------------------------------------------------------------- */

struct object_http *object_http_new(const atomic_bool *stop, atomic_uint *moved)
{
    struct object_http *http = mem_zalloc(sizeof *http);
    CHECK(loop_init(&http->loop) == 0, "failed to create an event loop");
    http->stop = stop;
    http->moved = moved;
    http->client.loop = &http->loop;
    http->client.owner = http;
    http->client.on_data = on_data;
    http->client.on_done = on_done;
    return http;
}

void object_http_free(struct object_http *http)
{
    if (http == NULL) {
        return;
    }
    http1_client_close(&http->client);
    loop_step(&http->loop, 0); /* runs the deferred frees */
    loop_close(&http->loop);
    tls_free(http->tls);
    buffer_free(&http->answer);
    arena_free(&http->arena);
    free(http);
}
