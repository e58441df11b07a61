/* An errno value gets the same verdict as a reason that quotes it. */
#include "base/os/read_error.h"

#include "base/error.h"
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void test_every_errno_value(void **state)
{
    (void)state;
    for (int number = 0; number <= EHWPOISON; number++) {
        const bool corrupt = number == EIO || number == EBADMSG || number == EUCLEAN;
        char reason[200];
        snprintf(reason, sizeof reason, "member/snap/db: cannot open: %s", strerror(number));
        assert_int_equal(read_error_is_corruption(number), corrupt);
        assert_int_equal(read_error_reports_corruption(ERR_IO, reason), corrupt);
        assert_false(read_error_reports_corruption(ERR_LOCKED, reason));
    }
}

static void test_errors_without_a_reason(void **state)
{
    (void)state;
    assert_true(read_error_reports_corruption(ERR_CORRUPT_DATA, NULL));
    assert_false(read_error_reports_corruption(ERR_IO, NULL));
    assert_false(read_error_reports_corruption(0, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_errno_value),
        cmocka_unit_test(test_errors_without_a_reason),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
