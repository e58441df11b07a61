/* Follows a CA rotation: reports who still uses an old CA, and closes the connections of a CA that was removed from
 * the CA file. Another thread checks the files every few seconds, so that an idle member notices a change too.
 *
 * Thread: the event loop. */
#ifndef SERVER_SECURITY_TRUST_H
#define SERVER_SECURITY_TRUST_H

#include "server/security/certificates.h"

enum { TRUST_CLIENTS, TRUST_CLIENTS_OR_PLAIN, TRUST_METRICS, TRUST_FROM_PEERS, TRUST_TO_PEERS, TRUST_CONTEXTS };

struct trust {
    struct loop *loop;
    struct loop_timer timer;
    struct loop_work work;
    bool refreshing;
    struct tls *contexts[TRUST_CONTEXTS]; /* NULL = none */
};

/* trust must live as long as the loop. to_members is the context for connections to peers, or NULL. */
void trust_start(struct trust *trust, struct loop *loop, const struct certificates *certificates,
                 struct tls *to_members);
/* Lists the users of old CAs, and starts a check of the files for the next caller. */
void trust_report(struct trust *trust, Kedgepb__Vitals *vitals, struct arena *arena);

#endif
