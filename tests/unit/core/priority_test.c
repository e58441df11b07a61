/* Leader priority, with real cores in virtual time. */
/* Only in make prove with the thread sanitizer: it has one thread, and takes too long in that build. */
#include "tests/support/priority_fixture.h"

#include "core/priority.h"
#include "raft/fitness.h"
#include "raft/message.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const unsigned equal[] = {50, 50, 50};

static const struct priority_status *status_of(const struct cluster_fixture *c, size_t i)
{
    return priority_status(c->beds[i].core);
}

static void open_led_by_first(struct cluster_fixture *c, const unsigned *priorities)
{
    priority_fixture_open(c, 3, priorities);
    priority_fixture_move_leader(c, 0);
}

/* Returns how long it took. */
static uint64_t await_leader(struct cluster_fixture *c, size_t i)
{
    uint64_t begun_ms = c->now_ms;
    while (cluster_fixture_leader(c) != i) {
        assert_true(c->now_ms < begun_ms + MINUTE);
        cluster_fixture_advance(c, 10);
    }
    return c->now_ms - begun_ms;
}

/* --- priorities --------------------------------------------------------------------------------------------------- */

static void test_the_highest_priority_leads_after_30_election_timeouts(void **state)
{
    (void)state;
    struct cluster_fixture c = {.far_ms = {0, 0, 100}}; /* the best member is the last to qualify */
    open_led_by_first(&c, (const unsigned[]){50, 70, 100});
    assert_int_equal(priority_fixture_run(&c, 29 * SECOND), 0);
    assert_int_equal(priority_fixture_run(&c, 3 * SECOND), 1);
    assert_int_equal(cluster_fixture_leader(&c), 2);
    assert_int_equal(status_of(&c, 0)->succeeded[PRIORITY_HIGHER], 1);
    assert_int_equal(status_of(&c, 0)->last.to_priority, 100);
    cluster_fixture_close(&c);
}

static void test_a_member_that_keeps_dropping_out_does_not_get_leadership(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    open_led_by_first(&c, (const unsigned[]){50, 50, 100});
    for (int i = 0; i < 3; i++) {
        assert_int_equal(priority_fixture_run(&c, 20 * SECOND), 0);
        cluster_fixture_isolate(&c, 2, true);
        assert_int_equal(priority_fixture_run(&c, 2 * SECOND), 0);
        cluster_fixture_isolate(&c, 2, false);
    }
    cluster_fixture_close(&c);
}

static void test_a_member_that_lags_or_cannot_serve_does_not_get_leadership(void **state)
{
    (void)state;
    for (int fault = 0; fault < 3; fault++) {
        struct cluster_fixture c = {0};
        open_led_by_first(&c, (const unsigned[]){50, 50, 100});
        if (fault == 0) {
            c.sync_ms[2] = 800;
        } else if (fault == 1) {
            c.beds[2].space = (struct core_space){0, 0};
        } else {
            core_stop(c.beds[2].core);
        }
        assert_int_equal(priority_fixture_run(&c, 40 * SECOND), 0);
        assert_int_equal(status_of(&c, 0)->begun, 0);
        cluster_fixture_close(&c);
    }
}

static void test_the_pause_between_transfers_holds_for_every_leader(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    open_led_by_first(&c, (const unsigned[]){50, 50, 100});
    await_leader(&c, 2);
    priority_fixture_move_leader(&c, 1);
    assert_int_equal(priority_fixture_run(&c, 5 * MINUTE - 5 * SECOND), 0);
    assert_int_equal(priority_fixture_run(&c, 10 * SECOND), 1);
    assert_int_equal(cluster_fixture_leader(&c), 2);
    cluster_fixture_close(&c);
}

static bool drop_timeout_now(const struct raft_message *message)
{
    return message->type == RAFT_MSG_TIMEOUT_NOW;
}

static void test_a_transfer_that_fails_is_retried_less_and_less_often(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    priority_fixture_open_with_arbiter(&c);
    priority_fixture_move_leader(&c, 2);
    c.drop = drop_timeout_now;
    cluster_fixture_advance(&c, 2 * MINUTE);
    assert_int_equal(status_of(&c, 2)->failed, 7); /* after 0, 2, 6, 14, 30, 62 and 94 s */
    priority_fixture_write(&c, 0);
    cluster_fixture_close(&c);
}

static void test_a_stopping_leader_prefers_the_highest_priority(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    open_led_by_first(&c, (const unsigned[]){100, 0, 50});
    priority_fixture_run(&c, SECOND);
    assert_int_equal(priority_successor(c.beds[0].core, 2), 3);
    cluster_fixture_isolate(&c, 2, true);
    priority_fixture_run(&c, SECOND);
    assert_int_equal(priority_successor(c.beds[0].core, 2), 2);
    cluster_fixture_close(&c);
}

static void test_a_leader_whose_disk_hangs_prefers_the_highest_priority(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    open_led_by_first(&c, (const unsigned[]){100, 0, 50});
    priority_fixture_run(&c, SECOND);
    c.beds[0].log_held = true;
    assert_int_equal(priority_fixture_run(&c, 3 * SECOND), 1);
    assert_int_equal(cluster_fixture_leader(&c), 2);
    cluster_fixture_close(&c);
}

/* Makes member 1 respond as etcd does. */
static bool strip_fitness(const struct raft_message *message)
{
    if (message->type == RAFT_MSG_HEARTBEAT_RESPONSE && message->from == 2) {
        ((struct raft_message *)(uintptr_t)message)->reject_hint = 0;
    }
    return false;
}

static void test_a_member_that_reports_nothing_has_the_default_priority(void **state)
{
    (void)state;
    for (unsigned own = 49; own <= 50; own++) {
        struct cluster_fixture c = {.drop = strip_fitness};
        open_led_by_first(&c, (const unsigned[]){own, 100, 0});
        priority_fixture_run(&c, 35 * SECOND);
        assert_int_equal(cluster_fixture_leader(&c), own == 49 ? 1 : 0);
        cluster_fixture_close(&c);
    }
}

static void test_fitness_survives_the_wire_and_any_number_is_valid(void **state)
{
    (void)state;
    const struct raft_fitness sent = {.priority = 100, .sync_ms = UINT32_MAX, .holds_transfers = true};
    struct raft_message message = {.type = RAFT_MSG_HEARTBEAT_RESPONSE, .reject_hint = raft_fitness_encode(sent)};
    struct raft_message_owner owner = {0};
    struct buffer wire = {0};
    raft_message_encode(&wire, &message);
    assert_int_equal(raft_message_decode(buffer_bytes(&wire), &message, &owner), 0);
    struct raft_fitness got = raft_fitness_decode(message.reject_hint);
    assert_true(got.priority == 100 && got.sync_ms == UINT32_MAX && got.holds_transfers && !got.unhealthy);
    for (uint64_t number = 0; number < 1024; number++) {
        assert_true(raft_fitness_decode(~number).priority <= RAFT_PRIORITY_MAX);
    }
    raft_message_owner_free(&owner);
    buffer_free(&wire);
}

/* --- an arbiter --------------------------------------------------------------------------------------------------- */

static uint64_t mean_latency(struct cluster_fixture *c, size_t through)
{
    uint64_t total_ms = 0;
    for (int i = 0; i < 20; i++) {
        cluster_fixture_advance(c, 500);
        total_ms += priority_fixture_write(c, through);
    }
    return total_ms / 20;
}

static void test_a_distant_arbiter_adds_no_latency(void **state)
{
    (void)state;
    struct cluster_fixture two = {.sync_ms = {20, 20}}, three = {0}, no_priority = {.far_ms = {0, 0, 50}};
    priority_fixture_open(&two, 2, equal);
    priority_fixture_move_leader(&two, 0);
    priority_fixture_open_with_arbiter(&three);
    priority_fixture_move_leader(&three, 2);
    assert_true(await_leader(&three, 0) < SECOND);
    no_priority.sync_ms[0] = no_priority.sync_ms[1] = no_priority.sync_ms[2] = 20;
    priority_fixture_open(&no_priority, 3, equal);
    priority_fixture_move_leader(&no_priority, 2);
    for (size_t through = 0; through < 2; through++) {
        uint64_t alone = mean_latency(&two, through), with_arbiter = mean_latency(&three, through);
        uint64_t led_from_afar = mean_latency(&no_priority, through);
        print_message("write through member %zu: %d ms alone, %d ms with an arbiter, %d ms if the far member leads\n",
                      through, (int)alone, (int)with_arbiter, (int)led_from_afar);
        assert_int_equal(with_arbiter, alone);
        assert_true(led_from_afar > alone + 100);
    }
    cluster_fixture_close(&two);
    cluster_fixture_close(&three);
    cluster_fixture_close(&no_priority);
}

static void test_either_member_takes_over_within_three_election_timeouts(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    uint64_t longest_ms = 0;
    priority_fixture_open_with_arbiter(&c);
    for (uint64_t round = 0; round < 40; round++) {
        size_t dies = cluster_fixture_leader(&c);
        priority_fixture_write(&c, dies);
        cluster_fixture_advance(&c, round * 7);
        cluster_fixture_isolate(&c, dies, true);
        uint64_t took_ms = await_leader(&c, 1 - dies);
        longest_ms = took_ms > longest_ms ? took_ms : longest_ms;
        priority_fixture_write(&c, 1 - dies);
        cluster_fixture_isolate(&c, dies, false);
        cluster_fixture_advance(&c, SECOND);
    }
    print_message("the longest of 40 failovers took %d ms\n", (int)longest_ms);
    assert_true(longest_ms <= 3 * SECOND);
    assert_int_equal(core_stats(c.beds[2].core).terms_led, 0);
    cluster_fixture_close(&c);
}

static void test_an_arbiter_with_the_longest_log_wins_and_transfers_at_once(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    struct bed_request put;
    priority_fixture_open_with_arbiter(&c);
    priority_fixture_move_leader(&c, 0);
    cluster_fixture_advance(&c, SECOND);
    c.cut[0][1] = true;
    assert_int_equal(core_fixture_put(&c.beds[0], &put, "key", "acknowledged", 0), 0);
    cluster_fixture_advance(&c, 200);
    assert_true(put.ended == 1 && put.error == 0);
    cluster_fixture_isolate(&c, 0, true);
    uint64_t took_ms = await_leader(&c, 1);
    print_message("a failover by way of the arbiter took %d ms\n", (int)took_ms);
    assert_true(took_ms <= 3 * SECOND);
    priority_fixture_write(&c, 1);
    assert_string_equal(core_fixture_value(&c.beds[1], "key"), "acknowledged");
    assert_int_equal(status_of(&c, 2)->succeeded[PRIORITY_ARBITER], 1);
    cluster_fixture_close(&c);
}

static void test_a_cluster_of_arbiters_keeps_its_leader(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    priority_fixture_open(&c, 3, (const unsigned[]){0, 0, 0});
    assert_int_equal(priority_fixture_run(&c, 40 * SECOND), 0);
    cluster_fixture_close(&c);
}

/* --- disks -------------------------------------------------------------------------------------------------------- */

static void test_a_leader_with_a_slow_disk_transfers_after_three_minutes(void **state)
{
    (void)state;
    struct cluster_fixture c = {.sync_ms = {5, 10, 5}};
    open_led_by_first(&c, equal);
    c.sync_ms[0] = 80;
    assert_int_equal(priority_fixture_run(&c, 170 * SECOND), 0);
    assert_int_equal(priority_fixture_run(&c, 30 * SECOND), 1);
    assert_int_equal(cluster_fixture_leader(&c), 2);
    assert_int_equal(status_of(&c, 0)->succeeded[PRIORITY_SLOW_DISK], 1);
    assert_int_equal(status_of(&c, 0)->last.sync_ms, 80);
    assert_int_equal(status_of(&c, 0)->last.to_sync_ms, 5);
    cluster_fixture_close(&c);
}

/* Each of these leaders was chosen with move-leader, so this also shows that such a choice stays. */
static void test_a_leader_stays_unless_an_equal_has_a_much_faster_disk(void **state)
{
    (void)state;
    const struct {
        uint64_t leader_ms, others_ms;
        unsigned others_priority;
    } cases[] = {{20, 1, 50}, {90, 30, 50}, {90, 1, 49}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct cluster_fixture c = {.sync_ms = {cases[i].leader_ms, cases[i].others_ms}};
        priority_fixture_open(&c, 2, (const unsigned[]){50, cases[i].others_priority});
        priority_fixture_move_leader(&c, 1);
        priority_fixture_move_leader(&c, 0);
        assert_int_equal(priority_fixture_run(&c, 220 * SECOND), 0);
        cluster_fixture_close(&c);
    }
}

static void test_a_disk_that_is_slow_only_on_the_leader_does_not_cause_flapping(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    uint64_t elections = 0;
    priority_fixture_open(&c, 2, equal);
    for (int i = 0; i < 60; i++) {
        size_t leader = cluster_fixture_elect(&c, CLUSTER_FIXTURE_NONE);
        c.sync_ms[leader] = 80;
        c.sync_ms[1 - leader] = 5;
        elections += priority_fixture_run(&c, 10 * SECOND);
    }
    assert_int_equal(elections, 1);
    cluster_fixture_close(&c);
}

static void test_noise_does_not_move_the_leader(void **state)
{
    (void)state;
    assert_int_equal(priority_fixture_run_with_noise(10 * MINUTE), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_highest_priority_leads_after_30_election_timeouts),
        cmocka_unit_test(test_a_member_that_keeps_dropping_out_does_not_get_leadership),
        cmocka_unit_test(test_a_member_that_lags_or_cannot_serve_does_not_get_leadership),
        cmocka_unit_test(test_the_pause_between_transfers_holds_for_every_leader),
        cmocka_unit_test(test_a_transfer_that_fails_is_retried_less_and_less_often),
        cmocka_unit_test(test_a_stopping_leader_prefers_the_highest_priority),
        cmocka_unit_test(test_a_leader_whose_disk_hangs_prefers_the_highest_priority),
        cmocka_unit_test(test_a_member_that_reports_nothing_has_the_default_priority),
        cmocka_unit_test(test_fitness_survives_the_wire_and_any_number_is_valid),
        cmocka_unit_test(test_a_distant_arbiter_adds_no_latency),
        cmocka_unit_test(test_either_member_takes_over_within_three_election_timeouts),
        cmocka_unit_test(test_an_arbiter_with_the_longest_log_wins_and_transfers_at_once),
        cmocka_unit_test(test_a_cluster_of_arbiters_keeps_its_leader),
        cmocka_unit_test(test_a_leader_with_a_slow_disk_transfers_after_three_minutes),
        cmocka_unit_test(test_a_leader_stays_unless_an_equal_has_a_much_faster_disk),
        cmocka_unit_test(test_a_disk_that_is_slow_only_on_the_leader_does_not_cause_flapping),
        cmocka_unit_test(test_noise_does_not_move_the_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
