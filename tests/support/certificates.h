/* Certificates for tests of TLS, made as they are needed: of P-256 keys a millisecond each. */
#ifndef TESTS_SUPPORT_CERTIFICATES_H
#define TESTS_SUPPORT_CERTIFICATES_H

#include <openssl/x509.h>
#include <stdbool.h>

struct certificate {
    X509 *x509;
    EVP_PKEY *key;
};

struct certificate_wish {
    const char *name;                 /* the common name */
    int name_bytes;                   /* 0 = the name ends at its NUL */
    const struct certificate *issuer; /* NULL = signed by itself */
    const char *names;                /* "DNS:localhost,IP:127.0.0.1"; NULL = none */
    const char *use;                  /* "serverAuth,clientAuth"; NULL = not said */
    const char *key;                  /* "RSA", "P-384", "ED25519"; NULL = P-256 */
    long serial;
    long from_s, to_s; /* from now; both 0 = an hour around now */
    bool authority;
};

struct certificate certificate_make(const struct certificate_wish *wish);
void certificate_free(struct certificate *certificate);
/* PEM: the certificate to DIRECTORY/NAME.crt, its key to DIRECTORY/NAME.key. */
void certificate_save(const struct certificate *certificate, const char *directory, const char *name);
/* DER: a list with this one's serial, signed by its issuer, to DIRECTORY/NAME. */
void certificate_revoke(const struct certificate *certificate, const struct certificate *issuer, const char *directory,
                        const char *name);

#endif
