/* Base64, compatible with Go. */
#include "base/text/base64.h"

static int digit_of(uint8_t c, enum base64_signs signs)
{
    if (c >= 'A' && c <= 'Z') {
        return c - 'A';
    }
    if (c >= 'a' && c <= 'z') {
        return c - 'a' + 26;
    }
    if (c >= '0' && c <= '9') {
        return c - '0' + 52;
    }
    return c == (signs == BASE64_URL ? '-' : '+') ? 62 : c == (signs == BASE64_URL ? '_' : '/') ? 63 : -1;
}

bool base64_decode(uint8_t *data, size_t *len, enum base64_signs signs, bool padded)
{
    size_t to = 0, digits = 0, padding = 0;
    uint32_t bits = 0;
    for (size_t i = 0; i < *len; i++) {
        if (data[i] == '\r' || data[i] == '\n') {
            continue;
        }
        if (data[i] == '=') {
            padding++;
            continue;
        }
        int digit = digit_of(data[i], signs);
        if (digit < 0 || padding > 0) {
            return false;
        }
        bits = bits << 6 | (uint32_t)digit;
        if (digits++ % 4 != 0) {
            data[to++] = (uint8_t)(bits >> (6 - 2 * ((digits - 1) % 4)));
        }
    }
    *len = to;
    return digits % 4 != 1 && padding == (padded ? (4 - digits % 4) % 4 : 0);
}
