/* Reports input that no correct member sends, such as a committed entry that cannot be decoded. The caller then ignores
 * that input.
 *
 * The shipped programs log a violation and go on, because a peer must not be able to stop them. In the simulators and
 * the tests every member is this code, so a violation is a bug, and it aborts the process as a CHECK does.
 *
 * Thread: any. */
#ifndef BASE_VIOLATION_H
#define BASE_VIOLATION_H

#include <stdatomic.h>

/* From now on, violations are only logged. Call it before other threads start. */
void violations_tolerate(void);

/* VIOLATION("format", ...). Each place logs its 1st, 2nd, 4th, 8th violation and so on, so a peer cannot flood the log. */
#define VIOLATION(...)                                                                                                 \
    do {                                                                                                               \
        static atomic_ulong count_;                                                                                    \
        violation_report(__FILE__, __LINE__, ++count_, __VA_ARGS__);                                                   \
    } while (0)

__attribute__((cold, format(printf, 4, 5))) void violation_report(const char *file, int line, unsigned long count,
                                                                  const char *format, ...);

#endif
