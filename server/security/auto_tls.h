/* Self-signed certificates for --auto-tls and --peer-auto-tls (tls.md "Auto TLS"). They protect against
 * eavesdropping but not against impersonation, because no CA has signed them. */
#ifndef SERVER_SECURITY_AUTO_TLS_H
#define SERVER_SECURITY_AUTO_TLS_H

#include "server/config/config.h"

/* DIR/cert.pem and key.pem for a listener on these URLs. They are generated if missing. Exits on failure. */
struct auto_tls_pair {
    const char *cert_file, *key_file;
};
struct auto_tls_pair auto_tls_pair(struct arena *arena, const char *directory, const struct url_list *urls,
                                   const struct url_list *more, uint64_t years);

/* Generates the requested key pairs in <data_dir>/fixtures/ if they are missing, and replaces the TLS settings of
 * each such side with just that pair. Exits on failure. */
void auto_tls_prepare(struct config *config);

#endif
