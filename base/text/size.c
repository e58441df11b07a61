/* Parses byte sizes with units. */
#include "base/text/size.h"

#include <stdlib.h>
#include <string.h>

bool size_parse(const char *text, uint64_t *out)
{
    static const struct {
        const char *name;
        uint64_t factor;
    } units[] = {{"", 1},          {"B", 1},           {"k", 1000},       {"M", 1000000},    {"G", 1000000000},
                 {"Ki", 1u << 10}, {"Mi", 1u << 20},   {"Gi", 1u << 30},  {"kB", 1000},      {"KB", 1000},
                 {"MB", 1000000},  {"GB", 1000000000}, {"KiB", 1u << 10}, {"MiB", 1u << 20}, {"GiB", 1u << 30}};
    char *unit;
    uint64_t number = strtoull(text, &unit, 10);
    if (*text < '0' || *text > '9' || unit - text > 12) {
        return false;
    }
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (strcmp(unit, units[i].name) == 0) {
            *out = number * units[i].factor;
            return *out / units[i].factor == number && *out < UINT64_C(1000000000000000000);
        }
    }
    return false;
}
