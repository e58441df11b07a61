/* The trace of a run, and its verdict. */
#include "chaos/recovery/world_impl.h"

#include "base/crc32c.h"
#include <stdarg.h>
#include <stdio.h>

void world_fail(struct world *w, const char *format, ...)
{
    va_list args;
    if (!w->result->failed) {
        w->result->failed = true;
        va_start(args, format);
        vsnprintf(w->result->message, sizeof w->result->message, format, args);
        va_end(args);
        world_note(w, "FAILED: %s", w->result->message);
    }
}

void world_note(struct world *w, const char *format, ...)
{
    char line[800];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    w->result->trace = (w->result->trace + w->now_ms) * UINT64_C(0x100000001b3) ^ crc32c(0, line, strlen(line));
    if (w->verbose) {
        fprintf(stderr, "%8.2f %s\n", (double)w->now_ms / 1000, line);
    }
}
