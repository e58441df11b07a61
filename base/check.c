/* Reports a failed CHECK and aborts the process. */
#include "base/check.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Formats on the stack, because the heap may be corrupt. Uses a single write, because other threads may still be
 * printing. */
void check_failed(const char *file, int line, const char *text, const char *format, ...)
{
    char message[1024];
    int n = snprintf(message, sizeof message - 1, "%s:%d: CHECK failed: %s", file, line, text);
    size_t len = n < 0 ? 0 : (size_t)n < sizeof message - 1 ? (size_t)n : sizeof message - 2;

    va_list args;
    va_start(args, format);
    int m = vsnprintf(message + len, sizeof message - 1 - len, format, args);
    va_end(args);
    if (m > 0) {
        size_t available = sizeof message - 2 - len;
        len += (size_t)m < available ? (size_t)m : available;
    }
    message[len] = '\n';
    ssize_t written = write(STDERR_FILENO, message, len + 1);
    (void)written; /* a failure cannot be reported anywhere */
    abort();
}
