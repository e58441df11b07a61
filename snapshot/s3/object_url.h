/* URLs of objects and prefixes:
 *
 *   s3://BUCKET/PATH?endpoint=https://HOST:PORT&region=R&path-style=1&sse=aws:kms&kms-key=K&lock=30d
 *   https://HOST/PATH      a file to download; the URL is used unchanged
 *
 * Missing settings come from AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, and AWS_REGION or AWS_DEFAULT_REGION. The
 * default is AWS in us-east-1. Endpoints other than AWS use path-style addressing unless path-style=0. Any thread. */
#ifndef SNAPSHOT_S3_OBJECT_URL_H
#define SNAPSHOT_S3_OBJECT_URL_H

#include "snapshot/s3/object_endpoint.h"

struct object_url {
    const char *bucket;   /* NULL for an https:// URL */
    const char *path;     /* without leading or trailing slashes; for https://, everything after the host */
    const char *endpoint; /* "" = AWS */
    const char *region;
    bool path_style;
    const char *sse, *kms_key; /* server-side encryption; "" = the bucket's default */
    int64_t lock_s;            /* the object lock period of new objects; 0 = none */
};

/* True if the text is a URL, not a file name. */
bool object_url_is_remote(const char *text);
/* Returns NULL, or an error text that says what is expected. All strings are in the arena. */
const char *object_url_parse(struct arena *arena, const char *text, struct object_url *out);
/* Splits an object's URL into the URL of its prefix, with the same parameters, and its name. */
const char *object_url_parent(struct arena *arena, const char *url, const char **name);
/* The URL of an object under a prefix. */
const char *object_url_inside(struct arena *arena, const char *parent, const char *name);
/* AWS's endpoint for a service ("s3", "sts") in a region. The domain depends on the region's partition. */
const char *object_url_of_service(struct arena *arena, const char *service, const char *region);
/* Computes the bucket's endpoint in `region`, and the path prefix: "/" or "/BUCKET/". Returns NULL or an error text. */
const char *object_url_place(struct arena *arena, const struct object_url *url, const char *region,
                             struct object_endpoint *out, const char **before);

#endif
