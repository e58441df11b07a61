#include "cmd/kedgeutl/init/init_ask.h"

#include "base/net/tls/tls.h"
#include "cmd/kedgeutl/init/init_cluster.h"

struct client *init_ask_client(struct init_tree *tree, const char *url)
{
    const char *endpoints[] = {url, NULL};
    struct tls_options *tls = arena_alloc(tree->arena, sizeof *tls);
    *tls = (struct tls_options){.cert_file = init_tree_path(tree, INIT_ADMIN, "client.crt"),
                                .key_file = init_tree_path(tree, INIT_ADMIN, "client.key"),
                                .ca_file = init_tree_path(tree, INIT_ADMIN, "ca.crt"),
                                .crl_file = "",
                                .verify = true,
                                .http2 = true};
    const struct client_options options = {
        .endpoints = endpoints, .user_agent = "kedgeutl", .tls = tls, .fail_fast = true, .for_status = true};
    return client_new(NULL, &options);
}
