/* AWS credentials for signing requests. They are renewed five minutes before they expire, and when the server rejects
 * them. If a renewal fails, the current keys stay in use until they expire.
 *
 *   env            AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN
 *   web-identity   the token in AWS_WEB_IDENTITY_TOKEN_FILE, exchanged at STS for keys of AWS_ROLE_ARN
 *   container      AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI, with AWS_CONTAINER_AUTHORIZATION_TOKEN[_FILE]
 *   file:PATH      a shared credentials file: the profile AWS_PROFILE, or "default"
 *   imds           the instance metadata service (version 2), or AWS_EC2_METADATA_SERVICE_ENDPOINT. Only on request,
 *                  because in a container it hangs or grants the node's permissions.
 *
 * "": the first of env, web-identity and container whose variables are set, then the user's shared credentials file.
 * Thread: the owner's. */
#ifndef SNAPSHOT_S3_OBJECT_CREDENTIALS_H
#define SNAPSHOT_S3_OBJECT_CREDENTIALS_H

#include "snapshot/s3/object_http.h"
#include "snapshot/s3/object_sign.h"

enum { OBJECT_KEY_BYTES = 256, OBJECT_TOKEN_BYTES = 16384 };

struct credentials_keys {
    char id[OBJECT_KEY_BYTES], secret[OBJECT_KEY_BYTES], token[OBJECT_TOKEN_BYTES];
    int64_t expires_s; /* INT64_MAX = never; 0 = there are no keys */
};

struct object_credentials {
    struct object_http *http; /* the owner sets this and `source`, and owns both */
    const char *source;       /* "" or one of the sources listed above */

    /* private */
    struct credentials_keys keys;
    int64_t renew_s;
    char reason[700];
};

/* Validates the name of a source. Returns NULL or an error text. */
const char *object_credentials_check(const char *source);
/* For the tools: reads the source from KEDGE_BACKUP_CREDENTIALS ("" if unset). Returns NULL or an error text. */
const char *object_credentials_chosen(const char **source);

/* 0: *key is valid until the next call. ERR_AGAIN: a service did not respond, and a retry may help. ERR_INVALID: the
 * credentials are missing or were refused. After an error `reason` says why. */
int object_credentials_get(struct object_credentials *c, const char *region, struct object_key *key);

/* The server rejected the keys: the next call reads them again. */
void object_credentials_forget(struct object_credentials *c);

#endif
