/* Remembers the certificates that a server's clients have presented, and decides which are overdue for renewal.
 * docs/reference/tls.md states the rules. It reads no clock and allocates nothing. Times are in seconds since 1970.
 *
 * Any thread. */
#ifndef BASE_NET_TLS_TLS_CALLERS_H
#define BASE_NET_TLS_TLS_CALLERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TLS_CALLERS = 256, TLS_CALLERS_LISTED = 32 };

/* Identifies a CA by its key, so that it stays the same CA when its certificate is extended. */
struct tls_key_id {
    uint8_t digest[32];
};

/* The dates of the certificate that expires first in a chain. */
struct tls_validity {
    int64_t not_before, not_after;
    bool of_issuer; /* that certificate is a CA's */
};

/* The clients on one host that have the same certificate. */
struct tls_caller {
    char host[64], name[65]; /* the common name is the client's own text */
    struct tls_key_id ca;
    struct tls_validity validity;
    int64_t seen_s; /* the latest handshake */
    bool old_ca;    /* its CA was not the newest then, and the client has not used a newer one since */
    /* What the handshakes since seen_s suggest. */
    enum { TLS_NOT_RENEWED, TLS_MAYBE_RENEWED, TLS_RENEWED } renewal;
};

bool tls_callers_same_client(const struct tls_caller *a, const struct tls_caller *b); /* by name and host */

/* Start with all zeros. */
struct tls_callers {
    struct tls_caller items[TLS_CALLERS];
    size_t count;
};

/* Records a handshake at caller->seen_s. A full table keeps the latest TLS_CALLERS_LISTED users of old CAs, then the
 * overdue certificates that expire first, then the latest others. */
void tls_callers_remember(struct tls_callers *callers, const struct tls_caller *caller);

/* Clients whose certificates expire within 30 days: the overdue ones first, then by expiry. Each name and host appears
 * once. Start with all zeros but now_s. */
struct tls_expiring {
    int64_t now_s;
    struct tls_expiring_client {
        struct tls_caller caller;
        bool connected, overdue;
    } items[TLS_CALLERS_LISTED];
    size_t count;
};

/* Lists the caller if it belongs in the list. Offer the remembered callers first, then each open connection. */
void tls_expiring_offer(struct tls_expiring *list, const struct tls_caller *caller, bool connected);
/* Removes the short-lived certificates of clients that are known to renew them, unless they are overdue. */
void tls_expiring_drop_renewing(struct tls_expiring *list, const struct tls_callers *callers);

#endif
