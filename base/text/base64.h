/* Base64 that accepts the same input as Go's encoding/base64, which etcd and its clients use. */
#ifndef BASE_TEXT_BASE64_H
#define BASE_TEXT_BASE64_H

#include "base/bytes.h"

enum base64_signs { BASE64_STANDARD /* + and / */, BASE64_URL /* - and _ */ };

/* Decodes in place: the result is shorter. Padded: whole groups of four; otherwise a '=' is a fault. Line ends are
 * skipped, bits that the last sign has too many are not looked at. */
bool base64_decode(uint8_t *data, size_t *len, enum base64_signs signs, bool padded);

#endif
