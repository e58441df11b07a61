/* Resolves and formats socket addresses, and translates errno to Go's error texts. */
#include "base/net/address.h"
#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

void address_format(const struct address *address, char *out, size_t size)
{
    char host[INET6_ADDRSTRLEN] = "";
    if (address->any.sa_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)&address->storage;
        inet_ntop(AF_INET, &in->sin_addr, host, sizeof host);
        snprintf(out, size, "%s:%u", host, ntohs(in->sin_port));
    } else if (address->any.sa_family == AF_INET6) {
        const struct sockaddr_in6 *in = (const struct sockaddr_in6 *)&address->storage;
        if (IN6_IS_ADDR_V4MAPPED(&in->sin6_addr)) {
            inet_ntop(AF_INET, &in->sin6_addr.s6_addr[12], host, sizeof host);
            snprintf(out, size, "%s:%u", host, ntohs(in->sin6_port));
            return;
        }
        inet_ntop(AF_INET6, &in->sin6_addr, host, sizeof host);
        snprintf(out, size, "[%s]:%u", host, ntohs(in->sin6_port));
    } else if (address->any.sa_family == AF_UNIX && address->len > (socklen_t)offsetof(struct sockaddr_un, sun_path) &&
               address->local.sun_path[0] != 0) {
        snprintf(out, size, "%s", address->local.sun_path);
    } else {
        snprintf(out, size, "@");
    }
}

static int resolve_path(const char *path, struct address *out)
{
    size_t len = strlen(path);
    if (len >= sizeof out->local.sun_path) {
        return EAI_NONAME;
    }
    out->local.sun_family = AF_UNIX;
    memcpy(out->local.sun_path, path, len + 1);
    out->len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len + 1);
    return 0;
}

/* Picks the first IPv4 address, or the first address if there is none. */
static void pick(const struct addrinfo *found, struct address *out)
{
    const struct addrinfo *best = found;
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
        if (a->ai_family == AF_INET) {
            best = a;
            break;
        }
    }
    memset(out, 0, sizeof *out);
    memcpy(&out->storage, best->ai_addr, best->ai_addrlen);
    out->len = best->ai_addrlen;
}

/* URLs write the '%' before the zone of an IPv6 address as "%25" (RFC 6874). */
static const char *decode_zone(const char *host, char *out, size_t size)
{
    const char *zone = strchr(host, ':') == NULL ? NULL : strchr(host, '%');
    if (zone == NULL || strncmp(zone, "%25", 3) != 0 || zone[3] == '\0' || strlen(host) >= size) {
        return host;
    }
    snprintf(out, size, "%.*s%%%s", (int)(zone - host), host, zone + 3);
    return out;
}

static int ask(const char *host, int port, int flags, struct address *out)
{
    char service[16], decoded[INET6_ADDRSTRLEN + IF_NAMESIZE + 3];
    snprintf(service, sizeof service, "%d", port);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};
    struct addrinfo *found;
    int error = getaddrinfo(host[0] == 0 ? NULL : decode_zone(host, decoded, sizeof decoded), service, &hints, &found);
    if (error == 0) {
        pick(found, out);
        freeaddrinfo(found);
    }
    return error;
}

int address_resolve(const char *host, int port, bool passive, struct address *out)
{
    memset(out, 0, sizeof *out);
    if (port < 0) {
        return resolve_path(host, out);
    }
    int error = ask(host[0] == 0 && passive ? "::" : host, port, passive ? AI_PASSIVE : 0, out);
    /* DNS servers need not resolve "localhost" (RFC 6761), and a minimal container image has no /etc/hosts. */
    return error != 0 && strcmp(host, "localhost") == 0 ? ask("127.0.0.1", port, 0, out) : error;
}

int address_literal(const char *host, int port, struct address *out)
{
    memset(out, 0, sizeof *out);
    return port < 0 ? resolve_path(host, out) : ask(host, port, AI_NUMERICHOST, out);
}

const char *address_error(int error_number)
{
    static _Thread_local char text[128];
    if (error_number == ETIMEDOUT) {
        return "connection timed out";
    }
    snprintf(text, sizeof text, "%s", strerror(error_number));
    text[0] = (char)tolower((unsigned char)text[0]);
    return text;
}
