/* Checks that a client certificate's SANs match the address that the client connects from. This applies to peers and
 * to metrics over HTTPS (tls.md "SANs against the address"). It needs DNS lookups, so it runs off the event loop. */
#include "base/net/tls/tls_impl.h"
#include "base/text/gotext.h"
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

struct remote {
    struct sockaddr_storage address;
    socklen_t len;
    char text[INET6_ADDRSTRLEN];
    char name[NI_MAXHOST]; /* from a reverse lookup; "" = none */
};

/* Parses "127.0.0.1:53412" or "[::1]:53412". Returns false for anything else, such as a Unix socket. */
static bool parse(const char *peer, struct remote *out)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)&out->address;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)&out->address;
    const char *end = strrchr(peer, ':');
    bool bracket = peer[0] == '[';
    if (end == NULL) {
        return false;
    }
    snprintf(out->text, sizeof out->text, "%.*s", (int)(end - peer) - 2 * bracket, peer + bracket);
    if (inet_pton(AF_INET, out->text, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        out->len = sizeof *v4;
        return true;
    }
    v6->sin6_family = AF_INET6;
    out->len = sizeof *v6;
    return inet_pton(AF_INET6, out->text, &v6->sin6_addr) == 1;
}

static void find_name(struct remote *remote)
{
    if (getnameinfo((const struct sockaddr *)&remote->address, remote->len, remote->name, sizeof remote->name, NULL, 0,
                    NI_NAMEREQD) != 0) {
        remote->name[0] = '\0';
    }
    size_t len = strlen(remote->name);
    if (len > 0 && remote->name[len - 1] == '.') {
        remote->name[len - 1] = '\0';
    }
}

static bool same_address(const struct sockaddr *a, const struct remote *remote)
{
    if (a->sa_family != remote->address.ss_family) {
        return false;
    }
    return a->sa_family == AF_INET ? memcmp(&((const struct sockaddr_in *)a)->sin_addr,
                                            &((const struct sockaddr_in *)&remote->address)->sin_addr, 4) == 0
                                   : memcmp(&((const struct sockaddr_in6 *)a)->sin6_addr,
                                            &((const struct sockaddr_in6 *)&remote->address)->sin6_addr, 16) == 0;
}

static bool leads_there(const char *name, const struct remote *remote, const char **failed)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    bool same = false;
    *failed = getaddrinfo(name, NULL, &hints, &found) != 0 ? name : NULL;
    if (*failed != NULL) {
        return false;
    }
    for (const struct addrinfo *a = found; a != NULL && !same; a = a->ai_next) {
        same = same_address(a->ai_addr, remote);
    }
    freeaddrinfo(found);
    return same;
}

static bool name_fits(const char *name, const struct remote *remote, const char **failed)
{
    size_t len = strlen(remote->name);
    if (name[0] == '*') {
        size_t tail = strlen(name + 1);
        return len >= tail && strcmp(remote->name + len - tail, name + 1) == 0;
    }
    return (len > 0 && strcmp(name, remote->name) == 0) || leads_there(name, remote, failed);
}

/* Returns true if one of the DNS names matches the client's address. *failed is the last name that did not resolve. */
static bool any_name_fits(const char *const *names, struct remote *remote, const char **failed)
{
    if (*names != NULL) {
        find_name(remote);
    }
    for (; *names != NULL; names++) {
        if (name_fits(*names, remote, failed)) {
            return true;
        }
    }
    return false;
}

bool tls_address_fits(struct tls_verify_result *diagnosis)
{
    struct remote remote = {0};
    struct arena arena = {0};
    const char *const *addresses = tls_names(&arena, diagnosis->shown, true);
    const char *const *names = tls_names(&arena, diagnosis->shown, false);
    const char *failed = NULL;
    size_t count = 0;
    while (names[count] != NULL) {
        count++;
    }
    bool fits = (*addresses == NULL && *names == NULL) || !parse(diagnosis->peer, &remote) ||
                tls_names_have(diagnosis->shown, remote.text) || any_name_fits(names, &remote, &failed);
    if (!fits && *names == NULL) {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE, "x509: certificate is valid for %s, not %s",
                   tls_names_text(&arena, addresses), remote.text);
    } else if (!fits) {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE, "tls: \"%s\" does not match any of DNSNames %s%s", remote.text,
                   gotext_quoted_list(&arena, names, count),
                   failed == NULL ? "" : arena_printf(&arena, " (lookup %s: no such host)", failed));
    }
    arena_free(&arena);
    return fits;
}
