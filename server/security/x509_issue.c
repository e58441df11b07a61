/* Builds and signs X.509 certificates. */
#include "server/security/x509_issue.h"

#include "base/check.h"
#include <openssl/x509v3.h>

#define SERIAL_BITS 128

static void add_to_name(X509_NAME *name, const char *field, const char *value)
{
    CHECK(value == NULL ||
          X509_NAME_add_entry_by_txt(name, field, MBSTRING_ASC, (const unsigned char *)value, -1, -1, 0) == 1);
}

X509_NAME *x509_subject(const char *organization, const char *common_name)
{
    X509_NAME *name = X509_NAME_new();
    CHECK(name != NULL);
    add_to_name(name, "O", organization);
    add_to_name(name, "CN", common_name);
    return name;
}

static void add_extension(X509 *certificate, X509 *issuer, int kind, const char *value)
{
    if (value == NULL) {
        return;
    }
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    CHECK(extension != NULL && X509_add_ext(certificate, extension, -1) == 1, "%s", value);
    X509_EXTENSION_free(extension);
}

static void set_random_serial(X509 *certificate)
{
    BIGNUM *serial = BN_new();
    CHECK(serial != NULL && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1);
    CHECK(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL);
    BN_free(serial);
}

X509 *x509_issue(const X509_NAME *subject, EVP_PKEY *key, const struct x509_profile *profile, X509 *issuer,
                 EVP_PKEY *issuer_key)
{
    X509 *certificate = X509_new();
    CHECK(certificate != NULL && X509_set_version(certificate, X509_VERSION_3) == 1);
    X509 *signer = issuer == NULL ? certificate : issuer;
    set_random_serial(certificate);
    CHECK(X509_gmtime_adj(X509_getm_notBefore(certificate), -profile->backdated_s) != NULL);
    CHECK(X509_time_adj_ex(X509_getm_notAfter(certificate), profile->days, 0, NULL) != NULL);
    CHECK(X509_set_subject_name(certificate, subject) == 1 && X509_set_pubkey(certificate, key) == 1);
    CHECK(X509_set_issuer_name(certificate, X509_get_subject_name(signer)) == 1);
    add_extension(certificate, signer, NID_key_usage, profile->key_usage);
    add_extension(certificate, signer, NID_ext_key_usage, profile->extended_key_usage);
    add_extension(certificate, signer, NID_basic_constraints, profile->basic_constraints);
    add_extension(certificate, signer, NID_subject_key_identifier, "hash");
    add_extension(certificate, signer, NID_authority_key_identifier, issuer == NULL ? NULL : "keyid");
    add_extension(certificate, signer, NID_subject_alt_name, profile->alt_names);
    CHECK(X509_sign(certificate, issuer == NULL ? key : issuer_key, profile->digest) > 0);
    return certificate;
}
