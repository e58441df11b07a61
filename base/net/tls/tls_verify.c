/* Verifies the other side's certificate during a handshake. Each rejection gets etcd's alert and error text (tls.md
 * "What is checked, in this order"). */
#include "base/net/tls/tls_impl.h"
#include "base/net/tls/tls_x509.h"
#include <openssl/err.h>

#define MAX_RSA_BITS 8192

/* The error decides which alert the other side gets: 42, 45, 48. */
enum {
    BAD = X509_V_ERR_CERT_REJECTED,
    EXPIRED = X509_V_ERR_CERT_HAS_EXPIRED,
    UNKNOWN = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY
};

/* Go parses every certificate that was sent, even one that no chain needs. */
static bool all_parse(const STACK_OF(X509) * sent, bool server, struct tls_verify_result *diagnosis)
{
    for (int i = 0; i < sk_X509_num(sent); i++) {
        const char *error = tls_syntax_error(sk_X509_value(sent, i));
        if (error != NULL) {
            tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE, "tls: failed to parse %s: x509: %s",
                       server ? "client certificate" : "certificate from server", error);
            return false;
        }
        const EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(sent, i));
        if (key != NULL && EVP_PKEY_get_base_id(key) == EVP_PKEY_RSA && EVP_PKEY_get_bits(key) > MAX_RSA_BITS) {
            tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE,
                       "tls: %s sent certificate containing RSA key larger than %d bits", server ? "client" : "server",
                       MAX_RSA_BITS);
            return false;
        }
    }
    return true;
}

static int check_chain(X509_STORE_CTX *store, bool server, struct tls_verify_result *diagnosis)
{
    struct arena arena = {0};
    struct tls_chain_error error = tls_chain_verify(&arena, store, server ? NID_client_auth : NID_server_auth);
    int result = X509_V_OK;
    if (error.text != NULL) {
        result = error.kind == TLS_CHAIN_UNKNOWN_CA ? UNKNOWN : error.kind == TLS_CHAIN_EXPIRED ? EXPIRED : BAD;
        tls_refuse(diagnosis,
                   result == UNKNOWN   ? NET_FAILURE_UNKNOWN_CA
                   : result == EXPIRED ? NET_FAILURE_EXPIRED
                                       : NET_FAILURE_CERTIFICATE,
                   TLS_UNVERIFIED "%s", error.text);
    } else {
        tls_key_id_of(error.anchor, &diagnosis->ca);
        diagnosis->validity = error.validity;
    }
    arena_free(&arena);
    return result;
}

static int check(X509_STORE_CTX *store, const struct tls_options *options, struct tls_verify_result *diagnosis)
{
    if (!all_parse(X509_STORE_CTX_get0_untrusted(store), options->server, diagnosis)) {
        return BAD;
    }
    int result = check_chain(store, options->server, diagnosis);
    if (result != X509_V_OK) {
        return result;
    }
    X509 *leaf = X509_STORE_CTX_get0_cert(store);
    /* Go rejects such a key when the handshake uses it. OpenSSL does so only in its own verifier. */
    const char *weak = tls_rsa_key_error(X509_get0_pubkey(leaf));
    if (weak != NULL) {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE, "tls: invalid signature by the %s certificate: %s",
                   options->server ? "client" : "server", weak);
        return BAD;
    }
    if (diagnosis->host != NULL && !tls_names_have(leaf, diagnosis->host)) {
        tls_names_refuse(diagnosis, leaf, diagnosis->host);
        return BAD;
    }
    X509_up_ref(leaf);
    diagnosis->shown = leaf;
    if (!tls_names_allowed(leaf, options)) {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE, "client certificate authentication failed");
        return BAD;
    }
    return X509_V_OK;
}

static int verify(X509_STORE_CTX *store, void *arg)
{
    const struct tls *tls = arg;
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    int result = check(store, &tls->options, SSL_get_app_data(ssl));
    ERR_clear_error(); /* errors of rejected candidates would fail the handshake */
    X509_STORE_CTX_set_error(store, result);
    return result == X509_V_OK;
}

void tls_verify_init(struct tls *tls, SSL_CTX *context)
{
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_cert_verify_callback(context, verify, tls);
}
