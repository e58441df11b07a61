/* A running member repairs its WAL in place. */
#include "base/error.h"
#include "core/member/repair_log.h"
#include "core/repair/wal_repair.h"
#include "tests/support/cluster_fixture.h"
#include "tests/support/memory_fs.h"
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#define FIRST_SEGMENT "wal/0000000000000000-0000000000000000.wal"

enum { PUTS = 100, MIDDLE = 50 << 10 };

static unsigned damage_reports;
static char fatal_reason[1024];

static void damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    (void)env;
    assert_int_equal(damage, CORE_DAMAGE_LOG);
    assert_non_null(strstr(reason, FIRST_SEGMENT));
    damage_reports++;
}

static void allow_repairs(struct core_fixture *bed, struct repair_log *repairs)
{
    *repairs = (struct repair_log){.fs = memory_fs_vtable(bed->disk), .data_dir = "data"};
    repairs->fs->make_dir(repairs->fs, "data");
    bed->log.repairs = repairs;
    bed->env.damaged = damaged;
    damage_reports = 0;
}

static void open_alone(struct core_fixture *bed, struct repair_log *repairs)
{
    bed->config.self_heal = SELF_HEAL_REPAIR;
    core_fixture_open(bed);
    allow_repairs(bed, repairs);
    core_fixture_ready(bed);
}

static size_t count_repairs(const struct repair_log *repairs, enum repair_state state)
{
    struct repair_history history;
    size_t count = 0;
    repair_log_read(repairs, &history);
    for (size_t i = 0; i < history.count; i++) {
        count += history.records[i].kind == REPAIR_WAL && history.records[i].state == state;
    }
    repair_history_free(&history);
    return count;
}

static void test_a_leader_survives_an_old_entry_that_only_a_follower_needs(void **state)
{
    (void)state;
    for (int unreadable = 0; unreadable < 2; unreadable++) {
        struct cluster_fixture c = {.snapshots_arrive = true};
        struct bed_request puts[PUTS];
        struct repair_log repairs;
        for (size_t i = 0; i < 3; i++) {
            c.beds[i].raft_log_bytes = 4096;
            c.beds[i].config.self_heal = SELF_HEAL_REPAIR;
        }
        cluster_fixture_open(&c, 3);
        size_t leader = cluster_fixture_ready(&c), behind = (leader + 1) % 3;
        struct core_fixture *bed = &c.beds[leader];
        allow_repairs(bed, &repairs);
        cluster_fixture_isolate(&c, behind, true);
        for (size_t i = 0; i < PUTS; i++) {
            core_fixture_put_bytes(bed, &puts[i], "k", 1000);
            cluster_fixture_advance(&c, 2);
        }
        cluster_fixture_advance(&c, 2000);
        if (unreadable) {
            memory_fs_unreadable(bed->disk, FIRST_SEGMENT, MIDDLE, 512);
        } else {
            memory_fs_overwrite(bed->disk, FIRST_SEGMENT, MIDDLE, bytes_str("corrupt bytes in an entry"));
        }
        const struct raft_status before = core_raft_status(bed->core);
        cluster_fixture_isolate(&c, behind, false);
        cluster_fixture_advance(&c, 5000);
        assert_int_equal(core_raft_status(bed->core).term, before.term);
        assert_int_equal(core_raft_status(c.beds[behind].core).applied, core_raft_status(bed->core).applied);
        assert_int_equal(c.beds[behind].installed, 1);
        assert_int_equal(count_repairs(&repairs, REPAIR_FINISHED), 1);
        assert_int_equal(damage_reports, 0);
        core_fixture_crash(bed);
        assert_int_equal(core_raft_status(bed->core).term, before.term);
        assert_true(core_raft_status(bed->core).last_index >= before.last_index);
        cluster_fixture_close(&c);
    }
}

static void test_the_repair_waits_for_the_database_and_keeps_later_entries(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request early, late;
    struct repair_log repairs;
    open_alone(&bed, &repairs);
    bed.backend_held = true;
    core_fixture_put(&bed, &early, "early", "1", 0);
    core_fixture_advance(&bed, 200);
    memory_fs_overwrite(bed.disk, FIRST_SEGMENT, 0, bytes_str("the head of the log"));
    core_wal_damaged(bed.core, "found by a scrub");
    core_fixture_put(&bed, &late, "late", "2", 0);
    core_fixture_advance(&bed, 1000);
    assert_true(core_wal_repairing(bed.core));
    core_fixture_one(&bed, &bed.backend_jobs); /* commits only the early put */
    core_fixture_run(&bed);
    assert_false(core_wal_repairing(bed.core));
    assert_int_equal(bed.checkpoint.index + 1, core_raft_status(bed.core).last_index);
    core_fixture_crash(&bed);
    bed.backend_held = false;
    core_fixture_ready(&bed);
    assert_string_equal(core_fixture_value(&bed, "early"), "1");
    assert_string_equal(core_fixture_value(&bed, "late"), "2");
    core_fixture_close(&bed);
}

static void test_a_repair_waits_for_disk_space(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct repair_log repairs;
    open_alone(&bed, &repairs);
    memory_fs_space(bed.disk, memory_fs_used(bed.disk));
    core_wal_damaged(bed.core, "found by a scrub");
    assert_in_range(core_fixture_advance(&bed, 12000), 1, 1000);
    assert_true(core_wal_repairing(bed.core));
    memory_fs_space(bed.disk, UINT64_MAX);
    core_fixture_advance(&bed, 6000);
    assert_false(core_wal_repairing(bed.core));
    assert_int_equal(count_repairs(&repairs, REPAIR_BEGUN), 1);
    core_fixture_close(&bed);
}

static void damage_entries_that_apply_needs(bool lose_segment)
{
    struct cluster_fixture c = {0};
    struct bed_request puts[PUTS];
    struct repair_log repairs;
    for (size_t i = 0; i < 3; i++) {
        c.beds[i].raft_log_bytes = 4096;
        c.beds[i].config.self_heal = SELF_HEAL_REPAIR;
    }
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c);
    struct core_fixture *bed = &c.beds[(leader + 1) % 3];
    bed->backend_held = true;
    for (size_t i = 0; i < PUTS; i++) {
        core_fixture_put_bytes(&c.beds[leader], &puts[i], "k", 1000);
        cluster_fixture_advance(&c, 2);
    }
    core_fixture_crash(bed); /* it now has more to apply than fits in memory */
    allow_repairs(bed, &repairs);
    if (lose_segment) {
        memory_fs_lose(bed->disk, FIRST_SEGMENT);
    } else {
        memory_fs_overwrite(bed->disk, FIRST_SEGMENT, MIDDLE, bytes_str("corrupt bytes in an entry"));
    }
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(damage_reports, 1);
    assert_false(core_wal_repairing(bed->core));
    bed->backend_held = false;
    cluster_fixture_close(&c);
}

static void test_damage_in_entries_that_apply_needs_goes_to_the_host(void **state)
{
    (void)state;
    damage_entries_that_apply_needs(false);
    damage_entries_that_apply_needs(true);
}

static void keep_job(struct log_jobs *log, struct core_job *job)
{
    (void)log;
    (void)job;
}

static void note_fatal(struct log_jobs *log, const char *what, const char *reason, bool fatal)
{
    (void)log;
    assert_true(fatal);
    snprintf(fatal_reason, sizeof fatal_reason, "%s: %s", what, reason);
}

static void test_a_lack_of_descriptors_is_not_damage(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct repair_log repairs;
    struct list jobs;
    struct core_job job = {.kind = CORE_LOG_READ, .log_read = {.from = 1, .to = 1, .repairable = true}};
    open_alone(&bed, &repairs);
    struct log_jobs log = {.wal = bed.log.wal, .repairs = &repairs, .done = keep_job, .trouble = note_fatal};
    list_init(&jobs);
    list_init(&job.node);
    list_push_back(&jobs, &job.node);
    memory_fs_fail(bed.disk, 1, -EMFILE, false);
    assert_int_not_equal(log_jobs_run(&log, &jobs), 0);
    assert_null(job.log_read.damage);
    assert_non_null(strstr(fatal_reason, strerror(EMFILE)));
    core_fixture_close(&bed);
}

static void test_repairs_are_limited(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct repair_log repairs;
    open_alone(&bed, &repairs);
    for (int i = 0; i < REPAIR_LIMIT; i++) {
        core_wal_damaged(bed.core, "found by a scrub");
        core_fixture_advance(&bed, 1000);
    }
    assert_int_equal(count_repairs(&repairs, REPAIR_FINISHED), REPAIR_LIMIT);
    bed.log_held = true;
    bed.log.trouble = note_fatal;
    core_wal_damaged(bed.core, "found by a scrub");
    core_fixture_run(&bed);
    assert_int_equal(log_jobs_run(&bed.log, &bed.log_jobs), ERR_IO);
    assert_non_null(strstr(fatal_reason, "disk is probably failing"));
    assert_int_equal(count_repairs(&repairs, REPAIR_DECLINED), 1);
    assert_int_equal(repairs.fs->rename(repairs.fs, "data/damaged", "data/kept"), 0);
    bed.log_held = false;
    core_fixture_run(&bed);
    assert_false(core_wal_repairing(bed.core));
    core_fixture_close(&bed);
}

static void test_nothing_is_repaired_with_self_heal_off(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.self_heal = SELF_HEAL_OFF};
    struct repair_log repairs;
    core_fixture_open(&bed);
    allow_repairs(&bed, &repairs);
    core_fixture_ready(&bed);
    core_wal_damaged(bed.core, "found by a scrub");
    core_fixture_advance(&bed, 1000);
    assert_int_equal(count_repairs(&repairs, REPAIR_BEGUN), 0);
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_leader_survives_an_old_entry_that_only_a_follower_needs),
        cmocka_unit_test(test_the_repair_waits_for_the_database_and_keeps_later_entries),
        cmocka_unit_test(test_a_repair_waits_for_disk_space),
        cmocka_unit_test(test_a_lack_of_descriptors_is_not_damage),
        cmocka_unit_test(test_damage_in_entries_that_apply_needs_goes_to_the_host),
        cmocka_unit_test(test_repairs_are_limited),
        cmocka_unit_test(test_nothing_is_repaired_with_self_heal_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
