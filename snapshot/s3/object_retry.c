/* Classifies S3 errors by how a request can be retried. */
#include "snapshot/s3/object_retry.h"

#include <stddef.h>
#include <string.h>

enum object_retry object_retry(int status, const char *code)
{
    static const struct {
        const char *code;
        enum object_retry remedy;
    } known[] = {
        {"InternalError", OBJECT_WAIT},
        {"SlowDown", OBJECT_WAIT},
        {"ServiceUnavailable", OBJECT_WAIT},
        {"RequestTimeout", OBJECT_WAIT},
        {"OperationAborted", OBJECT_WAIT},
        {"ConditionalRequestConflict", OBJECT_WAIT},
        {"BadDigest", OBJECT_CARRY},
        {"XAmzContentSHA256Mismatch", OBJECT_CARRY},
        {"RequestTimeTooSkewed", OBJECT_CLOCK},
        {"ExpiredToken", OBJECT_KEYS},
        {"InvalidToken", OBJECT_KEYS},
        {"InvalidAccessKeyId", OBJECT_KEYS},
        {"TokenRefreshRequired", OBJECT_KEYS},
        {"SignatureDoesNotMatch", OBJECT_KEYS},
        {"IllegalLocationConstraintException", OBJECT_ELSEWHERE},
        {"AuthorizationHeaderMalformed", OBJECT_ELSEWHERE},
        {"PermanentRedirect", OBJECT_ELSEWHERE},
        {"TemporaryRedirect", OBJECT_ELSEWHERE},
    };
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (strcmp(known[i].code, code) == 0) {
            return known[i].remedy;
        }
    }
    switch (status) {
    case 301:
    case 302:
    case 303:
    case 307:
    case 308:
        return OBJECT_ELSEWHERE;
    case 400: /* the response to a HEAD has no code, and may name the right region in a header */
        return *code == '\0' ? OBJECT_ELSEWHERE : OBJECT_FINAL;
    case 408:
    case 429:
        return OBJECT_WAIT;
    case 501: /* Not Implemented is permanent */
        return OBJECT_FINAL;
    default:
        return status >= 500 ? OBJECT_WAIT : OBJECT_FINAL;
    }
}
