/* Validates a JSON value and finds its end. The error texts are those of Go's encoding/json, because etcd's gateway
 * reads a request body with that package first. */
#ifndef BASE_TEXT_JSON_SCAN_H
#define BASE_TEXT_JSON_SCAN_H

#include "base/arena.h"
#include "base/bytes.h"

#define JSON_SCAN_DEPTH 10000 /* nested objects and arrays, as Go's limit */

/* Scans the first value of the text; what follows it is nobody's business. *length: bytes up to its end, 0 if there is
 * nothing but white space. Returns 0, or ERR_INVALID with *reason in the arena. Iterative: memory is one bit a level.
 * Strings are not checked for UTF-8 (Go replaces what is not). */
int json_scan(struct bytes text, struct arena *arena, size_t *length, const char **reason);

#endif
