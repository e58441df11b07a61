/* Logs a protocol violation, or aborts on it. */
#include "base/violation.h"

#include "base/check.h"
#include "base/log.h"
#include <stdarg.h>
#include <stdio.h>

static bool tolerated;

void violations_tolerate(void)
{
    tolerated = true;
}

void violation_report(const char *file, int line, unsigned long count, const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (!tolerated) {
        check_failed(file, line, "no protocol violation", " %s", text);
    }
    if ((count & (count - 1)) == 0) {
        log_error("ignored invalid input from a peer", log_str("error", text), log_uint("count", count),
                  log_str("advice", "run `kedgectl status`, and check that only members can reach the peer port"));
    }
}
