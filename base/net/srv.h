/* Looks up DNS SRV records (RFC 2782) with the system resolver, as configured in /etc/resolv.conf. */
#ifndef BASE_NET_SRV_H
#define BASE_NET_SRV_H

#include "base/arena.h"

struct srv_record {
    const char *host; /* without the dot that ends it */
    uint16_t port, priority, weight;
};

/* Lower priorities first; otherwise by host and port, so that two who ask get the same. */
struct srv_list {
    struct srv_record *items;
    size_t count;
};

/* The records of _SERVICE._tcp.DOMAIN, at least one. Blocks. NULL, or the error in Go's words:
 * "lookup _etcd-server._tcp.example.org on 127.0.0.1:53: no such host". */
const char *srv_lookup(struct arena *arena, const char *service, const char *domain, struct srv_list *out);

/* Those of a name server's answer, which is believed in nothing. False: it is no whole message. */
bool srv_parse(struct arena *arena, struct bytes message, struct srv_list *out);

/* Where a cluster's clients are served: _etcd-client-ssl and _etcd-client, with "-NAME" behind them if there is a name. URLs,
 * https first, and the records that they are of. NULL, or why none is known. */
struct srv_clients {
    const char **urls; /* NULL-terminated */
    struct srv_record *records;
    size_t count;
};
const char *srv_clients(struct arena *arena, const char *domain, const char *name, struct srv_clients *out);

/* Leaves out those without TLS, and tells of each. */
void srv_clients_secure(struct srv_clients *clients, void (*left_out)(const char *url));

/* "host:port", with brackets around what is an IPv6 address. */
const char *srv_address(struct arena *arena, const char *host, unsigned port);

#endif
