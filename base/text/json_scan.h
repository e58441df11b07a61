/* Validates a JSON value and finds its end. The error texts are those of Go's encoding/json, because etcd's gateway
 * reads a request body with that package first. */
#ifndef BASE_TEXT_JSON_SCAN_H
#define BASE_TEXT_JSON_SCAN_H

#include "base/arena.h"
#include "base/bytes.h"

#define JSON_SCAN_DEPTH 10000 /* nesting limit for objects and arrays, as in Go */

/* Scans the first value of the text, and ignores the rest. *length is the offset of its end, or 0 if there is only
 * white space. Returns 0, or ERR_INVALID with *reason in the arena. The scan is iterative, with one bit per nesting
 * level. Strings are not checked for UTF-8, because Go replaces invalid bytes. */
int json_scan(struct bytes text, struct arena *arena, size_t *length, const char **reason);

#endif
