/* Splits the history into three equal periods, and takes the smallest rise between them. A single step, such as an
 * import, raises only one period over its predecessor, so it is no trend. */
#include "core/health/growth.h"

#include "base/rings.h"

#define HOUR_S RING_SIZE(3600U, 1U)
#define PERIODS 3
#define PERIOD_MIN_HOURS 2

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t rise(uint64_t from, uint64_t to)
{
    return to > from ? to - from : 0;
}

static struct growth_range join(struct growth_range a, struct growth_range b)
{
    return (struct growth_range){least(a.low, b.low), a.high > b.high ? a.high : b.high};
}

void growth_sample(struct growth *growth, uint64_t bytes)
{
    struct growth_range *hour = &growth->hours[growth->seconds / HOUR_S % (GROWTH_HOURS + 1)];
    RING_WRAPS_IF("database sizes", growth->seconds / HOUR_S > GROWTH_HOURS);
    const struct growth_range sample = {bytes, bytes};
    *hour = growth->seconds++ % HOUR_S == 0 ? sample : join(*hour, sample);
}

static struct growth_range range_of(const struct growth *growth, uint64_t first_hour, uint64_t hours)
{
    struct growth_range range = {UINT64_MAX, 0};
    for (uint64_t hour = first_hour; hour < first_hour + hours; hour++) {
        range = join(range, growth->hours[hour % (GROWTH_HOURS + 1)]);
    }
    return range;
}

struct growth_forecast growth_forecast(const struct growth *growth, uint64_t quota)
{
    uint64_t complete = growth->seconds / HOUR_S, period = least(complete, GROWTH_HOURS) / PERIODS;
    if (period < PERIOD_MIN_HOURS) {
        return (struct growth_forecast){0};
    }
    uint64_t first = complete - PERIODS * period, smallest = UINT64_MAX;
    uint64_t extra = least(complete, GROWTH_HOURS) % PERIODS;
    struct growth_range last = range_of(growth, first, period);
    last.high = range_of(growth, first - extra, period + extra).high; /* includes older peaks */
    for (uint64_t i = 1; i < PERIODS; i++) {
        const struct growth_range next = range_of(growth, first + i * period, period);
        smallest = least(smallest, least(rise(last.low, next.low), rise(last.high, next.high)));
        last = next;
    }
    /* A cleanup ends the trend at once, not only when the hour is over. */
    if (range_of(growth, (growth->seconds - 1) / HOUR_S, 1).low < last.low) {
        smallest = 0;
    }
    struct growth_forecast forecast = {.bytes_per_hour = smallest / period};
    if (forecast.bytes_per_hour > 0 && quota > last.high) {
        forecast.full_in_s = 1 + (uint64_t)((double)(quota - last.high) / (double)forecast.bytes_per_hour * HOUR_S);
    }
    return forecast;
}
