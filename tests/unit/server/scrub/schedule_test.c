/* The schedule of scrubs, over simulated months. */
#include "server/scrub/schedule.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define HOUR ((int64_t)3600 * 1000)
#define DAY (24 * HOUR)
#define WEEK (7 * DAY)
#define NOW ((int64_t)1798127012345)

static struct scrub_schedule member(int64_t rank)
{
    return (struct scrub_schedule){.interval_ms = WEEK,
                                   .cluster_id = 0xcdf818194e3a8c32,
                                   .rank = rank,
                                   .count = 3,
                                   .scrubbed_ms = NOW,
                                   .started_ms = NOW};
}

static void test_a_member_that_restarts_daily_scrubs_weekly(void **state)
{
    (void)state;
    struct scrub_schedule s = member(1);
    unsigned scrubs = 0;
    for (int64_t now = NOW; now < NOW + 10 * WEEK + WEEK / 2; now += HOUR) {
        s.started_ms = (now - NOW) % DAY == 0 ? now : s.started_ms;
        if (scrub_due_ms(&s, now) <= now) {
            assert_in_range(now - s.scrubbed_ms, scrubs == 0 ? WEEK / 2 : WEEK - HOUR,
                            scrubs == 0 ? WEEK * 3 / 2 : WEEK + HOUR);
            s.scrubbed_ms = now;
            scrubs++;
        }
    }
    assert_int_equal(scrubs, 10);
}

static void test_members_are_spread_out(void **state)
{
    (void)state;
    struct scrub_schedule a = member(0), b = member(1);
    assert_int_equal((scrub_due_ms(&b, NOW) - scrub_due_ms(&a, NOW) + WEEK) % WEEK, WEEK / 3);
    a.scrubbed_ms = b.scrubbed_ms = NOW - 5 * WEEK;
    assert_int_equal(scrub_due_ms(&a, NOW), NOW + HOUR / 6);
    assert_int_equal(scrub_due_ms(&b, NOW), NOW + HOUR / 3);
}

static void test_a_wrong_clock_a_failure_and_no_interval(void **state)
{
    (void)state;
    struct scrub_schedule s = member(0);
    s.scrubbed_ms = NOW + 500 * WEEK;
    assert_int_equal(scrub_due_ms(&s, NOW), NOW + HOUR / 6);
    s.attempted_ms = NOW;
    assert_int_equal(scrub_due_ms(&s, NOW), NOW + 6 * HOUR);
    s.interval_ms = 0;
    assert_int_equal(scrub_due_ms(&s, NOW), INT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_member_that_restarts_daily_scrubs_weekly),
        cmocka_unit_test(test_members_are_spread_out),
        cmocka_unit_test(test_a_wrong_clock_a_failure_and_no_interval),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
