/* The address of an HTTP service ("https://host:port"), and the proxy through which it is reached. Any thread. */
#ifndef SNAPSHOT_S3_OBJECT_ENDPOINT_H
#define SNAPSHOT_S3_OBJECT_ENDPOINT_H

#include "base/arena.h"

enum { OBJECT_HOST_BYTES = 254 };

struct object_endpoint {
    bool tls;
    char host[OBJECT_HOST_BYTES]; /* without the brackets of an IPv6 address */
    int port;                     /* 443 or 80 if none was given */
};

/* Parses a URL's scheme, host and port. *rest points to the remainder ("" = none). Returns NULL or an error text. */
const char *object_endpoint_parse(struct arena *arena, const char *text, struct object_endpoint *out,
                                  const char **rest);

/* Prints the endpoint as in a Host header, without the scheme's default port. */
void object_endpoint_print(const struct object_endpoint *place, struct buffer *out);

/* True for "localhost" and for loopback addresses. */
bool object_endpoint_is_loopback(const struct object_endpoint *place);

struct object_proxy {
    struct object_endpoint place;
    const char *login; /* "user:password" after percent-decoding, or NULL */
};

/* Finds the proxy for an https:// endpoint: HTTPS_PROXY (or https_proxy), unless NO_PROXY names the host, one of its
 * domains ("example.com", ".example.com", "*.example.com"), its network ("10.0.0.0/8") or "*". Loopback is always
 * reached directly. True if there is a proxy; *error is set if it cannot be used. */
bool object_proxy_find(struct arena *arena, const struct object_endpoint *to, struct object_proxy *out,
                       const char **error);

#endif
