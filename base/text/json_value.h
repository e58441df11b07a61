/* Parses JSON scalars by the rules of protobuf's JSON mapping. */
#ifndef BASE_TEXT_JSON_VALUE_H
#define BASE_TEXT_JSON_VALUE_H

#include "base/bytes.h"

enum json_string { JSON_STRING_OK, JSON_STRING_NOT_UTF8, JSON_STRING_SURROGATE, JSON_STRING_SHORT };

/* Appends the unescaped content of a string that json_scan has validated. A lone surrogate is an error: *escape then
 * points to the escape after it, and JSON_STRING_SHORT means that fewer than six bytes remain for the pair. If `escape`
 * is NULL, a lone surrogate becomes U+FFFD instead. */
enum json_string json_value_string(struct bytes quoted, struct buffer *out, struct bytes *escape);

/* Decodes base64 in place, and updates *len. Accepts either alphabet, but not a mix. Padding is optional: a length that
 * is not a multiple of four means unpadded input. Line endings are skipped. */
bool json_value_base64(uint8_t *data, size_t *len);

/* Parses an exact integer, which may have a fraction or exponent ("1e3", "5.0"). Returns false if the number is not an
 * integer or does not fit in `bits` bits. A delimiter and further text may follow the number. */
bool json_value_integer(struct bytes text, bool is_signed, unsigned bits, uint64_t *out);

#endif
