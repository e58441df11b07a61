/* Issues X.509 certificates, for auto TLS and for `kedgeutl init`. */
#ifndef SERVER_SECURITY_X509_ISSUE_H
#define SERVER_SECURITY_X509_ISSUE_H

#include <openssl/x509.h>

/* The extensions are in OpenSSL's configuration syntax (x509v3_config(5)). They must be valid. NULL leaves one out. */
struct x509_profile {
    const char *key_usage, *extended_key_usage, *basic_constraints, *alt_names;
    int days;        /* from now until it expires */
    int backdated_s; /* validity starts this long before now */
    const EVP_MD *digest;
};

/* Either part may be NULL. Each has at most 64 characters. The caller frees the result. */
X509_NAME *x509_subject(const char *organization, const char *common_name);

/* A certificate for `key` with a random serial number. It is self-signed if `issuer` and `issuer_key` are NULL. The
 * caller frees it. */
X509 *x509_issue(const X509_NAME *subject, EVP_PKEY *key, const struct x509_profile *profile, X509 *issuer,
                 EVP_PKEY *issuer_key);

#endif
