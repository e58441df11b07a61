/* Invariant checks that are always enabled. A violated invariant aborts the process, also in release builds: a
 * member that continued with a wrong state would replicate it through the Raft log. Never use these for failures of
 * the environment; handle those or return an error. */
#ifndef BASE_CHECK_H
#define BASE_CHECK_H

#include <assert.h>

/* Writes "file:line: CHECK failed: text" and the formatted message to stderr, then calls abort(). */
__attribute__((noreturn, cold, format(printf, 4, 5))) void check_failed(const char *file, int line, const char *text,
                                                                        const char *format, ...);

/* CHECK(condition) and CHECK(condition, "format", ...). */
#define CHECK(condition, ...)                                                                                          \
    do {                                                                                                               \
        if (__builtin_expect(!(condition), 0)) {                                                                       \
            check_failed(__FILE__, __LINE__, #condition, " " __VA_ARGS__);                                             \
        }                                                                                                              \
    } while (0)

#endif
