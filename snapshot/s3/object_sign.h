/* AWS Signature Version 4 (AWS General Reference, "Signature Version 4 signing process"). This module also formats
 * what it signs, so the signature cannot differ from the request: path and query have one canonical escaping, and
 * every given header is signed.
 *
 * Any thread. */
#ifndef SNAPSHOT_S3_OBJECT_SIGN_H
#define SNAPSHOT_S3_OBJECT_SIGN_H

#include "base/bytes.h"

enum { OBJECT_HASH_HEX = 65, OBJECT_HEADERS = 16 };

/* A query parameter, or a header whose name is in lowercase. */
struct object_pair {
    const char *name, *value;
};

struct object_key {
    const char *id, *secret;
    const char *token; /* for temporary credentials; "" = none */
};

struct object_signed {
    const char *method, *host; /* host: as in the Host header */
    const char *path, *query;  /* escaped with object_escape and object_query */
    const struct object_pair *headers;
    size_t header_count;      /* at most OBJECT_HEADERS */
    const char *content_hash; /* object_hash of the body */
    const char *region, *service;
    int64_t time_s;
};

/* Percent-escapes everything but letters, digits and -._~, and also keeps slashes if slashes_stay is set. */
void object_escape(struct buffer *out, struct bytes text, bool slashes_stay);
/* Sorts the parameters into signing order, and appends them as an escaped query string: "a=1&b=". */
void object_query(struct buffer *out, struct object_pair *parameters, size_t count);

/* SHA-256 in hex. */
void object_hash(struct bytes content, char out[OBJECT_HASH_HEX]);

/* False if OpenSSL refuses to sign with this secret, as its FIPS provider does with a short one. */
bool object_can_sign(const char *secret);

/* Appends the request's header lines except Host: the given ones, x-amz-date, x-amz-content-sha256, the token, and the
 * Authorization header that signs them. */
void object_sign(const struct object_signed *request, const struct object_key *key, struct buffer *lines);

#endif
