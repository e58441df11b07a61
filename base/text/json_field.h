/* The JSON reader: walks the fields of an object or the items of an array, and decodes strings as Go's encoding/json
 * does. A value is the text of one JSON value, as written. The input may be untrusted. Any thread. */
#ifndef BASE_TEXT_JSON_FIELD_H
#define BASE_TEXT_JSON_FIELD_H

#include "base/arena.h"
#include "base/bytes.h"

struct json_reader {
    struct bytes rest;
    struct arena *arena;
    bool object;
};

/* bracket: '{' or '['. False unless the text is exactly one valid value of that kind. */
bool json_open(struct json_reader *reader, struct bytes text, char bracket, struct arena *arena);
/* The next field or item; false at the end. *name (may be NULL) is set for a field, and is "" if it contains a NUL. */
bool json_next(struct json_reader *reader, const char **name, struct bytes *value);

/* Decodes a string; invalid UTF-8 and lone surrogates become U+FFFD. NULL if the value is not a string or has a NUL. */
char *json_string(struct bytes value, struct arena *arena);
bool json_is(struct bytes value, const char *literal); /* "null", "true" */

/* The value of a top-level field; len 0 if there is none or the object is invalid. The last duplicate wins. */
struct bytes json_field(struct bytes object, const char *name, struct arena *arena);
char *json_field_string(struct bytes object, const char *name, struct arena *arena);
/* 0 if the field is missing or is not an integer. */
int64_t json_field_integer(struct bytes object, const char *name, struct arena *arena);

#endif
