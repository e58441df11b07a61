/* Formats numbers, sizes and times for display. */
#include "base/text/human.h"

#include <time.h>

const char *human_bytes(struct arena *arena, uint64_t size)
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    double value = (double)size;
    int unit = 0;
    if (size < 10) {
        return arena_printf(arena, "%llu B", (unsigned long long)size);
    }
    while (value >= 1000 && unit < 6) {
        value /= 1000;
        unit++;
    }
    double rounded = (double)(uint64_t)(value * 10 + 0.5) / 10;
    return arena_printf(arena, rounded < 10 ? "%.1f %s" : "%.0f %s", rounded, units[unit]);
}

const char *human_ms(struct arena *arena, uint64_t ms)
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{1000, "s"}, {60000, "min"}, {3600000, "h"}, {86400000, "days"}};
    size_t unit = 0;
    while (unit + 1 < sizeof units / sizeof units[0] && ms >= 2 * units[unit + 1].ms) {
        unit++;
    }
    return arena_printf(arena, "%llu %s", (unsigned long long)(ms / units[unit].ms), units[unit].name);
}

const char *human_number(struct arena *arena, double value)
{
    return arena_printf(arena, value >= 10 || value == 0 ? "%.0f" : "%.1f", value);
}

const char *human_time(struct arena *arena, int64_t time_s)
{
    time_t at = (time_t)time_s;
    struct tm utc;
    char text[32] = "";
    if (gmtime_r(&at, &utc) != NULL) {
        strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
    return arena_printf(arena, "%s", text);
}
