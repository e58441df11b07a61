/* Looks up DNS SRV records (RFC 2782) with the system resolver, as configured in /etc/resolv.conf. */
#ifndef BASE_NET_SRV_H
#define BASE_NET_SRV_H

#include "base/arena.h"

struct srv_record {
    const char *host; /* without the trailing dot */
    uint16_t port, priority, weight;
};

/* Sorted by ascending priority, then by host and port, so that all members see the same order. */
struct srv_list {
    struct srv_record *items;
    size_t count;
};

/* Looks up _SERVICE._tcp.DOMAIN, and blocks. Returns NULL if it found at least one record, or else an error in Go's
 * wording: "lookup _etcd-server._tcp.example.org on 127.0.0.1:53: no such host". */
const char *srv_lookup(struct arena *arena, const char *service, const char *domain, struct srv_list *out);

/* Extracts the SRV records from an untrusted DNS response. Returns false if the message is malformed. */
bool srv_parse(struct arena *arena, struct bytes message, struct srv_list *out);

/* A cluster's client URLs, https first, with their SRV records. srv_clients looks up _etcd-client-ssl and _etcd-client,
 * with the suffix "-NAME" unless `name` is empty. It returns NULL, or an error if it found no record. */
struct srv_clients {
    const char **urls; /* NULL-terminated */
    struct srv_record *records;
    size_t count;
};
const char *srv_clients(struct arena *arena, const char *domain, const char *name, struct srv_clients *out);

/* Removes the URLs without TLS, and calls left_out for each of them. */
void srv_clients_secure(struct srv_clients *clients, void (*left_out)(const char *url));

/* Formats "host:port", with brackets around an IPv6 address. */
const char *srv_address(struct arena *arena, const char *host, unsigned port);

#endif
