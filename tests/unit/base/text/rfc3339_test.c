#include "base/text/rfc3339.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void test_times_are_read_with_their_zone_and_parts_of_a_second(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t seconds, nanoseconds;
        const char *rest;
    } rows[] = {
        {"1970-01-01T00:00:00Z", 0, 0, ""},
        {"2026-11-23T03:14:05Z", 1795403645, 0, ""},
        {"2026-11-23T04:14:05+01:00", 1795403645, 0, ""},
        {"2026-11-23T04:14:05.000001+0100", 1795403645, 1000, ""},
        {"20261123T031405Z", 1795403645, 0, ""},
        {"2026-11-23 04:14:05+01:00", 1795403645, 0, ""},
        {"2026-11-23 04:14:05 +0100", 1795403645, 0, ""},
        {"2026-11-23 04:14:05+01", 1795403645, 0, ""},
        {"2026-11-23 03:14:05 UTC", 1795403645, 0, ""},
        {"2026-11-23t03:14:05z", 1795403645, 0, ""},
        {"2026-11-23T3:14:5Z", 1795403645, 0, ""},
        {"2026-11-23T03:14:05,5+00:00", 1795403645, 500000000, ""},
        {"2024-02-29T00:00:00Z", 1709164800, 0, ""},
        {"2026-11-22T21:44:05-05:30", 1795403645, 0, ""},
        {"2026-11-23T03:14:05.5Z\",", 1795403645, 500000000, "\","},
        {"2026-11-23T03:14:05.000000001Z", 1795403645, 1, ""},
        {"2026-11-23T03:14:05.0000000019Z", 1795403645, 1, ""},
        {"2026-11-23T04:14:05+01:000", 1795403645, 0, "0"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        int64_t seconds, nanoseconds;
        const char *rest = rfc3339_parse(rows[i].text, &seconds, &nanoseconds);
        assert_non_null(rest);
        assert_string_equal(rest, rows[i].rest);
        assert_int_equal(seconds, rows[i].seconds);
        assert_int_equal(nanoseconds, rows[i].nanoseconds);
    }
}

static void test_what_is_no_time_is_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {"",
                                        "Z",
                                        "2026-11-23",
                                        "2026-02-30T03:14:05Z",
                                        "2026-02-29T03:14:05Z",
                                        "2100-02-29T03:14:05Z",
                                        "20260431T031405Z",
                                        "2026-11-00T03:14:05Z",
                                        "2026-00-10T03:14:05Z",
                                        "2026-11-23T24:00:00Z",
                                        "2026-11-23T03:60:05Z",
                                        "2026-11-23T03:14:61Z",
                                        "26-11-23T03:14:05Z",
                                        "2026-11-23T03:14:05",
                                        "2026-13-23T03:14:05Z",
                                        "2026-11-23T03:14:05.Z",
                                        "2026-11-23T03:14:05+1:00",
                                        "2026-11-23T03:14:05+010",
                                        "2026-11-23T03:14:05+24:00",
                                        "2026-11-23T03:14:05+01:60",
                                        "2026-11-23 03:14:05 CST",
                                        "20261123T031405",
                                        "20261123T31405Z",
                                        "2026-11-23T03:14:05+-1:00",
                                        "2026-11-23T03:14:05+01:0"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        int64_t seconds, nanoseconds;
        assert_null(rfc3339_parse(texts[i], &seconds, &nanoseconds));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_times_are_read_with_their_zone_and_parts_of_a_second),
        cmocka_unit_test(test_what_is_no_time_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
