/* The identity that a TLS client presents. A member treats the certificate's common name as the user of a call without
 * a token, so a proxy must present none. */
#ifndef BASE_NET_TLS_TLS_IDENTITY_H
#define BASE_NET_TLS_TLS_IDENTITY_H

struct tls;

/* NULL if the certificate that was last loaded has no common name. Otherwise an error that starts with etcd's text,
 * which the caller frees. Reads no files. */
char *tls_identity_check_anonymous(struct tls *tls);

#endif
