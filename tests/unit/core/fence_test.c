/* How members learn and store their history, and what they do about a conflict (core/fence.h). */
#include "core/fence.h"
#include "core/member/history_file.h"
#include "tests/support/cluster_fixture.h"
#include "tests/support/memory_fs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct cluster_fixture c;
static struct arena arena;
static unsigned losses;
static bool keeps_writes;
static char loss_reason[400];

static void damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    (void)env;
    assert_int_equal(damage, keeps_writes ? CORE_DAMAGE_UNSEEN_WRITES : CORE_DAMAGE_DIVERGED);
    snprintf(loss_reason, sizeof loss_reason, "%s", reason);
    losses++;
}

static uint64_t filed(size_t i)
{
    uint64_t id;
    assert_int_equal(history_file_read(memory_fs_vtable(c.beds[i].disk), "wal", &id), 0);
    return id;
}

static void open_cluster(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        c.beds[i].config.snapshot_count = 10;
        c.beds[i].forgets_log = true;
    }
    c.snapshots_arrive = true;
    cluster_fixture_open(&c, count);
}

static uint64_t start(size_t count)
{
    open_cluster(count);
    cluster_fixture_ready(&c);
    cluster_fixture_advance(&c, 1000);
    assert_int_not_equal(core_history(c.beds[0].core), 0);
    return core_history(c.beds[0].core);
}

/* Also checks that nobody keeps publishing. */
static void assert_all_have(uint64_t history)
{
    cluster_fixture_advance(&c, 20000);
    uint64_t commit = core_raft_status(c.beds[0].core).commit;
    cluster_fixture_advance(&c, 20000);
    assert_int_equal(core_raft_status(c.beds[0].core).commit, commit);
    for (size_t i = 0; i < c.count; i++) {
        assert_true(core_ready(c.beds[i].core));
        assert_int_equal(core_history(c.beds[i].core), history);
        assert_int_equal(kv_lineage(c.beds[i].kv)->history, history);
        assert_int_equal(filed(i), history);
    }
}

/* The member restarts with a database that etcd has written, and with or without its history file. */
static void return_from_etcd(size_t i, bool keeps_file)
{
    struct backend_op row = {.kind = BACKEND_DELETE, .table = BACKEND_KEDGE, .key = bytes_str("lineage")};
    assert_int_equal(backend_commit(c.beds[i].backend, &(struct backend_batch){.ops = &row, .count = 1}), 0);
    if (!keeps_file) {
        assert_int_equal(history_file_write(memory_fs_vtable(c.beds[i].disk), "wal", 0), 0);
    }
    c.beds[i].config.lineage_seed++;
    core_fixture_crash(&c.beds[i]);
    assert_int_equal(core_history(c.beds[i].core) != 0, keeps_file);
}

/* --- learning the history ----------------------------------------------------------------------------------------- */

static void test_a_new_cluster_has_one_history(void **state)
{
    (void)state;
    assert_all_have(start(3));
}

static void test_a_member_is_ready_only_after_it_has_tried_to_write_the_file(void **state)
{
    (void)state;
    open_cluster(1);
    struct core_fixture *bed = &c.beds[0];
    bed->log_held = true;
    bool failed = false;
    for (unsigned turn = 0; turn < 1000 && !failed; turn++) {
        cluster_fixture_advance(&c, 10);
        if (!list_empty(&bed->log_jobs)) {
            failed = list_first(&bed->log_jobs, struct core_job, node)->kind == CORE_HISTORY;
        }
        if (!list_empty(&bed->log_jobs) && !failed) {
            core_fixture_one(bed, &bed->log_jobs);
        }
    }
    assert_true(failed);
    struct core_job *job = list_first(&bed->log_jobs, struct core_job, node);
    list_remove(&job->node);
    bed->log_held = false;
    cluster_fixture_advance(&c, 1000);
    assert_false(core_ready(bed->core));
    job->error = ERR_DISK_FULL;
    core_job_done(bed->core, job);
    cluster_fixture_advance(&c, 1000);
    assert_true(core_ready(bed->core));
    assert_int_equal(filed(0), 0);
    assert_all_have(core_history(bed->core));
}

static void test_the_database_restores_a_lost_file(void **state)
{
    (void)state;
    uint64_t history = start(3);
    assert_int_equal(history_file_write(memory_fs_vtable(c.beds[1].disk), "wal", 0), 0);
    core_fixture_crash(&c.beds[1]);
    assert_int_equal(core_history(c.beds[1].core), history);
    assert_all_have(history);
}

static void test_a_member_that_catches_up_from_a_snapshot_learns_the_history(void **state)
{
    (void)state;
    open_cluster(3);
    cluster_fixture_isolate(&c, 2, true);
    size_t leader = cluster_fixture_elect(&c, CLUSTER_FIXTURE_NONE);
    for (unsigned i = 0; i < 60; i++) {
        struct bed_request put = {0};
        assert_int_equal(core_fixture_put(&c.beds[leader], &put, "key", "value", 0), 0);
        cluster_fixture_advance(&c, 200);
        assert_int_equal(put.ended, 1);
    }
    cluster_fixture_isolate(&c, 2, false);
    assert_all_have(core_history(c.beds[leader].core));
    assert_true(c.beds[2].installed > 0);
}

static void test_a_cluster_from_etcd_gets_a_history_when_its_last_member_returns(void **state)
{
    (void)state;
    uint64_t old = start(3);
    for (size_t i = 0; i < 3; i++) {
        return_from_etcd(i, false);
    }
    cluster_fixture_isolate(&c, 2, true);
    cluster_fixture_advance(&c, 10000);
    assert_true(core_ready(c.beds[0].core));
    assert_int_equal(core_history(c.beds[0].core) | core_history(c.beds[1].core), 0);
    cluster_fixture_isolate(&c, 2, false);
    cluster_fixture_advance(&c, 10000);
    assert_int_not_equal(core_history(c.beds[0].core), 0);
    assert_int_not_equal(core_history(c.beds[0].core), old);
    assert_all_have(core_history(c.beds[0].core));
}

static void test_one_history_file_is_enough_even_if_its_member_returns_last(void **state)
{
    (void)state;
    uint64_t history = start(3);
    for (size_t i = 0; i < 3; i++) {
        return_from_etcd(i, i == 2);
    }
    cluster_fixture_isolate(&c, 2, true);
    cluster_fixture_advance(&c, 10000);
    cluster_fixture_isolate(&c, 2, false);
    assert_all_have(history);
}

/* --- conflicts ---------------------------------------------------------------------------------------------------- */

/* Reports to the first member a history that started so many seconds after its own. */
static bool meet(int64_t later_s)
{
    Kedgepb__History *other = core_history_describe(c.beds[0].core, &arena);
    other->id++;
    other->member_id = 3;
    other->start += later_s;
    other->peer_urls = "http://other:2380";
    c.beds[0].env.damaged = damaged;
    return (core_history_conflict(c.beds[0].core, other, &arena).flags & CORE_CONFLICT_NEW) != 0;
}

static size_t conflicts(void)
{
    size_t count;
    Kedgepb__History **all = core_history_conflicts(c.beds[0].core, &arena, &count);
    assert_true(count == 0 || strcmp(all[0]->peer_urls, "http://other:2380") == 0);
    return count;
}

static void test_a_conflict_lasts_while_the_host_reports_it(void **state)
{
    (void)state;
    start(3);
    assert_true(meet(-10));
    cluster_fixture_advance(&c, CORE_CONFLICT_MS - 500);
    assert_false(meet(-10));
    cluster_fixture_advance(&c, CORE_CONFLICT_MS - 500);
    assert_int_equal(conflicts(), 1);
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(conflicts(), 0);
    assert_int_equal(losses, 0);
}

static void test_a_conflict_ends_when_the_member_is_removed(void **state)
{
    (void)state;
    struct bed_request removal = {0};
    start(3);
    assert_int_equal(core_fixture_remove(&c.beds[0], &removal, 3), 0);
    cluster_fixture_advance(&c, 1000);
    meet(10);
    assert_int_equal(conflicts(), 0);
}

static void test_a_lone_bootstrap_yields_only_to_an_older_history(void **state)
{
    (void)state;
    start(1);
    meet(10);
    meet(0);
    assert_int_equal(losses, 0);
    meet(-10);
    meet(-10);
    assert_int_equal(losses, 1);
    assert_non_null(strstr(loss_reason, "http://other:2380"));
}

static void test_a_lone_bootstrap_yields_to_data_without_a_start_time(void **state)
{
    (void)state;
    start(1);
    meet(10);
    Kedgepb__History *other = core_history_describe(c.beds[0].core, &arena);
    other->id++;
    other->start = 0;
    core_history_conflict(c.beds[0].core, other, &arena);
    assert_int_equal(losses, 0);
    other->revision = 9;
    core_history_conflict(c.beds[0].core, other, &arena);
    assert_int_equal(losses, 1);
}

static void start_and_put(void)
{
    struct bed_request put = {0};
    start(1);
    assert_int_equal(core_fixture_put(&c.beds[0], &put, "key", "value", 0), 0);
    cluster_fixture_advance(&c, 1);
    assert_int_equal(put.ended, 1);
}

/* Reports an older history that lists no learner for the first member. */
static void yield_to_peer(bool has_quorum)
{
    Kedgepb__History *other = core_history_describe(c.beds[0].core, &arena);
    other->id++;
    other->start -= 10;
    other->standing->has_quorum = has_quorum;
    c.beds[0].env.damaged = damaged;
    core_history_conflict(c.beds[0].core, other, &arena);
    assert_int_equal(losses, 1);
}

static void test_a_second_bootstrap_keeps_its_writes_whatever_a_quorum_lists(void **state)
{
    (void)state;
    start_and_put();
    keeps_writes = true;
    yield_to_peer(true);
}

static void test_a_second_bootstrap_keeps_its_writes_if_the_peer_has_no_quorum(void **state)
{
    (void)state;
    start_and_put();
    keeps_writes = true;
    yield_to_peer(false);
}

static void test_a_second_bootstrap_keeps_writes_that_are_only_in_its_log(void **state)
{
    (void)state;
    start_and_put();
    c.beds[0].log_held = true;
    core_fixture_crash(&c.beds[0]);
    assert_int_equal(kv_revision(c.beds[0].kv), 1);
    keeps_writes = true;
    yield_to_peer(false);
    c.beds[0].log_held = false;
}

static void test_a_lone_member_of_another_origin_never_yields(void **state)
{
    (void)state;
    start(1);
    return_from_etcd(0, false);
    cluster_fixture_ready(&c);
    assert_int_not_equal(core_history(c.beds[0].core), 0);
    meet(-10);
    assert_int_equal(losses, 0);
    assert_int_equal(conflicts(), 1);
}

static void test_a_snapshot_that_was_restored_alone_yields_to_a_quorum_that_lists_it(void **state)
{
    (void)state;
    start(1);
    ((struct kv_lineage *)core_lineage(c.beds[0].core))->origin = KV_LINEAGE_RESTORE;
    c.beds[0].env.damaged = damaged;
    Kedgepb__History *other = core_history_describe(c.beds[0].core, &arena);
    other->id++;
    other->voters = 3;
    core_history_conflict(c.beds[0].core, other, &arena);
    other->standing->addresses[0] = other->standing->address;
    other->standing->has_quorum = false;
    core_history_conflict(c.beds[0].core, other, &arena);
    assert_int_equal(losses, 0);
    other->standing->has_quorum = true;
    core_history_conflict(c.beds[0].core, other, &arena);
    assert_int_equal(losses, 1);
}

/* --- the last quorum ---------------------------------------------------------------------------------------------- */

/* The other members stop without closing their connections, as after a power failure. */
static void test_heartbeats_that_waited_during_a_pause_show_no_quorum(void **state)
{
    (void)state;
    enum { PAUSE_MS = 5000 };
    start(3);
    const size_t follower = (cluster_fixture_leader(&c) + 1) % 3;
    c.far_ms[follower] = 150; /* so that it reads the last one after its first turn */
    c.paused[follower] = true;
    cluster_fixture_advance(&c, PAUSE_MS);
    for (size_t i = 0; i < 3; i++) {
        c.paused[i] = i != follower;
    }
    cluster_fixture_advance(&c, 900);
    const Kedgepb__Standing *standing = core_history_describe(c.beds[follower].core, &arena)->standing;
    assert_false(standing->has_quorum);
    assert_true(standing->quorum_age_ms > PAUSE_MS);
    memset(c.paused, 0, sizeof c.paused);
    cluster_fixture_advance(&c, 5000);
    assert_true(core_history_describe(c.beds[follower].core, &arena)->standing->has_quorum);
}

static int tear_down(void **state)
{
    (void)state;
    cluster_fixture_close(&c);
    arena_free(&arena);
    c = (struct cluster_fixture){0};
    losses = 0;
    keeps_writes = false;
    return 0;
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_new_cluster_has_one_history),
        TEST(test_a_member_is_ready_only_after_it_has_tried_to_write_the_file),
        TEST(test_the_database_restores_a_lost_file),
        TEST(test_a_member_that_catches_up_from_a_snapshot_learns_the_history),
        TEST(test_a_cluster_from_etcd_gets_a_history_when_its_last_member_returns),
        TEST(test_one_history_file_is_enough_even_if_its_member_returns_last),
        TEST(test_a_conflict_lasts_while_the_host_reports_it),
        TEST(test_a_conflict_ends_when_the_member_is_removed),
        TEST(test_a_lone_bootstrap_yields_only_to_an_older_history),
        TEST(test_a_lone_bootstrap_yields_to_data_without_a_start_time),
        TEST(test_a_second_bootstrap_keeps_its_writes_whatever_a_quorum_lists),
        TEST(test_a_second_bootstrap_keeps_its_writes_if_the_peer_has_no_quorum),
        TEST(test_a_second_bootstrap_keeps_writes_that_are_only_in_its_log),
        TEST(test_a_lone_member_of_another_origin_never_yields),
        TEST(test_a_snapshot_that_was_restored_alone_yields_to_a_quorum_that_lists_it),
        TEST(test_heartbeats_that_waited_during_a_pause_show_no_quorum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
