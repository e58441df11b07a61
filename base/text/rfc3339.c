/* RFC 3339 timestamps. */
#include "base/text/rfc3339.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DIGITS "0123456789"

/* Digits after the ninth are ignored. */
static const char *take_fraction(const char *text, int64_t *nanoseconds)
{
    size_t digits = strspn(text, DIGITS);
    int64_t unit = 100000000;
    for (size_t i = 0; i < digits; i++, unit /= 10) {
        *nanoseconds += (text[i] - '0') * unit;
    }
    return digits == 0 ? NULL : text + digits;
}

static const char *take_zone(const char *text, int64_t *ahead_s)
{
    if (*text == 'Z') {
        return text + 1;
    }
    if ((*text != '+' && *text != '-') || strspn(text + 1, DIGITS) != 2 || text[3] != ':' ||
        strspn(text + 4, DIGITS) < 2) {
        return NULL;
    }
    int64_t minutes = (text[1] - '0') * 600 + (text[2] - '0') * 60 + (text[4] - '0') * 10 + (text[5] - '0');
    *ahead_s = (*text == '-' ? -60 : 60) * minutes;
    return text + 6;
}

const char *rfc3339_parse(const char *text, int64_t *seconds, int64_t *nanoseconds)
{
    struct tm tm = {0};
    int64_t ahead_s = 0;
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
    *nanoseconds = 0;
    if (rest != NULL && *rest == '.') {
        rest = take_fraction(rest + 1, nanoseconds);
    }
    rest = rest == NULL ? NULL : take_zone(rest, &ahead_s);
    *seconds = (int64_t)timegm(&tm) - ahead_s;
    return rest;
}
