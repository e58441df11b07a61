/* Records and prints the results of runs, for all three simulators. */
#include "base/crc32c.h"
#include "chaos/sim/sim.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void sim_result_fail(struct sim_result *result, uint64_t now_ms, const char *format, ...)
{
    if (result->failed) {
        return;
    }
    result->failed = true;
    const int n = snprintf(result->message, sizeof result->message, "at %" PRIu64 " ms: ", now_ms);
    va_list args;
    va_start(args, format);
    vsnprintf(result->message + n, sizeof result->message - (size_t)n, format, args);
    va_end(args);
}

void sim_result_note(struct sim_result *result, uint64_t now_ms, bool verbose, const char *format, ...)
{
    char line[1200];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    result->trace = (result->trace + now_ms) * UINT64_C(0x100000001b3) ^ crc32c(0, line, strlen(line));
    if (verbose) {
        fprintf(stderr, "%8.2f %s\n", (double)now_ms / 1000, line);
    }
}

void sim_counters_print(const char *prefix, const struct sim_counter *counters, size_t count, const uint64_t *values)
{
    for (size_t i = 0; i < count; i++) {
        if (counters[i].heading != NULL) {
            printf("%s: %s:", prefix, counters[i].heading);
        }
        const bool ends_line = i + 1 == count || counters[i + 1].heading != NULL;
        printf(" %" PRIu64 " %s%c", values[i], counters[i].text, ends_line ? '\n' : ',');
    }
}
