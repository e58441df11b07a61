/* Relays TCP connections unchanged, including TLS, to a list of servers. Each new connection goes to the next server
 * that is up. If servers have SRV priorities, those with the lowest number are chosen by weight (RFC 2782). If a
 * server is unreachable, the connection goes to another one, and the server is skipped until a periodic retry
 * succeeds. If no server is left, each one is tried again before the connection is closed.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_RELAY_H
#define SERVER_PROXY_RELAY_H

#include "base/net/dial.h"
#include "base/net/listener.h"
#include "base/net/srv.h"

struct relay_server {
    struct srv_record to;
    const char *address; /* "host:port" */
    bool down;
    struct relay *relay;
    struct dial trial; /* connection attempt while the server is down */
};

/* The caller zeroes this struct and fills in the fields up to count. */
struct relay {
    struct loop *loop;
    uint64_t retry_ms; /* interval between retries of servers that are down */
    size_t most;       /* client limit (two descriptors each); further clients wait. 0 = no limit */
    struct relay_server *servers;
    size_t count;
    struct listener listener;
    struct loop_timer retry;
    size_t turn; /* round-robin position */
};

/* Starts listening. The arguments and errors are those of listener_open. */
int relay_open(struct relay *relay, const char *host, int port, char *reason, size_t reason_size);

/* Picks the next server; NULL = all are down. dice is any random number. */
struct relay_server *relay_pick(struct relay *relay, uint64_t dice);

#endif
