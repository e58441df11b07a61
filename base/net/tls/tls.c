/* Builds TLS contexts from certificate files, versions and cipher suites, and reloads them when the files change. */
#include "base/check.h"
#include "base/log.h"
#include "base/net/tls/tls_impl.h"
#include "base/os/clock.h"
#include <openssl/err.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LOOK_MS 1000 /* minimum interval between checks for changed files */

/* Go's defaults, in Go's order (tls.md "Protocol"). */
#define SUITES_13 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define NIST_GROUPS "P-256:P-384:P-521"
#define GROUPS "X25519:" NIST_GROUPS
/* "?" skips a group that the provider lacks, "*" makes a client send a key share, and a server prefers the groups before
 * "/" even at the cost of a round trip. The second share saves that round trip with older servers. */
#define HYBRID_GROUPS "?*X25519MLKEM768:?SecP256r1MLKEM768:?SecP384r1MLKEM1024/*"
#define POST_QUANTUM_VERSION 0x30500000UL /* of the loaded library, which may be newer than the headers */
#define SIGNATURES                                                                                                     \
    "RSA-PSS+SHA256:ECDSA+SHA256:ed25519:RSA-PSS+SHA384:RSA-PSS+SHA512:RSA+SHA256:RSA+SHA384:RSA+SHA512:"              \
    "ECDSA+SHA384:ECDSA+SHA512"

/* --- protocol settings -------------------------------------------------------------------------------------------- */

static int version_of(int version, int preset)
{
    return version == 0 ? preset : version == 12 ? TLS1_2_VERSION : TLS1_3_VERSION;
}

static int (*_Atomic default_is_secure)(const SSL *, const SSL_CTX *, int, int, int, void *, void *);

/* OpenSSL's security level 1, without its refusal to send a chain that has a weak certificate in it. The other side may
 * not need that certificate, and decides for itself. */
static int is_secure(const SSL *ssl, const SSL_CTX *context, int operation, int bits, int nid, void *other, void *arg)
{
    if (operation == SSL_SECOP_CA_MD || operation == SSL_SECOP_CA_KEY) {
        return 1;
    }
    /* gcc reads an atomic pointer with a plain load if it is called directly. */
    return atomic_load(&default_is_secure)(ssl, context, operation, bits, nid, other, arg);
}

/* The FIPS provider has no X25519 for a key exchange of its own. */
static void set_groups(SSL_CTX *context)
{
    bool hybrid = OpenSSL_version_num() >= POST_QUANTUM_VERSION;
    if (SSL_CTX_set1_groups_list(context, hybrid ? HYBRID_GROUPS GROUPS : GROUPS) != 1) {
        ERR_clear_error();
        CHECK(SSL_CTX_set1_groups_list(context, hybrid ? HYBRID_GROUPS NIST_GROUPS : NIST_GROUPS) == 1);
    }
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
    default_is_secure = SSL_CTX_get_security_callback(context);
    SSL_CTX_set_security_callback(context, is_secure);
    CHECK(SSL_CTX_set_min_proto_version(context, version_of(o->min_version, TLS1_2_VERSION)) == 1);
    CHECK(SSL_CTX_set_max_proto_version(context, version_of(o->max_version, TLS1_3_VERSION)) == 1);
    CHECK(SSL_CTX_set_ciphersuites(context, SUITES_13) == 1);
    tls_suites(o, &suites);
    buffer_append(&suites, "", 1);
    SSL_CTX_set_cipher_list(context, (const char *)suites.data); /* if no suite is left, only TLS 1.3 works */
    buffer_free(&suites);
    set_groups(context);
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
    bool ca_damaged = false;
    if (!tls_files_load(context, o, &ca_damaged, reason)) {
        SSL_CTX_free(context);
        return NULL;
    }
    tls_inventory_update(tls, context, ca_damaged);
    return context;
}

/* --- reloading ---------------------------------------------------------------------------------------------------- */

/* Returns true if any file has changed or disappeared. */
static bool changed(struct tls *tls, struct tls_stamp *fresh)
{
    const struct tls_options *o = &tls->options;
    const char *const paths[TLS_FILES] = {o->cert_file, o->key_file, o->ca_file, o->crl_file};
    bool any = false;
    for (size_t i = 0; i < TLS_FILES; i++) {
        struct stat st;
        fresh[i] = (struct tls_stamp){0};
        if (*paths[i] != '\0' && stat(paths[i], &st) == 0) {
            fresh[i] = (struct tls_stamp){st.st_ino, st.st_size, st.st_ctim};
        }
        any = any || memcmp(&fresh[i], &tls->stamps[i], sizeof fresh[i]) != 0;
    }
    return any;
}

/* Returns true if the error differs from the last one. */
static bool set_reload_error(struct tls *tls, const char *error)
{
    pthread_mutex_lock(&tls->inventory_lock);
    const bool differs = strncmp(tls->reload_error, error, sizeof tls->reload_error - 1) != 0;
    snprintf(tls->reload_error, sizeof tls->reload_error, "%s", error);
    pthread_mutex_unlock(&tls->inventory_lock);
    return differs;
}

const char *tls_reload_error(struct tls *tls, struct arena *arena)
{
    pthread_mutex_lock(&tls->inventory_lock);
    const char *error = arena_printf(arena, "%s", tls->reload_error);
    pthread_mutex_unlock(&tls->inventory_lock);
    return error;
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
        set_reload_error(tls, "");
        return;
    }
    SSL_CTX *context = make_context(tls, &reason);
    if (context == NULL) {
        /* The first failure with these files is not reported, because an update may be in progress. */
        if (memcmp(tls->unfit, fresh, sizeof fresh) == 0 && set_reload_error(tls, reason)) {
            log_error("failed to reload certificates; keeping the previous ones", log_str("error", reason));
        }
        memcpy(tls->unfit, fresh, sizeof fresh);
        free(reason);
        return;
    }
    memcpy(tls->stamps, fresh, sizeof fresh);
    set_reload_error(tls, "");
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

/* --- creation and release ----------------------------------------------------------------------------------------- */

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

void tls_refresh(struct tls *tls)
{
    pthread_mutex_lock(&tls->lock);
    renew(tls);
    pthread_mutex_unlock(&tls->lock);
}

struct tls *tls_new(const struct tls_options *options, char **reason)
{
    struct tls *tls = mem_zalloc(sizeof *tls);
    copy_options(tls, options);
    tls->users = 1;
    tls_steps_init(tls);
    list_init(&tls->trusted);
    pthread_mutex_init(&tls->lock, NULL);
    pthread_mutex_init(&tls->inventory_lock, NULL);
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
        pthread_mutex_destroy(&tls->inventory_lock);
        arena_free(&tls->inventory.arena);
        arena_free(&tls->arena);
        free(tls->callers);
        free(tls);
    }
}

void tls_free(struct tls *tls)
{
    if (tls != NULL) {
        tls_release(tls);
    }
}
