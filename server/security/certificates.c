/* Builds the member's TLS contexts from its configuration, and logs rejected connections. */
#include "server/security/certificates.h"

#include "base/log_limit.h"
#include "server/security/auto_tls.h"
#include <stdlib.h>

static void log_rejection(enum log_level level, const char *text, const struct tls_rejection *r)
{
    const uint64_t source = log_source(r->connection->peer, r->error) + log_source("", text);
    if (r->names == NULL) {
        log_limited(level, source, text, log_str("remote-addr", r->connection->peer),
                    log_str("server-name", r->server_name), log_str("error", r->error));
    } else {
        log_limited(level, source, text, log_str("remote-addr", r->connection->peer),
                    log_str("server-name", r->server_name), log_strs("ip-addresses", r->addresses),
                    log_strs("dns-names", r->names), log_str("error", r->error));
    }
}

/* A connection that closes without sending anything is a port probe, not worth a warning. */
static enum log_level level_of(const struct tls_rejection *rejection)
{
    return rejection->kind == NET_FAILURE_EOF ? LOG_DEBUG : LOG_WARN;
}

static void client_rejected(void *owner, const struct tls_rejection *rejection)
{
    refusals_add(owner, REFUSAL_CLIENT, rejection, loop_now_ms(rejection->connection->loop));
    log_rejection(level_of(rejection), "rejected connection on client endpoint", rejection);
}

static void member_rejected(void *owner, const struct tls_rejection *rejection)
{
    refusals_add(owner, REFUSAL_PEER, rejection, loop_now_ms(rejection->connection->loop));
    log_rejection(level_of(rejection), "rejected connection on peer endpoint", rejection);
}

static int version(const char *text)
{
    return *text == '\0' ? 0 : strcmp(text, "TLS1.2") == 0 ? 12 : 13;
}

/* The options that a side's (client or peer) incoming and outgoing connections share. */
static struct tls_options options_of(const struct config *c, const struct config_tls *tls)
{
    return (struct tls_options){
        .cert_file = tls->cert_file,
        .key_file = tls->key_file,
        .ca_file = tls->trusted_ca_file,
        .crl_file = tls->crl_file,
        .hosts = tls->allowed_hostname.items,
        .host_count = tls->allowed_hostname.count,
        .names = tls->allowed_cn.items,
        .name_count = tls->allowed_cn.count,
        .suites = c->cipher_suites.items,
        .suite_count = c->cipher_suites.count,
        .min_version = version(c->tls_min_version),
        .max_version = version(c->tls_max_version),
    };
}

static struct tls *make(const struct tls_options *options)
{
    char *reason = NULL;
    struct tls *tls = tls_new(options, &reason);
    if (tls == NULL) {
        log_fatal("listener failed", log_str("error", reason));
    }
    return tls;
}

static bool any_of(const struct url_list *urls, enum url_scheme scheme)
{
    for (size_t i = 0; i < urls->count; i++) {
        if (urls->items[i].scheme == scheme) {
            return true;
        }
    }
    return false;
}

/* Is there a URL of this scheme for the same address? */
static bool has_twin(const struct url_list *urls, const struct url *url, enum url_scheme scheme)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *other = &urls->items[i];
        if (other->scheme == scheme && other->port == url->port && strcmp(other->host, url->host) == 0) {
            return true;
        }
    }
    return false;
}

static bool any_twins(const struct url_list *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        if (urls->items[i].scheme == URL_HTTP && has_twin(urls, &urls->items[i], URL_HTTPS)) {
            return true;
        }
    }
    return false;
}

static struct tls_options server_options(const struct config *c, const struct config_tls *tls,
                                         struct refusals *refusals)
{
    struct tls_options options = options_of(c, tls);
    options.server = true;
    options.verify = tls->cert_auth || *tls->trusted_ca_file != '\0';
    options.on_rejected = tls == &c->peer_tls ? member_rejected : client_rejected;
    options.owner = refusals;
    return options;
}

static struct tls *make_server(const struct config *c, const struct config_tls *tls, bool match_address,
                               struct refusals *refusals)
{
    struct tls_options options = server_options(c, tls, refusals);
    options.match_address = match_address && options.verify && !tls->skip_san_verification;
    options.http2 = !match_address; /* the peer and metrics ports speak only HTTP/1.1 */
    return make(&options);
}

static struct tls *make_server_or_plain(const struct config *c, struct refusals *refusals)
{
    struct tls_options options = server_options(c, &c->client_tls, refusals);
    options.plain_too = options.http2 = true;
    return make(&options);
}

static void log_start(const struct config *c, const struct config_tls *tls, const char *text)
{
    struct arena arena = {0};
    const char **suites = arena_zalloc(&arena, (c->cipher_suites.count + 1) * sizeof *suites);
    for (size_t i = 0; i < c->cipher_suites.count; i++) {
        suites[i] = c->cipher_suites.items[i];
    }
    log_info(
        text,
        log_str("tls-info", arena_printf(&arena,
                                         "cert = %s, key = %s, client-cert=%s, client-key=%s, trusted-ca = %s, "
                                         "client-cert-auth = %s, crl-file = %s",
                                         tls->cert_file, tls->key_file, tls->client_cert_file, tls->client_key_file,
                                         tls->trusted_ca_file, tls->cert_auth ? "true" : "false", tls->crl_file)),
        log_strs("cipher-suites", suites));
    arena_free(&arena);
}

void certificates_open(struct certificates *certificates, struct config *c)
{
    const struct url_list *clients = &c->listen_client_urls;
    *certificates = (struct certificates){0};
    auto_tls_prepare(c);
    if (any_of(&c->listen_peer_urls, URL_HTTPS)) {
        log_start(c, &c->peer_tls, "starting with peer TLS");
        certificates->members = make_server(c, &c->peer_tls, true, &certificates->refusals);
    }
    if (any_of(clients, URL_HTTPS) || any_of(clients, URL_UNIXS) || any_of(&c->listen_client_http_urls, URL_HTTPS)) {
        log_start(c, &c->client_tls, "starting with client TLS");
        certificates->clients = make_server(c, &c->client_tls, false, &certificates->refusals);
    }
    if (any_twins(clients)) {
        certificates->clients_or_plain = make_server_or_plain(c, &certificates->refusals);
    }
    if (any_of(&c->listen_metrics_urls, URL_HTTPS)) {
        certificates->metrics = make_server(c, &c->client_tls, true, &certificates->refusals);
    }
}

bool certificates_for_clients(const struct certificates *certificates, const struct url_list *urls,
                              const struct url *url, struct tls **tls)
{
    bool secure = url->scheme == URL_HTTPS || url->scheme == URL_UNIXS;
    *tls = !secure ? NULL : has_twin(urls, url, URL_HTTP) ? certificates->clients_or_plain : certificates->clients;
    return secure || !has_twin(urls, url, URL_HTTPS);
}

static bool members_speak_tls(const struct config *c)
{
    bool any = *c->peer_tls.cert_file != '\0' || *c->peer_tls.trusted_ca_file != '\0' ||
               any_of(&c->listen_peer_urls, URL_HTTPS) || any_of(&c->initial_advertise_peer_urls, URL_HTTPS);
    for (size_t i = 0; i < c->initial_member_count && !any; i++) {
        any = any_of(&c->initial_members[i].peer_urls, URL_HTTPS);
    }
    return any;
}

struct tls *certificates_to_members(const struct config *c)
{
    struct tls_options options = options_of(c, &c->peer_tls);
    if (!members_speak_tls(c)) {
        return NULL;
    }
    options.verify = !c->peer_tls.automatic;
    options.crl_file = "";
    if (*c->peer_tls.client_cert_file != '\0') {
        options.cert_file = c->peer_tls.client_cert_file;
        options.key_file = c->peer_tls.client_key_file;
    }
    return make(&options);
}
