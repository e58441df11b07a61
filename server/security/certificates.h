/* The TLS contexts for this member's listeners and for its connections to peers. */
#ifndef SERVER_SECURITY_CERTIFICATES_H
#define SERVER_SECURITY_CERTIFICATES_H

#include "base/net/tls/tls.h"
#include "server/config/config.h"

struct certificates {
    struct tls *clients, *metrics, *members; /* at its ports; NULL = none of them is https */
    struct tls *clients_or_plain;            /* at addresses of clients that have an http URL too */
};

/* Makes those that the member is to make itself. Ends the process if a file can't be used. */
void certificates_open(struct certificates *certificates, struct config *config);
/* What is spoken at a URL of clients'; *tls NULL = plain text. False: an https URL of the same address serves this http
 * one too. */
bool certificates_for_clients(const struct certificates *certificates, const struct url_list *urls,
                              const struct url *url, struct tls **tls);
/* For calls to other members' https URLs. Ends the process if a file can't be used. NULL: nothing of the settings says
 * that members speak TLS. */
struct tls *certificates_to_members(const struct config *config);

#endif
