/* Base64 that accepts the same input as Go's encoding/base64, which etcd and its clients use. */
#ifndef BASE_TEXT_BASE64_H
#define BASE_TEXT_BASE64_H

#include "base/bytes.h"

enum base64_signs { BASE64_STANDARD /* + and / */, BASE64_URL /* - and _ */ };

/* Decodes in place, and updates *len. If `padded`, the input must be whole groups of four; otherwise '=' is an error.
 * Line endings are skipped, and unused bits of the last character are ignored. */
bool base64_decode(uint8_t *data, size_t *len, enum base64_signs signs, bool padded);

#endif
