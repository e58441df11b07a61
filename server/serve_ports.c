/* Opens a member's client, peer and metrics ports. */
#include "server/serve_impl.h"

#include "server/process/fd_limits.h"
#include <errno.h>

#define GRPC_OVERHEAD_BYTES ((size_t)512 * 1024)

static void accept_http(struct listener *listener, struct connection *connection)
{
    struct http_port *port = listener->owner;
    struct serving *serving = port->serving;
    if (port->pages.port == PORT_PEER && !serving->services.stopping &&
        forward_permits_any(&serving->forwarding.permits)) {
        server_accept_peer(serving->server, connection, &port->options);
    } else {
        http1_serve(connection, &port->options, (struct bytes){0});
    }
}

static int url_port(const struct url *url)
{
    return url->scheme == URL_UNIX || url->scheme == URL_UNIXS ? -1 : url->port;
}

static __attribute__((noreturn)) void refuse_port(const struct url *url, int error, const char *reason)
{
    if (error == -EACCES && url_port(url) >= 0) {
        log_fatal("listener failed", log_str("address", url->text), log_str("error", reason),
                  log_str("advice", "ports below 1024 are privileged: use a higher port, or grant CAP_NET_BIND_SERVICE "
                                    "(AmbientCapabilities= in a systemd unit)"));
    }
    log_fatal("listener failed", log_str("address", url->text), log_str("error", reason));
}

static struct pages pages_of(struct serving *serving, enum access_port port)
{
    return (struct pages){.core = serving->member.core,
                          .services = &serving->services,
                          .port = port,
                          .metrics = &serving->metrics,
                          .status = &serving->status,
                          .backup = {backup_handle_peer_request, &serving->backup},
                          .repair = {peer_service_handle, &serving->peer_service},
                          .forward = {forwarding_handle_peer_request, &serving->forwarding},
                          .raft = {peer_handle, serving->peers.transport},
                          .raft_take = {peer_take, serving->peers.transport}};
}

static void open_http_port(struct serving *serving, const struct url *url, enum access_port kind)
{
    struct http_port *port = &serving->ports[serving->port_count++];
    char reason[256];
    port->serving = serving;
    port->pages = pages_of(serving, kind);
    port->options = (struct http1_options){
        .handle = endpoints_handle, .owner = &port->pages, .take = endpoints_take, .take_owner = &port->pages};
    port->options.memory = server_request_memory(serving->server);
    int error = listener_open(&port->listener, &serving->loop, url->host, url_port(url), reason, sizeof reason);
    if (error != 0) {
        refuse_port(url, error, reason);
    }
    port->listener.limit =
        fd_limits_for_http(serving->config->listen_peer_urls.count + serving->config->listen_metrics_urls.count);
    if (url->scheme == URL_HTTPS) {
        port->listener.tls = kind == PORT_PEER ? serving->certificates.members : serving->certificates.metrics;
    }
    port->listener.on_accept = accept_http;
    port->listener.owner = port;
    log_info(kind == PORT_PEER ? "serving peer traffic" : "serving metrics", log_str("address", url->text));
}

void serve_open_http_ports(struct serving *serving)
{
    const struct config *config = serving->config;
    size_t count = config->listen_peer_urls.count + config->listen_metrics_urls.count;
    serving->ports = mem_zalloc((count + 1) * sizeof *serving->ports);
    for (size_t i = 0; i < config->listen_peer_urls.count; i++) {
        open_http_port(serving, &config->listen_peer_urls.items[i], PORT_PEER);
    }
    for (size_t i = 0; i < config->listen_metrics_urls.count; i++) {
        open_http_port(serving, &config->listen_metrics_urls.items[i], PORT_METRICS);
    }
}

struct server_options serve_client_options(struct serving *serving)
{
    const struct config *config = serving->config;
    return (struct server_options){
        .max_concurrent_streams =
            config->max_concurrent_streams >= UINT32_MAX ? 0 : (uint32_t)config->max_concurrent_streams,
        .max_receive_bytes = config->max_request_bytes + GRPC_OVERHEAD_BYTES,
        .keepalive_min_time_ms = (uint64_t)config->grpc_keepalive_min_time_ns / 1000000,
        .keepalive_interval_ms = (uint64_t)config->grpc_keepalive_interval_ns / 1000000,
        .keepalive_timeout_ms = (uint64_t)config->grpc_keepalive_timeout_ns / 1000000,
        .max_connections = fd_limits_for_clients(),
        .lanes = {[CALL_CONTROL] = {.operations = 4096, .bytes = (size_t)64 << 20},
                  [CALL_NORMAL] = {.operations = 0, .bytes = (size_t)256 << 20}},
        .http1 = {.handle = endpoints_handle,
                  .owner = &serving->client_pages,
                  .max_body_bytes = gateway_body_bytes(config->max_request_bytes + GRPC_OVERHEAD_BYTES)},
        .intercept = services_intercept,
        .check = services_check,
        .observe = services_observe,
        .owner = &serving->services,
    };
}

void serve_listen_to_clients(struct serving *serving, const struct url_list *urls, enum server_protocols protocols)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *url = &urls->items[i];
        char reason[256];
        struct tls *tls;
        if (!certificates_for_clients(&serving->certificates, urls, url, &tls)) {
            continue;
        }
        int error = server_listen(serving->server, url->host, url_port(url), protocols, tls, reason, sizeof reason);
        if (error < 0) {
            refuse_port(url, error, reason);
        }
    }
}

struct pages serve_client_pages(struct serving *serving)
{
    const struct config *config = serving->config;
    struct pages pages = pages_of(serving, PORT_CLIENT);
    pages.has_api = config->enable_grpc_gateway || config->listen_client_http_urls.count == 0;
    pages.cors = config->cors.items;
    pages.cors_count = config->cors.count;
    pages.hosts = config->host_whitelist.items;
    pages.host_count = config->host_whitelist.count;
    pages.gateway = (struct pages_delegate){config->enable_grpc_gateway ? gateway_handle : NULL, &serving->gateway};
    return pages;
}
