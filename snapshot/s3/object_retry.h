/* Decides how to recover from an object storage error. The decision uses the S3 error code, or the HTTP status if
 * the response has no code (a HEAD response, a proxy's error). No side effects. */
#ifndef SNAPSHOT_S3_OBJECT_RETRY_H
#define SNAPSHOT_S3_OBJECT_RETRY_H

enum object_retry {
    OBJECT_FINAL, /* do not retry; report the error verbatim */
    OBJECT_WAIT,  /* the same again, later */
    OBJECT_CARRY, /* bytes changed on the way: again, but not for ever, for then this machine's memory changes them */
    OBJECT_CLOCK, /* the store's time in place of this machine's */
    OBJECT_KEYS,  /* new credentials */
    OBJECT_ELSEWHERE /* another region, or another address */
};

enum object_retry object_retry(int status, const char *code);

#endif
