/* Late commits and checkpoints. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "tests/support/core_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void put(struct core_fixture *bed, const char *key)
{
    struct bed_request request;
    assert_int_equal(core_fixture_put(bed, &request, key, "v", 0), 0);
    core_fixture_run(bed);
    assert_int_equal(request.ended, 1);
    assert_int_equal(request.error, 0);
}

static void settle(struct core_fixture *bed)
{
    core_fixture_open(bed);
    core_fixture_ready(bed);
    core_fixture_advance(bed, 1000);
    assert_int_equal(kv_stats(bed->kv).stored_index, kv_applied_index(bed->kv));
}

static void test_what_is_applied_is_stored_within_the_batch_interval(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    settle(&bed);
    size_t commits = bed.commits;
    for (unsigned i = 0; i < 50; i++) {
        put(&bed, "k");
    }
    core_fixture_advance(&bed, 99);
    assert_int_equal(bed.commits, commits);
    core_fixture_advance(&bed, 1);
    assert_int_equal(bed.commits, commits + 1);
    assert_int_equal(kv_stats(bed.kv).stored_index, kv_applied_index(bed.kv));
    core_fixture_close(&bed);
}

static void assert_stored_after(struct core_fixture *bed, uint64_t ms)
{
    core_fixture_run(bed);
    core_fixture_advance(bed, ms - 1);
    assert_true(kv_stats(bed->kv).stored_index < kv_applied_index(bed->kv));
    core_fixture_advance(bed, 1);
    assert_int_equal(kv_stats(bed->kv).stored_index, kv_applied_index(bed->kv));
}

static void test_a_small_batch_is_deferred_for_ten_seconds(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true};
    settle(&bed);
    size_t commits = bed.commits;
    for (unsigned i = 0; i < 45; i++) {
        put(&bed, "k");
        core_fixture_advance(&bed, 200);
    }
    assert_stored_after(&bed, 1000);
    assert_int_equal(bed.commits, commits + 1);

    put(&bed, "k");
    core_fixture_stop(&bed);
    assert_int_equal(bed.commits, commits + 2);
    core_fixture_close(&bed);
}

/* Puts a value in each of `intervals` batch intervals. Returns the number of commits. */
static size_t write_steadily(struct core_fixture *bed, unsigned intervals, size_t bytes)
{
    struct bed_request request;
    size_t before = bed->commits;
    for (unsigned i = 0; i < intervals; i++) {
        core_fixture_put_bytes(bed, &request, "k", bytes);
        core_fixture_run(bed);
        core_fixture_advance(bed, 100);
    }
    return bed->commits - before;
}

/* Lets the commit limit reach its maximum, and leaves nothing pending. */
static void warm_up(struct core_fixture *bed)
{
    settle(bed);
    write_steadily(bed, 40, 1000000);
    core_fixture_advance(bed, 10000);
}

static void stall_wal(struct core_fixture *bed)
{
    struct bed_request request;
    bed->log_held = true;
    core_fixture_put(bed, &request, "k", "v", 0);
    core_fixture_run(bed);
    core_fixture_advance(bed, 50);
    bed->log_held = false;
    core_fixture_run(bed);
}

static void test_commits_shrink_for_a_while_after_one_stalls_the_wal(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true};
    settle(&bed);
    assert_int_equal(write_steadily(&bed, 8, 200000), 8);
    stall_wal(&bed);
    assert_in_range(write_steadily(&bed, 290, 11000), 28, 30); /* 100 KB each */
    write_steadily(&bed, 300, 11000);
    assert_in_range(write_steadily(&bed, 290, 11000), 2, 4);
    core_fixture_close(&bed);
}

static void test_a_stall_between_commits_does_not_shrink_them(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true};
    settle(&bed);
    write_steadily(&bed, 8, 200000);
    core_fixture_advance(&bed, 1000);
    stall_wal(&bed);
    assert_int_equal(write_steadily(&bed, 15, 11000), 0);
    core_fixture_close(&bed);
}

/* Returns the commits that it takes to delete 400 large records, while a client puts `bytes` for each commit. */
static size_t commits_of_a_compaction(size_t bytes)
{
    struct core_fixture bed = {.config.defer_small_batches = true};
    struct bed_request request;
    warm_up(&bed);
    write_steadily(&bed, 360, 5000);
    core_fixture_advance(&bed, 10000);
    write_steadily(&bed, bytes > 0, bytes);
    size_t before = bed.commits;
    int64_t revision = kv_stats(bed.kv).revision;
    assert_int_equal(core_fixture_compact(&bed, &request, revision), 0);
    for (unsigned i = 0; i < 100 && !kv_compact_finished(bed.kv, revision); i++) {
        if (bytes > 0) {
            write_steadily(&bed, 1, bytes);
        } else {
            core_fixture_advance(&bed, 100);
        }
    }
    size_t commits = bed.commits - before;
    core_fixture_close(&bed);
    return commits;
}

static void test_a_compaction_is_spread_over_commits_only_while_clients_write(void **state)
{
    (void)state;
    assert_in_range(commits_of_a_compaction(5000), 8, 12);
    assert_in_range(commits_of_a_compaction(0), 1, 2);
}

static void test_a_compaction_keeps_up_with_the_clients(void **state)
{
    (void)state;
    /* The commit for the hash takes the first put, so the next one has few deletes. Two more have up to 244 each. */
    assert_int_equal(commits_of_a_compaction(500000), 4);
}

static void test_a_batch_of_four_mebibytes_waits_for_the_batch_interval(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true};
    struct bed_request puts[5];
    warm_up(&bed);
    size_t commits = bed.commits;
    for (unsigned i = 0; i < 4; i++) {
        core_fixture_put_bytes(&bed, &puts[i], "k", 1000000);
    }
    core_fixture_run(&bed);
    core_fixture_advance(&bed, 1000);
    assert_int_equal(bed.commits, commits);
    core_fixture_put_bytes(&bed, &puts[4], "k", 1000000);
    assert_stored_after(&bed, 100);
    core_fixture_close(&bed);
}

static void test_a_compaction_is_not_deferred(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true};
    struct bed_request request;
    settle(&bed);
    put(&bed, "k");
    put(&bed, "k");
    assert_int_equal(core_fixture_compact(&bed, &request, 3), 0);
    core_fixture_advance(&bed, 300);
    assert_true(kv_compact_finished(bed.kv, 3));
    core_fixture_close(&bed);
}

static void test_only_keys_and_leases_are_deferred(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true};
    struct bed_request request;
    settle(&bed);
    assert_int_equal(core_fixture_grant(&bed, &request, 7, 3600), 0);
    assert_stored_after(&bed, 10000);
    core_fixture_alarm(&bed, &request, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE,
                       ETCDSERVERPB__ALARM_TYPE__CORRUPT);
    assert_stored_after(&bed, 100);
    core_fixture_close(&bed);
}

static void test_a_checkpoint_is_not_deferred(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.defer_small_batches = true, .snapshot_count = 20}};
    settle(&bed);
    size_t checkpoints = bed.checkpoints;
    for (unsigned i = 0; i < 20; i++) {
        put(&bed, "k");
    }
    assert_stored_after(&bed, 100);
    assert_int_equal(bed.checkpoints, checkpoints + 1);
    core_fixture_close(&bed);
}

static void test_nothing_is_deferred_near_the_quota(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true, .quota_bytes = 2 << 20};
    settle(&bed);
    put(&bed, "k");
    assert_stored_after(&bed, 100);
    core_fixture_close(&bed);
}

static void test_nothing_is_deferred_when_the_wal_finds_the_disk_full(void **state)
{
    (void)state;
    struct core_fixture bed = {.config.defer_small_batches = true};
    settle(&bed);
    put(&bed, "k");
    bed.space = (struct core_space){.ordinary_bytes = 40 << 20, .total_bytes = 41 << 20};
    assert_stored_after(&bed, 100);
    core_fixture_close(&bed);
}

static void test_a_big_batch_does_not_wait(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request puts[20];
    settle(&bed);
    size_t commits = bed.commits;
    for (unsigned i = 0; i < 20; i++) {
        core_fixture_put_bytes(&bed, &puts[i], "k", 1000000);
    }
    core_fixture_run(&bed);
    assert_in_range(bed.commits, commits + 1, commits + 5);
    core_fixture_close(&bed);
}

/* Repacking and commits share the store's thread; what came due meanwhile must not be forgotten. */
static void test_a_commit_that_came_due_during_repacking_is_made_after_it(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request compact;
    settle(&bed);
    for (unsigned i = 0; i < 10; i++) {
        put(&bed, "k");
    }
    bed.backend_held = true;
    core_fixture_compact(&bed, &compact, 8);
    core_fixture_run(&bed);
    while (!list_empty(&bed.backend_jobs) &&
           list_first(&bed.backend_jobs, struct core_job, node)->kind != CORE_REPACK) {
        core_fixture_one(&bed, &bed.backend_jobs);
        core_fixture_run(&bed);
    }
    assert_false(list_empty(&bed.backend_jobs)); /* repacking is under way */
    put(&bed, "late");
    assert_in_range(core_fixture_advance(&bed, 1000), 0, 100); /* due, and nothing can be done: it doesn't spin */
    bed.backend_held = false;
    core_fixture_run(&bed);
    core_fixture_advance(&bed, 200);
    assert_int_equal(kv_stats(bed.kv).stored_index, kv_applied_index(bed.kv));
    core_fixture_close(&bed);
}

/* What was deleted is gone first; while the store is copied, commits go on. */
static void test_defragmenting_waits_for_the_compaction_and_holds_nothing_back(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request puts[8], compact, defragment, late;
    settle(&bed);
    for (unsigned i = 0; i < 8; i++) {
        core_fixture_put_bytes(&bed, &puts[i], "k", 100000);
    }
    core_fixture_advance(&bed, 500);
    core_fixture_compact(&bed, &compact, kv_revision(bed.kv));
    core_fixture_run(&bed);
    assert_int_equal(core_fixture_defragment(&bed, &defragment), 0);
    bed.defragment_held = true;
    core_fixture_advance(&bed, 3000);
    assert_false(list_empty(&bed.backend_jobs)); /* it is under way */
    struct kv_stats stats = kv_stats(bed.kv);
    assert_in_range(stats.size_in_use_bytes, 1, stats.size_bytes / 2); /* all but one value is deleted */
    size_t commits = bed.commits;
    core_fixture_put(&bed, &late, "late", "v", 0);
    assert_in_range(core_fixture_advance(&bed, 1000), 0, 100);
    assert_int_equal(late.ended, 1);
    assert_int_equal(defragment.ended, 0);
    assert_in_range(bed.commits, commits + 1, SIZE_MAX);
    assert_int_equal(kv_stats(bed.kv).stored_index, kv_applied_index(bed.kv));
    bed.defragment_held = false;
    core_fixture_advance(&bed, 1000);
    assert_int_equal(bed.defragments, 1);
    assert_int_equal(defragment.ended, 1);
    assert_int_equal(defragment.error, 0);
    assert_int_equal(kv_stats(bed.kv).stored_index, kv_applied_index(bed.kv));
    core_fixture_close(&bed);
}

/* As many keys as are deleted behind the answer, and long ones. */
static void test_after_a_great_deletion_the_backend_is_copied_for_its_memorys_sake(void **state)
{
    enum { KEYS = 10000, BYTES = 3500 };
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request compact, deletion;
    char key[BYTES + 1];
    settle(&bed);
    for (int i = 0; i < KEYS; i++) {
        memset(key, 'k', BYTES);
        key[BYTES] = 0;
        key[1 + snprintf(key + 1, 10, "%08d", i)] = 'k';
        put(&bed, key);
    }
    core_fixture_advance(&bed, 500);
    Etcdserverpb__DeleteRangeRequest range = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    range.key = (ProtobufCBinaryData){.len = 1, .data = (uint8_t *)"k"};
    range.range_end = (ProtobufCBinaryData){.len = 1, .data = (uint8_t *)"l"};
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.delete_range = &range;
    assert_int_equal(core_fixture_propose(&bed, &deletion, &internal), 0);
    core_fixture_advance(&bed, 1000);
    assert_int_equal(bed.defragments, 0);
    core_fixture_compact(&bed, &compact, kv_revision(bed.kv));
    core_fixture_advance(&bed, 5000);
    assert_int_equal(bed.defragments, 1);
    core_fixture_close(&bed);
}

static void test_a_backend_without_free_space_is_not_copied(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request defragment;
    settle(&bed);
    put(&bed, "k");
    core_fixture_advance(&bed, 500);
    assert_int_equal(core_fixture_defragment(&bed, &defragment), 0);
    core_fixture_advance(&bed, 500);
    assert_int_equal(defragment.ended, 1);
    assert_int_equal(defragment.error, 0);
    assert_int_equal(bed.defragments, 0);
    core_fixture_close(&bed);
}

static void test_a_checkpoint_is_made_after_snapshot_count_entries_at_what_is_stored(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.snapshot_count = 100}};
    settle(&bed);
    for (unsigned i = 0; i < 99; i++) {
        put(&bed, "k");
    }
    core_fixture_advance(&bed, 200);
    size_t before = bed.checkpoints;
    bed.backend_held = true;
    for (unsigned i = 0; i < 100; i++) {
        put(&bed, "k");
    }
    core_fixture_advance(&bed, 200);
    assert_int_equal(bed.checkpoints, before); /* nothing of it is stored */
    bed.backend_held = false;
    core_fixture_advance(&bed, 200);
    assert_int_equal(bed.checkpoints, before + 1);
    assert_int_equal(bed.checkpoint.index, kv_stats(bed.kv).stored_index);
    assert_int_equal(bed.checkpoint.term, kv_stats(bed.kv).stored_term);
    assert_in_range(bed.hard_state.commit, bed.checkpoint.index, UINT64_MAX);
    core_fixture_close(&bed);
}

static void set_downgrade(struct core_fixture *bed)
{
    struct bed_request request;
    Membershippb__DowngradeInfoSetRequest set = MEMBERSHIPPB__DOWNGRADE_INFO_SET_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    set.enabled = true;
    set.ver = (char *)(uintptr_t) "3.6.0";
    internal.downgrade_info_set = &set;
    assert_int_equal(core_fixture_propose(bed, &request, &internal), 0);
    core_fixture_run(bed);
    assert_int_equal(request.error, 0);
}

/* mvcc.md "Cluster version and downgrade": an etcd 3.6 does not start from a log whose end says 3.7. */
static void test_a_lower_cluster_version_forces_a_checkpoint(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.snapshot_count = 1000}};
    settle(&bed);
    assert_string_equal(kv_cluster_version(bed.kv), "3.7.0");
    size_t before = bed.checkpoints;
    set_downgrade(&bed);
    core_fixture_advance(&bed, 10000);
    assert_string_equal(kv_cluster_version(bed.kv), "3.6.0");
    assert_int_equal(bed.checkpoints, before + 1);
    assert_int_equal(bed.checkpoint.index, kv_stats(bed.kv).stored_index);
    put(&bed, "k");
    core_fixture_advance(&bed, 1000);
    assert_int_equal(bed.checkpoints, before + 1);
    core_fixture_close(&bed);
}

static struct raft_position stored(const struct core_fixture *bed)
{
    return (struct raft_position){.index = kv_stats(bed->kv).stored_index, .term = kv_stats(bed->kv).stored_term};
}

static void test_an_etcd_readable_member_saves_the_checkpoint_of_a_downgrade_after_a_crash(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.snapshot_count = 1000, .explicit_checkpoints = true}};
    settle(&bed);
    set_downgrade(&bed);
    core_fixture_advance(&bed, 10000);
    assert_string_equal(kv_cluster_version(bed.kv), "3.6.0");
    assert_int_equal(bed.checkpoints, 0);
    core_fixture_crash(&bed);
    core_fixture_ready(&bed);
    core_checkpoint_at(bed.core, stored(&bed));
    core_fixture_run(&bed);
    assert_int_equal(bed.checkpoints, 1);
    core_fixture_close(&bed);
}

static void expect_success(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)request;
    (void)response;
    assert_int_equal(error, 0);
}

static void test_an_etcd_readable_checkpoint_is_never_older_than_its_membership(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.snapshot_count = 1, .explicit_checkpoints = true}};
    struct core_request update = {.done = expect_success};
    char url[] = "http://127.0.0.1:1", *urls[] = {url};
    settle(&bed);
    const struct raft_position before = stored(&bed);
    assert_int_equal(core_member_update(bed.core, &update, bed.config.member_id, urls, 1), 0);
    core_fixture_advance(&bed, 1000);
    core_checkpoint_at(bed.core, before);
    core_fixture_run(&bed);
    assert_int_equal(bed.checkpoints, 0);
    assert_true(core_checkpoint_wanted(bed.core) > before.index);
    core_checkpoint_at(bed.core, stored(&bed));
    core_fixture_run(&bed);
    assert_int_equal(bed.checkpoints, 1);
    core_fixture_close(&bed);
}

static void test_an_idle_member_takes_few_turns(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    settle(&bed);
    put(&bed, "k");
    core_fixture_advance(&bed, 1000);
    assert_in_range(core_fixture_advance(&bed, 60000), 0, 200);
    core_fixture_close(&bed);
}

/* --- the index for a later start ---------------------------------------------------------------------------------- */

static struct {
    size_t firsts, lasts, behind;
    int error;
} kept;

static int write_index_cache(struct core_env *env, const struct kv_cache_chunk *chunk)
{
    (void)env;
    kept.firsts += chunk->kind == KV_CACHE_CHUNK_FIRST;
    kept.behind += chunk->kind == KV_CACHE_CHUNK_APPENDED;
    kept.lasts += chunk->last;
    return kept.error;
}

static void keep_chunks(struct core_fixture *bed)
{
    bed->env.write_index_cache = write_index_cache;
}

static void test_the_index_is_kept_after_enough_changes(void **state)
{
    (void)state;
    struct core_fixture bed = {.attach = keep_chunks, .index_cache_changes = 10};
    struct bed_request request;
    memset(&kept, 0, sizeof kept);
    settle(&bed);
    for (unsigned i = 0; i < 10; i++) {
        put(&bed, "k");
    }
    assert_int_equal(kept.firsts, 0);
    put(&bed, "k");
    assert_int_equal(kept.firsts, 1);
    assert_int_equal(kept.lasts, 1);
    assert_true(kv_index_cache_exists(bed.kv));
    assert_int_equal(core_fixture_delete(&bed, &request, "k"), 0);
    core_fixture_run(&bed);
    put(&bed, "other");
    core_fixture_compact(&bed, &request, kv_revision(bed.kv));
    core_fixture_advance(&bed, 1000);
    assert_int_equal(kept.behind, 1); /* the death of k */
    assert_int_equal(kept.firsts, 1);
    core_fixture_close(&bed);
}

static void test_an_index_that_cannot_be_kept_is_tried_again_much_later(void **state)
{
    (void)state;
    struct core_fixture bed = {.attach = keep_chunks, .index_cache_changes = 10};
    memset(&kept, 0, sizeof kept);
    kept.error = ERR_IO;
    settle(&bed);
    for (unsigned i = 0; i < 20; i++) {
        put(&bed, "k");
    }
    core_fixture_advance(&bed, 60 * 1000);
    assert_int_equal(kept.firsts, 1);
    assert_false(kv_index_cache_exists(bed.kv));
    kept.error = 0;
    core_fixture_advance(&bed, 10 * 60 * 1000);
    assert_int_equal(kept.firsts, 2);
    assert_true(kv_index_cache_exists(bed.kv));
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_applied_is_stored_within_the_batch_interval),
        cmocka_unit_test(test_a_small_batch_is_deferred_for_ten_seconds),
        cmocka_unit_test(test_commits_shrink_for_a_while_after_one_stalls_the_wal),
        cmocka_unit_test(test_a_stall_between_commits_does_not_shrink_them),
        cmocka_unit_test(test_a_compaction_is_spread_over_commits_only_while_clients_write),
        cmocka_unit_test(test_a_compaction_keeps_up_with_the_clients),
        cmocka_unit_test(test_a_batch_of_four_mebibytes_waits_for_the_batch_interval),
        cmocka_unit_test(test_a_compaction_is_not_deferred),
        cmocka_unit_test(test_only_keys_and_leases_are_deferred),
        cmocka_unit_test(test_a_checkpoint_is_not_deferred),
        cmocka_unit_test(test_nothing_is_deferred_near_the_quota),
        cmocka_unit_test(test_nothing_is_deferred_when_the_wal_finds_the_disk_full),
        cmocka_unit_test(test_a_big_batch_does_not_wait),
        cmocka_unit_test(test_a_commit_that_came_due_during_repacking_is_made_after_it),
        cmocka_unit_test(test_defragmenting_waits_for_the_compaction_and_holds_nothing_back),
        cmocka_unit_test(test_after_a_great_deletion_the_backend_is_copied_for_its_memorys_sake),
        cmocka_unit_test(test_a_backend_without_free_space_is_not_copied),
        cmocka_unit_test(test_a_checkpoint_is_made_after_snapshot_count_entries_at_what_is_stored),
        cmocka_unit_test(test_a_lower_cluster_version_forces_a_checkpoint),
        cmocka_unit_test(test_an_etcd_readable_member_saves_the_checkpoint_of_a_downgrade_after_a_crash),
        cmocka_unit_test(test_an_etcd_readable_checkpoint_is_never_older_than_its_membership),
        cmocka_unit_test(test_an_idle_member_takes_few_turns),
        cmocka_unit_test(test_the_index_is_kept_after_enough_changes),
        cmocka_unit_test(test_an_index_that_cannot_be_kept_is_tried_again_much_later),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
