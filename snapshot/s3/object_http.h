/* A blocking HTTP/1.1 client: one request at a time over a persistent connection, with TLS and proxy support
 * (object_proxy_find). A request fails if the peer goes silent, and has an overall timeout that grows with its size.
 *
 * Thread: one at a time. Other threads may use `stop` and `moved`. */
#ifndef SNAPSHOT_S3_OBJECT_HTTP_H
#define SNAPSHOT_S3_OBJECT_HTTP_H

#include "snapshot/s3/object_endpoint.h"
#include <stdatomic.h>

struct object_http_request {
    const struct object_endpoint *place;
    const char *method, *target; /* target: "/path?query", escaped */
    struct bytes headers;        /* header lines, without Host and Content-Length */
    struct bytes body;
    size_t most;        /* the size limit of the response body */
    bool direct;        /* bypass any proxy */
    unsigned patient_s; /* how long the server may take to respond; 0 = a minute */
    bool brief;         /* best effort: time out after a few seconds in total */
    /* May be NULL. Receives the body of a 2xx response in chunks, without a size limit. offset: within the body.
     * Returns NULL, or the reason to abort. */
    const char *(*take)(void *owner, uint64_t offset, struct bytes chunk);
    void *owner;
};

struct object_http;

/* stop: cancels the current request when it becomes true. moved: grows while data is transferred. Both may be NULL. */
struct object_http *object_http_new(const atomic_bool *stop, atomic_uint *moved);
void object_http_free(struct object_http *http); /* NULL is allowed */

/* NULL if a complete response arrived. Otherwise the error, which is valid until the next request. */
const char *object_http_send(struct object_http *http, const struct object_http_request *request);

/* The failure is permanent (a wrong setting, an untrusted certificate, an oversized response): a retry cannot help. */
bool object_http_refused(const struct object_http *http);

/* These describe the last response. */
int object_http_status(const struct object_http *http); /* 0 = no response has started */
struct bytes object_http_body(const struct object_http *http);
struct bytes object_http_header(const struct object_http *http, const char *name); /* data NULL = none */

/* Sleeps for `ms`, or until `stop` is set. */
void object_http_pause(struct object_http *http, uint64_t ms);
bool object_http_stopped(const struct object_http *http);

#endif
