/* Measures the steady growth of a database over hours. Between compactions its size rises and then falls again, so
 * growth counts only if both the lows and the highs rise.
 *
 * Thread: one at a time. */
#ifndef CORE_HEALTH_GROWTH_H
#define CORE_HEALTH_GROWTH_H

#include <stdint.h>

enum { GROWTH_HOURS = 72 };

/* All zero is an empty history. */
struct growth {
    struct growth_range {
        uint64_t low, high;
    } hours[GROWTH_HOURS + 1]; /* a ring, which includes the current hour */
    uint64_t seconds;
};

struct growth_forecast {
    uint64_t bytes_per_hour; /* 0 = no steady growth, or less than six hours of history */
    uint64_t full_in_s;      /* until the highs reach the quota; 0 = never */
};

/* Call once a second. */
void growth_sample(struct growth *growth, uint64_t bytes);
struct growth_forecast growth_forecast(const struct growth *growth, uint64_t quota);

#endif
