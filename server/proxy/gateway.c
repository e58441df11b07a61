/* `kedge gateway start`: a TCP proxy in front of a cluster. Log messages follow etcd's. */
#include "base/log.h"
#include "base/net/address.h"
#include "server/process/fd_limits.h"
#include "server/process/notify.h"
#include "server/proxy/proxy.h"
#include "server/proxy/relay.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MS INT64_C(1000000)

bool proxy_read_address(struct arena *arena, const char *text, const char **host, uint16_t *port)
{
    const char *scheme = strstr(text, "://"), *from = scheme == NULL ? text : scheme + 3;
    int len = (int)strcspn(from, "/");
    const char *colon = memrchr(from, ':', (size_t)len);
    char *end;
    if (colon == NULL || memrchr(colon, ']', (size_t)(from + len - colon)) != NULL) {
        return false;
    }
    unsigned long number = strtoul(colon + 1, &end, 10);
    bool brackets = *from == '[' && colon[-1] == ']';
    *host = arena_printf(arena, "%.*s", (int)(colon - from) - 2 * brackets, from + brackets);
    *port = (uint16_t)number;
    return end == from + len && end != colon + 1 && number > 0 && number <= UINT16_MAX;
}

const char *const *proxy_texts(const struct cli_call *call, const char *flag)
{
    static const char *const none[] = {NULL};
    const char *const *texts = cli_strings(call, flag);
    return texts == NULL ? none : texts;
}

static void log_left_out(const char *url)
{
    log_warn("ignoring discovered insecure endpoint; to use it, set --insecure-discovery and no CA file",
             log_str("endpoint", url));
}

static int discover(struct cli_call *call, const char *ca_file, struct srv_clients *out)
{
    const char *domain = cli_string(call, "discovery-srv");
    if (*ca_file != '\0' && access(ca_file, R_OK) != 0) {
        return cli_fail(CLI_ERROR, "open %s: %s", ca_file, strerror(errno));
    }
    const char *error = srv_clients(&call->arena, domain, cli_string(call, "discovery-srv-name"), out);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    log_info("discovered cluster from SRV", log_str("srv-server", domain), log_strs("endpoints", out->urls));
    if (!cli_bool(call, "insecure-discovery") || *ca_file != '\0') {
        srv_clients_secure(out, log_left_out);
    }
    if (out->count == 0) {
        log_warn("the SRV records list no TLS endpoint; using --endpoints");
    }
    return 0;
}

int proxy_find_servers(struct cli_call *call, const char *ca_file, struct srv_clients *out)
{
    const char *const *endpoints = proxy_texts(call, "endpoints");
    int status = *cli_string(call, "discovery-srv") == '\0' ? 0 : discover(call, ca_file, out);
    if (status != 0 || out->count > 0) {
        return status;
    }
    size_t count = 0;
    while (endpoints[count] != NULL) {
        count++;
    }
    *out = (struct srv_clients){.urls = arena_zalloc(&call->arena, (count + 1) * sizeof *out->urls),
                                .records = arena_zalloc(&call->arena, (count + 1) * sizeof *out->records),
                                .count = count};
    for (size_t i = 0; i < count; i++) {
        out->urls[i] = endpoints[i];
        if (!proxy_read_address(&call->arena, endpoints[i], &out->records[i].host, &out->records[i].port)) {
            return cli_fail(CLI_ERROR, "error parsing endpoint \"%s\": expected HOST:PORT", endpoints[i]);
        }
    }
    return count > 0 ? 0 : cli_fail(CLI_ERROR, "no endpoints found");
}

/* Rejects an endpoint that is the gateway's own address, which would forward connections in a loop. */
static int check_servers(const struct relay *relay, const struct address *own, const char *listen)
{
    char own_text[160], text[160];
    address_format(own, own_text, sizeof own_text);
    for (size_t i = 0; i < relay->count; i++) {
        const struct srv_record *to = &relay->servers[i].to;
        struct address address;
        if (address_resolve(to->host, to->port, false, &address) != 0) {
            return cli_fail(CLI_ERROR, "failed to resolve endpoint host: %s", to->host);
        }
        address_format(&address, text, sizeof text);
        if (strcmp(text, own_text) == 0) {
            return cli_fail(CLI_ERROR, "SRV or endpoint (%s->%s) should not resolve to the gateway listen addr (%s)",
                            relay->servers[i].address, text, listen);
        }
    }
    return 0;
}

static int prepare(struct cli_call *call, struct relay *relay, const char **host, uint16_t *port)
{
    const char *listen = cli_string(call, "listen-addr");
    struct srv_clients found = {0};
    struct address own;
    int status = proxy_find_servers(call, cli_string(call, "trusted-ca-file"), &found);
    if (status != 0) {
        return status;
    }
    relay->retry_ms = (uint64_t)(cli_number(call, "retry-delay") / MS);
    relay->retry_ms = relay->retry_ms == 0 ? 300000 : relay->retry_ms;
    relay->servers = arena_zalloc(&call->arena, found.count * sizeof *relay->servers);
    relay->count = found.count;
    for (size_t i = 0; i < found.count; i++) {
        relay->servers[i].to = found.records[i];
        relay->servers[i].address = srv_address(&call->arena, found.records[i].host, found.records[i].port);
    }
    if (!proxy_read_address(&call->arena, listen, host, port)) {
        return cli_fail(CLI_ERROR, "failed to validate listen address: %s", listen);
    }
    if (address_resolve(*host, *port, true, &own) != 0) {
        return cli_fail(CLI_ERROR, "failed to resolve listen host: %s", *host);
    }
    return check_servers(relay, &own, listen);
}

static const char **addresses(struct arena *arena, const struct relay *relay)
{
    const char **texts = arena_zalloc(arena, (relay->count + 1) * sizeof *texts);
    for (size_t i = 0; i < relay->count; i++) {
        texts[i] = relay->servers[i].address;
    }
    return texts;
}

int proxy_run_gateway(struct cli_call *call)
{
    static struct loop loop; /* like the relay, lives until the process exits */
    static struct relay relay = {.loop = &loop};
    const char *host = "";
    char reason[256];
    uint16_t port = 0;
    if (!cli_reject_unsupported(call)) {
        return CLI_ERROR;
    }
    int status = prepare(call, &relay, &host, &port);
    if (status != 0) {
        return status;
    }
    fd_limits_raise();
    relay.most = fd_limits_for_clients() / 2;
    if (loop_init(&loop) != 0) {
        return cli_fail(CLI_ERROR, "failed to create the event loop");
    }
    if (relay_open(&relay, host, port, reason, sizeof reason) != 0) {
        return cli_fail(CLI_ERROR, "%s", reason);
    }
    log_info("ready to proxy client requests", log_strs("endpoints", addresses(&call->arena, &relay)));
    notify_begin();
    notify_ready();
    loop_run(&loop);
    return CLI_OK;
}
