/* Checks that the listen URLs can be bound. A socket that is bound with SO_REUSEADDR and never listens accepts no
 * connection, and does not keep a member from binding the same address. */
#include "base/net/address.h"
#include "server/check/steps.h"
#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

static bool is_unix(const struct url *url)
{
    return url->scheme == URL_UNIX || url->scheme == URL_UNIXS;
}

static int bind_error(const struct config *c, const struct address *address)
{
    const int on = 1, fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (c->reuse_port) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
    }
    const int error = bind(fd, &address->any, address->len) == 0 ? 0 : errno;
    close(fd);
    return error;
}

static void check_url(struct config *c, const struct url *url, bool running)
{
    struct address address;
    int error;
    if (is_unix(url)) {
        error = *url->host == '@' ? 0 : check_write_error(c, url->host);
    } else {
        error = address_resolve(url->host, url->port, true, &address) != 0 ? EADDRNOTAVAIL : bind_error(c, &address);
    }
    const char *what = arena_printf(&c->arena, "cannot listen on %s", url->text);
    if (error == EADDRINUSE && running) {
        report_note("addresses that are in use were assumed to be those of the running member");
    } else if (error == EACCES && !is_unix(url)) {
        log_error(
            what, log_str("error", address_error(error)),
            log_str("advice", "use a port above 1023, or grant CAP_NET_BIND_SERVICE to the member and to this check"));
    } else if (error != 0) {
        log_error(what, log_str("error", address_error(error)));
    }
}

static const char *host_of(const struct url *url)
{
    return strcmp(url->host, "localhost") == 0 ? "127.0.0.1" : url->host;
}

static bool is_wildcard(const struct url *url)
{
    return *url->host == '\0' || strcmp(url->host, "0.0.0.0") == 0 || strcmp(url->host, "::") == 0;
}

static bool overlap(const struct url *a, const struct url *b)
{
    if (is_unix(a) || is_unix(b) || a->port != b->port || a->port == 0) {
        return false;
    }
    const bool same_family = (strchr(a->host, ':') == NULL) == (strchr(b->host, ':') == NULL);
    return strcmp(host_of(a), host_of(b)) == 0 || (same_family && (is_wildcard(a) || is_wildcard(b)));
}

/* One client listener serves http and https on the same address. */
static void check_overlaps(struct config *c, const struct url_list *list, size_t place, const struct url_list *others)
{
    const struct url *url = &list->items[place];
    const bool of_clients = list == others && list == &c->listen_client_urls;
    for (size_t i = list == others ? place + 1 : 0; i < others->count; i++) {
        const struct url *other = &others->items[i];
        const bool shared = of_clients && url->scheme != other->scheme && strcmp(url->host, other->host) == 0;
        if (!shared && overlap(url, other)) {
            log_error(arena_printf(&c->arena, "%s and %s use the same port", url->text, other->text),
                      log_str("advice", "give each listen URL its own port"));
        }
    }
}

void check_listeners(struct config *c)
{
    const struct url_list *const lists[] = {&c->listen_client_urls, &c->listen_client_http_urls, &c->listen_peer_urls,
                                            &c->listen_metrics_urls};
    const size_t count = sizeof lists / sizeof lists[0];
    const bool running = check_member_is_running(c);
    for (size_t i = 0; i < count; i++) {
        for (size_t place = 0; place < lists[i]->count; place++) {
            if (url_can_bind(&lists[i]->items[place])) { /* other URLs are reported as invalid settings */
                check_url(c, &lists[i]->items[place], running);
            }
            for (size_t j = i; j < count && !c->reuse_port; j++) {
                check_overlaps(c, lists[i], place, lists[j]);
            }
        }
    }
}
