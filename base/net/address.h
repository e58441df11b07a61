/* Socket addresses as text, and system errors in Go's wording, which scripts and log filters written for etcd
 * expect. */
#ifndef BASE_NET_ADDRESS_H
#define BASE_NET_ADDRESS_H

#include <netdb.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>

struct address {
    union {
        struct sockaddr any;
        struct sockaddr_storage storage;
        struct sockaddr_un local;
    };
    socklen_t len;
};

/* "127.0.0.1:53412", "[::1]:53412"; "@" for an unnamed Unix socket, else its path. */
void address_format(const struct address *address, char *out, size_t size);

/* Resolves a host with getaddrinfo, so it may block. "" means every address (dual-stack). If port is -1, host is the
 * path of a Unix socket. An IPv6 zone may follow "%" or, as in a URL, "%25". IPv4 is preferred if a name has both
 * families. Returns 0 or a getaddrinfo error (EAI_...). */
int address_resolve(const char *host, int port, bool passive, struct address *out);
/* Like address_resolve, but never blocks: takes only numeric addresses and paths. Returns EAI_NONAME for names. */
int address_literal(const char *host, int port, struct address *out);

/* The errno's text in Go's wording, such as "connection refused". Valid until the thread's next call. */
const char *address_error(int error_number);

#endif
