/* Builds TLS contexts from certificate files, versions and cipher suites, and reloads them when the files change. */
#include "base/check.h"
#include "base/log.h"
#include "base/net/tls/tls_impl.h"
#include "base/os/clock.h"
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOOK_MS 1000 /* files are looked at no more often */

/* Go's, in its order (tls.md "Protocol"). */
#define SUITES_13 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define GROUPS "X25519:P-256:P-384:P-521"
#define SIGNATURES                                                                                                     \
    "RSA-PSS+SHA256:ECDSA+SHA256:ed25519:RSA-PSS+SHA384:RSA-PSS+SHA512:RSA+SHA256:RSA+SHA384:RSA+SHA512:"              \
    "ECDSA+SHA384:ECDSA+SHA512"

/* --- reading files ------------------------------------------------------------------------------------------------ */

__attribute__((format(printf, 2, 3))) static bool refuse(char **reason, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (vasprintf(reason, format, args) < 0) {
        abort();
    }
    va_end(args);
    ERR_clear_error();
    return false;
}

static bool readable(const char *path, char **reason)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return refuse(reason, "open %s: %s", path, errno == ENOENT ? "no such file or directory" : strerror(errno));
    }
    fclose(file);
    return true;
}

/* Nobody is there to be asked for a password. */
static int no_password(char *out, int size, int writing, void *arg)
{
    (void)out, (void)size, (void)writing, (void)arg;
    return -1;
}

static bool read_key(SSL_CTX *context, const char *path)
{
    BIO *file = BIO_new_file(path, "r");
    EVP_PKEY *key = file == NULL ? NULL : PEM_read_bio_PrivateKey(file, NULL, no_password, NULL);
    bool good = key != NULL && SSL_CTX_use_PrivateKey(context, key) == 1;
    EVP_PKEY_free(key);
    BIO_free(file);
    return good;
}

static bool read_pair(SSL_CTX *context, const struct tls_options *o, char **reason)
{
    if (*o->cert_file == '\0') {
        return true;
    }
    if (!readable(o->cert_file, reason) || !readable(o->key_file, reason)) {
        return false;
    }
    if (SSL_CTX_use_certificate_chain_file(context, o->cert_file) != 1) {
        return refuse(reason, "tls: failed to find any PEM data in certificate input (%s)", o->cert_file);
    }
    if (!read_key(context, o->key_file)) {
        bool other = ERR_GET_REASON(ERR_peek_last_error()) == X509_R_KEY_VALUES_MISMATCH;
        return other ? refuse(reason, "tls: private key does not match public key (%s, %s)", o->cert_file, o->key_file)
                     : refuse(reason, "tls: failed to parse private key (%s)", o->key_file);
    }
    return SSL_CTX_check_private_key(context) == 1 ||
           refuse(reason, "tls: private key does not match public key (%s, %s)", o->cert_file, o->key_file);
}

/* All blocks of the file have to be certificates: with one left out, clients would be refused whom its owner trusts. */
static size_t add_authorities(SSL_CTX *context, BIO *file, bool server)
{
    char *name, *header;
    unsigned char *data;
    size_t count = 0;
    for (long len; PEM_read_bio(file, &name, &header, &data, &len) == 1; count++) {
        const unsigned char *at = data;
        X509 *authority = X509_new_ex(tls_library(), NULL);
        bool whole = d2i_X509(&authority, &at, len) != NULL && at == data + len &&
                     X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority) == 1 &&
                     (!server || SSL_CTX_add_client_CA(context, authority) == 1);
        X509_free(authority);
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_free(data);
        if (!whole) {
            return 0;
        }
    }
    return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE ? count : 0;
}

/* OpenSSL knows where the system has them that it was built for. A static program may find itself in another one, and
 * Debian without the package openssl has only the file: then they are where Go looks. */
static bool read_system_authorities(SSL_CTX *context, char **reason)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Red Hat */
        "/etc/ssl/cert.pem",
    };
    bool told = getenv(X509_get_default_cert_file_env()) != NULL || getenv(X509_get_default_cert_dir_env()) != NULL;
    if (SSL_CTX_set_default_verify_paths(context) != 1) {
        return refuse(reason, "x509: no system certificates");
    }
    for (size_t i = 0; !told && access(X509_get_default_cert_dir(), F_OK) != 0 && i < sizeof bundles / sizeof *bundles;
         i++) {
        told = SSL_CTX_load_verify_file(context, bundles[i]) == 1;
    }
    ERR_clear_error();
    return true;
}

static bool read_authorities(SSL_CTX *context, const struct tls_options *o, char **reason)
{
    if (*o->ca_file == '\0') {
        return read_system_authorities(context, reason);
    }
    if (!readable(o->ca_file, reason)) {
        return false;
    }
    BIO *file = BIO_new_file(o->ca_file, "r");
    size_t count = file == NULL ? 0 : add_authorities(context, file, o->server);
    BIO_free(file);
    return count > 0 ||
           refuse(reason,
                  "x509: malformed certificate (%s: the file must contain certificates and no other PEM blocks)",
                  o->ca_file);
}

/* --- what is spoken ----------------------------------------------------------------------------------------------- */

static int version_of(int version, int preset)
{
    return version == 0 ? preset : version == 12 ? TLS1_2_VERSION : TLS1_3_VERSION;
}

static void configure(SSL_CTX *context, const struct tls_options *o)
{
    struct buffer suites = {0};
    SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA | SSL_OP_NO_RENEGOTIATION |
                                     SSL_OP_NO_COMPRESSION | SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                  SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_security_level(context, 1);
    CHECK(SSL_CTX_set_min_proto_version(context, version_of(o->min_version, TLS1_2_VERSION)) == 1);
    CHECK(SSL_CTX_set_max_proto_version(context, version_of(o->max_version, TLS1_3_VERSION)) == 1);
    CHECK(SSL_CTX_set_ciphersuites(context, SUITES_13) == 1);
    tls_suites(o, &suites);
    buffer_append(&suites, "", 1);
    SSL_CTX_set_cipher_list(context, (const char *)suites.data); /* nothing left: version 1.3 alone can be spoken */
    buffer_free(&suites);
    CHECK(SSL_CTX_set1_groups_list(context, GROUPS) == 1);
    CHECK(SSL_CTX_set1_sigalgs_list(context, SIGNATURES) == 1);
    CHECK(SSL_CTX_set1_client_sigalgs_list(context, SIGNATURES) == 1);
    if (o->server) {
        tls_hello_init(context, o);
    } else if (o->http2) {
        SSL_CTX_set_alpn_protos(context, (const unsigned char *)"\2h2", 3);
    }
}

static SSL_CTX *make_context(struct tls *tls, char **reason)
{
    const struct tls_options *o = &tls->options;
    SSL_CTX *context = SSL_CTX_new_ex(tls_library(), NULL, o->server ? TLS_server_method() : TLS_client_method());
    CHECK(context != NULL);
    configure(context, o);
    if (o->verify) {
        tls_verify_init(tls, context);
    }
    if (!read_pair(context, o, reason) || (o->verify && !read_authorities(context, o, reason))) {
        SSL_CTX_free(context);
        return NULL;
    }
    return context;
}

/* --- renewal ------------------------------------------------------------------------------------------------------ */

/* True if one of them is another file than before. What is missing at the moment is no change: it may be on its way. */
static bool changed(struct tls *tls, struct tls_stamp *fresh)
{
    const struct tls_options *o = &tls->options;
    const char *const paths[TLS_FILES] = {o->cert_file, o->key_file, o->ca_file, o->crl_file};
    bool any = false;
    for (size_t i = 0; i < TLS_FILES; i++) {
        struct stat st;
        fresh[i] = tls->stamps[i];
        if (*paths[i] != '\0' && stat(paths[i], &st) == 0) {
            fresh[i] = (struct tls_stamp){st.st_ino, st.st_size, st.st_mtim};
        }
        any = any || memcmp(&fresh[i], &tls->stamps[i], sizeof fresh[i]) != 0;
    }
    return any;
}

static void renew(struct tls *tls)
{
    struct tls_stamp fresh[TLS_FILES];
    char *reason = NULL;
    uint64_t now_ms = clock_monotonic_ns() / 1000000;
    if (now_ms - tls->looked_ms < LOOK_MS) {
        return;
    }
    tls->looked_ms = now_ms;
    if (!changed(tls, fresh)) {
        return;
    }
    SSL_CTX *context = make_context(tls, &reason);
    bool still = context == NULL && memcmp(tls->unfit, fresh, sizeof fresh) == 0;
    if (still) {
        log_error("failed to reload certificates; keeping the previous ones", log_str("error", reason));
    }
    memcpy(context != NULL || still ? tls->stamps : tls->unfit, fresh, sizeof fresh);
    free(reason);
    if (context == NULL) {
        return;
    }
    SSL_CTX_free(tls->context);
    tls->context = context;
    log_info("reloaded certificates", log_str("cert", tls->options.cert_file),
             log_str("trusted-ca", tls->options.ca_file));
}

SSL *tls_session(struct tls *tls)
{
    pthread_mutex_lock(&tls->lock);
    renew(tls);
    SSL *ssl = SSL_new(tls->context);
    pthread_mutex_unlock(&tls->lock);
    return ssl;
}

/* --- the whole ---------------------------------------------------------------------------------------------------- */

static const char *const *copy_texts(struct arena *arena, const char *const *texts, size_t count)
{
    const char **copy = arena_zalloc(arena, (count + 1) * sizeof *copy);
    for (size_t i = 0; i < count; i++) {
        copy[i] = arena_printf(arena, "%s", texts[i]);
    }
    return copy;
}

static void copy_options(struct tls *tls, const struct tls_options *from)
{
    struct tls_options *o = &tls->options;
    *o = *from;
    o->cert_file = arena_printf(&tls->arena, "%s", from->cert_file);
    o->key_file = arena_printf(&tls->arena, "%s", from->key_file);
    o->ca_file = arena_printf(&tls->arena, "%s", from->ca_file);
    o->crl_file = arena_printf(&tls->arena, "%s", from->crl_file);
    o->hosts = copy_texts(&tls->arena, from->hosts, from->host_count);
    o->names = copy_texts(&tls->arena, from->names, from->name_count);
    o->suites = copy_texts(&tls->arena, from->suites, from->suite_count);
}

int64_t tls_ends(struct tls *tls)
{
    struct tm tm = {0};
    pthread_mutex_lock(&tls->lock);
    renew(tls);
    const X509 *own = SSL_CTX_get0_certificate(tls->context);
    bool known = own != NULL && ASN1_TIME_to_tm(X509_get0_notAfter(own), &tm) == 1;
    pthread_mutex_unlock(&tls->lock);
    return known ? timegm(&tm) : 0;
}

struct tls *tls_new(const struct tls_options *options, char **reason)
{
    struct tls *tls = mem_zalloc(sizeof *tls);
    copy_options(tls, options);
    tls->users = 1;
    tls_steps_init(tls);
    pthread_mutex_init(&tls->lock, NULL);
    changed(tls, tls->stamps);
    tls->looked_ms = clock_monotonic_ns() / 1000000;
    tls->context = make_context(tls, reason);
    if (tls->context == NULL) {
        tls_free(tls);
        return NULL;
    }
    return tls;
}

void tls_release(struct tls *tls)
{
    if (--tls->users == 0) {
        SSL_CTX_free(tls->context);
        pthread_mutex_destroy(&tls->lock);
        arena_free(&tls->arena);
        free(tls);
    }
}

void tls_free(struct tls *tls)
{
    if (tls != NULL) {
        tls_release(tls);
    }
}
