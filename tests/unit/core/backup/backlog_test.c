#include "core/backup/backlog.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_an_archive_that_advances_slowly_stays_behind(void **state)
{
    (void)state;
    struct backlog backlog = {0};
    assert_int_equal(backlog_since_ms(&backlog, 0), UINT64_MAX);
    backlog_add(&backlog, 10, 1000, 100);
    backlog_add(&backlog, 15, 1050, 100);
    backlog_add(&backlog, 20, 2000, 100);
    backlog_add(&backlog, 20, 9000, 100);
    assert_int_equal(backlog_since_ms(&backlog, 14), 1000);
    backlog_drop(&backlog, 15);
    assert_int_equal(backlog_since_ms(&backlog, 15), 2000);
    backlog_drop(&backlog, 20);
    assert_int_equal(backlog_since_ms(&backlog, 20), UINT64_MAX);
    backlog_add(&backlog, 21, 9500, 100);
    assert_int_equal(backlog_since_ms(&backlog, 20), 9500);
}

static void test_a_long_outage_is_never_understated(void **state)
{
    (void)state;
    struct backlog backlog = {0};
    for (uint64_t index = 1; index <= 1000; index++) {
        backlog_add(&backlog, index, index * 1000, 100);
    }
    for (uint64_t index = 1; index <= 1000; index++) {
        assert_in_range(backlog_since_ms(&backlog, index - 1), 1000, index * 1000);
    }
    assert_int_equal(backlog_since_ms(&backlog, 999), 1000 * 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_archive_that_advances_slowly_stays_behind),
        cmocka_unit_test(test_a_long_outage_is_never_understated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
