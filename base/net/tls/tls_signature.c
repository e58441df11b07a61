/* Checks that an issuer has signed a certificate, with an algorithm and a key that Go accepts. */
#include "base/net/tls/tls_x509.h"
#include <openssl/core_names.h>

#define MIN_RSA_BITS 1024
#define MAX_RSA_EXPONENT_BITS 31
#define KEY_USAGE_BITS 9
#define KEY_USAGE_CERT_SIGN 5

#define INSECURE "x509: cannot verify signature: insecure algorithm "
#define UNIMPLEMENTED "x509: cannot verify signature: algorithm unimplemented"

static bool may_sign(const X509 *issuer)
{
    BASIC_CONSTRAINTS *constraints = tls_extension(issuer, NID_basic_constraints);
    ASN1_BIT_STRING *usage = tls_extension(issuer, NID_key_usage);
    bool is_ca = constraints != NULL ? constraints->ca != 0 : X509_get_version(issuer) != X509_VERSION_3;
    bool restricted = false;
    for (int bit = 0; usage != NULL && bit < KEY_USAGE_BITS; bit++) {
        restricted = restricted || ASN1_BIT_STRING_get_bit(usage, bit);
    }
    bool allowed = is_ca && (!restricted || ASN1_BIT_STRING_get_bit(usage, KEY_USAGE_CERT_SIGN));
    BASIC_CONSTRAINTS_free(constraints);
    ASN1_BIT_STRING_free(usage);
    return allowed;
}

static const char *algorithm_error(X509 *certificate)
{
    uint32_t flags = 0;
    switch (X509_get_signature_nid(certificate)) {
    case NID_sha256WithRSAEncryption:
    case NID_sha384WithRSAEncryption:
    case NID_sha512WithRSAEncryption:
    case NID_ecdsa_with_SHA256:
    case NID_ecdsa_with_SHA384:
    case NID_ecdsa_with_SHA512:
    case NID_ED25519:
        return NULL;
    case NID_rsassaPss:
        /* Go accepts the parameters that TLS does: one SHA-2 hash throughout, and a salt of its length. */
        X509_get_signature_info(certificate, NULL, NULL, NULL, &flags);
        return (flags & X509_SIG_INFO_TLS) != 0 ? NULL : UNIMPLEMENTED;
    case NID_md5WithRSAEncryption:
        return INSECURE "MD5-RSA";
    case NID_sha1WithRSAEncryption:
    case NID_sha1WithRSA:
        return INSECURE "SHA1-RSA";
    case NID_ecdsa_with_SHA1:
        return INSECURE "ECDSA-SHA1";
    default:
        return UNIMPLEMENTED;
    }
}

/* The limit on the exponent also limits the time that a check with a client's own key can take. */
const char *tls_rsa_key_error(const EVP_PKEY *key)
{
    BIGNUM *exponent = NULL;
    if (key == NULL || EVP_PKEY_get_base_id(key) != EVP_PKEY_RSA) {
        return NULL;
    }
    if (EVP_PKEY_get_bits(key) < MIN_RSA_BITS) {
        return "crypto/rsa: keys of fewer than 1024 bits are insecure";
    }
    bool valid = EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) == 1 && BN_is_odd(exponent) &&
                 !BN_is_one(exponent) && BN_num_bits(exponent) <= MAX_RSA_EXPONENT_BITS;
    BN_free(exponent);
    return valid ? NULL : "crypto/rsa: invalid public exponent";
}

const char *tls_signature_error(X509 *certificate, const X509 *issuer)
{
    if (!may_sign(issuer)) {
        return "x509: invalid signature: parent certificate cannot sign this kind of certificate";
    }
    EVP_PKEY *key = X509_get0_pubkey(issuer);
    int type = key == NULL ? EVP_PKEY_NONE : EVP_PKEY_get_base_id(key);
    if (type != EVP_PKEY_RSA && type != EVP_PKEY_EC && type != EVP_PKEY_ED25519) {
        return UNIMPLEMENTED;
    }
    const char *error = algorithm_error(certificate);
    error = error != NULL ? error : tls_rsa_key_error(key);
    if (error != NULL || X509_verify(certificate, key) == 1) {
        return error;
    }
    return type == EVP_PKEY_RSA  ? "crypto/rsa: verification error"
           : type == EVP_PKEY_EC ? "x509: ECDSA verification failure"
                                 : "x509: Ed25519 verification failure";
}
