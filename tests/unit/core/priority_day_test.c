/* Leadership stays where it is for a simulated day. */
/* Only in make prove: it takes about a minute. */
#include "tests/support/priority_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_noise_does_not_move_the_leader_in_a_day(void **state)
{
    (void)state;
    assert_int_equal(priority_fixture_run_with_noise(MINUTE * 60 * 24), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_noise_does_not_move_the_leader_in_a_day)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
