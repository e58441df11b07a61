/* AWS Signature Version 4 (AWS General Reference, "Signature Version 4 signing process"). This module also formats
 * what it signs, so the signature cannot differ from the request: path and query have one canonical escaping, and
 * every given header is signed.
 *
 * Any thread. */
#ifndef SNAPSHOT_S3_OBJECT_SIGN_H
#define SNAPSHOT_S3_OBJECT_SIGN_H

#include "base/bytes.h"

enum { OBJECT_HASH_HEX = 65, OBJECT_HEADERS = 16 };

/* A query's parameter, or a header with its name in lower case. */
struct object_pair {
    const char *name, *value;
};

struct object_key {
    const char *id, *secret;
    const char *token; /* for temporary credentials; "" = none */
};

struct object_signed {
    const char *method, *host; /* host: as the Host header has it */
    const char *path, *query;  /* escaped: object_escape, object_query */
    const struct object_pair *headers;
    size_t header_count;      /* at most OBJECT_HEADERS */
    const char *content_hash; /* object_hash of the body */
    const char *region, *service;
    int64_t time_s;
};

/* Percent-escapes all but letters, digits and -._~, and slashes if they are to stay. */
void object_escape(struct buffer *out, struct bytes text, bool slashes_stay);
/* "a=1&b=": escaped, in the order in which it is signed. Sorts the parameters. */
void object_query(struct buffer *out, struct object_pair *parameters, size_t count);

/* SHA-256 in hex. */
void object_hash(struct bytes content, char out[OBJECT_HASH_HEX]);

/* Appends the request's header lines, but for Host: those that were given, x-amz-date, x-amz-content-sha256, the token,
 * and the signature over all of it. */
void object_sign(const struct object_signed *request, const struct object_key *key, struct buffer *lines);

#endif
