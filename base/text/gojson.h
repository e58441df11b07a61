/* Writes quoted JSON strings as Go's encoding/json does, which also escapes characters that are special in HTML. */
#ifndef BASE_TEXT_GOJSON_H
#define BASE_TEXT_GOJSON_H

#include "base/bytes.h"

/* Each byte of invalid UTF-8 becomes U+FFFD. */
void gojson_string(struct buffer *out, struct bytes text);
/* Writes the bytes as a base64 string, as Go does for []byte. */
void gojson_bytes(struct buffer *out, struct bytes content);

#endif
