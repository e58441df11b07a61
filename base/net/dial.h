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

#define DIAL_ADDRESSES 8 /* addresses tried per name; any others are ignored */

struct lookup;
struct dial;

struct dial_attempt {
    struct loop_fd fd; /* the connecting socket, or -1 */
    struct dial *dial;
    struct address address;
};

struct dial {
    struct loop *loop;
    struct lookup *lookup;   /* the name lookup in progress */
    struct loop_fd resolved; /* a duplicate of the lookup's descriptor, which other dials may watch too */
    struct loop_timer timer; /* the timeout; also defers the report of an early failure */
    struct loop_timer head_start;
    struct dial_attempt attempts[DIAL_ADDRESSES];
    size_t count, next;            /* number of addresses; index of the next one to try */
    char host[256];                /* the name that is being resolved */
    char where[160];               /* the first address: "tcp 127.0.0.1:2379", "unix /path" */
    char failure[512];             /* the first error; "" = none yet */
    enum net_failure failure_kind; /* valid in on_done, if the attempt failed */
    /* Called in a later event loop iteration than dial_start. On success, fd >= 0 and the owner must close it.
     * Otherwise `failure` is the first error in Go's wording: "dial tcp 127.0.0.1:1: connect: connection refused". */
    void (*on_done)(struct dial *dial, int fd, const char *failure);
    void *owner;
};

/* Zero the struct and set on_done and owner before the first call. Only one dial may run at a time. If port is -1, host
 * is a Unix socket path. timeout_ms covers the lookup and all addresses. */
void dial_start(struct dial *dial, struct loop *loop, const char *host, int port, uint64_t timeout_ms);
void dial_cancel(struct dial *dial); /* on_done is not called; no effect if no dial is running */

#endif
