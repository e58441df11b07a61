/* The forecast must see steady growth through the compaction sawtooth, and must not take the sawtooth for growth. */
#include "core/health/growth.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define HOUR UINT64_C(3600)
#define MB UINT64_C(1000000)
#define QUOTA (2000 * MB)

static uint64_t sawtooth(uint64_t second, uint64_t period)
{
    return 100 * MB + second % period * 800 * MB / period;
}

static void test_a_sawtooth_is_no_growth(void **state)
{
    static const uint64_t periods[] = {300, HOUR, 5 * HOUR, 24 * HOUR};
    (void)state;
    for (size_t i = 0; i < sizeof periods / sizeof periods[0]; i++) {
        struct growth growth = {0};
        for (uint64_t second = 0; second < 80 * HOUR; second++) {
            /* The history begins shortly before a compaction. A first rise of six hours would look like growth. */
            growth_sample(&growth, sawtooth(second + periods[i] - 100, periods[i]));
            if (second % 1800 == 0) {
                assert_int_equal(growth_forecast(&growth, QUOTA).full_in_s, 0);
            }
        }
    }
}

static void test_an_import_is_no_growth(void **state)
{
    struct growth growth = {0};
    (void)state;
    for (uint64_t second = 0; second < 24 * HOUR; second++) {
        growth_sample(&growth, second < 9 * HOUR / 2 ? MB : 1000 * MB);
        if (second % 1800 == 0) {
            assert_int_equal(growth_forecast(&growth, QUOTA).full_in_s, 0);
        }
    }
}

static void test_growth_shows_through_a_sawtooth(void **state)
{
    struct growth growth = {0};
    (void)state;
    for (uint64_t second = 0; second < 12 * HOUR; second++) {
        growth_sample(&growth, sawtooth(second, HOUR) + second * 25 * MB / HOUR);
    }
    const struct growth_forecast forecast = growth_forecast(&growth, QUOTA);
    assert_int_equal(forecast.bytes_per_hour, 25 * MB);
    assert_int_equal(forecast.full_in_s / HOUR, 32); /* the highs are at 1200 MB */

    growth_sample(&growth, 10 * MB);
    assert_int_equal(growth_forecast(&growth, QUOTA).full_in_s, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_sawtooth_is_no_growth),
        cmocka_unit_test(test_an_import_is_no_growth),
        cmocka_unit_test(test_growth_shows_through_a_sawtooth),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
