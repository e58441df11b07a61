/* Decides which requests `kedgectl console` passes on to a member.
 *
 * Every path starts with a secret. A cookie would not do, because browsers send it to all ports of 127.0.0.1. The
 * printed link has a one-time ticket instead, because a click on it can put it into a browser's command line, which
 * all local users can read. */
#ifndef CMD_KEDGECTL_CONSOLE_GUARD_H
#define CMD_KEDGECTL_CONSOLE_GUARD_H

#include "base/net/http/http1.h"

#define GUARD_SECRET_BYTES 33 /* a slash and 128 bits in hexadecimal */

struct guard {
    char secret[GUARD_SECRET_BYTES + 1], ticket[GUARD_SECRET_BYTES + 1];
};

struct guard_decision {
    int status;       /* 200: pass it on. 303: it had the ticket, which is now replaced. Otherwise a refusal. */
    const char *text; /* a constant: the target to request from a member, or the reason for a refusal */
};

/* Generates the secret and the first ticket. */
void guard_init(struct guard *guard);
/* Reads only the request's method, target, host and headers. */
struct guard_decision guard_decide(struct guard *guard, const struct http1_request *request);

#endif
