/* Applies the checks of a handshake to a context's own certificate. */
#include "base/net/tls/tls_own.h"

#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include "base/net/tls/tls_x509.h"
#include <limits.h>

static X509 *leaf_of(const struct tls *tls)
{
    return SSL_CTX_get0_certificate(tls->context);
}

static X509_STORE_CTX *begin_search(const struct tls *tls, X509_STORE *trusted)
{
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(tls->context, &chain);
    X509_STORE_CTX *search = X509_STORE_CTX_new_ex(tls_library(), NULL);
    CHECK(search != NULL && X509_STORE_CTX_init(search, trusted, leaf_of(tls), chain) == 1);
    return search;
}

static const char *verify(struct arena *arena, const struct tls *tls, X509_STORE *trusted)
{
    X509_STORE_CTX *search = begin_search(tls, trusted);
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_untrusted(search);
    const char *error = tls_syntax_error(leaf_of(tls));
    for (int i = 0; error == NULL && i < sk_X509_num(chain); i++) {
        error = tls_syntax_error(sk_X509_value(chain, i));
    }
    if (error == NULL) {
        error = tls_chain_verify(arena, search, tls->options.server ? NID_server_auth : NID_client_auth).text;
    }
    X509_STORE_CTX_free(search);
    return error;
}

const char *tls_own_error(struct arena *arena, const struct tls *tls)
{
    X509_STORE *itself = X509_STORE_new();
    CHECK(itself != NULL && X509_STORE_add_cert(itself, leaf_of(tls)) == 1);
    const char *error = verify(arena, tls, itself);
    X509_STORE_free(itself);
    return error != NULL ? error : tls_rsa_key_error(X509_get0_pubkey(leaf_of(tls)));
}

bool tls_own_has_usage(const struct tls *tls)
{
    return X509_get_extended_key_usage(leaf_of(tls)) &
           (XKU_ANYEKU | (tls->options.server ? XKU_SSL_SERVER : XKU_SSL_CLIENT));
}

const char *tls_own_chain_error(struct arena *arena, const struct tls *tls, const struct tls *verifier)
{
    return verify(arena, tls, SSL_CTX_get_cert_store(verifier->context));
}

const char *tls_own_host_error(struct arena *arena, const struct tls *tls, const char *host)
{
    if (tls_names_have(leaf_of(tls), host)) {
        return NULL;
    }
    struct tls_verify_result result = {.tls = tls};
    tls_names_refuse(&result, leaf_of(tls), host);
    const char *text = arena_printf(arena, "%s", result.failure);
    free(result.failure);
    return text;
}

const char *tls_own_crl_error(struct arena *arena, const struct tls *tls, const struct tls *verifier, bool *revoked)
{
    struct tls_verify_result result = {.tls = verifier, .shown = leaf_of(tls)};
    SSL *session = SSL_new(verifier->context);
    CHECK(session != NULL);
    const char *text = tls_not_revoked(session, &result) ? NULL : arena_printf(arena, "%s", result.failure);
    *revoked = result.kind == NET_FAILURE_CERTIFICATE;
    free(result.failure);
    SSL_free(session);
    return text;
}

bool tls_own_is_allowed(const struct tls *tls, const struct tls *verifier)
{
    return tls_names_allowed(leaf_of(tls), &verifier->options);
}

static int fewer_days(int days, const X509 *certificate)
{
    int left, seconds;
    return ASN1_TIME_diff(&left, &seconds, NULL, X509_get0_notAfter(certificate)) == 1 && left < days ? left : days;
}

int tls_own_days_left(const struct tls *tls, const struct tls *verifier)
{
    X509_STORE_CTX *search = begin_search(tls, SSL_CTX_get_cert_store(verifier->context));
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_untrusted(search);
    X509 *last = leaf_of(tls), *root = NULL;
    int days = fewer_days(INT_MAX, last);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        last = sk_X509_value(chain, i);
        days = fewer_days(days, last);
    }
    if (X509_STORE_CTX_get1_issuer(&root, search, last) == 1) {
        days = fewer_days(days, root);
        X509_free(root);
    }
    X509_STORE_CTX_free(search);
    return days;
}
