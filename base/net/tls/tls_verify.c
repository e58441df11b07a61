/* Certificate verification. OpenSSL builds the chain, and this file corrects the cases where its result differs from
 * Go's. Each rejection gets etcd's alert and error text (tls.md "What is checked, in this order"). */
#include "base/net/tls/tls_impl.h"
#include "base/text/gotext.h"
#include <openssl/err.h>
#include <time.h>

static struct tls_verify_result *diagnose(X509_STORE_CTX *store)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    return SSL_get_app_data(ssl);
}

/* The error decides which alert the other side gets: 42, 45, 48. */
enum {
    BAD = X509_V_ERR_CERT_REJECTED,
    EXPIRED = X509_V_ERR_CERT_HAS_EXPIRED,
    UNKNOWN = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY
};

#define refuse(store, error, ...)                                                                                      \
    (tls_refuse(diagnose(store), (error) == UNKNOWN ? NET_FAILURE_UNKNOWN_CA : NET_FAILURE_CERTIFICATE, __VA_ARGS__),  \
     X509_STORE_CTX_set_error(store, error), 0)

/* --- dates -------------------------------------------------------------------------------------------------------- */

static void format_time(const ASN1_TIME *time, char out[32])
{
    struct tm tm = {0};
    ASN1_TIME_to_tm(time, &tm);
    strftime(out, 32, "%Y-%m-%dT%H:%M:%SZ", &tm);
}

static bool is_within_validity(const X509 *certificate)
{
    return X509_cmp_current_time(X509_get0_notBefore(certificate)) < 0 &&
           X509_cmp_current_time(X509_get0_notAfter(certificate)) > 0;
}

static int refuse_time(X509_STORE_CTX *store, const X509 *certificate)
{
    bool early = X509_cmp_current_time(X509_get0_notBefore(certificate)) >= 0;
    char limit[32], now[32];
    time_t seconds = time(NULL);
    struct tm tm;
    gmtime_r(&seconds, &tm);
    strftime(now, sizeof now, "%Y-%m-%dT%H:%M:%SZ", &tm);
    format_time(early ? X509_get0_notBefore(certificate) : X509_get0_notAfter(certificate), limit);
    return refuse(store, EXPIRED,
                  TLS_UNVERIFIED "certificate has expired or is not yet valid: current time %s is %s %s", now,
                  early ? "before" : "after", limit);
}

/* --- the chain ---------------------------------------------------------------------------------------------------- */

static bool same_name(const X509 *certificate, const X509 *issuer)
{
    const unsigned char *name = NULL, *subject = NULL;
    size_t name_len = 0, subject_len = 0;
    X509_NAME_get0_der(X509_get_issuer_name(certificate), &name, &name_len);
    X509_NAME_get0_der(X509_get_subject_name(issuer), &subject, &subject_len);
    return bytes_equal(bytes_of(name, name_len), bytes_of(subject, subject_len));
}

/* Go finds an issuer by its name, byte by byte, and by the signature; key ids only give an order. */
static int issued_by(X509_STORE_CTX *store, X509 *certificate, X509 *issuer)
{
    (void)store;
    if (!same_name(certificate, issuer)) {
        return 0;
    }
    bool signed_by = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
    ERR_clear_error();
    return signed_by;
}

/* Every certificate that says what it is for must say this. */
static bool good_use(X509 *certificate, uint32_t use)
{
    uint32_t uses = X509_get_extended_key_usage(certificate);
    return uses == UINT32_MAX || (uses & (use | XKU_ANYEKU)) != 0;
}

static const char *name_of_authority(struct arena *arena, const X509 *authority)
{
    const X509_NAME *subject = X509_get_subject_name(authority);
    static const int kinds[] = {NID_commonName, NID_organizationName};
    for (size_t i = 0; i < 2; i++) {
        int at = X509_NAME_get_index_by_NID(subject, kinds[i], -1);
        if (at >= 0) {
            const ASN1_STRING *text = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
            return arena_printf(arena, "%.*s", ASN1_STRING_length(text), (const char *)ASN1_STRING_get0_data(text));
        }
    }
    return "";
}

/* Why this authority, which has the issuer's name, did not sign the certificate; in Go's words. */
static const char *why_not(const X509 *certificate, X509 *authority)
{
    int type = EVP_PKEY_get_base_id(X509_get0_pubkey(authority)), hash = NID_undef;
    X509_get_signature_info((X509 *)(uintptr_t)certificate, &hash, NULL, NULL, NULL);
    if (X509_check_ca(authority) != 1) {
        return "x509: invalid signature: parent certificate cannot sign this kind of certificate";
    }
    if (hash == NID_sha1) {
        return type == EVP_PKEY_RSA ? "x509: cannot verify signature: insecure algorithm SHA1-RSA"
                                    : "x509: cannot verify signature: insecure algorithm ECDSA-SHA1";
    }
    return type == EVP_PKEY_RSA  ? "crypto/rsa: verification error"
           : type == EVP_PKEY_EC ? "x509: ECDSA verification failure"
                                 : "x509: Ed25519 verification failure";
}

/* Most often the authority was made anew, with its old name. */
static int refuse_stranger(X509_STORE_CTX *store)
{
    struct arena arena = {0};
    struct buffer hint = {0};
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    for (int i = 0; i < sk_X509_num(chain) && hint.len == 0; i++) {
        const X509 *certificate = sk_X509_value(chain, i);
        STACK_OF(X509) *namesakes = X509_STORE_CTX_get1_certs(store, X509_get_issuer_name(certificate));
        for (int j = 0; j < sk_X509_num(namesakes) && hint.len == 0; j++) {
            X509 *authority = sk_X509_value(namesakes, j);
            if (same_name(certificate, authority) && X509_cmp(certificate, authority) != 0) {
                buffer_printf(&hint,
                              " (possibly because of %s while trying to verify candidate authority certificate %s)",
                              gotext_quoted(&arena, why_not(certificate, authority)),
                              gotext_quoted(&arena, name_of_authority(&arena, authority)));
            }
        }
        sk_X509_pop_free(namesakes, X509_free);
    }
    int result = refuse(store, UNKNOWN, TLS_UNVERIFIED "certificate signed by unknown authority%.*s", (int)hint.len,
                        hint.len == 0 ? "" : (const char *)hint.data);
    buffer_free(&hint);
    arena_free(&arena);
    return result;
}

/* The names are an authority's business. Of several it isn't known which one it was. */
static int refuse_names(X509_STORE_CTX *store)
{
    struct arena arena = {0};
    const char *const *names = tls_names(&arena, X509_STORE_CTX_get0_cert(store), false);
    bool one = names[0] != NULL && names[1] == NULL;
    int result = refuse(store, BAD,
                        TLS_UNVERIFIED "a root or intermediate certificate is not authorized to sign for this name: "
                                       "%s %s is not permitted by any constraint",
                        one ? "DNS name" : "one of", gotext_quoted(&arena, tls_names_text(&arena, names)));
    arena_free(&arena);
    return result;
}

static int refuse_chain(X509_STORE_CTX *store)
{
    int error = X509_STORE_CTX_get_error(store);
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return refuse_time(store, X509_STORE_CTX_get_current_cert(store));
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_CERT_UNTRUSTED:
    case X509_V_ERR_CA_MD_TOO_WEAK:
    case X509_V_ERR_INVALID_CA:
        return refuse_stranger(store);
    case X509_V_ERR_PATH_LENGTH_EXCEEDED:
        return refuse(store, BAD, TLS_UNVERIFIED "too many intermediates for path length constraint");
    case X509_V_ERR_PERMITTED_VIOLATION:
    case X509_V_ERR_EXCLUDED_VIOLATION:
        return refuse_names(store);
    default:
        return refuse(store, BAD, TLS_UNVERIFIED "%s", X509_verify_cert_error_string(error));
    }
}

/* What Go cannot read, and OpenSSL can. NULL: nothing. */
static const char *unreadable(const X509 *certificate)
{
    struct arena arena = {0};
    const char *wrong = NULL;
    if (ASN1_STRING_type(X509_get0_serialNumber(certificate)) == V_ASN1_NEG_INTEGER) {
        return "negative serial number";
    }
    for (const char *const *name = tls_names(&arena, certificate, false); *name != NULL; name++) {
        for (const char *c = *name; *c != '\0'; c++) {
            wrong = (*c & 0x80) != 0 ? "SAN dNSName is malformed" : wrong;
        }
    }
    arena_free(&arena);
    return wrong;
}

/* Is there a chain to an authority, all of whose certificates may say what they say? */
static int find_chain(X509_STORE_CTX *store, bool server)
{
    X509 *leaf = X509_STORE_CTX_get0_cert(store);
    const char *wrong = unreadable(leaf);
    if (wrong != NULL) {
        return refuse(store, BAD, "tls: failed to parse %s: x509: %s",
                      server ? "client certificate" : "certificate from server", wrong);
    }
    if (!is_within_validity(leaf)) {
        return refuse_time(store, leaf);
    }
    if (X509_verify_cert(store) != 1) {
        return refuse_chain(store);
    }
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *certificate = sk_X509_value(chain, i);
        if (!good_use(certificate, server ? XKU_SSL_CLIENT : XKU_SSL_SERVER)) {
            return refuse(store, BAD, TLS_UNVERIFIED "certificate specifies an incompatible key usage");
        }
        if (i > 0 && X509_check_ca(certificate) != 1) {
            return refuse_stranger(store);
        }
    }
    return 1;
}

static int verify(X509_STORE_CTX *store, void *arg)
{
    const struct tls *tls = arg;
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_verify_result *diagnosis = SSL_get_app_data(ssl);
    if (find_chain(store, tls->options.server) != 1) {
        return 0;
    }
    X509 *leaf = X509_STORE_CTX_get0_cert(store);
    if (diagnosis->host != NULL && !tls_names_have(leaf, diagnosis->host)) {
        tls_names_refuse(diagnosis, leaf, diagnosis->host);
        X509_STORE_CTX_set_error(store, BAD);
        return 0;
    }
    X509_up_ref(leaf);
    diagnosis->shown = leaf;
    return tls_names_allowed(leaf, &tls->options) ? 1 : refuse(store, BAD, "client certificate authentication failed");
}

void tls_verify_init(struct tls *tls, SSL_CTX *context)
{
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_cert_verify_callback(context, verify, tls);
    SSL_CTX_set_purpose(context, X509_PURPOSE_ANY);
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    X509_VERIFY_PARAM_set_hostflags(SSL_CTX_get0_param(context), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
    X509_STORE_set_check_issued(SSL_CTX_get_cert_store(context), issued_by);
}
