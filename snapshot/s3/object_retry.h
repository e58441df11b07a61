/* Decides how to recover from an object storage error. The decision uses the S3 error code, or the HTTP status if
 * the response has no code (a HEAD response, a proxy's error). No side effects. */
#ifndef SNAPSHOT_S3_OBJECT_RETRY_H
#define SNAPSHOT_S3_OBJECT_RETRY_H

enum object_retry {
    OBJECT_FINAL,    /* do not retry; report the error verbatim */
    OBJECT_WAIT,     /* retry after a pause */
    OBJECT_CARRY,    /* data was corrupted in transit: retry only a few times, because local memory may be at fault */
    OBJECT_CLOCK,    /* retry with the server's time instead of the local clock */
    OBJECT_KEYS,     /* retry with new credentials */
    OBJECT_ELSEWHERE /* retry in another region, or at another address */
};

enum object_retry object_retry(int status, const char *code);

#endif
