/* Loads the certificates as startup does, and then validates them as clients and peers would. */
#include "server/security/certificates.h"
#include "base/net/tls/tls_own.h"
#include "server/check/steps.h"
#include "server/startup/discover.h"
#include <sys/stat.h>

#define WARN_DAYS 30

struct side {
    struct config *config;
    const struct config_tls *tls;
    const struct url_list *advertised;
    bool peer;
};

static void check_key_mode(const char *path)
{
    struct stat info;
    if (stat(path, &info) == 0 && (info.st_mode & S_IROTH) != 0) {
        log_warn("the private key's file mode lets every user read it", log_str("path", path),
                 log_str("advice", "remove that permission with chmod o-r"));
    }
}

/* All members normally share the peer CA. --trusted-ca-file is for the certificates of clients, and may be another CA. */
static void check_chain(const struct side *side, const char *file, const struct tls *own, const struct tls *verifier)
{
    struct arena *arena = &side->config->arena;
    const char *ca = side->tls->trusted_ca_file;
    const char *error = side->peer || *ca != '\0' ? tls_own_chain_error(arena, own, verifier) : NULL;
    if (error == NULL) {
        return;
    }
    const char *what =
        arena_printf(arena, "%s does not verify against %s", file, *ca != '\0' ? ca : "the system's CAs");
    if (side->peer && *ca != '\0') {
        report_defect(what, error,
                      "use a certificate from that CA, followed by its intermediate certificates, or correct "
                      "--peer-trusted-ca-file");
    } else {
        log_warn(what, log_str("error", error),
                 log_str("advice", side->peer ? "set --peer-trusted-ca-file, or peers will refuse this member"
                                              : "this is fine only if clients trust the CA that issued it"));
    }
}

/* `verifier` is a TLS context with the settings that the other side presumably uses to verify this certificate. */
static void check_certificate(const struct side *side, const char *file, const struct tls *own,
                              const struct tls *verifier, const char *usage)
{
    struct arena *arena = &side->config->arena;
    const char *error = tls_own_error(arena, own);
    if (error != NULL) {
        const bool of_usage = !tls_own_has_usage(own);
        report_defect(arena_printf(arena, "%s would be rejected", file), error,
                      of_usage ? arena_printf(arena, "issue a certificate with the extended key usage %s", usage)
                               : "issue a new certificate, or correct this machine's clock if the dates are right");
        return;
    }
    check_chain(side, file, own, verifier);
    const int days = tls_own_days_left(own, verifier);
    if (days < WARN_DAYS) {
        log_warn(arena_printf(arena, "%s or one of its issuers expires soon", file), log_int("days-left", days),
                 log_str("advice", "renew it and replace the file; no restart is needed"));
    }
}

static void check_listener(const struct side *side, const struct tls *own, const struct tls *verifier)
{
    struct arena *arena = &side->config->arena;
    const char *file = side->tls->cert_file;
    check_key_mode(side->tls->key_file);
    check_certificate(side, file, own, verifier, "serverAuth");
    for (size_t i = 0; i < side->advertised->count; i++) {
        const struct url *url = &side->advertised->items[i];
        const char *host = arena_printf(arena, "%.*s", (int)strcspn(url->host, "%"), url->host); /* no IPv6 zone */
        const char *error = url->scheme == URL_HTTPS ? tls_own_host_error(arena, own, host) : NULL;
        if (error != NULL) {
            report_defect(arena_printf(arena, "%s is not valid for the advertised URL %s", file, url->text), error,
                          arena_printf(arena,
                                       "issue a certificate with the subject alternative name %s, or correct the URL",
                                       host));
        }
    }
}

/* A listener checks connecting certificates against its CRL. Revoking this member's own matters only among peers. */
static void check_crl(const struct side *side, const struct tls *own, const struct tls *listener)
{
    struct arena *arena = &side->config->arena;
    bool revoked;
    const char *error = tls_own_crl_error(arena, own, listener, &revoked);
    if (error != NULL && (side->peer || !revoked)) {
        report_defect(arena_printf(arena, "the CRL %s would reject connections", side->tls->crl_file), error,
                      "the CRL must be a readable DER file that does not revoke this member's certificate");
    }
}

/* Loads one side's listeners. Returns false if it has no certificate files; auto TLS would write them. */
static bool open_side(struct config *c, struct config_tls *tls, struct certificates *out)
{
    const struct url_list none = {0};
    if (*tls->cert_file == '\0' || *tls->key_file == '\0') {
        if (tls->automatic) {
            report_note("auto TLS certificates are generated at the start, and were not checked");
        }
        return false;
    }
    if (tls == &c->peer_tls) {
        c->client_tls.automatic = false;
        c->listen_client_urls = c->listen_client_http_urls = c->listen_metrics_urls = none;
    } else {
        c->peer_tls.automatic = false;
        c->listen_peer_urls = none;
    }
    certificates_open(out, c);
    return true;
}

void check_client_tls(struct config *c)
{
    const struct side side = {c, &c->client_tls, &c->advertise_client_urls, false};
    struct certificates loaded;
    if (open_side(c, &c->client_tls, &loaded) && (loaded.clients != NULL || loaded.metrics != NULL)) {
        const struct tls *own = loaded.clients != NULL ? loaded.clients : loaded.metrics;
        check_listener(&side, own, own);
        check_crl(&side, own, own);
    }
}

void check_peer_tls(struct config *c)
{
    const struct config_tls *tls = &c->peer_tls;
    const struct side side = {c, tls, &c->initial_advertise_peer_urls, true};
    struct certificates loaded = {0};
    if (!open_side(c, &c->peer_tls, &loaded) && (tls->automatic || *tls->cert_file != '\0')) {
        return;
    }
    const struct tls *dialer = certificates_to_members(c);
    if (loaded.members == NULL) {
        return;
    }
    check_listener(&side, loaded.members, dialer);
    if (!tls->cert_auth && *tls->trusted_ca_file == '\0') {
        return; /* peers do not ask for a certificate */
    }
    const char *file = *tls->client_cert_file != '\0' ? tls->client_cert_file : tls->cert_file;
    check_key_mode(tls->client_key_file);
    check_crl(&side, dialer, loaded.members);
    check_certificate(&side, file, dialer, loaded.members, "clientAuth");
    if (!tls_own_is_allowed(dialer, loaded.members)) {
        log_warn(arena_printf(&c->arena, "peers with the same allowed names as this member would refuse %s", file),
                 log_str("advice", "add its name to --peer-cert-allowed-cn or --peer-cert-allowed-hostname"));
    }
}

void check_discovery_tls(struct config *c)
{
    const char *error = c->discovery.endpoints.count > 0 && !check_member_has_log(c) ? discover_check_files(c) : NULL;
    if (error != NULL) {
        log_error(error);
    }
}
