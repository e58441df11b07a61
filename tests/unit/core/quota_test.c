/* Prefix quotas in the core's admission: how long a proposal keeps its room. */
#include "tests/support/cluster_fixture.h"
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

static bool is_proposal(const struct raft_message *message)
{
    return message->type == RAFT_MSG_PROPOSE;
}

static void test_a_lost_put_gives_its_room_back_after_the_timeout(void **state)
{
    (void)state;
    struct cluster_fixture cluster = {0};
    struct bed_request set = {0}, a = {0}, b = {0};
    cluster_fixture_open(&cluster, 3);
    struct core_fixture *follower = &cluster.beds[(cluster_fixture_ready(&cluster) + 1) % 3];
    assert_int_equal(core_fixture_put(follower, &set, "kedge/quota//r/", "keys=1", 0), 0);
    cluster_fixture_advance(&cluster, 500);
    cluster.drop = is_proposal;
    assert_int_equal(core_fixture_put(follower, &a, "/r/a", "1", 0), 0);
    cluster_fixture_advance(&cluster, 500);
    assert_int_equal(core_fixture_put(follower, &b, "/r/b", "1", 0), ERR_NO_SPACE);
    cluster.drop = NULL;
    cluster_fixture_advance(&cluster, 8000);
    assert_int_equal(a.error, ERR_TIMEOUT);
    assert_int_equal(core_fixture_put(follower, &b, "/r/b", "1", 0), 0);
    cluster_fixture_advance(&cluster, 500);
    assert_string_equal(core_fixture_value(follower, "/r/b"), "1");
    cluster_fixture_close(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_concurrent_puts_stop_at_the_quota),
        cmocka_unit_test(test_a_put_that_fails_gives_its_room_back),
        cmocka_unit_test(test_an_abandoned_put_keeps_its_room_while_it_is_in_the_log),
        cmocka_unit_test(test_a_lost_put_gives_its_room_back_after_the_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
