/* Self-signed certificates for --auto-tls and --peer-auto-tls (tls.md "Auto TLS"). They protect against
 * eavesdropping but not against impersonation, because no CA has signed them. */
#ifndef SERVER_SECURITY_AUTO_TLS_H
#define SERVER_SECURITY_AUTO_TLS_H

#include "server/config/config.h"

/* Is so long a time possible? NULL, or what is wrong. */
const char *auto_tls_check_years(uint64_t years);

/* FOLDER/cert.pem and key.pem for who listens at these URLs, made if they are not there. Ends the process if that can't be done. */
struct auto_tls_pair {
    const char *cert_file, *key_file;
};
struct auto_tls_pair auto_tls_pair(struct arena *arena, const char *folder, const struct url_list *urls,
                                   const struct url_list *more, uint64_t years);

/* Makes the pairs that are asked for and not there yet in <data_dir>/fixtures/, and settings of such a side that consist
 * of nothing but its pair. Ends the process if that can't be done. */
void auto_tls_prepare(struct config *config);

#endif
