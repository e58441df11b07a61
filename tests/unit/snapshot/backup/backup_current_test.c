/* Which lineages another has outlived, so that pruning them needs no --force. */
#include "snapshot/backup/backup_current.h"
#include "tests/unit/snapshot/backup/backup_destination.h"

static bool is_current(struct fixture *f, uint64_t id)
{
    choose(f, latest);
    return backup_is_current(&f->catalog, backup_catalog_lineage(&f->catalog, id));
}

static void test_the_later_of_two_restores_outlives_the_earlier_one_and_their_parent(void **state)
{
    fork_production(*state, KV_LINEAGE_RESTORE, 12, HERE);
    restore_again(*state, PRODUCTION, 11);
    assert_true(is_current(*state, THIRD));
    assert_false(is_current(*state, CHILD));
    assert_false(is_current(*state, PRODUCTION));
}

static void test_a_restore_of_a_snapshot_file_outlives_no_lineage(void **state)
{
    add_backup(*state, 10, 10);
    restore_again(*state, 0, 12);
    assert_true(is_current(*state, THIRD));
    assert_true(is_current(*state, PRODUCTION));
}

static void test_a_snapshot_file_may_be_from_a_second_bootstrap(void **state)
{
    struct fixture *f = *state;
    add_backup(f, 10, 10);
    f->writer.lineage = (struct kv_lineage){.id = CHILD, .origin = KV_LINEAGE_BOOTSTRAP, .start_s = NOON + 100};
    add_backup(f, 12, 110);
    restore_again(f, 0, 12);
    assert_true(is_current(f, PRODUCTION));
}

static void test_a_pruned_parent_may_have_been_a_second_bootstrap(void **state)
{
    add_backup(*state, 10, 10);
    restore_again(*state, CHILD, 12);
    assert_true(is_current(*state, PRODUCTION));
}

static void test_a_later_restore_of_a_pruned_parent_outlives_an_earlier_one(void **state)
{
    struct fixture *f = *state;
    f->writer.lineage =
        (struct kv_lineage){.id = CHILD, .origin = KV_LINEAGE_RESTORE, .parent = PRODUCTION, .start_s = NOON + 100};
    add_backup(f, 30, 110);
    restore_again(f, PRODUCTION, 11);
    assert_false(is_current(f, CHILD));
    assert_true(is_current(f, THIRD));
}

static void test_a_moved_cluster_stays_current_if_the_old_one_returns_without_writes(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 20, ELSEWHERE);
    add_backup(f, 20, 120);
    assert_true(is_current(f, CHILD));
}

static void test_a_moved_cluster_stays_current_if_the_old_one_returns_with_writes(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, ELSEWHERE);
    assert_true(is_current(f, CHILD));
    add_segment(f, 21, 25, 105);
    assert_true(is_current(f, PRODUCTION));
    add_segment(f, 26, 30, 120);
    assert_true(is_current(f, PRODUCTION));
    assert_true(is_current(f, CHILD));
}

static void test_a_moved_cluster_stays_current_before_its_writes_are_backed_up(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 30, ELSEWHERE);
    add_segment(f, 21, 40, 120);
    assert_true(is_current(f, CHILD));
}

static void test_a_forced_copy_on_other_addresses_does_not_outlive_its_original(void **state)
{
    fork_production(*state, KV_LINEAGE_FORCE_NEW, 20, ELSEWHERE);
    assert_true(is_current(*state, PRODUCTION));
}

static void test_a_drill_on_the_host_of_a_removed_member_does_not_outlive_production(void **state)
{
    fork_production(*state, KV_LINEAGE_RESTORE, 20, "http://b:2380");
    assert_true(is_current(*state, PRODUCTION));
}

static void test_one_member_with_the_same_cluster_id_outlives_its_parent(void **state)
{
    fork_production(*state, KV_LINEAGE_FORCE_NEW, 20, "http://b:2380");
    assert_false(is_current(*state, PRODUCTION));
}

/* A forced copy keeps its original's peer URLs, wherever it runs. */
static void test_a_forced_cluster_does_not_outlive_the_writes_that_it_lacks(void **state)
{
    fork_production(*state, KV_LINEAGE_FORCE_NEW, 12, HERE);
    assert_true(is_current(*state, PRODUCTION));
}

static void test_a_forced_cluster_outlives_a_parent_whose_writes_it_has(void **state)
{
    fork_production(*state, KV_LINEAGE_FORCE_NEW, 20, HERE);
    assert_false(is_current(*state, PRODUCTION));
}

static void test_an_idle_copy_stays_current_if_its_original_is_restored(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_FORCE_NEW, 20, ELSEWHERE);
    add_segment(f, 21, 25, 120);
    restore_again(f, PRODUCTION, 25);
    assert_true(is_current(f, CHILD));
}

/* A cluster that moved to other hosts looks the same. */
static void test_idle_production_stays_current_beside_a_drill(void **state)
{
    fork_production(*state, KV_LINEAGE_RESTORE, 12, ELSEWHERE);
    assert_true(is_current(*state, PRODUCTION));
}

static void test_production_stays_current_beside_a_drill_from_its_parent(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, "http://c:2380");
    f->writer.cluster_id = 0xc3;
    snprintf(f->writer.peer_urls, sizeof f->writer.peer_urls, ELSEWHERE);
    restore_again(f, PRODUCTION, 11);
    assert_true(is_current(f, CHILD));
}

static void test_lost_data_stays_current_beside_a_second_bootstrap(void **state)
{
    struct fixture *f = *state;
    add_backup(f, 10, 10);
    f->writer.lineage = (struct kv_lineage){.id = CHILD, .origin = KV_LINEAGE_BOOTSTRAP, .start_s = NOON + 100};
    add_backup(f, 1, 110);
    assert_true(is_current(f, PRODUCTION));
    restore_again(f, CHILD, 1);
    assert_true(is_current(f, PRODUCTION));
}

static void test_copies_that_run_at_the_same_time_are_both_current(void **state)
{
    struct fixture *f = *state;
    add_backup(f, 10, 105);
    f->writer.lineage =
        (struct kv_lineage){.id = CHILD, .origin = KV_LINEAGE_DIVERGED, .parent = PRODUCTION, .start_s = NOON + 100};
    add_backup(f, 30, 110);
    assert_true(is_current(f, PRODUCTION));
    assert_true(is_current(f, CHILD));
}

static void test_a_rolled_back_copy_does_not_outlive_its_original(void **state)
{
    fork_production(*state, KV_LINEAGE_DIVERGED, 0, HERE);
    assert_true(is_current(*state, PRODUCTION));
}

static void test_a_rolled_back_copy_of_a_pruned_parent_does_not_outlive_a_restore(void **state)
{
    struct fixture *f = *state;
    restore_again(f, PRODUCTION, 11);
    f->writer.lineage =
        (struct kv_lineage){.id = CHILD, .origin = KV_LINEAGE_DIVERGED, .parent = PRODUCTION, .start_s = NOON + 300};
    add_backup(f, 12, 310);
    assert_true(is_current(f, THIRD));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_later_of_two_restores_outlives_the_earlier_one_and_their_parent),
        TEST(test_a_restore_of_a_snapshot_file_outlives_no_lineage),
        TEST(test_a_snapshot_file_may_be_from_a_second_bootstrap),
        TEST(test_a_pruned_parent_may_have_been_a_second_bootstrap),
        TEST(test_a_later_restore_of_a_pruned_parent_outlives_an_earlier_one),
        TEST(test_a_moved_cluster_stays_current_if_the_old_one_returns_without_writes),
        TEST(test_a_moved_cluster_stays_current_if_the_old_one_returns_with_writes),
        TEST(test_a_moved_cluster_stays_current_before_its_writes_are_backed_up),
        TEST(test_a_forced_copy_on_other_addresses_does_not_outlive_its_original),
        TEST(test_a_drill_on_the_host_of_a_removed_member_does_not_outlive_production),
        TEST(test_one_member_with_the_same_cluster_id_outlives_its_parent),
        TEST(test_a_forced_cluster_does_not_outlive_the_writes_that_it_lacks),
        TEST(test_a_forced_cluster_outlives_a_parent_whose_writes_it_has),
        TEST(test_an_idle_copy_stays_current_if_its_original_is_restored),
        TEST(test_idle_production_stays_current_beside_a_drill),
        TEST(test_production_stays_current_beside_a_drill_from_its_parent),
        TEST(test_lost_data_stays_current_beside_a_second_bootstrap),
        TEST(test_copies_that_run_at_the_same_time_are_both_current),
        TEST(test_a_rolled_back_copy_does_not_outlive_its_original),
        TEST(test_a_rolled_back_copy_of_a_pruned_parent_does_not_outlive_a_restore),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
