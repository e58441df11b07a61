/* The connections of check kubernetes, which mirror those of kube-apiserver (see kube_impl.h). */
#include "base/check.h"
#include "base/net/tls/tls.h"
#include "cmd/common/endpoints.h"
#include "cmd/kedgectl/check/kube_impl.h"
#include "cmd/kedgectl/check/load.h"
#include <stdio.h>
#include <stdlib.h>

#define KEEPALIVE_MS 30000 /* as in kube-apiserver */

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
    size_t count = endpoints_count(k->session);
    const char **endpoints = arena_zalloc(&k->scratch, (count + 1) * sizeof *endpoints);
    for (size_t i = 0; i < count; i++) {
        endpoints[i] = k->session->endpoints[(rotation + i) % count];
    }
    options.endpoints = endpoints;
    return client_new(k->loop, &options);
}

/* How many clients each API server can have. */
static size_t count_clients(const struct kube *k)
{
    size_t each = k->options->api_servers * endpoints_count(k->session), wanted = each * KUBE_CLIENTS;
    size_t allowed = load_allow_connections(wanted);
    if (allowed < wanted) {
        fprintf(stderr,
                "Warning: the limit on open files is low, so resources share connections. For the connections of real "
                "API servers, run: ulimit -n %zu\n",
                wanted + LOAD_OTHER_FILES);
    }
    return allowed < each ? 1 : allowed / each;
}

/* The clients skip an endpoint that is down, so the check would silently measure a smaller cluster. */
void kube_probe_endpoints(struct kube *k)
{
    for (size_t i = 0; k->session->endpoints[i] != NULL && k->result->stopped == NULL; i++) {
        const char *endpoints[] = {k->session->endpoints[i], NULL};
        struct client_options options = session_options(k->session, endpoints);
        Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
        struct session_call what = {MAINTENANCE_STATUS, true, KUBE_TIMEOUT_MS};
        ProtobufCMessage *response;
        enum grpc_code code;
        options.fail_fast = true;
        options.shared_tls = k->tls;
        struct client *client = client_new(k->loop, &options);
        const char *error = session_unary_code(k->session, client, &k->scratch, &what, &request.base,
                                               &etcdserverpb__status_response__descriptor, &response, &code);
        client_free(client);
        if (error == NULL) {
            continue;
        }
        /* Earlier releases used only one endpoint for each API server, and their command lines must keep working. */
        if (i < k->options->api_servers) {
            kube_error(k, arena_printf(&k->scratch, "%s: %s", endpoints[0], error));
        } else {
            fprintf(stderr, "Warning: the check cannot use %s: %s\n", endpoints[0], error);
        }
    }
}

void kube_connect(struct kube *k)
{
    struct client_options options = session_options(k->session, k->session->endpoints);
    options.fail_fast = true;
    options.bandwidth_pings = true;
    if (!cli_is_set(k->session->call, "keepalive-time")) {
        options.keepalive_time_ms = KEEPALIVE_MS;
    }
    options.shared_tls = k->tls = load_tls(&options);
    k->client_count = count_clients(k);
    CHECK(k->client_count > 0);
    k->servers = mem_zalloc(k->options->api_servers * sizeof *k->servers);
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        struct kube_server *server = &k->servers[i];
        server->kube = k;
        server->index = i;
        list_init(&server->ready);
        for (unsigned resource = 0; resource < KUBE_CLIENTS; resource++) {
            if (resource < k->client_count) {
                server->clients[resource] = new_client(k, options, i + resource);
            } else {
                server->clients[resource] = server->clients[resource % k->client_count];
            }
        }
    }
}

void kube_disconnect(struct kube *k)
{
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        for (unsigned resource = 0; resource < k->client_count; resource++) {
            client_free(k->servers[i].clients[resource]);
        }
    }
    tls_free(k->tls);
    free(k->servers);
}
