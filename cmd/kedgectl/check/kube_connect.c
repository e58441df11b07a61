/* The connections of check kubernetes, which mirror those of kube-apiserver (see kube_impl.h). */
#include "base/net/tls/tls.h"
#include "cmd/kedgectl/check/kube_impl.h"
#include "cmd/kedgectl/check/load.h"
#include <stdlib.h>

#define KEEPALIVE_MS 30000 /* as in kube-apiserver */

static size_t count_endpoints(const struct session *s)
{
    size_t count = 0;
    while (s->endpoints[count] != NULL) {
        count++;
    }
    return count;
}

/* Returns NULL if no endpoint uses TLS, or if a certificate is unusable. Each client then reports that itself. */
static struct tls *load_tls(const struct client_options *options)
{
    for (const char *const *endpoint = options->endpoints; *endpoint != NULL; endpoint++) {
        if (client_uses_tls(*endpoint, options->tls_always)) {
            char *reason = NULL;
            struct tls *tls = tls_new(options->tls, &reason);
            free(reason);
            return tls;
        }
    }
    return NULL;
}

/* grpc-go starts its round robin at a random endpoint. This rotation spreads the watches in the same way. */
static struct client *new_client(struct kube *k, struct client_options options, unsigned rotation)
{
    size_t count = count_endpoints(k->session);
    const char **endpoints = arena_zalloc(&k->scratch, (count + 1) * sizeof *endpoints);
    for (size_t i = 0; i < count; i++) {
        endpoints[i] = k->session->endpoints[(rotation + i) % count];
    }
    options.endpoints = endpoints;
    return client_new(k->loop, &options);
}

void kube_connect(struct kube *k)
{
    struct client_options options = session_options(k->session, k->session->endpoints);
    options.fail_fast = true;
    options.bandwidth_pings = true;
    options.keepalive_time_ms = KEEPALIVE_MS;
    options.shared_tls = k->tls = load_tls(&options);
    load_allow_connections((size_t)k->options->api_servers * KUBE_CLIENTS * count_endpoints(k->session));
    k->servers = mem_zalloc(k->options->api_servers * sizeof *k->servers);
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        struct kube_server *server = &k->servers[i];
        server->kube = k;
        server->index = i;
        list_init(&server->ready);
        for (unsigned resource = 0; resource < KUBE_CLIENTS; resource++) {
            server->clients[resource] = new_client(k, options, i + resource);
        }
    }
}

void kube_disconnect(struct kube *k)
{
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        for (unsigned resource = 0; resource < KUBE_CLIENTS; resource++) {
            client_free(k->servers[i].clients[resource]);
        }
    }
    tls_free(k->tls);
    free(k->servers);
}
