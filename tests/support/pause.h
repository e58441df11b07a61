/* A pause in a test that runs an event loop. A busy machine can keep a test off the CPU for longer than the pause, and
 * the code under test would then never get its turn. So a pause lasts for a time and for a number of turns. */
#ifndef TESTS_SUPPORT_PAUSE_H
#define TESTS_SUPPORT_PAUSE_H

#include "base/os/clock.h"
#include <stdbool.h>

#define PAUSE_TURNS 20

struct pause {
    uint64_t until_ns, turns;
};

static inline struct pause pause_of(uint64_t ms)
{
    return (struct pause){clock_monotonic_ns() + ms * 1000000, ms < PAUSE_TURNS ? ms : PAUSE_TURNS};
}

/* Call once for each turn of the loop. */
static inline bool pause_lasts(struct pause *pause)
{
    if (pause->turns > 0) {
        pause->turns--;
        return true;
    }
    return clock_monotonic_ns() < pause->until_ns;
}

#endif
