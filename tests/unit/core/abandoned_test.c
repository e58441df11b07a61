/* Writes whose clients have gone must not grow the Raft log without bound. */
#include "tests/support/cluster_fixture.h"

#include "base/error.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { VALUE_BYTES = 100000, MAX_ENTRIES = 43 }; /* 4 MiB of them, and one more */

static uint64_t unapplied(const struct core_fixture *bed)
{
    return raft_status(bed->raft).last_index - kv_applied_index(bed->kv);
}

static void open_with_slow_wal(struct core_fixture *bed)
{
    core_fixture_open(bed);
    core_fixture_ready(bed);
    bed->log_held = true;
}

static void put_and_cancel(struct core_fixture *bed, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct bed_request put;
        assert_int_equal(core_fixture_put_bytes(bed, &put, "big", VALUE_BYTES), 0);
        core_fixture_run(bed);
        core_cancel(bed->core, &put.request);
    }
}

static void test_canceled_writes_make_new_ones_wait_outside_the_log(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request patient;
    open_with_slow_wal(&bed);
    put_and_cancel(&bed, 200);
    assert_int_equal(core_fixture_put(&bed, &patient, "k", "v", 0), 0);
    assert_in_range(core_fixture_advance(&bed, 1000), 0, 200);
    assert_in_range(unapplied(&bed), MAX_ENTRIES - 2, MAX_ENTRIES);
    assert_int_equal(patient.ended, 0);
    bed.log_held = false;
    core_fixture_run(&bed);
    assert_int_equal(patient.ended, 1);
    assert_int_equal(patient.error, 0);
    assert_string_equal(core_fixture_value(&bed, "k"), "v");
    core_fixture_close(&bed);
}

static void test_writes_that_time_out_count_too(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request puts[60], late;
    open_with_slow_wal(&bed);
    for (size_t i = 0; i < 60; i++) {
        assert_int_equal(core_fixture_put_bytes(&bed, &puts[i], "big", VALUE_BYTES), 0);
    }
    core_fixture_advance(&bed, 7100);
    assert_int_equal(puts[59].error, ERR_TIMEOUT);
    assert_int_equal(core_fixture_put(&bed, &late, "k", "v", 0), 0);
    core_fixture_advance(&bed, 7100);
    assert_int_equal(late.error, ERR_TIMEOUT);
    assert_int_equal(unapplied(&bed), 60);
    bed.log_held = false;
    core_fixture_run(&bed);
    assert_string_equal(core_fixture_value(&bed, "k"), "");
    core_fixture_close(&bed);
}

static void test_a_request_that_frees_space_does_not_wait(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request delete, held;
    open_with_slow_wal(&bed);
    put_and_cancel(&bed, 50);
    uint64_t before = unapplied(&bed);
    assert_int_equal(core_fixture_put(&bed, &held, "k", "v", 0), 0);
    assert_int_equal(core_fixture_delete(&bed, &delete, "big"), 0);
    assert_int_equal(unapplied(&bed), before + 1);
    core_stop(bed.core);
    assert_int_equal(held.error, ERR_STOPPED);
    bed.log_held = false;
    core_fixture_close(&bed);
}

static void test_steady_cancellations_hold_nothing_while_the_wal_keeps_up(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    open_with_slow_wal(&bed);
    uint64_t first = raft_status(bed.raft).last_index;
    put_and_cancel(&bed, 3);
    for (unsigned i = 0; i < 200; i++) {
        put_and_cancel(&bed, 1);
        while (unapplied(&bed) > 3) {
            core_fixture_one(&bed, &bed.log_jobs);
            core_fixture_run(&bed);
        }
    }
    assert_int_equal(raft_status(bed.raft).last_index, first + 203);
    bed.log_held = false;
    core_fixture_close(&bed);
}

/* --- in a cluster ------------------------------------------------------------------------------------------------- */

/* Cuts the leader off, and fills its log with canceled writes until new ones wait. Returns its number. */
static size_t open_with_abandoned_leader(struct cluster_fixture *c)
{
    enum { ENTRIES = 1100, BYTES = 4000 };
    cluster_fixture_open(c, 3);
    size_t leader = cluster_fixture_ready(c);
    struct core_fixture *bed = &c->beds[leader];
    cluster_fixture_isolate(c, leader, true);
    for (unsigned i = 0; i < ENTRIES; i++) {
        struct bed_request put;
        assert_int_equal(core_fixture_put_bytes(bed, &put, "big", BYTES), 0);
        core_cancel(bed->core, &put.request);
    }
    cluster_fixture_advance(c, 10);
    assert_in_range(unapplied(bed), 1000, ENTRIES - 1);
    return leader;
}

static void assert_put_succeeds(struct cluster_fixture *c, size_t member)
{
    struct bed_request put;
    assert_int_equal(core_fixture_put(&c->beds[member], &put, "k", "v", 0), 0);
    for (unsigned ms = 0; put.ended == 0 && ms < 2000; ms += 10) {
        cluster_fixture_advance(c, 10);
    }
    assert_int_equal(put.ended, 1);
    assert_int_equal(put.error, 0);
}

static void test_writes_resume_when_a_quorum_is_back_with_a_member_down(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    size_t leader = open_with_abandoned_leader(&c);
    cluster_fixture_isolate(&c, leader, false);
    cluster_fixture_isolate(&c, (leader + 1) % 3, true);
    assert_put_succeeds(&c, leader);
    cluster_fixture_close(&c);
}

static void test_writes_resume_after_a_snapshot_has_replaced_the_log(void **state)
{
    (void)state;
    struct cluster_fixture c = {.snapshots_arrive = true};
    for (size_t i = 0; i < 3; i++) {
        c.beds[i].config.snapshot_count = 10;
        c.beds[i].forgets_log = true;
    }
    size_t old = open_with_abandoned_leader(&c), leader = cluster_fixture_elect(&c, old);
    for (unsigned i = 0; i < 60; i++) {
        assert_put_succeeds(&c, leader);
    }
    cluster_fixture_advance(&c, 11000); /* for the batch, and the checkpoint after it */
    cluster_fixture_isolate(&c, old, false);
    assert_put_succeeds(&c, old);
    assert_int_equal(c.beds[old].installed, 1);
    cluster_fixture_close(&c);
}

/* The other clients' writes overlap, so the member never has its whole log applied. */
static void test_writes_resume_after_a_busy_leader_has_truncated_the_log(void **state)
{
    (void)state;
    enum { WRITES = 200, EACH_MS = 10 };
    struct cluster_fixture c = {.delay_ms = 3 * EACH_MS};
    struct bed_request others[WRITES], held;
    size_t old = open_with_abandoned_leader(&c), leader = cluster_fixture_elect(&c, old);
    assert_int_equal(core_fixture_put(&c.beds[old], &held, "k", "v", 0), 0);
    cluster_fixture_isolate(&c, old, false);
    for (size_t i = 0; i < WRITES; i++) {
        assert_int_equal(core_fixture_put(&c.beds[leader], &others[i], "other", "v", 0), 0);
        cluster_fixture_advance(&c, EACH_MS);
    }
    assert_int_equal(held.ended, 1);
    assert_int_equal(held.error, 0);
    cluster_fixture_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_canceled_writes_make_new_ones_wait_outside_the_log),
        cmocka_unit_test(test_writes_that_time_out_count_too),
        cmocka_unit_test(test_a_request_that_frees_space_does_not_wait),
        cmocka_unit_test(test_steady_cancellations_hold_nothing_while_the_wal_keeps_up),
        cmocka_unit_test(test_writes_resume_when_a_quorum_is_back_with_a_member_down),
        cmocka_unit_test(test_writes_resume_after_a_snapshot_has_replaced_the_log),
        cmocka_unit_test(test_writes_resume_after_a_busy_leader_has_truncated_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
