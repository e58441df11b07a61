/* Sends requests to object storage, in the subset of the S3 protocol that all implementations accept: each request
 * has a signed body hash and a content length, and is neither compressed nor chunked. Transient failures are
 * retried: no response, server errors, clock skew, expired credentials and a wrong region. Other failures are
 * reported with the server's message.
 *
 * Thread: one at a time. */
#ifndef SNAPSHOT_S3_OBJECT_STORE_H
#define SNAPSHOT_S3_OBJECT_STORE_H

#include "snapshot/s3/object_sign.h"
#include "snapshot/s3/object_url.h"
#include <stdatomic.h>

struct object_store;

struct object_store_config {
    const char *url;         /* must be valid for object_url_parse */
    const char *credentials; /* must be valid for object_credentials_check */
    const atomic_bool *stop; /* this and `moved` are as for object_http_new */
    atomic_uint *moved;
    bool awaited; /* a user is waiting: fail fast if the server has never responded */
};

struct object_store *object_store_new(const struct object_store_config *config);
void object_store_free(struct object_store *store); /* NULL is allowed */
const struct object_url *object_store_url(const struct object_store *store);

struct object_request {
    const char *method;
    const char *name; /* the object's name below the URL's path; "" = the path itself; NULL = the bucket */
    struct object_pair *query;
    size_t query_count;
    const struct object_pair *headers;
    size_t header_count;
    struct bytes body;
    const char *result; /* the XML element that a successful response must contain; NULL = any body will do */
    size_t most;        /* the size limit of the response */
    unsigned patient_s; /* this and the fields below are as in object_http_request */
    bool brief;         /* also disables retries */
    const char *(*take)(void *owner, uint64_t offset, struct bytes chunk);
    void *owner;
};

/* Returns 0, ERR_ABSENT (no such object or upload), ERR_PERMISSION_DENIED (403), ERR_STOPPED or ERR_IO (which includes
 * a missing bucket). After an error, see object_store_reason. */
int object_store_send(struct object_store *store, const struct object_request *request);

/* After an error: the server responded with a 4xx status, as opposed to being unreachable or failing. */
bool object_store_was_rejected(const struct object_store *store);

const char *object_store_reason(const struct object_store *store);
/* The S3 error code of the last failure, such as "NoSuchKey"; "" = none. */
const char *object_store_code(const struct object_store *store);
/* These describe the last response, or the one that `take` is receiving. Valid until the next request. */
int object_store_status(const struct object_store *store);
struct bytes object_store_body(const struct object_store *store);
struct bytes object_store_header(const struct object_store *store, const char *name);

/* For the simulator: a server in this process. Each request gets one attempt, without credentials, HTTP or headers. */
struct object_server {
    /* Appends the response to `body`, which is empty. Returns the HTTP status, or 0 if no response arrives. */
    int (*respond)(struct object_server *server, const struct object_url *url, const struct object_request *request,
                   struct buffer *body);
};
/* Makes the object_stores that are created from now on use this server. NULL = use the network again. */
void object_store_simulate(struct object_server *server);

#endif
