/* Member and listener URLs, validated and formatted as in etcd's client/pkg/types: http, https, unix or unixs; an
 * HTTP URL has a host and a port, and no path. Member IDs are derived from the text, so it must match etcd's
 * exactly. */
#ifndef BASE_TEXT_URL_H
#define BASE_TEXT_URL_H

#include "base/arena.h"

enum url_scheme { URL_HTTP, URL_HTTPS, URL_UNIX, URL_UNIXS };

struct url {
    const char *text; /* as etcd prints it: scheme in lower case */
    enum url_scheme scheme;
    const char *host; /* without the brackets of an IPv6 address; the path or address of a unix socket */
    uint16_t port;    /* 0 where none was given, and for unix sockets */
};

/* Sorted by text. */
struct url_list {
    struct url *items;
    size_t count;
};

/* Parses one URL from each text, and keeps duplicates. Returns NULL, or the error text. */
const char *url_list_of(struct arena *arena, char *const *texts, size_t count, struct url_list *out);
/* Parses a comma-separated list into the arena, and drops duplicates. Returns NULL, or the error text. */
const char *url_list_parse(struct arena *arena, const char *text, struct url_list *out);
/* Joins the URLs with commas. */
const char *url_list_text(struct arena *arena, const struct url_list *list);
bool url_list_has(const struct url_list *list, const char *text);
bool url_list_equal(const struct url_list *a, const struct url_list *b);

/* Returns true if Go's url.Parse accepts each URL. etcd panics on a peer URL that it cannot parse. */
bool url_list_valid_in_go(const struct url_list *list);

/* Returns true if the host is an IP address or "localhost", as etcd requires of a listen address. Unlike etcd, this
 * accepts an IPv6 address with a zone. */
bool url_can_bind(const struct url *url);

#endif
