/* Which calls a member forwards, and how a forwarded call describes its client. */
#ifndef SERVER_FORWARD_RULES_H
#define SERVER_FORWARD_RULES_H

#include "server/proxy/metadata.h"

enum forward_rule {
    FORWARD_ON_ARRIVAL = 1, /* before this member's service sees the call */
    FORWARD_ON_REFUSAL = 2, /* after that service has refused it */
    FORWARD_WAITS = 4,      /* the call can wait indefinitely for other calls */
    FORWARD_OWN_ID = 8,     /* the response's header names this member */
    FORWARD_ALWAYS = FORWARD_ON_ARRIVAL | FORWARD_ON_REFUSAL,
};
/* Bits of enum forward_rule. 0 for a call that is about this member, such as Status or a health check. */
unsigned forward_rules(const struct call *call);
bool forward_has_credentials(const struct call *call); /* a token or a password */

#define FORWARD_SECRET_METADATA "kedge-forward"
#define FORWARD_METADATA_MAX (METADATA_MAX + 4)
/* The metadata to send with the call. The values are in its arena. Returns their count. */
size_t forward_describe_client(struct call *call, const char *secret, bool certificate_names_user,
                               struct client_metadata out[FORWARD_METADATA_MAX]);
/* The reverse: gives a received call its client's address, certificate name and user agent. */
void forward_restore_client(struct call *call);

#endif
