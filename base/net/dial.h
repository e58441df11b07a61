/* One attempt to connect. Names are resolved on other threads (base/net/lookup.h), so nothing blocks.
 *
 * If a name has several addresses, they are tried in turn: IPv4 first, then alternating between the families. Each
 * attempt gets a head start of 250 ms before the next one starts in parallel (RFC 8305), unless it is refused
 * earlier. The first to connect wins. */
#ifndef BASE_NET_DIAL_H
#define BASE_NET_DIAL_H

#include "base/net/address.h"
#include "base/net/failure.h"
#include "base/net/loop.h"

#define DIAL_ADDRESSES 8 /* of a name; the rest isn't tried */

struct lookup;
struct dial;

struct dial_attempt {
    struct loop_fd fd; /* -1 or what is being connected */
    struct dial *dial;
    struct address address;
};

struct dial {
    struct loop *loop;
    struct lookup *lookup;   /* of a name, under way */
    struct loop_fd resolved; /* a duplicate of its descriptor, which other dials may watch too */
    struct loop_timer timer; /* the end of the time, or of what failed before a turn was over */
    struct loop_timer head_start;
    struct dial_attempt attempts[DIAL_ADDRESSES];
    size_t count, next;            /* attempts that there are; the first that hasn't begun */
    char host[256];                /* the name that is being resolved */
    char where[160];               /* "tcp 127.0.0.1:2379", "unix /path": what is or was tried first */
    char failure[512];             /* the first; "" = none yet */
    enum net_failure failure_kind; /* valid in on_done, if the attempt failed */
    /* fd >= 0: connected, the owner's now. Otherwise failure is a text like Go's, of what failed first:
     * "dial tcp 127.0.0.1:1: connect: connection refused". Comes in a later turn than dial_start. */
    void (*on_done)(struct dial *dial, int fd, const char *failure);
    void *owner;
};

/* Zeroed, then on_done and owner set, before the first start. Only one at a time. port -1: host is a path.
 * timeout_ms: for the name and all of its addresses. */
void dial_start(struct dial *dial, struct loop *loop, const char *host, int port, uint64_t timeout_ms);
void dial_cancel(struct dial *dial); /* on_done does not come; no effect when none is under way */

#endif
