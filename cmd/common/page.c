/* A blocking HTTP GET on the event loop of the session's client. */
#include "cmd/common/page.h"

#include "base/net/http/http1_client.h"
#include "base/net/loop.h"
#include "base/text/url.h"
#include <stdlib.h>

#define MAX_BODY ((size_t)16 << 20)

struct fetch {
    struct http1_client client;
    struct arena *arena;
    struct page *page;
    const char *failure;
    bool done;
};

static void on_data(struct http1_client *client, struct bytes data)
{
    struct fetch *f = client->owner;
    if (f->page->body.len < MAX_BODY) {
        buffer_append(&f->page->body, data.data, data.len);
    }
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct fetch *f = client->owner;
    f->failure = failure == NULL ? NULL : arena_printf(f->arena, "%s", failure);
    f->page->status = client->status;
    f->done = true;
}

const char *page_get(struct session *s, const char *endpoint, const char *path, uint64_t timeout_ms, struct page *out)
{
    struct arena *arena = &s->call->arena;
    struct url_list urls;
    char *reason = NULL;
    const char *scheme = strstr(endpoint, "://") != NULL ? "" : s->tls.always ? "https://" : "http://";
    char *full = arena_printf(arena, "%s%s", scheme, endpoint);
    *out = (struct page){0};
    const char *wrong = url_list_of(arena, &full, 1, &urls);
    if (wrong != NULL) {
        return wrong;
    }
    const struct url *url = &urls.items[0];
    const bool is_unix = url->scheme == URL_UNIX || url->scheme == URL_UNIXS;
    const bool is_tls = url->scheme == URL_HTTPS || url->scheme == URL_UNIXS;
    struct tls_options options = s->tls.options;
    options.http2 = false;
    const struct http1_ask ask = {.host = url->host,
                                  .port = is_unix ? -1 : url->port,
                                  .authority = is_unix ? "localhost" : NULL,
                                  .tls = is_tls ? tls_new(&options, &reason) : NULL,
                                  .method = "GET",
                                  .target = path,
                                  .dial_ms = timeout_ms,
                                  .total_ms = timeout_ms};
    if (is_tls && ask.tls == NULL) {
        wrong = arena_printf(arena, "%s", reason);
        free(reason);
        return wrong;
    }
    struct fetch f = {.arena = arena,
                      .page = out,
                      .client = {.loop = client_loop(s->client), .owner = &f, .on_data = on_data, .on_done = on_done}};
    loop_step(client_loop(s->client), 0); /* updates the loop's clock, from which the timeout counts */
    http1_client_start(&f.client, &ask);
    while (!f.done) {
        loop_step(client_loop(s->client), -1);
    }
    http1_client_close(&f.client);
    tls_free(ask.tls);
    return f.failure == NULL ? NULL : arena_printf(arena, "Get \"%s%s\": %s", full, path, f.failure);
}
