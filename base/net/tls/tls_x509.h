/* Certificate verification by the rules of Go's crypto/x509. OpenSSL parses certificates and checks signatures. Its own
 * verifier is not used: it tries only one path to a root, and many of its rules differ from Go's.
 *
 * A chain runs from the leaf to a trusted certificate. Error texts are Go's, without the prefix "x509: ". */
#ifndef BASE_NET_TLS_TLS_X509_H
#define BASE_NET_TLS_TLS_X509_H

#include "base/arena.h"
#include "base/net/tls/tls_callers.h"
#include <openssl/x509v3.h>

/* --- tls_x509.c: the fields of one certificate -------------------------------------------------------------------- */

struct bytes tls_bytes(const ASN1_STRING *string);
bool tls_equal_ignoring_case(struct bytes a, struct bytes b);
struct bytes tls_parent_domain(struct bytes name); /* ".b.c" of "a.b.c"; empty if there is no dot */
struct bytes tls_unmapped(struct bytes address);   /* the IPv4 address in ::ffff:a.b.c.d; any other unchanged */
bool tls_same_name(const X509_NAME *a, const X509_NAME *b); /* byte for byte */
/* The decoded extension, which the caller frees, or NULL. Only version 3 certificates have extensions. */
void *tls_extension(const X509 *certificate, int nid);
int64_t tls_integer(const ASN1_INTEGER *integer); /* -1 if it is absent, negative or too large */

/* Printable ASCII in labels that are not empty. The empty name is valid. */
bool tls_domain_valid(struct bytes name);
bool tls_is_address(struct bytes host);             /* IPv4 or IPv6, as text */
bool tls_is_handled_name(const GENERAL_NAME *name); /* a DNS name, IP address, URI or email address */
/* Splits an email address. The local part is unquoted into `local`. Returns false if the address is malformed. */
bool tls_mailbox(struct bytes address, struct buffer *local, struct bytes *domain);
/* The host of a URI with its port; empty if it has none. */
struct bytes tls_uri_host(struct bytes uri);

/* --- tls_syntax.c ------------------------------------------------------------------------------------------------- */

/* Why Go cannot parse this certificate although OpenSSL can, or NULL. */
const char *tls_syntax_error(const X509 *certificate);
bool tls_has_unhandled_extension(const X509 *certificate); /* a critical one */

/* --- tls_signature.c ---------------------------------------------------------------------------------------------- */

/* NULL if the issuer may sign certificates and has signed this one. This error text includes its prefix. */
const char *tls_signature_error(X509 *certificate, const X509 *issuer);
/* Why Go does not use this RSA key, or NULL. Also NULL for no key or another type of key. */
const char *tls_rsa_key_error(const EVP_PKEY *key);

/* --- tls_constraints.c, tls_policies.c ---------------------------------------------------------------------------- */

/* Both subtract their comparisons from *budget, and reject the chain if it becomes negative. */
const char *tls_constraints_error(struct arena *arena, X509 *const *chain, size_t count, int64_t *budget);
bool tls_policies_valid(X509 *const *chain, size_t count, int64_t *budget);

/* --- tls_chain.c -------------------------------------------------------------------------------------------------- */

struct tls_chain_error {
    const char *text; /* NULL: no error */
    enum { TLS_CHAIN_INVALID, TLS_CHAIN_EXPIRED, TLS_CHAIN_UNKNOWN_CA } kind;
    const X509 *anchor;           /* without an error: the trusted certificate that ends the chain; the store owns it */
    struct tls_validity validity; /* without an error: of the leaf and the intermediates */
};

/* Searches for a valid chain from the store's leaf to one of its trusted certificates. usage is NID_client_auth or
 * NID_server_auth. The certificates that the other side sent must have passed tls_syntax_error. */
struct tls_chain_error tls_chain_verify(struct arena *arena, X509_STORE_CTX *store, int usage);

#endif
