/* Validates a context's own certificate as the other side of a handshake would, without a connection. Each function
 * returns NULL or the reason for a rejection, in the arena. The context must have a certificate and be unused. */
#ifndef BASE_NET_TLS_TLS_OWN_H
#define BASE_NET_TLS_TLS_OWN_H

#include "base/arena.h"
#include "base/net/tls/tls.h"

/* Checks what does not depend on the peer's CAs: the syntax, the validity dates and the key usage. */
const char *tls_own_error(struct arena *arena, const struct tls *tls);
bool tls_own_has_usage(const struct tls *tls); /* the extended key usage that its side needs */
/* Checks that the chain leads to a CA that `verifier`, the peer's context, trusts. */
const char *tls_own_chain_error(struct arena *arena, const struct tls *tls, const struct tls *verifier);
const char *tls_own_host_error(struct arena *arena, const struct tls *tls, const char *host);
/* Checks that the CRL of `verifier` is usable and does not list the certificate. */
const char *tls_own_crl_error(struct arena *arena, const struct tls *tls, const struct tls *verifier, bool *revoked);
/* Returns true if the certificate matches the common names or host names that `verifier` allows. */
bool tls_own_is_allowed(const struct tls *tls, const struct tls *verifier);
/* Days until the first expiry among the certificate and its issuers, from its own file and the CA file of
 * `verifier`. */
int tls_own_days_left(const struct tls *tls, const struct tls *verifier);

#endif
