/* Reads single fields of a JSON object. The text may be untrusted. Any thread. */
#ifndef BASE_JSON_FIELD_H
#define BASE_JSON_FIELD_H

#include "base/arena.h"
#include "base/bytes.h"

/* The value of a top-level field as it is written, or len 0 if there is none. Of duplicate fields the last one counts.
 * Reading stops at the first syntax error: call json_scan first to reject such a text. */
struct bytes json_field(struct bytes object, const char *name, struct arena *arena);

/* The same for a string, with its escapes resolved. NULL if the field is missing, is not a string or contains a NUL. */
char *json_field_string(struct bytes object, const char *name, struct arena *arena);

#endif
