/* When a member sends its clients to the others, and when it must not. */
#include "tests/support/cluster_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define REQUEST_TIMEOUT_MS 7000

static int put(struct cluster_fixture *c, size_t at)
{
    struct bed_request request = {0};
    int error = core_fixture_put(&c->beds[at], &request, "k", "v", 0);
    while (error == 0 && request.ended == 0) {
        cluster_fixture_advance(c, 1);
    }
    return error != 0 ? error : request.error;
}

static void expect_refusal(struct cluster_fixture *c, size_t at, int refusal)
{
    struct bed_request read = {0};
    assert_int_equal(core_refusal(c->beds[at].core), refusal);
    assert_false(core_has_leader(c->beds[at].core));
    assert_int_equal(put(c, at), refusal);
    assert_int_equal(core_fixture_barrier(&c->beds[at], &read), refusal);
    char url[] = "http://127.0.0.1:1", *urls[] = {url};
    assert_int_equal(core_member_update(c->beds[at].core, &read.request, at + 1, urls, 1), refusal);
}

static void expect_recovery(struct cluster_fixture *c, size_t at)
{
    cluster_fixture_advance(c, 4000);
    assert_int_equal(core_refusal(c->beds[at].core), 0);
    assert_int_equal(put(c, at), 0);
}

static void test_a_member_with_a_hung_disk_refuses_once_the_others_have_left_it_behind(void **state)
{
    (void)state;
    for (size_t offset = 0; offset < 2; offset++) { /* the leader, then a follower */
        struct cluster_fixture c = {0};
        cluster_fixture_open(&c, 3);
        size_t leader = cluster_fixture_ready(&c), hung = (leader + offset) % 3, other = (leader + 2) % 3;
        c.beds[hung].log_held = true;
        assert_int_equal(put(&c, other), 0);
        cluster_fixture_advance(&c, 4000);
        /* It applies what it receives, until the leader stops sending for lack of acknowledgements. */
        for (int i = 0; kv_revision(c.beds[hung].kv) + 2 > kv_revision(c.beds[other].kv); i++) {
            assert_in_range(i, 0, 10000);
            assert_int_equal(put(&c, other), 0);
        }
        assert_int_equal(core_refusal(c.beds[hung].core), hung == leader ? ERR_MEMBER_STALLED : 0);
        cluster_fixture_advance(&c, REQUEST_TIMEOUT_MS + 500);
        expect_refusal(&c, hung, ERR_MEMBER_STALLED);
        c.beds[hung].log_held = false;
        expect_recovery(&c, hung);
        cluster_fixture_close(&c);
    }
}

static void expect_no_refusal_under_writes(struct cluster_fixture *c, size_t at)
{
    for (int i = 0; i < 100; i++) {
        struct bed_request request = {0};
        assert_int_equal(core_fixture_put(&c->beds[at], &request, "k", "v", 0), 0);
        cluster_fixture_advance(c, 200);
        core_cancel(c->beds[at].core, &request.request);
        for (size_t k = 0; k < c->count; k++) {
            assert_int_equal(core_refusal(c->beds[k].core), 0);
        }
    }
}

static void test_slow_disks_on_all_members_are_no_reason_to_refuse(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c);
    for (size_t i = 0; i < 3; i++) {
        c.sync_ms[i] = 4600 + 200 * i;
    }
    expect_no_refusal_under_writes(&c, leader);
    cluster_fixture_close(&c);
}

static void test_a_member_that_the_quorum_needs_does_not_refuse(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c);
    cluster_fixture_isolate(&c, (leader + 1) % 3, true);
    c.sync_ms[(leader + 2) % 3] = 15000;
    expect_no_refusal_under_writes(&c, leader);
    cluster_fixture_close(&c);
}

static void test_a_leader_without_its_files_hands_over_and_counts_for_no_quorum(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    cluster_fixture_open(&c, 3);
    size_t lost = cluster_fixture_ready(&c);
    cluster_fixture_advance(&c, 200);
    core_set_files_missing(c.beds[lost].core, true);
    assert_int_equal(put(&c, lost), ERR_MEMBER_FILES_MISSING);
    cluster_fixture_advance(&c, 200);
    size_t leader = cluster_fixture_leader(&c), third = 3 - lost - leader;
    assert_true(leader != lost && leader != CLUSTER_FIXTURE_NONE);
    expect_refusal(&c, lost, ERR_MEMBER_FILES_MISSING);
    assert_int_equal(put(&c, leader), 0);

    cluster_fixture_isolate(&c, third, true);
    assert_int_not_equal(put(&c, leader), 0);
    cluster_fixture_advance(&c, 5000);
    assert_int_equal(cluster_fixture_leader(&c), CLUSTER_FIXTURE_NONE);

    core_set_files_missing(c.beds[lost].core, false);
    expect_recovery(&c, lost);
    cluster_fixture_close(&c);
}

static void test_a_write_that_waits_for_a_leader_is_refused_but_one_in_flight_is_not(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    struct bed_request in_flight = {0}, waiting = {0};
    cluster_fixture_open(&c, 3);
    size_t at = (cluster_fixture_ready(&c) + 1) % 3;
    cluster_fixture_isolate(&c, at, true);
    assert_int_equal(core_fixture_put(&c.beds[at], &in_flight, "k", "v", 0), 0);
    cluster_fixture_advance(&c, 3000);
    assert_int_equal(core_fixture_put(&c.beds[at], &waiting, "k", "v", 0), 0);
    core_set_files_missing(c.beds[at].core, true);
    cluster_fixture_advance(&c, 3000);
    assert_int_equal(waiting.error, ERR_MEMBER_FILES_MISSING);
    assert_int_equal(in_flight.error, ERR_TIMEOUT_DUE_TO_LEADER_FAIL);
    cluster_fixture_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_member_with_a_hung_disk_refuses_once_the_others_have_left_it_behind),
        cmocka_unit_test(test_slow_disks_on_all_members_are_no_reason_to_refuse),
        cmocka_unit_test(test_a_member_that_the_quorum_needs_does_not_refuse),
        cmocka_unit_test(test_a_leader_without_its_files_hands_over_and_counts_for_no_quorum),
        cmocka_unit_test(test_a_write_that_waits_for_a_leader_is_refused_but_one_in_flight_is_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
