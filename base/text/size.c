/* Parses byte sizes with units. */
#include "base/text/size.h"

#include <string.h>

#define DIGITS "0123456789"
#define MAX_WHOLE_DIGITS 12
#define MAX_FRACTION_DIGITS 6
#define LIMIT UINT64_C(1000000000000000000)

/* Returns 0 for an unknown unit. Case matters, because programs disagree on what "gb" and "m" mean. */
static uint64_t factor_of(const char *unit)
{
    static const struct {
        const char *names[3];
        uint64_t factor;
    } units[] = {
        {{"", "B"}, 1},
        {{"k", "kB", "KB"}, 1000},
        {{"M", "MB"}, 1000000},
        {{"G", "GB"}, 1000000000},
        {{"T", "TB"}, UINT64_C(1000000000000)},
        {{"Ki", "KiB"}, UINT64_C(1) << 10},
        {{"Mi", "MiB"}, UINT64_C(1) << 20},
        {{"Gi", "GiB"}, UINT64_C(1) << 30},
        {{"Ti", "TiB"}, UINT64_C(1) << 40},
    };
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        for (size_t j = 0; j < 3 && units[i].names[j] != NULL; j++) {
            if (strcmp(unit, units[i].names[j]) == 0) {
                return units[i].factor;
            }
        }
    }
    return 0;
}

static uint64_t value_of(const char *digits, size_t count)
{
    uint64_t value = 0;
    for (size_t i = 0; i < count; i++) {
        value = value * 10 + (uint64_t)(digits[i] - '0');
    }
    return value;
}

bool size_parse(const char *text, uint64_t *out)
{
    const size_t whole = strspn(text, DIGITS);
    const size_t places = text[whole] == '.' ? strspn(text + whole + 1, DIGITS) : 0;
    const char *unit = text + whole + (places > 0 ? places + 1 : 0);
    const uint64_t factor = factor_of(unit[0] == ' ' && unit[1] != '\0' ? unit + 1 : unit);
    if (whole == 0 || whole > MAX_WHOLE_DIGITS || places > MAX_FRACTION_DIGITS || factor == 0 ||
        (places > 0 && factor == 1) || value_of(text, whole) > LIMIT / factor) {
        return false;
    }
    uint64_t fraction = places == 0 ? 0 : value_of(text + whole + 1, places) * factor;
    for (size_t i = 0; i < places; i++) {
        fraction /= 10;
    }
    *out = value_of(text, whole) * factor + fraction;
    return *out < LIMIT;
}
