/* Runs requests to peers on a temporary event loop. */
#include "server/startup/ask.h"

#include "base/check.h"
#include "base/net/http/http1_client.h"
#include "raft/peer/peer.h"
#include "server/security/certificates.h"
#include "server/startup/local_address.h"
#include <stdlib.h>
#include <strings.h>

#define MAX_BODY_BYTES ((size_t)4 << 20)

struct exchange {
    struct http1_client client;
    struct question *question;
    struct arena *arena;
    struct buffer answer;
};

static void fail(struct exchange *exchange, const char *failure)
{
    exchange->question->over = true;
    exchange->question->failure = arena_printf(exchange->arena, "%s", failure);
}

static void on_data(struct http1_client *client, struct bytes data)
{
    struct exchange *exchange = client->owner;
    struct question *question = exchange->question;
    const char *failure = NULL;
    if (question->receive != NULL && client->status == 200) {
        failure = question->receive(question->arg, data);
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
    struct question *question = exchange->question;
    struct arena *arena = exchange->arena;
    if (failure != NULL) {
        question->untrusted = net_failure_is_of_certificate(client->failure_kind);
        question->timed_out = client->failure_kind == NET_FAILURE_NO_RESPONSE;
        fail(exchange, failure);
        return;
    }
    question->over = true;
    question->status = client->status;
    question->failure = client->status == 200 ? NULL : arena_printf(arena, "status %d", client->status);
    question->answer = arena_copy(arena, buffer_bytes(&exchange->answer));
    question->answer_headers = arena_alloc(arena, (client->header_count + 1) * sizeof *question->answer_headers);
    question->answer_header_count = client->header_count;
    for (size_t i = 0; i < client->header_count; i++) {
        question->answer_headers[i] = (struct http1_header){arena_copy(arena, client->headers[i].name),
                                                            arena_copy(arena, client->headers[i].value)};
    }
}

static void begin(struct exchange *exchange, struct loop *loop, struct tls *tls, uint64_t timeout_ms)
{
    const struct question *question = exchange->question;
    struct url_list url;
    const char *wrong = url_list_of(exchange->arena, (char *const *)&question->url, 1, &url);
    if (wrong != NULL) {
        fail(exchange, wrong);
        return;
    }
    const struct url *to = &url.items[0];
    bool local = to->scheme == URL_UNIX || to->scheme == URL_UNIXS, streamed = question->receive != NULL;
    const struct http1_ask ask = {.host = to->host,
                                  .port = local ? -1 : to->port,
                                  .tls = to->scheme == URL_HTTPS ? tls : NULL,
                                  .method = question->body != NULL ? "POST" : "GET",
                                  .target = question->path,
                                  .headers = bytes_str(question->headers != NULL ? question->headers : ""),
                                  .body = bytes_str(question->body != NULL ? question->body : ""),
                                  .dial_ms = timeout_ms,
                                  .idle_ms = streamed ? timeout_ms : 0,
                                  .total_ms = streamed ? 0 : timeout_ms};
    exchange->client = (struct http1_client){.loop = loop, .owner = exchange, .on_data = on_data, .on_done = on_done};
    http1_client_start(&exchange->client, &ask);
}

static bool must_wait(const struct question *questions, size_t count, bool (*enough)(const struct question *question))
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        any |= !questions[i].over;
        if (enough != NULL && questions[i].over && enough(&questions[i])) {
            return false;
        }
    }
    return any;
}

void ask_peers(const struct config *c, struct arena *arena, struct question *questions, size_t count,
               uint64_t timeout_ms, bool (*enough)(const struct question *question))
{
    struct loop loop;
    struct address source;
    struct tls *tls = certificates_to_members(c);
    struct exchange *exchanges = mem_zalloc((count + 1) * sizeof *exchanges);
    CHECK(loop_init(&loop) == 0);
    loop.dial_from = local_address_find(c, &source) != NULL ? &source : NULL;
    for (size_t i = 0; i < count; i++) {
        exchanges[i].question = &questions[i];
        exchanges[i].arena = arena;
        begin(&exchanges[i], &loop, tls, timeout_ms);
    }
    while (must_wait(questions, count, enough)) {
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

struct bytes question_header(const struct question *question, const char *name)
{
    for (size_t i = 0; i < question->answer_header_count; i++) {
        const struct http1_header *header = &question->answer_headers[i];
        if (header->name.len == strlen(name) &&
            strncasecmp((const char *)header->name.data, name, header->name.len) == 0) {
            return header->value;
        }
    }
    return bytes_str("");
}

uint64_t question_number(const struct question *question, const char *name)
{
    uint64_t number;
    return peer_hexadecimal(question_header(question, name), &number) ? number : 0;
}
