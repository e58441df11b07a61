/* RFC 3339 timestamps, and their other spellings in logs and file names. */
#include "base/text/rfc3339.h"

#include <stdbool.h>
#include <string.h>
#include <time.h>

#define DIGITS "0123456789"

static bool take_any(const char **text, const char *characters)
{
    const bool found = **text != '\0' && strchr(characters, **text) != NULL;
    *text += found;
    return found;
}

static bool take_number(const char **text, int min_digits, int max_digits, int *out)
{
    int digits = 0;
    for (*out = 0; digits < max_digits && take_any(text, DIGITS); digits++) {
        *out = *out * 10 + ((*text)[-1] - '0');
    }
    return digits >= min_digits;
}

/* A leading zero is optional only between separators. */
static bool take_field(const char **text, bool compact, const char *separator, int *out)
{
    return compact ? take_number(text, 2, 2, out) : take_any(text, separator) && take_number(text, 1, 2, out);
}

static bool take_date_and_time(const char **text, int64_t *seconds)
{
    const bool compact = strspn(*text, DIGITS) > 4;
    int year, month, day, hour, minute, second;
    if (!take_number(text, 4, 4, &year) || !take_field(text, compact, "-", &month) ||
        !take_field(text, compact, "-", &day) || !take_any(text, "Tt ") ||
        !take_number(text, compact ? 2 : 1, 2, &hour) || !take_field(text, compact, ":", &minute) ||
        !take_field(text, compact, ":", &second)) {
        return false;
    }
    struct tm date = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
    *seconds = (int64_t)timegm(&date) + ((int64_t)hour * 60 + minute) * 60 + second;
    /* timegm moves a day that does not exist into another month. Second 60 is a leap second. */
    return date.tm_mon == month - 1 && hour < 24 && minute < 60 && second <= 60;
}

/* Digits after the ninth are ignored. */
static bool take_fraction(const char **text, int64_t *nanoseconds)
{
    const char *start = *text;
    for (int64_t unit = 100000000; take_any(text, DIGITS); unit /= 10) {
        *nanoseconds += ((*text)[-1] - '0') * unit;
    }
    return *text > start;
}

static bool take_zone(const char **text, int64_t *ahead_s)
{
    take_any(text, " ");
    if (strncmp(*text, "UTC", 3) == 0) {
        *text += 3;
        return true;
    }
    if (take_any(text, "Zz")) {
        return true;
    }
    const int64_t sign = **text == '-' ? -1 : 1;
    int hours, minutes = 0;
    if (!take_any(text, "+-") || !take_number(text, 2, 2, &hours) ||
        ((take_any(text, ":") || strspn(*text, DIGITS) > 0) && !take_number(text, 2, 2, &minutes))) {
        return false;
    }
    *ahead_s = sign * 60 * (hours * 60 + minutes);
    return hours < 24 && minutes < 60;
}

const char *rfc3339_parse(const char *text, int64_t *seconds, int64_t *nanoseconds)
{
    int64_t ahead_s = 0;
    *seconds = *nanoseconds = 0;
    text += strspn(text, " \t\r\n");
    const bool valid = take_date_and_time(&text, seconds) &&
                       (!take_any(&text, ".,") || take_fraction(&text, nanoseconds)) && take_zone(&text, &ahead_s);
    *seconds -= ahead_s;
    return valid ? text : NULL;
}

bool rfc3339_parse_seconds(const char *text, int64_t *seconds)
{
    int64_t ignored;
    const char *rest = rfc3339_parse(text, seconds, &ignored);
    return rest != NULL && *rest == '\0' && *seconds > 0;
}
