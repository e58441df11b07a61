/* Prefix quotas in the core's admission: how long a proposal keeps its room. */
#include "tests/support/core_fixture.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void open_with_quota(struct core_fixture *bed, const char *quota)
{
    struct bed_request set = {0};
    core_fixture_open(bed);
    core_fixture_ready(bed);
    assert_int_equal(core_fixture_put(bed, &set, "kedge/quota//r/", quota, 0), 0);
    core_fixture_run(bed);
}

static void test_concurrent_puts_stop_at_the_quota(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request a = {0}, b = {0}, c = {0};
    open_with_quota(&bed, "keys=2");
    assert_int_equal(core_fixture_put(&bed, &a, "/r/a", "1", 0), 0);
    assert_int_equal(core_fixture_put(&bed, &b, "/r/b", "1", 0), 0);
    assert_int_equal(core_fixture_put(&bed, &c, "/r/c", "1", 0), ERR_NO_SPACE);
    assert_non_null(strstr(c.request.refusal, "quota of /r/ reached"));
    core_fixture_run(&bed);
    assert_int_equal(core_fixture_delete(&bed, &a, "/r/a"), 0);
    core_fixture_run(&bed);
    assert_int_equal(core_fixture_put(&bed, &c, "/r/c", "1", 0), 0);
    assert_null(c.request.refusal);
    core_fixture_run(&bed);
    core_fixture_close(&bed);
}

static void test_a_put_that_fails_gives_its_room_back(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request a = {0}, b = {0};
    open_with_quota(&bed, "keys=1");
    assert_int_equal(core_fixture_put(&bed, &a, "/r/a", "1", 42), 0);
    core_fixture_run(&bed);
    assert_int_equal(a.error, ERR_LEASE_NOT_FOUND);
    assert_int_equal(core_fixture_put(&bed, &b, "/r/b", "1", 0), 0);
    core_fixture_run(&bed);
    core_fixture_close(&bed);
}

static void test_an_abandoned_put_keeps_its_room_while_it_is_in_the_log(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request a = {0}, b = {0};
    open_with_quota(&bed, "keys=1");
    bed.log_held = true;
    assert_int_equal(core_fixture_put(&bed, &a, "/r/a", "1", 0), 0);
    core_cancel(bed.core, &a.request);
    assert_int_equal(core_fixture_put(&bed, &b, "/r/b", "1", 0), ERR_NO_SPACE);
    core_fixture_advance(&bed, 20000);
    assert_int_equal(core_fixture_put(&bed, &b, "/r/b", "1", 0), ERR_NO_SPACE);
    bed.log_held = false;
    core_fixture_advance(&bed, 5000);
    assert_string_equal(core_fixture_value(&bed, "/r/a"), "1");
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_concurrent_puts_stop_at_the_quota),
        cmocka_unit_test(test_a_put_that_fails_gives_its_room_back),
        cmocka_unit_test(test_an_abandoned_put_keeps_its_room_while_it_is_in_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
