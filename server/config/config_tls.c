/* Checks that the TLS flags are complete and consistent. The error messages are etcd's (tls.md "What stops the
 * start"). */
#include "base/net/tls/tls.h"
#include "base/text/gotext.h"
#include "server/config/flags.h"
#include <arpa/inet.h>

#define wrong(c, ...) arena_printf(&(c)->arena, __VA_ARGS__)

/* An empty flag is parsed as a list of one empty string. */
static void drop_empty(struct string_list *list)
{
    if (list->count == 1 && *list->items[0] == '\0') {
        list->count = 0;
    }
}

static const char *check_pair(struct config *c, const char *cert, const char *key, const char *names)
{
    return (*cert == '\0') == (*key == '\0') ? NULL
                                             : wrong(c, "%s must both be present[key: %s, cert: %s]", names, key, cert);
}

const char *config_check_cert_years(uint64_t years)
{
    if (years == 0) {
        return "selfSignedCertValidity is invalid,it should be greater than 0 (--self-signed-cert-validity)";
    }
    /* This is etcd's limit: a longer time overflows Go's time.Duration. */
    return years > 290 ? "--self-signed-cert-validity: at most 290 years" : NULL;
}

static const char *check_side(struct config *c, struct config_tls *tls)
{
    drop_empty(&tls->allowed_hostname);
    drop_empty(&tls->allowed_cn);
    const char *error = check_pair(c, tls->cert_file, tls->key_file, "KeyFile and CertFile");
    error = error != NULL
                ? error
                : check_pair(c, tls->client_cert_file, tls->client_key_file, "ClientKeyFile and ClientCertFile");
    if (error == NULL && tls->allowed_cn.count > 0 && tls->allowed_hostname.count > 0) {
        error = wrong(c, "AllowedCNs and AllowedHostnames are mutually exclusive (cns=%s, hostnames=%s)",
                      gotext_quoted_list(&c->arena, tls->allowed_cn.items, tls->allowed_cn.count),
                      gotext_quoted_list(&c->arena, tls->allowed_hostname.items, tls->allowed_hostname.count));
    }
    return error != NULL || !tls->automatic ? error : config_check_cert_years(c->self_signed_cert_validity);
}

static const char *check_version(struct config *c, const char *text)
{
    return *text == '\0' || strcmp(text, "TLS1.2") == 0 || strcmp(text, "TLS1.3") == 0
               ? NULL
               : wrong(c, "unexpected TLS version %s (must be one of: TLS1.2, TLS1.3)", gotext_quoted(&c->arena, text));
}

static const char *check_suites(struct config *c)
{
    drop_empty(&c->cipher_suites);
    for (size_t i = 0; i < c->cipher_suites.count; i++) {
        if (!tls_suite_known(c->cipher_suites.items[i])) {
            return wrong(c, "unexpected TLS cipher suite %s", gotext_quoted(&c->arena, c->cipher_suites.items[i]));
        }
    }
    return c->cipher_suites.count > 0 && strcmp(c->tls_min_version, "TLS1.3") == 0
               ? "cipher suites cannot be configured when only TLS1.3 is enabled"
               : NULL;
}

/* Warns that a URL without TLS ignores the TLS settings. etcd's texts differ for peer and client URLs. */
static void warn_of_ignored(const struct url *url, const struct config_tls *tls, bool member)
{
    const char *name = member ? "peer-url" : "client-url";
    if (*tls->cert_file != '\0' || tls->automatic) {
        log_warn(member ? "scheme is HTTP while key and cert files are present; ignoring key and cert files"
                        : "scheme is http or unix while key and cert files are present; ignoring key and cert files",
                 log_str(name, url->text));
    }
    if (tls->cert_auth) {
        log_warn(member
                     ? "scheme is HTTP while --peer-client-cert-auth is enabled; ignoring client cert auth for this URL"
                     : "scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for this "
                       "URL",
                 log_str(name, url->text));
    }
}

/* Rejects an https URL without a certificate, and warns of a certificate on an http URL. */
static const char *check_urls(struct config *c, const struct url_list *urls, const struct config_tls *tls,
                              const char *missing)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *url = &urls->items[i];
        bool secure = url->scheme == URL_HTTPS || url->scheme == URL_UNIXS;
        if (secure && *tls->cert_file == '\0' && !tls->automatic) {
            return wrong(c, missing, url->text);
        }
        if (!secure && urls != &c->listen_metrics_urls) {
            warn_of_ignored(url, tls, tls == &c->peer_tls);
        }
    }
    return NULL;
}

static bool uses_tls(const struct url_list *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        if (urls->items[i].scheme == URL_HTTPS || urls->items[i].scheme == URL_UNIXS) {
            return true;
        }
    }
    return false;
}

/* Returns the first http URL that other hosts can reach, or NULL. */
static const char *exposed_url(const struct url_list *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *url = &urls->items[i];
        struct in6_addr v6;
        bool loopback = strcmp(url->host, "localhost") == 0 || strncmp(url->host, "127.", 4) == 0 ||
                        (inet_pton(AF_INET6, url->host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6));
        if (url->scheme == URL_HTTP && !loopback) {
            return url->text;
        }
    }
    return NULL;
}

enum config_mutual_tls config_mutual_tls(const struct config *c, const struct config_tls *tls)
{
    const struct url_list *urls = tls == &c->peer_tls ? &c->listen_peer_urls : &c->listen_client_urls;
    const struct url_list *http = tls == &c->peer_tls ? urls : &c->listen_client_http_urls;
    if ((!tls->cert_auth && *tls->trusted_ca_file == '\0') || (!uses_tls(urls) && !uses_tls(http))) {
        return MUTUAL_TLS_NONE;
    }
    bool open_gateway = c->enable_grpc_gateway && exposed_url(http) != NULL;
    return exposed_url(urls) != NULL || open_gateway ? MUTUAL_TLS_SOME : MUTUAL_TLS_ALL;
}

/* Returns a flag that restricts which certificates are accepted, or NULL. */
static const char *restriction(const struct config_tls *tls, bool peer)
{
    return tls->cert_auth                  ? (peer ? "--peer-client-cert-auth" : "--client-cert-auth")
           : *tls->trusted_ca_file != '\0' ? (peer ? "--peer-trusted-ca-file" : "--trusted-ca-file")
           : *tls->crl_file != '\0'        ? (peer ? "--peer-crl-file" : "--client-crl-file")
           : tls->allowed_cn.count > 0     ? (peer ? "--peer-cert-allowed-cn" : "allowed-cn")
           : tls->allowed_hostname.count > 0
               ? (peer ? "--peer-cert-allowed-hostname" : "--client-cert-allowed-hostname")
               : NULL;
}

/* etcd starts with these combinations, and does not enforce the restriction. */
static const char *check_enforced(struct config *c, const struct config_tls *tls, bool any_tls, const char *exposed)
{
    const bool peer = tls == &c->peer_tls;
    const char *flag = restriction(tls, peer), *side = peer ? "peer-" : "";
    if (flag == NULL) {
        return NULL;
    }
    if (!any_tls) { /* the other peer settings also apply to outgoing connections */
        return exposed == NULL || (peer && !tls->cert_auth)
                   ? NULL
                   : wrong(c,
                           "%s has no effect, because no %s URL uses TLS: anyone can connect to %s. Listen on an https "
                           "URL, or remove the setting",
                           flag, peer ? "peer" : "client", exposed);
    }
    if (tls->automatic && *tls->cert_file == '\0') {
        return wrong(c,
                     "%s has no effect with --%sauto-tls, which does not verify certificates: set --%scert-file and "
                     "--%skey-file, or remove the setting",
                     flag, side, side, side);
    }
    return tls->cert_auth || *tls->trusted_ca_file != '\0'
               ? NULL
               : wrong(c,
                       "%s has no effect, because no certificate is requested: set --%strusted-ca-file, or remove the "
                       "setting",
                       flag, side);
}

static const char *check_both_enforced(struct config *c)
{
    const char *exposed = exposed_url(&c->listen_client_urls);
    bool any_tls =
        uses_tls(&c->listen_client_urls) || uses_tls(&c->listen_client_http_urls) || uses_tls(&c->listen_metrics_urls);
    const char *error = check_enforced(c, &c->client_tls, any_tls,
                                       exposed != NULL ? exposed : exposed_url(&c->listen_client_http_urls));
    return error != NULL
               ? error
               : check_enforced(c, &c->peer_tls, uses_tls(&c->listen_peer_urls), exposed_url(&c->listen_peer_urls));
}

static const char *check_versions(struct config *c)
{
    const char *error = check_version(c, c->tls_min_version);
    error = error != NULL ? error : check_version(c, c->tls_max_version);
    if (error == NULL && strcmp(c->tls_min_version, "TLS1.3") == 0 && strcmp(c->tls_max_version, "TLS1.2") == 0) {
        error = "min version (TLS1.3) is greater than max version (TLS1.2)";
    }
    return error;
}

const char *config_check_tls(struct config *c, const struct flags_given *given)
{
    const struct {
        const struct url_list *urls;
        const struct config_tls *tls;
        const char *missing;
    } listeners[] = {
        {&c->listen_client_urls, &c->client_tls,
         "TLS key/cert (--cert-file, --key-file) must be provided for client url %s with HTTPS scheme"},
        {&c->listen_client_http_urls, &c->client_tls,
         "TLS key/cert (--cert-file, --key-file) must be provided for client http url %s with HTTPS scheme"},
        {&c->listen_metrics_urls, &c->client_tls,
         "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url %s"},
        {&c->listen_peer_urls, &c->peer_tls,
         "cannot listen on TLS for %s: KeyFile and CertFile are not presented (--peer-cert-file, --peer-key-file)"},
    };
    const char *error = flags_report(given, check_side(c, &c->client_tls));
    error = error != NULL ? error : flags_report(given, check_side(c, &c->peer_tls));
    error = error != NULL ? error : flags_report(given, check_versions(c));
    error = error != NULL ? error : flags_report(given, check_suites(c));
    for (size_t i = 0; error == NULL && i < sizeof listeners / sizeof listeners[0]; i++) {
        error = flags_report(given, check_urls(c, listeners[i].urls, listeners[i].tls, listeners[i].missing));
    }
    return error != NULL ? error : check_both_enforced(c);
}
