/* Generates self-signed certificates for --auto-tls and --peer-auto-tls. */
#include "server/security/auto_tls.h"

#include "base/check.h"
#include "base/os/atomic_file.h"
#include "base/os/dir.h"
#include "server/security/x509_issue.h"
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* --- the certificate ---------------------------------------------------------------------------------------------- */

static void add_names(struct buffer *out, const struct url_list *urls, bool addresses)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *url = &urls->items[i];
        bool named = strcmp(url->host, "localhost") == 0; /* the only host name allowed in a listen URL */
        if ((url->scheme == URL_HTTP || url->scheme == URL_HTTPS) && named != addresses) {
            const int len = (int)strcspn(url->host, "%"); /* a certificate cannot hold the zone of an IPv6 address */
            buffer_printf(out, "%s%s:%.*s", out->len == 0 ? "" : ",", named ? "DNS" : "IP", len, url->host);
        }
    }
}

static X509 *make(EVP_PKEY *key, const struct url_list *urls, const struct url_list *more, int days)
{
    struct buffer names = {0};
    add_names(&names, urls, false); /* names before addresses, as in etcd */
    add_names(&names, more, false);
    add_names(&names, urls, true);
    add_names(&names, more, true);
    buffer_append(&names, "", 1);
    const struct x509_profile profile = {.key_usage = "critical,digitalSignature,keyEncipherment,cRLSign",
                                         .extended_key_usage = "serverAuth",
                                         .basic_constraints = "critical,CA:TRUE",
                                         .alt_names = names.len > 1 ? (const char *)names.data : NULL,
                                         .days = days,
                                         .digest = EVP_sha512()};
    X509_NAME *subject = x509_subject("etcd", NULL);
    X509 *certificate = x509_issue(subject, key, &profile, NULL, NULL);
    X509_NAME_free(subject);
    buffer_free(&names);
    return certificate;
}

/* --- the PEM files ------------------------------------------------------------------------------------------------ */

static __attribute__((noreturn)) void give_up(const char *path)
{
    log_fatal("failed to generate certificates", log_str("path", path), log_str("error", strerror(errno)));
}

/* Creates the temporary file `part`. It gets its final name only when it is complete. */
static FILE *create(const char *part, mode_t mode)
{
    unlink(part);
    int fd = open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    if (file == NULL) {
        give_up(part);
    }
    return file;
}

static void settle(FILE *file, bool written, const char *part, const char *path)
{
    bool whole = written && fflush(file) == 0 && atomic_file_commit(fileno(file), part, path, ATOMIC_FILE_REPLACE) == 0;
    if (!whole || fclose(file) != 0) {
        give_up(path);
    }
}

static void make_pair(struct arena *arena, const struct auto_tls_pair *files, const struct url_list *urls,
                      const struct url_list *more, int days)
{
    const char *cert = arena_printf(arena, "%s.part", files->cert_file),
               *key = arena_printf(arena, "%s.part", files->key_file);
    EVP_PKEY *pair = EVP_EC_gen("P-521");
    CHECK(pair != NULL);
    X509 *certificate = make(pair, urls, more, days);
    log_warn("automatically generate certificates",
             log_time("certificate-validity-bound-not-after", ((int64_t)time(NULL) + (int64_t)days * 86400) * 1000000));
    FILE *file = create(cert, 0644);
    settle(file, PEM_write_X509(file, certificate) == 1, cert, files->cert_file);
    log_info("created cert file", log_str("path", files->cert_file));
    file = create(key, 0600);
    BIO *out = BIO_new_fp(file, BIO_NOCLOSE);
    CHECK(out != NULL);
    settle(file, PEM_write_bio_PrivateKey_traditional(out, pair, NULL, NULL, 0, NULL, NULL) == 1, key, files->key_file);
    log_info("created key file", log_str("path", files->key_file));
    BIO_free(out);
    X509_free(certificate);
    EVP_PKEY_free(pair);
}

struct auto_tls_pair auto_tls_pair(struct arena *arena, const char *directory, const struct url_list *urls,
                                   const struct url_list *more, uint64_t years)
{
    const struct auto_tls_pair files = {.cert_file = arena_printf(arena, "%s/cert.pem", directory),
                                        .key_file = arena_printf(arena, "%s/key.pem", directory)};
    if (dir_make_parents(files.cert_file) != 0) {
        give_up(directory);
    }
    if (access(files.cert_file, F_OK) != 0 || access(files.key_file, F_OK) != 0) {
        make_pair(arena, &files, urls, more, (int)years * 365);
    }
    return files;
}

static void prepare_side(struct config *c, struct config_tls *tls, const struct url_list *urls,
                         const struct url_list *more, const char *side)
{
    struct arena *arena = &c->arena;
    if (!tls->automatic) {
        return;
    }
    if (*tls->cert_file != '\0') {
        log_warn(arena_printf(arena, "ignoring %s auto TLS since certs given", side));
        tls->automatic = false;
        return;
    }
    if (tls->cert_auth || *tls->trusted_ca_file != '\0') {
        log_warn("auto TLS does not request certificates: the CA and client-certificate settings are ignored",
                 log_str("side", side),
                 log_str("advice", "to use them, also set a certificate and a key for this side"));
    }
    const char *directory = arena_printf(arena, "%s/fixtures/%s", c->data_dir, side);
    const struct auto_tls_pair files = auto_tls_pair(arena, directory, urls, more, c->self_signed_cert_validity);
    *tls = (struct config_tls){.automatic = true,
                               .cert_file = files.cert_file,
                               .key_file = files.key_file,
                               .client_cert_file = "",
                               .client_key_file = "",
                               .trusted_ca_file = "",
                               .crl_file = ""};
}

void auto_tls_prepare(struct config *config)
{
    const struct url_list none = {0};
    prepare_side(config, &config->peer_tls, &config->listen_peer_urls, &none, "peer");
    prepare_side(config, &config->client_tls, &config->listen_client_urls, &config->listen_client_http_urls, "client");
}
