/* Runs requests to peers on a temporary event loop. */
#include "server/cluster/ask.h"

#include "base/check.h"
#include "base/net/http/http1_client.h"
#include "raft/peer/peer.h"
#include "server/cluster/local_address.h"
#include "server/security/certificates.h"
#include <stdlib.h>
#include <strings.h>

#define MAX_BODY_BYTES ((size_t)4 << 20)

struct exchange {
    struct http1_client client;
    struct ask_request *request;
    struct arena *arena;
    struct buffer answer;
};

static void fail(struct exchange *exchange, const char *failure)
{
    exchange->request->over = true;
    exchange->request->failure = arena_printf(exchange->arena, "%s", failure);
}

static void on_data(struct http1_client *client, struct bytes data)
{
    struct exchange *exchange = client->owner;
    struct ask_request *request = exchange->request;
    const char *failure = NULL;
    if (request->receive != NULL && client->status == 200) {
        failure = request->receive(request->arg, data);
    } else if (exchange->answer.len + data.len <= MAX_BODY_BYTES) {
        buffer_append(&exchange->answer, data.data, data.len);
    } else {
        failure = "the response is too large";
    }
    if (failure != NULL) {
        fail(exchange, failure);
        http1_client_close(client);
    }
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct exchange *exchange = client->owner;
    struct ask_request *request = exchange->request;
    struct arena *arena = exchange->arena;
    if (failure != NULL) {
        request->untrusted = net_failure_is_of_certificate(client->failure_kind);
        request->timed_out = client->failure_kind == NET_FAILURE_NO_RESPONSE;
        fail(exchange, failure);
        return;
    }
    request->over = true;
    request->status = client->status;
    request->failure = client->status == 200 ? NULL : arena_printf(arena, "status %d", client->status);
    request->answer = arena_copy(arena, buffer_bytes(&exchange->answer));
    request->answer_headers = arena_alloc(arena, (client->header_count + 1) * sizeof *request->answer_headers);
    request->answer_header_count = client->header_count;
    for (size_t i = 0; i < client->header_count; i++) {
        request->answer_headers[i] = (struct http1_header){arena_copy(arena, client->headers[i].name),
                                                           arena_copy(arena, client->headers[i].value)};
    }
}

static void begin(struct exchange *exchange, struct loop *loop, struct tls *tls, uint64_t timeout_ms)
{
    const struct ask_request *request = exchange->request;
    struct url_list url;
    const char *wrong = url_list_of(exchange->arena, (char *const *)&request->url, 1, &url);
    if (wrong != NULL) {
        fail(exchange, wrong);
        return;
    }
    const struct url *to = &url.items[0];
    bool local = to->scheme == URL_UNIX || to->scheme == URL_UNIXS, streamed = request->receive != NULL;
    const struct http1_ask ask = {.host = to->host,
                                  .port = local ? -1 : to->port,
                                  .tls = to->scheme == URL_HTTPS ? tls : NULL,
                                  .method = request->body != NULL ? "POST" : "GET",
                                  .target = request->path,
                                  .headers = bytes_str(request->headers != NULL ? request->headers : ""),
                                  .body = bytes_str(request->body != NULL ? request->body : ""),
                                  .dial_ms = timeout_ms,
                                  .idle_ms = streamed ? timeout_ms : 0,
                                  .total_ms = streamed ? 0 : timeout_ms};
    exchange->client = (struct http1_client){.loop = loop, .owner = exchange, .on_data = on_data, .on_done = on_done};
    http1_client_start(&exchange->client, &ask);
}

static bool must_wait(const struct ask_request *requests, size_t count,
                      bool (*enough)(const struct ask_request *request))
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        any |= !requests[i].over;
        if (enough != NULL && requests[i].over && enough(&requests[i])) {
            return false;
        }
    }
    return any;
}

void ask_peers(const struct config *c, struct arena *arena, struct ask_request *requests, size_t count,
               uint64_t timeout_ms, bool (*enough)(const struct ask_request *request))
{
    struct loop loop;
    struct address source;
    struct tls *tls = certificates_to_members(c);
    struct exchange *exchanges = mem_zalloc((count + 1) * sizeof *exchanges);
    CHECK(loop_init(&loop) == 0);
    loop.dial_from = local_address_find(c, &source) != NULL ? &source : NULL;
    for (size_t i = 0; i < count; i++) {
        exchanges[i].request = &requests[i];
        exchanges[i].arena = arena;
        begin(&exchanges[i], &loop, tls, timeout_ms);
    }
    while (must_wait(requests, count, enough)) {
        loop_step(&loop, -1);
    }
    for (size_t i = 0; i < count; i++) {
        http1_client_close(&exchanges[i].client);
        buffer_free(&exchanges[i].answer);
    }
    loop_step(&loop, 0); /* frees the closed connections */
    loop_close(&loop);
    tls_free(tls);
    free(exchanges);
}

struct bytes ask_header(const struct ask_request *request, const char *name)
{
    for (size_t i = 0; i < request->answer_header_count; i++) {
        const struct http1_header *header = &request->answer_headers[i];
        if (header->name.len == strlen(name) &&
            strncasecmp((const char *)header->name.data, name, header->name.len) == 0) {
            return header->value;
        }
    }
    return bytes_str("");
}

uint64_t ask_number(const struct ask_request *request, const char *name)
{
    uint64_t number;
    return peer_hexadecimal(ask_header(request, name), &number) ? number : 0;
}
