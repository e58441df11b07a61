/* The TLS contexts for this member's listeners and for its connections to peers. */
#ifndef SERVER_SECURITY_CERTIFICATES_H
#define SERVER_SECURITY_CERTIFICATES_H

#include "base/net/tls/tls.h"
#include "server/config/config.h"
#include "server/security/refusals.h"

struct certificates {
    struct tls *clients, *metrics, *members; /* for the listeners; NULL = none uses https */
    struct tls *clients_or_plain;            /* for client addresses that also have an http URL */
    struct refusals refusals;                /* of those listeners */
};

/* Generates the auto TLS certificates, if any, and loads all certificates. Exits if a file cannot be used. The struct
 * must not move afterwards. */
void certificates_open(struct certificates *certificates, struct config *config);
/* The TLS context for a client URL; *tls is NULL for plain text. Returns false if an https URL with the same address
 * also serves this http URL. */
bool certificates_for_clients(const struct certificates *certificates, const struct url_list *urls,
                              const struct url *url, struct tls **tls);
/* The TLS context for connections to peers' https URLs, or NULL if no setting enables peer TLS. Exits if a file
 * cannot be used. */
struct tls *certificates_to_members(const struct config *config);

#endif
