/* RFC 3339 timestamps, such as "2026-11-23T03:14:05Z" or "2026-11-23T04:14:05.123456789+01:00". */
#ifndef BASE_TEXT_RFC3339_H
#define BASE_TEXT_RFC3339_H

#include <stdint.h>

/* What stands behind the time with which the text begins; or NULL: it begins with none. */
const char *rfc3339_parse(const char *text, int64_t *seconds, int64_t *nanoseconds);

#endif
