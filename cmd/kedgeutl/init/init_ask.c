#include "cmd/kedgeutl/init/init_ask.h"

#include "base/net/tls/tls.h"

struct client *init_ask_client(struct arena *arena, const char *root, const char *url)
{
    const char *endpoints[] = {url, NULL};
    struct tls_options *tls = arena_alloc(arena, sizeof *tls);
    *tls = (struct tls_options){.cert_file = arena_printf(arena, "%s/admin/client.crt", root),
                                .key_file = arena_printf(arena, "%s/admin/client.key", root),
                                .ca_file = arena_printf(arena, "%s/admin/ca.crt", root),
                                .crl_file = "",
                                .verify = true,
                                .http2 = true};
    const struct client_options options = {
        .endpoints = endpoints, .user_agent = "kedgeutl", .tls = tls, .fail_fast = true, .for_status = true};
    return client_new(NULL, &options);
}
