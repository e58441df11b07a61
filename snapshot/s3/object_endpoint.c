/* Parses endpoint URLs and selects a proxy from the environment. */
#include "snapshot/s3/object_endpoint.h"

#include "base/net/http/http1_parse.h"
#include "base/text/gotext.h"
#include "base/text/redact.h"
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

enum { HTTP_PORT = 80, HTTPS_PORT = 443, MAX_PORT = 65535 };

/* --- endpoints ---------------------------------------------------------------------------------------------------- */

static const char *parse_authority(struct arena *arena, const char *text, const char *authority,
                                   struct object_endpoint *out)
{
    const char *host = authority, *end = host + strcspn(host, ":");
    if (*host == '[') {
        host++;
        end = strchr(host, ']');
        if (end == NULL) {
            return arena_printf(arena, "%s has a [ without a closing ]", gotext_quoted(arena, text));
        }
    }
    const char *colon = *end == ']' ? end + 1 : end;
    size_t len = (size_t)(end - host);
    if (len == 0 || len >= sizeof out->host || strcspn(host, " \t\r\n@") < len) {
        return arena_printf(arena, "%s has no host", gotext_quoted(arena, text));
    }
    snprintf(out->host, sizeof out->host, "%.*s", (int)len, host);
    if (*colon == '\0') {
        return NULL;
    }
    char *rest;
    long port = strtol(colon + 1, &rest, 10);
    if (*colon != ':' || colon[1] < '0' || colon[1] > '9' || *rest != '\0' || port < 1 || port > MAX_PORT) {
        return arena_printf(arena, "%s has an invalid port after the host: %s", gotext_quoted(arena, text), colon);
    }
    out->port = (int)port;
    return NULL;
}

const char *object_endpoint_parse(struct arena *arena, const char *text, struct object_endpoint *out, const char **rest)
{
    static const char http[] = "http://", https[] = "https://";
    *out = (struct object_endpoint){.tls = strncmp(text, https, sizeof https - 1) == 0};
    const char *shown = redact_url(arena, text);
    if (!out->tls && strncmp(text, http, sizeof http - 1) != 0) {
        return arena_printf(arena, "%s must start with https:// or http://", gotext_quoted(arena, shown));
    }
    if (redact_url_has_userinfo(text)) {
        return arena_printf(arena, "%s must not contain a user name or password", gotext_quoted(arena, shown));
    }
    const char *authority = text + (out->tls ? sizeof https : sizeof http) - 1;
    out->port = out->tls ? HTTPS_PORT : HTTP_PORT;
    *rest = authority + strcspn(authority, "/?#");
    return parse_authority(arena, shown, arena_printf(arena, "%.*s", (int)(*rest - authority), authority), out);
}

void object_endpoint_print(const struct object_endpoint *place, struct buffer *out)
{
    buffer_printf(out, strchr(place->host, ':') != NULL ? "[%s]" : "%s", place->host);
    if (place->port != (place->tls ? HTTPS_PORT : HTTP_PORT)) {
        buffer_printf(out, ":%d", place->port);
    }
}

bool object_endpoint_is_loopback(const struct object_endpoint *place)
{
    struct in_addr four;
    struct in6_addr six;
    return strcasecmp(place->host, "localhost") == 0 ||
           (inet_pton(AF_INET, place->host, &four) == 1 && ntohl(four.s_addr) >> 24 == 127) ||
           (inet_pton(AF_INET6, place->host, &six) == 1 && IN6_IS_ADDR_LOOPBACK(&six));
}

/* --- proxies ------------------------------------------------------------------------------------------------------ */

/* network: an IPv4 or IPv6 address, with or without a prefix length. */
static bool in_network(const char *host, const char *network)
{
    uint8_t address[16], of[16];
    char text[INET6_ADDRSTRLEN];
    size_t len = strcspn(network, "/");
    int family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET, all = family == AF_INET6 ? 128 : 32;
    int bits = network[len] == '/' ? atoi(network + len + 1) : all;
    if (bits < 0 || bits > all || len >= sizeof text) {
        return false;
    }
    snprintf(text, sizeof text, "%.*s", (int)len, network);
    return inet_pton(family, host, address) == 1 && inet_pton(family, text, of) == 1 &&
           memcmp(address, of, (size_t)bits / 8) == 0 &&
           (bits % 8 == 0 || (address[bits / 8] ^ of[bits / 8]) >> (8 - bits % 8) == 0);
}

/* As in Go: "example.com" matches itself and its subdomains; ".example.com" and "*.example.com" only the subdomains. */
static bool in_domain(const char *host, const char *domain)
{
    domain += strncmp(domain, "*.", 2) == 0;
    size_t host_len = strlen(host), len = strlen(domain);
    const char *end = host_len >= len ? host + host_len - len : NULL;
    return end != NULL && len > 0 && strcasecmp(end, domain) == 0 && (end == host || *domain == '.' || end[-1] == '.');
}

/* True if one entry of NO_PROXY matches the endpoint. Modifies `entry`. */
static bool matches(const struct object_endpoint *to, char *entry)
{
    char *bracket = *entry == '[' ? strchr(entry, ']') : NULL;
    char *colon = strchr(bracket != NULL ? bracket : entry, ':');
    if (colon != NULL && strchr(colon + 1, ':') == NULL) { /* with two colons it is an IPv6 address */
        *colon = '\0';
        if (atoi(colon + 1) != to->port) {
            return false;
        }
    }
    if (bracket != NULL) {
        *bracket = '\0';
        entry++;
    }
    return strcmp(entry, "*") == 0 || in_domain(to->host, entry) || in_network(to->host, entry);
}

static bool is_excepted(struct arena *arena, const struct object_endpoint *to, const char *list)
{
    bool found = false;
    while (*list != '\0' && !found) {
        size_t len = strcspn(list, ", ");
        found = matches(to, arena_printf(arena, "%.*s", (int)len, list));
        list += len;
        list += strspn(list, ", ");
    }
    return found;
}

/* A % that starts no escape stands for itself, as in curl. */
static const char *decode_login(struct arena *arena, struct bytes written)
{
    struct bytes login;
    if (!http1_unescape(written, false, arena, &login)) {
        login = written;
    }
    return arena_printf(arena, "%.*s", (int)login.len, (const char *)login.data);
}

static const char *variable(const char *small, const char *large)
{
    const char *value = getenv(small);
    value = value != NULL && *value != '\0' ? value : getenv(large);
    return value == NULL ? "" : value;
}

bool object_proxy_find(struct arena *arena, const struct object_endpoint *to, struct object_proxy *out,
                       const char **error)
{
    const char *text = variable("https_proxy", "HTTPS_PROXY"), *rest;
    *error = NULL;
    *out = (struct object_proxy){0};
    if (*text == '\0' || !to->tls || object_endpoint_is_loopback(to) ||
        is_excepted(arena, to, variable("no_proxy", "NO_PROXY"))) {
        return false;
    }
    const char *scheme = strstr(text, "://"), *host = scheme == NULL ? text : scheme + 3, *at = strrchr(host, '@');
    if (at != NULL) {
        out->login = decode_login(arena, bytes_of(host, (size_t)(at - host)));
        host = at + 1;
    }
    const char *plain = arena_printf(arena, "http://%s", host);
    if (scheme != NULL && strncmp(text, "http://", 7) != 0) {
        *error = arena_printf(arena, "HTTPS_PROXY must start with http://, not %.*s", (int)(scheme + 3 - text), text);
    } else {
        *error = object_endpoint_parse(arena, plain, &out->place, &rest);
    }
    return *error == NULL;
}
