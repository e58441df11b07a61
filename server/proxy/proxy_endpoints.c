/* The gRPC proxy's HTTP handlers for health and metrics. */
#include "server/proxy/proxy_endpoints.h"
#include "base/net/http/http1_client.h"
#include "base/text/escape.h"
#include "grpc/http/health_endpoint.h"
#include "kv/rpc.pb-c.h"
#include <stdlib.h>

#define METRICS_MS 10000
#define METRICS_BYTES ((size_t)64 << 20)
#define HEALTH_MS 1000
#define REASON_BYTES 1024

/* --- a member's metrics ------------------------------------------------------------------------------------------- */

struct relayed {
    struct http1_client client;
    struct http1_request *request; /* NULL if the client has disconnected */
    struct buffer body;
    bool too_long;
    struct loop_later freeing;
};

static void free_relayed(struct loop_later *later)
{
    struct relayed *r = container_of(later, struct relayed, freeing);
    http1_client_close(&r->client);
    buffer_free(&r->body);
    free(r);
}

static void on_data(struct http1_client *client, struct bytes data)
{
    struct relayed *r = client->owner;
    r->too_long |= r->body.len + data.len > METRICS_BYTES;
    if (!r->too_long) {
        buffer_append(&r->body, data.data, data.len);
    }
}

/* The member cannot know who reads the page through the proxy, so the samples that name key prefixes are removed. */
static void remove_key_names(struct buffer *page)
{
    static const char label[] = "prefix=\"";
    size_t kept = 0;
    for (size_t at = 0, len; at < page->len; at += len) {
        const uint8_t *line = page->data + at, *end = memchr(line, '\n', page->len - at);
        len = end == NULL ? page->len - at : (size_t)(end - line) + 1;
        if (memmem(line, len, label, sizeof label - 1) == NULL) {
            memmove(page->data + kept, line, len);
            kept += len;
        }
    }
    page->len = kept;
}

/* Relays the member's response. An error response is not metrics, so it keeps the member's content type. */
static void pass_on(struct http1_client *client, struct http1_request *request, struct bytes body)
{
    struct bytes type = http1_client_header(client, "content-type");
    const char *as = client->status == 200 ? "text/plain; version=0.0.4"
                     : type.len == 0       ? NULL
                                     : arena_printf(&request->arena, "%.*s", (int)type.len, (const char *)type.data);
    http1_respond(request, client->status, as, body);
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct relayed *r = client->owner;
    if (r->request != NULL && (failure != NULL || r->too_long)) {
        http1_error(r->request, 500, "Internal server error");
    } else if (r->request != NULL) {
        remove_key_names(&r->body);
        pass_on(client, r->request, buffer_bytes(&r->body));
    }
    loop_later(client->loop, &r->freeing, free_relayed);
}

static void on_metrics_abort(struct http1_request *request)
{
    ((struct relayed *)request->state)->request = NULL;
}

static void relay_metrics(struct proxy_pages *pages, struct http1_request *request)
{
    struct relayed *r = mem_zalloc(sizeof *r);
    r->request = request;
    r->client = (struct http1_client){.loop = request->loop, .owner = r, .on_data = on_data, .on_done = on_done};
    request->state = r;
    request->on_abort = on_metrics_abort;
    http1_client_start(&r->client, &(struct http1_ask){.host = pages->measured.host,
                                                       .port = pages->measured.port,
                                                       .tls = pages->tls,
                                                       .method = "GET",
                                                       .target = "/metrics",
                                                       .dial_ms = METRICS_MS,
                                                       .total_ms = METRICS_MS});
}

/* --- health ------------------------------------------------------------------------------------------------------- */

struct health_check {
    struct http1_request *request; /* NULL if the client has disconnected */
};

/* The proxy has no credentials. A member that has a leader and rejects the read for that reason is healthy. */
static bool is_healthy(enum grpc_code code, const char *text)
{
    return code == GRPC_OK || code == GRPC_PERMISSION_DENIED || strcmp(text, error_text(ERR_USER_EMPTY)) == 0;
}

static void on_answer(struct client_call *call, enum grpc_code code, const char *text)
{
    struct health_check *check = client_call_state(call);
    struct http1_request *request = check->request;
    free(check);
    if (request == NULL) {
        return;
    }
    if (is_healthy(code, text)) {
        http1_respond_text(request, 200, "text/plain; charset=utf-8", "{\"health\":\"true\",\"reason\":\"\"}");
        return;
    }
    struct buffer reason = {0};
    escape_json(&reason, bytes_str(arena_printf(&request->arena, "GET ERROR:%s", text)), REASON_BYTES);
    http1_error(request, 503,
                arena_printf(&request->arena, "{\"health\":\"false\",\"reason\":%.*s}", (int)reason.len,
                             (const char *)reason.data));
    buffer_free(&reason);
}

static void on_health_abort(struct http1_request *request)
{
    ((struct health_check *)request->state)->request = NULL;
}

static void ask_health(struct proxy_pages *pages, struct http1_request *request)
{
    static const struct client_handler handler = {.on_end = on_answer};
    struct health_check *check = mem_zalloc(sizeof *check);
    const struct client_metadata needs_leader = {"hasleader", bytes_str("true")};
    struct client_call_options options = {
        .timeout_ms = HEALTH_MS, .metadata = &needs_leader, .metadata_count = 1, .state = check};
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    uint8_t key = 'a';
    check->request = request;
    request->state = check;
    request->on_abort = on_health_abort;
    range.key = (ProtobufCBinaryData){.data = &key, .len = 1};
    struct client_call *call = client_open(pages->members->client, "/etcdserverpb.KV/Range", &handler, &options);
    client_send_message(call, &range.base);
    client_half_close(call);
}

/* --- routing ------------------------------------------------------------------------------------------------------ */

static bool is_path(const struct http1_request *request, const char *path)
{
    return bytes_equal(request->path, bytes_str(path));
}

void proxy_pages_handle(void *owner, struct http1_request *request)
{
    struct proxy_pages *pages = owner;
    if (is_path(request, "/metrics")) {
        relay_metrics(pages, request);
    } else if (is_path(request, "/health") || is_path(request, "/proxy/health")) {
        if (http1_is_only(request, "GET")) {
            ask_health(pages, request);
        }
    } else if (is_path(request, "/proxy/metrics")) {
        metrics_endpoint(&pages->own, request, true); /* the proxy's own metrics contain no key names */
    } else {
        http1_not_found(request);
    }
}
