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
    const char *url;         /* object_url_parse has taken it */
    const char *credentials; /* object_credentials_check too */
    const atomic_bool *stop; /* as object_http_new has them */
    atomic_uint *moved;
    bool awaited; /* a user is waiting: fail fast if the server has never responded */
};

struct object_store *object_store_new(const struct object_store_config *config);
void object_store_free(struct object_store *store); /* NULL is allowed */
const struct object_url *object_store_url(const struct object_store *store);

struct object_request {
    const char *method;
    const char *name; /* of the object below the URL's path; "" = the path itself; NULL = the bucket */
    struct object_pair *query;
    size_t query_count;
    const struct object_pair *headers;
    size_t header_count;
    struct bytes body;
    const char *result; /* the XML element that a successful response must contain; NULL = any body will do */
    size_t most;        /* the size limit of the response */
    unsigned patient_s; /* see object_http_request, as what follows */
    bool brief;         /* and there is one try */
    const char *(*take)(void *owner, uint64_t offset, struct bytes piece);
    void *owner;
};

/* 0; ERR_ABSENT (the object or upload does not exist; a missing bucket is ERR_IO), ERR_PERMISSION_DENIED (403), ERR_STOPPED, or ERR_IO: then see object_store_reason. */
int object_store_send(struct object_store *store, const struct object_request *request);

/* After an error: the server responded with a 4xx status, as opposed to being unreachable or failing. */
bool object_store_was_rejected(const struct object_store *store);

const char *object_store_reason(const struct object_store *store);
/* Of the last error: the store's name for it, "" = none. */
const char *object_store_code(const struct object_store *store);
/* These describe the last response, or the one that `take` is receiving. Valid until the next request. */
int object_store_status(const struct object_store *store);
struct bytes object_store_body(const struct object_store *store);
struct bytes object_store_header(const struct object_store *store, const char *name);

/* For the simulator: a server in this process. Each request gets one attempt, without credentials, HTTP or headers. */
struct object_server {
    /* Returns the HTTP status, or 0 if no response arrives. `body` is empty before. */
    int (*respond)(struct object_server *server, const struct object_url *url, const struct object_request *request,
                   struct buffer *body);
};
/* Stores that are created from now on talk to this server only. NULL = to the network again. */
void object_store_simulate(struct object_server *server);

#endif
