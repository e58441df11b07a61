/* Judges a context's own certificate as the other side of a handshake would, without a connection. Each function
 * returns NULL or the reason for a rejection, in the arena. The context must have a certificate and be unused. */
#ifndef BASE_NET_TLS_TLS_OWN_H
#define BASE_NET_TLS_TLS_OWN_H

#include "base/arena.h"
#include "base/net/tls/tls.h"

/* What is wrong whichever CA the other side trusts: the syntax, the validity dates or the key usage. */
const char *tls_own_error(struct arena *arena, const struct tls *tls);
/* Why the chain does not lead to a CA that the judge trusts. */
const char *tls_own_chain_error(struct arena *arena, const struct tls *tls, const struct tls *judge);
const char *tls_own_host_error(struct arena *arena, const struct tls *tls, const char *host);
/* Why the judge's CRL is unusable, or rejects the certificate. */
const char *tls_own_crl_error(struct arena *arena, const struct tls *tls, const struct tls *judge);
/* Whether the judge's allowed common names and host names admit the certificate. */
bool tls_own_is_allowed(const struct tls *tls, const struct tls *judge);
/* Days until the certificate, or the first of its issuers in its file or the judge's CA file, expires. */
int tls_own_days_left(const struct tls *tls, const struct tls *judge);

#endif
