/* Parses and validates the NAME=ADDRESS arguments of `kedgeutl init`. */
#include "cmd/kedgeutl/init/init_members.h"

#include "base/text/gotext.h"
#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#define DIGITS "0123456789"

enum { MAX_NAME = 63, MAX_HOST_NAME = 253, MAX_PORT = 65535, DEFAULT_CLIENT_PORT = 2379 };

const char *init_name_check(struct arena *arena, const char *name)
{
    size_t len = strlen(name);
    if (len <= MAX_NAME && strspn(name, INIT_ALPHANUMERIC) > 0 && strspn(name, INIT_ALPHANUMERIC "._-") == len) {
        return NULL;
    }
    return arena_printf(arena,
                        "the name %s must start with a letter or digit, and have at most %d letters, digits, dots, "
                        "hyphens and underscores",
                        gotext_quoted(arena, name), MAX_NAME);
}

/* --- hosts -------------------------------------------------------------------------------------------------------- */

union ip_address {
    uint8_t v4[4];
    struct in6_addr v6;
};

/* AF_INET, AF_INET6, or AF_UNSPEC for anything else. */
static int family_of(const char *host, union ip_address *out)
{
    return inet_pton(AF_INET, host, out) == 1 ? AF_INET : inet_pton(AF_INET6, host, out) == 1 ? AF_INET6 : AF_UNSPEC;
}

bool init_host_is_address(const char *host)
{
    union ip_address ip;
    return family_of(host, &ip) != AF_UNSPEC;
}

static bool is_loopback(const char *host)
{
    union ip_address ip;
    int family = family_of(host, &ip);
    return family == AF_INET    ? ip.v4[0] == 127
           : family == AF_INET6 ? IN6_IS_ADDR_LOOPBACK(&ip.v6)
                                : strcasecmp(host, "localhost") == 0;
}

/* RFC 1123. A numeric last label is a mistyped IPv4 address. */
static bool is_host_name(const char *host)
{
    for (const char *label = host;;) {
        size_t len = strspn(label, INIT_ALPHANUMERIC "-");
        if (len == 0 || len > MAX_NAME || label[0] == '-' || label[len - 1] == '-') {
            return false;
        }
        if (label[len] != '.') {
            return label[len] == '\0' && strspn(label, DIGITS) < len && strlen(host) <= MAX_HOST_NAME;
        }
        label += len + 1;
    }
}

static const char *host_problem(const char *host)
{
    union ip_address ip;
    int family = family_of(host, &ip);
    if (family == AF_UNSPEC) {
        return strchr(host, '%') != NULL ? "has a zone; use an address that is not link-local"
               : is_host_name(host)      ? NULL
                                         : "is neither an IP address nor a host name";
    }
    if (family == AF_INET ? ip.v4[0] == 0 : IN6_IS_ADDR_UNSPECIFIED(&ip.v6)) {
        return "is not the address of a host; use the address at which the other members reach this one";
    }
    if (family == AF_INET ? ip.v4[0] >= 224 : IN6_IS_ADDR_MULTICAST(&ip.v6)) {
        return "is a multicast or reserved address";
    }
    if (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&ip.v6)) {
        return "is link-local; use an address that needs no zone";
    }
    return family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&ip.v6) ? "is an IPv4 address; write it as one" : NULL;
}

const char *init_host_check(struct arena *arena, const char *host)
{
    const char *problem = host_problem(host);
    return problem == NULL ? NULL : arena_printf(arena, "%s %s", gotext_quoted(arena, host), problem);
}

/* One spelling for each host, so that duplicates compare equal. */
static const char *url_host(struct arena *arena, const char *host)
{
    union ip_address ip;
    char text[INET6_ADDRSTRLEN];
    if (family_of(host, &ip) == AF_INET6) {
        return arena_printf(arena, "[%s]", inet_ntop(AF_INET6, &ip, text, sizeof text));
    }
    char *lower = arena_printf(arena, "%s", host);
    for (char *p = lower; *p != '\0'; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    return lower;
}

/* --- one member --------------------------------------------------------------------------------------------------- */

/* Returns the host. *ports is the rest of the address. */
static const char *split_host(struct arena *arena, const char *address, const char **ports)
{
    const char *bracket = address[0] == '[' ? strchr(address, ']') : NULL;
    if (bracket != NULL) {
        *ports = bracket + 1;
        return arena_printf(arena, "%.*s", (int)(bracket - address - 1), address + 1);
    }
    size_t colons = 0;
    for (const char *p = address; *p != '\0'; p++) {
        colons += *p == ':';
    }
    bool is_ipv6 = strstr(address, "::") != NULL || (colons > 2 && strchr(address, '.') == NULL);
    *ports = address + (is_ipv6 ? strlen(address) : strcspn(address, ":"));
    return arena_printf(arena, "%.*s", (int)(*ports - address), address);
}

/* Consumes ":PORT" if there is one. Otherwise *port keeps its default. */
static bool take_port(const char **text, long *port)
{
    if (**text == ':') {
        char *end;
        if (!isdigit((unsigned char)(*text)[1])) {
            return false;
        }
        *port = strtol(*text + 1, &end, 10);
        *text = end;
    }
    return *port >= 1 && *port <= MAX_PORT;
}

static const char *parse_address(struct arena *arena, const char *address, struct init_member *out)
{
    if (strstr(address, "://") != NULL) {
        return "give a host, not a URL";
    }
    const char *ports, *host = split_host(arena, address, &ports), *error = init_host_check(arena, host);
    if (error != NULL) {
        return error;
    }
    long client_port = DEFAULT_CLIENT_PORT;
    bool valid = take_port(&ports, &client_port);
    long peer_port = valid ? client_port + 1 : 0;
    if (!valid || !take_port(&ports, &peer_port) || *ports != '\0') {
        return "write the ports as HOST:CLIENT_PORT:PEER_PORT, each from 1 to 65535";
    }
    if (client_port == peer_port) {
        return "the client port and the peer port must differ";
    }
    host = url_host(arena, host);
    error = url_list_parse(arena, arena_printf(arena, "https://%s:%ld", host, client_port), &out->client_urls);
    return error != NULL
               ? error
               : url_list_parse(arena, arena_printf(arena, "https://%s:%ld", host, peer_port), &out->peer_urls);
}

const char *init_member_parse(struct arena *arena, const char *text, struct init_member *out)
{
    const char *equals = strchr(text, '=');
    if (equals == NULL) {
        return arena_printf(arena, "%s is not a member; write NAME=ADDRESS, such as a=10.0.0.1",
                            gotext_quoted(arena, text));
    }
    *out = (struct init_member){.name = arena_printf(arena, "%.*s", (int)(equals - text), text)};
    const char *error = init_name_check(arena, out->name);
    return error != NULL ? error : init_member_set_address(arena, out, equals + 1);
}

const char *init_member_set_address(struct arena *arena, struct init_member *member, const char *address)
{
    const char *error = parse_address(arena, address, member);
    return error == NULL ? NULL : arena_printf(arena, "member %s: %s", member->name, error);
}

const char *init_member_address(struct arena *arena, const struct init_member *member)
{
    const unsigned client_port = member->client_urls.items[0].port, peer_port = member->peer_urls.items[0].port;
    const char *host = url_host(arena, member->peer_urls.items[0].host);
    return peer_port != client_port + 1         ? arena_printf(arena, "%s:%u:%u", host, client_port, peer_port)
           : client_port != DEFAULT_CLIENT_PORT ? arena_printf(arena, "%s:%u", host, client_port)
                                                : host;
}

const char *init_member_directory(struct arena *arena, const char *name)
{
    return arena_printf(arena, "members/%s", name);
}

/* --- the cluster -------------------------------------------------------------------------------------------------- */

static const char *shared_url(const struct url_list *urls, const struct init_member *other)
{
    for (size_t i = 0; i < urls->count; i++) {
        const char *text = urls->items[i].text;
        if (url_list_has(&other->client_urls, text) || url_list_has(&other->peer_urls, text)) {
            return text;
        }
    }
    return NULL;
}

static const char *conflict(struct arena *arena, const struct init_member *a, const struct init_member *b)
{
    if (strcasecmp(a->name, b->name) == 0) { /* the names are directories, and some file systems ignore case */
        return arena_printf(arena, "two members have the name %s", b->name);
    }
    const char *shared = shared_url(&b->client_urls, a);
    shared = shared != NULL ? shared : shared_url(&b->peer_urls, a);
    if (shared != NULL) {
        return arena_printf(arena, "members %s and %s both use the address %s", a->name, b->name, shared);
    }
    const char *host_a = a->peer_urls.items[0].host, *host_b = b->peer_urls.items[0].host;
    if (is_loopback(host_a) != is_loopback(host_b)) {
        return arena_printf(arena,
                            "only one of the members %s and %s has a loopback address, which no other host can reach",
                            a->name, b->name);
    }
    /* A member refuses a peer whose certificate does not have the source address of the connection. */
    union ip_address ip;
    if (init_host_is_address(host_a) && init_host_is_address(host_b) && !is_loopback(host_a) &&
        family_of(host_a, &ip) != family_of(host_b, &ip)) {
        return arena_printf(arena,
                            "members %s and %s mix IPv4 and IPv6, so they would refuse each other's certificates; "
                            "use one kind of address, or host names",
                            a->name, b->name);
    }
    return NULL;
}

const char *init_members_append(struct arena *arena, struct init_members *members, const struct init_member *member)
{
    struct init_member *items = arena_alloc(arena, (members->count + 1) * sizeof *items);
    for (size_t i = 0; i < members->count; i++) {
        const char *error = conflict(arena, &members->items[i], member);
        if (error != NULL) {
            return error;
        }
        items[i] = members->items[i];
    }
    items[members->count++] = *member;
    members->items = items;
    return NULL;
}

const struct init_member *init_members_find(const struct init_members *members, const char *name)
{
    for (size_t i = 0; i < members->count; i++) {
        if (strcmp(members->items[i].name, name) == 0) {
            return &members->items[i];
        }
    }
    return NULL;
}

bool init_members_all_have(struct arena *arena, const struct init_members *members, const struct init_setting *setting)
{
    bool all = true;
    for (size_t i = 0; all && i < members->count; i++) {
        all = init_settings_have(arena, &members->items[i].settings, setting);
    }
    return all;
}
