/* Transports whose identities conflict refuse each other, and report each other's descriptions. */
#include "tests/support/peer_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define PATIENCE_MS 10000
#define A (&bed.members[0])
#define B (&bed.members[1])

static struct peer_fixture bed;

static void identify(struct peer_fixture_member *m, uint64_t history, uint64_t fingerprint)
{
    peer_set_identity(m->transport, (struct peer_identity){history, fingerprint});
}

static void connect_both(void)
{
    peer_fixture_introduce(&bed, 0, 1);
    peer_fixture_introduce(&bed, 1, 0);
    assert_true(peer_fixture_connected(&bed, 0, 1));
}

static void assert_fenced(void)
{
    assert_true(peer_fixture_until(&bed, PATIENCE_MS, A->conflicts > 1 && B->conflicts > 1));
    assert_int_equal(A->conflict_with, B->id);
    assert_int_equal(B->conflict_with, A->id);
    uint64_t before = A->messages + B->messages;
    unsigned lost = A->unreachable;
    peer_send(A->transport, &(struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 1, .to = 2, .term = 3}, 1);
    peer_send(B->transport, &(struct raft_message){.type = RAFT_MSG_APPEND, .from = 2, .to = 1, .term = 3}, 1);
    assert_true(peer_fixture_until(&bed, PATIENCE_MS, A->unreachable > lost));
    peer_fixture_run(&bed, 50);
    assert_int_equal(A->messages + B->messages, before);
    assert_int_equal(peer_last_failure(A->transport, B->id)->cause, PEER_CAUSE_CLUSTER_ID);
}

static void test_histories_decide_before_fingerprints_and_unknown_matches_all(void **state)
{
    static const struct {
        struct peer_identity a, b;
        bool conflict;
    } cases[] = {
        {{1, 5}, {2, 5}, true},  {{1, 5}, {1, 6}, false}, {{1, 5}, {0, 6}, true},
        {{1, 5}, {0, 5}, false}, {{1, 5}, {0, 0}, false}, {{0, 5}, {0, 6}, true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(peer_identities_conflict(cases[i].a, cases[i].b), cases[i].conflict);
        assert_int_equal(peer_identities_conflict(cases[i].b, cases[i].a), cases[i].conflict);
    }
}

static void test_both_sides_report_a_conflict_even_if_only_one_dials(void **state)
{
    (void)state;
    identify(A, 1, 0);
    identify(B, 2, 0);
    peer_fixture_introduce(&bed, 0, 1);
    assert_fenced();
}

static void test_open_streams_are_closed_when_a_conflict_becomes_known(void **state)
{
    (void)state;
    connect_both();
    identify(A, 1, 0);
    peer_fixture_run(&bed, 50);
    identify(B, 2, 0);
    assert_fenced();
}

static void test_open_streams_stay_when_both_learn_the_same_history(void **state)
{
    (void)state;
    connect_both();
    unsigned lost = A->unreachable + B->unreachable;
    identify(A, 1, 0);
    identify(B, 1, 0);
    assert_true(peer_fixture_until(&bed, PATIENCE_MS, peer_round_trip_ns(B->transport, A->id) != 0));
    assert_int_equal(A->unreachable + B->unreachable, lost);
    assert_int_equal(A->conflicts + B->conflicts, 0);
}

static void test_a_removed_member_of_another_history_learns_of_its_removal(void **state)
{
    (void)state;
    identify(A, 1, 5);
    identify(B, 2, 6);
    B->removed_id = A->id;
    peer_fixture_introduce(&bed, 0, 1);
    assert_true(peer_fixture_until(&bed, PATIENCE_MS, A->removed > 0));
    assert_int_equal(A->conflicts + B->conflicts, 0);
}

static void answered(struct peer_call *call, int error)
{
    *(int *)call->owner = error != 0 ? error : call->status;
}

static int status_of(const char *path)
{
    int status = 0;
    struct peer_call call = {
        .urls = B->url, .method = "GET", .path = path, .timeout_ms = PATIENCE_MS, .done = answered, .owner = &status};
    peer_call_start(A->transport, &call);
    assert_true(peer_fixture_until(&bed, PATIENCE_MS, status != 0));
    return status;
}

static void test_only_requests_for_who_a_member_is_pass(void **state)
{
    (void)state;
    identify(A, 1, 0);
    identify(B, 2, 0);
    assert_int_equal(status_of("/members/hashkv"), 412);
    assert_int_equal(status_of("/kedge/repair/snapshot"), 412);
    assert_int_equal(status_of("/members"), 404); /* the fixture has no such handler */
    assert_int_equal(status_of("/kedge/repair/status"), 404);
}

static void test_a_snapshot_is_dropped_if_the_receiver_learns_another_history_meanwhile(void **state)
{
    (void)state;
    struct peer_fixture_source source;
    const struct raft_conf_state conf = {.voters = {.ids = (uint64_t[]){1, 2}, .count = 2}};
    const struct raft_message message = {.type = RAFT_MSG_SNAPSHOT,
                                         .from = 1,
                                         .to = 2,
                                         .term = 3,
                                         .snapshot = {.index = 9, .term = 3},
                                         .snapshot_conf = &conf};
    identify(A, 1, 0);
    peer_fixture_introduce(&bed, 0, 1);
    peer_fixture_source(&source, 500000);
    B->slow = true;
    peer_send_snapshot(A->transport, &message, &source.source);
    assert_true(peer_fixture_until(&bed, PATIENCE_MS, B->snapshot_bytes.len > 0));
    identify(B, 2, 0);
    B->slow = false;
    peer_snapshot_more(B->snapshot);
    assert_true(peer_fixture_until(&bed, PATIENCE_MS, A->reported_failed == 1));
    assert_int_equal(B->finished, 0);
    assert_int_equal(B->aborted, 1);
}

static int set_up(void **state)
{
    (void)state;
    bed = (struct peer_fixture){0};
    peer_fixture_open(&bed, 2);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    peer_fixture_close(&bed);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_histories_decide_before_fingerprints_and_unknown_matches_all),
        TEST(test_both_sides_report_a_conflict_even_if_only_one_dials),
        TEST(test_open_streams_are_closed_when_a_conflict_becomes_known),
        TEST(test_open_streams_stay_when_both_learn_the_same_history),
        TEST(test_a_removed_member_of_another_history_learns_of_its_removal),
        TEST(test_only_requests_for_who_a_member_is_pass),
        TEST(test_a_snapshot_is_dropped_if_the_receiver_learns_another_history_meanwhile),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
