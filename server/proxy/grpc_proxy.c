/* `kedge grpc-proxy start`: a gRPC proxy with the flags and log messages of etcd 3.7.1. It forwards every request
 * (forward.h). It has no cache, because etcd's proxy can serve stale cached responses indefinitely. */
#include "base/log.h"
#include "base/net/tls/tls.h"
#include "base/net/tls/tls_identity.h"
#include "base/random.h"
#include "grpc/metrics/metrics_calls.h"
#include "server/process/fd_limits.h"
#include "server/process/notify.h"
#include "server/process/process_metrics.h"
#include "server/proxy/call_log.h"
#include "server/proxy/forward.h"
#include "server/proxy/proxy.h"
#include "server/proxy/proxy_endpoints.h"
#include "server/security/auto_tls.h"
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define MS INT64_C(1000000)
#define RECEIVE_BYTES ((size_t)4 << 20) /* grpc-go's default, which etcd's proxy keeps */

struct grpc_proxy {
    struct cli_call *call;
    struct loop loop;
    struct server *server;
    struct members members;
    struct registry registry;
    struct forward forward;
    struct proxy_pages pages;
    struct process_metrics process;
    struct metrics_calls calls;
    struct tls_options to_members;
    struct tls *to_clients;
};

static uint64_t milliseconds(const struct cli_call *call, const char *flag)
{
    int64_t ns = cli_number(call, flag);
    return ns <= 0 ? 0 : (uint64_t)((ns + MS - 1) / MS);
}

/* --- flags -------------------------------------------------------------------------------------------------------- */

/* Returns 12 for TLS 1.2, 13 for TLS 1.3, 0 for "" and -1 for anything else. */
static int version(const char *text)
{
    return *text == '\0' ? 0 : strcmp(text, "TLS1.2") == 0 ? 12 : strcmp(text, "TLS1.3") == 0 ? 13 : -1;
}

static int check_registry(const struct cli_call *call)
{
    const char *prefix = cli_string(call, "resolver-prefix");
    int64_t ttl = cli_number(call, "resolver-ttl");
    if (*prefix != '\0' && ttl < 1) {
        return cli_fail(CLI_ERROR, "invalid resolver-ttl %lld: --resolver-prefix needs a TTL of at least one second",
                        (long long)ttl);
    }
    if (*prefix == '\0' && ttl > 0) {
        return cli_fail(CLI_ERROR, "invalid resolver-prefix \"\": --resolver-ttl needs --resolver-prefix");
    }
    return *prefix != '\0' && *cli_string(call, "advertise-client-url") == '\0'
               ? cli_fail(CLI_ERROR,
                          "invalid advertise-client-url \"\": --resolver-prefix needs an address to register")
               : 0;
}

static int check_flags(const struct cli_call *call)
{
    int least = version(cli_string(call, "tls-min-version")), most = version(cli_string(call, "tls-max-version"));
    const char *const *suites = proxy_texts(call, "listen-cipher-suites");
    if (least < 0 || most < 0) {
        return cli_fail(CLI_ERROR,
                        "tls-%s-version is invalid: unexpected TLS version \"%s\": expected TLS1.2 or TLS1.3",
                        least < 0 ? "min" : "max", cli_string(call, least < 0 ? "tls-min-version" : "tls-max-version"));
    }
    if (most != 0 && least > most) {
        return cli_fail(CLI_ERROR, "min version (%s) is greater than max version (%s)",
                        cli_string(call, "tls-min-version"), cli_string(call, "tls-max-version"));
    }
    if (least == 13 && suites[0] != NULL) {
        return cli_fail(CLI_ERROR, "cipher suites cannot be configured when only TLS1.3 is enabled");
    }
    for (; *suites != NULL; suites++) {
        if (!tls_suite_known(*suites)) {
            return cli_fail(CLI_ERROR, "unexpected TLS cipher suite \"%s\"", *suites);
        }
    }
    const char *years = config_check_cert_years((uint64_t)cli_number(call, "self-signed-cert-validity"));
    if (cli_bool(call, "auto-tls") && years != NULL) {
        return cli_fail(CLI_ERROR, "%s", years);
    }
    int status = check_registry(call);
    return status != 0 || cli_reject_unsupported(call) ? status : CLI_ERROR;
}

/* --- TLS: separate certificates for clients and for members ------------------------------------------------------- */

static int open_tls(const struct tls_options *options, struct tls **out)
{
    char *reason = NULL;
    *out = tls_new(options, &reason);
    int status = *out != NULL ? 0 : cli_fail(CLI_ERROR, "%s", reason);
    free(reason);
    return status;
}

static struct tls_options options_to_members(const struct cli_call *call)
{
    return (struct tls_options){.cert_file = cli_string(call, "cert"),
                                .key_file = cli_string(call, "key"),
                                .ca_file = cli_string(call, "cacert"),
                                .crl_file = "",
                                .verify = !cli_bool(call, "insecure-skip-tls-verify")};
}

static bool secure_to_members(const struct cli_call *call)
{
    return *cli_string(call, "cert") != '\0' || *cli_string(call, "key") != '\0' ||
           *cli_string(call, "cacert") != '\0' || cli_bool(call, "insecure-skip-tls-verify");
}

/* Refuses a --cert with a common name, as etcd does. OpenShift passes such a certificate to a proxy that only relays
 * metrics, so with --metrics-addr the proxy starts. Its gRPC client then refuses every connection to a member. */
static int check_identity(const struct cli_call *call)
{
    const struct tls_options options = options_to_members(call);
    struct tls *tls = NULL;
    int status = *options.cert_file == '\0' ? 0 : open_tls(&options, &tls);
    char *error = tls == NULL ? NULL : tls_identity_check_anonymous(tls);
    if (error != NULL && *cli_string(call, "metrics-addr") != '\0') {
        log_warn("the proxy will relay metrics but forward no gRPC calls", log_str("error", error));
    } else if (error != NULL) {
        status = cli_fail(CLI_ERROR, "%s", error);
    }
    free(error);
    tls_free(tls);
    return status;
}

/* Generates a self-signed certificate and key, for --auto-tls without a certificate. */
static int make_pair(struct cli_call *call, const char **cert, const char **key)
{
    struct arena *arena = &call->arena;
    struct url_list listen;
    const char *directory = arena_printf(arena, "%s/fixtures/proxy", cli_string(call, "data-dir"));
    const char *url = arena_printf(arena, "https://%s", cli_string(call, "listen-addr"));
    const char *error = url_list_parse(arena, url, &listen);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    const struct auto_tls_pair made = auto_tls_pair(arena, directory, &listen, &(struct url_list){0},
                                                    (uint64_t)cli_number(call, "self-signed-cert-validity"));
    *cert = made.cert_file;
    *key = made.key_file;
    return 0;
}

static int open_to_clients(struct grpc_proxy *proxy)
{
    struct cli_call *call = proxy->call;
    const char *cert = cli_string(call, "cert-file"), *key = cli_string(call, "key-file");
    const char *ca = cli_string(call, "trusted-ca-file");
    const char *const *suites = proxy_texts(call, "listen-cipher-suites");
    size_t count = 0;
    while (suites[count] != NULL) {
        count++;
    }
    if (*cert == '\0' && *key == '\0' && *ca == '\0') {
        int status = cli_bool(call, "auto-tls") ? make_pair(call, &cert, &key) : 0;
        if (status != 0 || *cert == '\0') {
            return status;
        }
    }
    if (*cert == '\0' || *key == '\0') {
        return cli_fail(CLI_ERROR, "KeyFile and CertFile must both be present[key: %s, cert: %s]", key, cert);
    }
    const struct tls_options options = {.cert_file = cert,
                                        .key_file = key,
                                        .ca_file = ca,
                                        .crl_file = cli_string(call, "client-crl-file"),
                                        .server = true,
                                        .verify = *ca != '\0',
                                        .suites = suites,
                                        .suite_count = count,
                                        .min_version = version(cli_string(call, "tls-min-version")),
                                        .max_version = version(cli_string(call, "tls-max-version"))};
    return open_tls(&options, &proxy->to_clients);
}

/* --- connecting to the members ------------------------------------------------------------------------------------ */

static int find_members(struct grpc_proxy *proxy)
{
    struct cli_call *call = proxy->call;
    struct srv_clients found = {0};
    int status = proxy_find_servers(call, cli_string(call, "cacert"), &found);
    if (status != 0) {
        return status;
    }
    size_t one = random_entropy() % found.count;
    bool secure = strncmp(found.urls[one], "https:", 6) == 0 ||
                  (strstr(found.urls[one], "://") == NULL && secure_to_members(call));
    proxy->to_members = options_to_members(call);
    status = secure ? open_tls(&proxy->to_members, &proxy->pages.tls) : 0;
    proxy->pages.measured = found.records[one];
    proxy->to_members.http2 = true;
    members_open(&proxy->members, &proxy->loop,
                 &(struct client_options){
                     .endpoints = found.urls,
                     .credentials_for = found.urls,
                     .anonymous = true,
                     .user_agent = "kedge-grpc-proxy",
                     .dial_timeout_ms = 5000,
                     .keepalive_time_ms = client_ping_ms(milliseconds(call, "dial-keepalive-time")),
                     .keepalive_timeout_ms = milliseconds(call, "dial-keepalive-timeout"),
                     .max_receive_bytes = (size_t)cli_number(call, "max-recv-bytes"),
                     .tls = &proxy->to_members,
                     .tls_always = secure_to_members(call),
                 });
    return status;
}

/* --- ports -------------------------------------------------------------------------------------------------------- */

static int listen_at(struct grpc_proxy *proxy, const char *address, enum server_protocols protocols, struct tls *tls)
{
    const char *host;
    char reason[256];
    uint16_t port;
    if (!proxy_read_address(&proxy->call->arena, address, &host, &port)) {
        return cli_fail(CLI_ERROR, "failed to validate listen address: %s", address);
    }
    return server_listen(proxy->server, host, port, protocols, tls, reason, sizeof reason) >= 0
               ? 0
               : cli_fail(CLI_ERROR, "%s", reason);
}

static int open_ports(struct grpc_proxy *proxy)
{
    const struct cli_call *call = proxy->call;
    const char *metrics = cli_string(call, "metrics-addr");
    const struct server_options options = {
        .max_concurrent_streams = (uint32_t)cli_number(call, "max-concurrent-streams"),
        .max_receive_bytes = RECEIVE_BYTES,
        .keepalive_min_time_ms = milliseconds(call, "grpc-keepalive-min-time"),
        .keepalive_interval_ms = milliseconds(call, "grpc-keepalive-interval"),
        .keepalive_timeout_ms = milliseconds(call, "grpc-keepalive-timeout"),
        .max_connections = fd_limits_for_clients(),
        .http1 = {.handle = proxy_pages_handle, .owner = &proxy->pages},
    };
    proxy->server = server_new(&proxy->loop, &options);
    forward_register(&proxy->forward, proxy->server);
    metrics_endpoint_init(&proxy->pages.own);
    watches_init(&proxy->forward.watches, &proxy->pages.own);
    process_metrics_add(&proxy->process, &proxy->pages.own);
    proxy->calls.server = proxy->server;
    metrics_calls_add(&proxy->calls, &proxy->pages.own);
    int status = listen_at(proxy, cli_string(call, "listen-addr"), SERVER_BOTH, proxy->to_clients);
    if (status == 0 && *metrics != '\0') {
        bool secure = strncmp(metrics, "https:", 6) == 0;
        status = secure && proxy->to_clients == NULL
                     ? cli_fail(CLI_ERROR, "--metrics-addr %s needs --cert-file and --key-file", metrics)
                     : listen_at(proxy, metrics, SERVER_HTTP_ONLY, secure ? proxy->to_clients : NULL);
    }
    return status;
}

static void connect_parts(struct grpc_proxy *proxy)
{
    struct cli_call *call = proxy->call;
    const char *space = cli_string(call, "namespace"), *prefix = cli_string(call, "resolver-prefix");
    proxy->registry = (struct registry){
        .members = &proxy->members,
        .advertised = cli_string(call, "advertise-client-url"),
        .prefix = *prefix == '\0' ? "" : arena_printf(&call->arena, "%s%s", space, prefix),
        .ttl_s = cli_number(call, "resolver-ttl"),
    };
    proxy->forward = (struct forward){
        .members = &proxy->members,
        .prefix = bytes_str(space),
        .registry = &proxy->registry,
        .max_send_bytes = (size_t)cli_number(call, "max-send-bytes"),
        .ordering.on = cli_bool(call, "experimental-serializable-ordering"),
        .watches = {.members = &proxy->members, .prefix = bytes_str(space)},
    };
    proxy->pages.members = &proxy->members;
    if (cli_bool(call, "experimental-enable-grpc-logging")) {
        call_log_enable();
    }
}

int proxy_run_grpc(struct cli_call *call)
{
    static struct grpc_proxy proxy; /* lives until the process exits */
    proxy.call = call;
    signal(SIGPIPE, SIG_IGN);
    log_configure(cli_bool(call, "debug") ? LOG_DEBUG : LOG_INFO, LOG_JSON);
    int status = check_flags(call);
    status = status != 0 ? status : check_identity(call);
    if (status != 0) {
        return status;
    }
    fd_limits_raise();
    if (loop_init(&proxy.loop) != 0) {
        return cli_fail(CLI_ERROR, "failed to create the event loop");
    }
    connect_parts(&proxy);
    status = find_members(&proxy);
    status = status != 0 ? status : open_to_clients(&proxy);
    status = status != 0 ? status : open_ports(&proxy);
    if (status != 0) {
        return status;
    }
    server_start(proxy.server);
    registry_begin(&proxy.registry);
    if (milliseconds(call, "endpoints-auto-sync-interval") > 0) {
        members_follow(&proxy.members, milliseconds(call, "endpoints-auto-sync-interval"));
    }
    log_info("started gRPC proxy", log_str("address", cli_string(call, "listen-addr")));
    notify_begin();
    notify_ready();
    loop_run(&proxy.loop);
    return CLI_OK;
}
