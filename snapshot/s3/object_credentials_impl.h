/* Shared by the files that read credentials. */
#ifndef SNAPSHOT_S3_OBJECT_CREDENTIALS_IMPL_H
#define SNAPSHOT_S3_OBJECT_CREDENTIALS_IMPL_H

#include "snapshot/s3/object_credentials.h"

/* Each fills in *out, which starts zeroed, or returns an error and sets c->reason. */
int credentials_web_identity(struct object_credentials *c, const char *region, struct credentials_keys *out);
int credentials_container(struct object_credentials *c, struct credentials_keys *out);
int credentials_imds(struct object_credentials *c, struct credentials_keys *out);

/* The URLs that the environment selects. credentials_container_url returns NULL, or why there is no usable one. */
const char *credentials_sts_url(struct arena *arena, const char *region);
const char *credentials_container_url(struct arena *arena, const char **url);

/* Parse a shared credentials file, and the response of the container or metadata service. False: no complete keys. */
bool credentials_parse_file(struct bytes text, const char *profile, struct credentials_keys *out);
bool credentials_parse_json(struct bytes json, struct credentials_keys *out);

/* Sets c->reason and returns the error. */
int credentials_refuse(struct object_credentials *c, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Reads a small file without its trailing white space. False, and c->reason says why. */
bool credentials_read(struct object_credentials *c, const char *path, struct buffer *out);

/* False if the text does not fit. */
bool credentials_copy(char *to, size_t size, const char *from);

/* The value of an environment variable, or "" if it is not set. */
const char *credentials_variable(const char *name);

#endif
