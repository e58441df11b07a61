/* System clocks, in nanoseconds. The core must not use them: it receives the time with its events
 * (docs/internals/architecture.md, law 3). */
#ifndef BASE_OS_CLOCK_H
#define BASE_OS_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline int64_t clock_read_ns(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

/* Time since an arbitrary start, for measuring durations. */
static inline uint64_t clock_monotonic_ns(void)
{
    return (uint64_t)clock_read_ns(CLOCK_MONOTONIC);
}

/* Unix time, for display, files and other machines. It may jump backward. */
static inline int64_t clock_wall_ns(void)
{
    return clock_read_ns(CLOCK_REALTIME);
}

/* Sleeps for ns. A signal may end the sleep early. */
static inline void clock_rest_ns(uint64_t ns)
{
    nanosleep(&(struct timespec){.tv_sec = (time_t)(ns / 1000000000), .tv_nsec = (long)(ns % 1000000000)}, NULL);
}

#endif
