/* Lack of space: the quota's alarm is the operator's to end, the full disk's ends by itself. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "tests/support/cluster_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NOSPACE ETCDSERVERPB__ALARM_TYPE__NOSPACE
#define ACTIVATE ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE
#define DEACTIVATE ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE

static int put(struct core_fixture *bed, const char *key)
{
    struct bed_request request;
    int error = core_fixture_put(bed, &request, key, "v", 0);
    if (error != 0) {
        return error;
    }
    core_fixture_run(bed);
    assert_int_equal(request.ended, 1);
    return request.error;
}

static void full(struct core_fixture *bed, bool is)
{
    bed->space = is ? (struct core_space){0, 1000000} : (struct core_space){UINT64_MAX, UINT64_MAX};
    bed->commits_full = is;
}

static void test_a_full_disk_raises_the_alarm_and_space_clears_it(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_range range;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    assert_int_equal(put(&bed, "a"), 0);
    full(&bed, true);
    assert_int_equal(put(&bed, "b"), ERR_NO_SPACE);
    core_fixture_run(&bed);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    struct bed_request delete_range;
    assert_int_equal(core_fixture_delete(&bed, &delete_range, "a"), 0); /* makes room */
    core_fixture_range(&bed, &range, "a", "", false);
    assert_in_range(core_fixture_advance(&bed, 10000), 0, 500);
    assert_int_equal(delete_range.ended, 1);
    assert_int_equal(range.ended, 1); /* reads go on */
    kv_range_end(&range.range.range);
    assert_int_equal(put(&bed, "b"), ERR_NO_SPACE);
    full(&bed, false);
    core_fixture_advance(&bed, 3000);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    assert_int_equal(put(&bed, "b"), 0);
    core_fixture_close(&bed);
}

static void test_a_commit_that_finds_no_space_raises_it_too_and_is_tried_again(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    core_fixture_advance(&bed, 1000);
    bed.commits_full = true;
    assert_int_equal(put(&bed, "a"), 0); /* the log has room */
    core_fixture_advance(&bed, 3000);
    assert_in_range(bed.full_commits, 2, 5);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    assert_int_equal(put(&bed, "b"), ERR_NO_SPACE);
    bed.commits_full = false;
    core_fixture_advance(&bed, 4000);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    assert_int_equal(kv_stats(bed.kv).stored_index, kv_applied_index(bed.kv));
    core_fixture_close(&bed);
}

static void test_reads_and_the_alarm_go_on_when_a_full_disk_meets_full_memory(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    static struct bed_request puts[80];
    struct bed_request barrier;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    core_fixture_advance(&bed, 1000);
    bed.commits_full = true;
    for (size_t i = 0; i < 80; i++) { /* more than may wait for the store, admitted before anybody knows of the disk */
        char key[16];
        snprintf(key, sizeof key, "k%zu", i);
        assert_int_equal(core_fixture_put_bytes(&bed, &puts[i], key, 1000000), 0);
    }
    core_fixture_advance(&bed, 3000);
    assert_int_equal(puts[79].ended, 1);
    assert_int_equal(puts[79].error, 0);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    assert_int_equal(core_fixture_barrier(&bed, &barrier), 0);
    core_fixture_run(&bed);
    assert_int_equal(barrier.ended, 1);
    assert_int_equal(barrier.error, 0);
    bed.commits_full = false;
    core_fixture_advance(&bed, 4000);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

static void test_an_alarm_that_was_on_before_the_disk_was_full_stays(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request alarm;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    assert_int_equal(core_fixture_alarm(&bed, &alarm, ACTIVATE, NOSPACE), 0);
    core_fixture_run(&bed);
    full(&bed, true);
    assert_int_equal(put(&bed, "b"), ERR_NO_SPACE);
    core_fixture_advance(&bed, 3000);
    full(&bed, false);
    core_fixture_advance(&bed, 5000);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    assert_int_equal(core_fixture_alarm(&bed, &alarm, DEACTIVATE, NOSPACE), 0);
    core_fixture_run(&bed);
    assert_int_equal(put(&bed, "b"), 0);
    core_fixture_close(&bed);
}

static void test_an_alarm_that_is_disarmed_while_the_disk_is_full_comes_back(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request alarm;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    full(&bed, true);
    put(&bed, "a");
    core_fixture_run(&bed);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    assert_int_equal(core_fixture_alarm(&bed, &alarm, DEACTIVATE, NOSPACE), 0);
    core_fixture_run(&bed);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    core_fixture_advance(&bed, 3000);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    full(&bed, false);
    core_fixture_advance(&bed, 5000);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

static void test_after_a_crash_with_a_full_disk_the_alarm_ends_by_itself(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    core_fixture_advance(&bed, 1000);
    full(&bed, true);
    put(&bed, "a");
    core_fixture_advance(&bed, 1000);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    full(&bed, false);
    core_fixture_crash(&bed);
    core_fixture_advance(&bed, 8000);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

/* --- a cluster ---------------------------------------------------------------------------------------------------- */

static size_t alarms(struct core_fixture *bed)
{
    struct arena arena = {0};
    size_t count;
    kv_alarms(bed->kv, NOSPACE, &arena, &count);
    arena_free(&arena);
    return count;
}

static bool cluster_put(struct cluster_fixture *c, size_t at, const char *key)
{
    struct bed_request put = {0};
    if (core_fixture_put(&c->beds[at], &put, key, "v", 0) != 0) {
        return false;
    }
    for (int i = 0; i < 3000 && put.ended == 0; i++) {
        cluster_fixture_advance(c, 1);
    }
    assert_int_equal(put.ended, 1);
    return put.error == 0;
}

static void test_one_full_disk_of_three_stops_nobody(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    struct bed_request late;
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c), full_one = (leader + 1) % 3;
    full(&c.beds[full_one], true);
    for (int i = 0; i < 50; i++) {
        assert_true(cluster_put(&c, leader, "k"));
        cluster_fixture_advance(&c, 100);
    }
    assert_int_equal(alarms(&c.beds[leader]), 0);
    assert_true(core_degraded(c.beds[full_one].core));
    assert_false(core_has_leader(c.beds[full_one].core));
    assert_int_equal(core_fixture_put(&c.beds[full_one], &late, "k", "v", 0), ERR_MEMBER_FULL);
    assert_int_equal(core_fixture_barrier(&c.beds[full_one], &late), ERR_MEMBER_FULL);
    assert_true(kv_applied_index(c.beds[full_one].kv) < kv_applied_index(c.beds[leader].kv));
    full(&c.beds[full_one], false);
    cluster_fixture_advance(&c, 3000);
    assert_false(core_degraded(c.beds[full_one].core));
    assert_int_equal(kv_applied_index(c.beds[full_one].kv), kv_applied_index(c.beds[leader].kv));
    assert_true(cluster_put(&c, full_one, "k"));
    cluster_fixture_close(&c);
}

static void test_a_leader_with_a_full_disk_hands_over_and_does_not_come_back(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    cluster_fixture_open(&c, 3);
    size_t full_one = cluster_fixture_ready(&c);
    full(&c.beds[full_one], true);
    size_t next = cluster_fixture_elect(&c, full_one);
    assert_true(cluster_put(&c, next, "k"));
    /* Its vote still counts: with one more away the one that has room leads on. */
    size_t away = 3 - full_one - next;
    cluster_fixture_isolate(&c, next, true);
    size_t third = cluster_fixture_elect(&c, next);
    assert_int_equal(third, away);
    cluster_fixture_isolate(&c, next, false);
    cluster_fixture_advance(&c, 5000);
    assert_true(cluster_put(&c, away, "k"));
    assert_int_equal(alarms(&c.beds[away]), 0);
    cluster_fixture_close(&c);
}

static void test_a_quorum_without_room_raises_the_alarms_of_those_that_lack_it(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    struct bed_request refused, delete_range, barrier;
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c), a = (leader + 1) % 3, b = (leader + 2) % 3;
    assert_true(cluster_put(&c, leader, "k"));
    full(&c.beds[a], true);
    full(&c.beds[b], true);
    cluster_fixture_advance(&c, 4000);
    assert_int_equal(alarms(&c.beds[leader]), 2);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(core_fixture_put(&c.beds[i], &refused, "k", "v", 0), ERR_NO_SPACE);
    }
    assert_int_equal(core_fixture_delete(&c.beds[a], &delete_range, "k"), 0); /* makes room */
    assert_int_equal(core_fixture_barrier(&c.beds[b], &barrier), 0);          /* reads go on */
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(delete_range.ended, 1);
    assert_int_equal(delete_range.error, 0);
    assert_int_equal(barrier.error, 0);
    full(&c.beds[b], false); /* a quorum has room again */
    cluster_fixture_advance(&c, 5000);
    assert_int_equal(alarms(&c.beds[leader]), 0);
    assert_true(cluster_put(&c, b, "k"));
    assert_true(core_degraded(c.beds[a].core));
    cluster_fixture_close(&c);
}

static void test_writes_wait_for_a_restart_while_another_disk_is_full(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    struct bed_request put = {0}, refused;
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c), a = (leader + 1) % 3, b = (leader + 2) % 3;
    full(&c.beds[a], true);
    cluster_fixture_advance(&c, 1000);
    cluster_fixture_isolate(&c, b, true);
    cluster_fixture_advance(&c, 4000);
    assert_int_equal(core_fixture_put(&c.beds[leader], &put, "k", "v", 0), 0);
    cluster_fixture_isolate(&c, b, false);
    cluster_fixture_advance(&c, 2000);
    assert_int_equal(put.ended, 1);
    assert_int_equal(put.error, 0);

    cluster_fixture_isolate(&c, b, true);
    cluster_fixture_advance(&c, 10000);
    assert_int_equal(core_fixture_put(&c.beds[leader], &refused, "k", "v", 0), ERR_NO_SPACE);
    assert_int_equal(alarms(&c.beds[leader]), 1);
    cluster_fixture_isolate(&c, b, false);
    cluster_fixture_close(&c);
}

/* Who doesn't lead afterwards doesn't forget either that it was its own disk. */
static void test_after_a_crash_of_followers_their_alarms_end_by_themselves(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c), a = (leader + 1) % 3, b = (leader + 2) % 3;
    full(&c.beds[a], true);
    full(&c.beds[b], true);
    cluster_fixture_advance(&c, 4000);
    assert_int_equal(alarms(&c.beds[leader]), 2);
    full(&c.beds[a], false);
    full(&c.beds[b], false);
    core_fixture_crash(&c.beds[a]);
    core_fixture_crash(&c.beds[b]);
    cluster_fixture_advance(&c, 8000);
    assert_int_equal(alarms(&c.beds[leader]), 0);
    cluster_fixture_close(&c);
}

static void test_all_disks_full_and_still_somebody_leads(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    struct bed_request refused;
    cluster_fixture_open(&c, 3);
    cluster_fixture_ready(&c);
    for (size_t i = 0; i < 3; i++) {
        full(&c.beds[i], true);
    }
    cluster_fixture_advance(&c, 15000);
    size_t leader = cluster_fixture_leader(&c);
    assert_int_not_equal(leader, CLUSTER_FIXTURE_NONE);
    assert_int_equal(alarms(&c.beds[leader]), 3);
    assert_int_equal(core_fixture_put(&c.beds[leader], &refused, "k", "v", 0), ERR_NO_SPACE);
    for (size_t i = 0; i < 3; i++) {
        full(&c.beds[i], false);
    }
    cluster_fixture_advance(&c, 5000);
    leader = cluster_fixture_leader(&c);
    assert_int_equal(alarms(&c.beds[leader]), 0);
    assert_true(cluster_put(&c, leader, "k"));
    cluster_fixture_close(&c);
}

static void test_the_alarm_of_a_member_that_is_away_ends_when_the_others_have_room(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    cluster_fixture_open(&c, 3);
    size_t leader = cluster_fixture_ready(&c), a = (leader + 1) % 3, b = (leader + 2) % 3;
    full(&c.beds[a], true);
    full(&c.beds[b], true);
    cluster_fixture_advance(&c, 4000);
    assert_int_equal(alarms(&c.beds[leader]), 2);
    cluster_fixture_isolate(&c, a, true);
    full(&c.beds[b], false);
    cluster_fixture_advance(&c, 6000);
    assert_int_equal(alarms(&c.beds[leader]), 0);
    assert_true(cluster_put(&c, leader, "k"));
    cluster_fixture_isolate(&c, a, false);
    cluster_fixture_close(&c);
}

/* --- the quota ---------------------------------------------------------------------------------------------------- */

static void test_the_quotas_alarm_stays(void **state)
{
    (void)state;
    struct core_fixture bed = {.quota_bytes = 100000};
    struct bed_request puts[200], alarm;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    int refused = 0;
    for (unsigned i = 0; i < 200 && refused == 0; i++) {
        refused = core_fixture_put_bytes(&bed, &puts[i], "k", 10000);
        core_fixture_advance(&bed, 200);
    }
    assert_int_equal(refused, ERR_NO_SPACE);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    core_fixture_advance(&bed, 20000);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    core_fixture_crash(&bed);
    core_fixture_advance(&bed, 20000);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    assert_int_equal(core_fixture_alarm(&bed, &alarm, DEACTIVATE, NOSPACE), 0);
    core_fixture_run(&bed);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    struct bed_request big;
    /* One is enough to raise it again, also while the last request about it is still young. */
    assert_int_equal(core_fixture_put_bytes(&bed, &big, "k", 10000), ERR_NO_SPACE);
    core_fixture_advance(&bed, 3000);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

static void test_a_file_that_only_has_to_be_copied_refuses_no_write(void **state)
{
    (void)state;
    struct core_fixture bed = {.quota_bytes = 100000};
    struct bed_request puts[9], compact, late;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    for (unsigned i = 0; i < 9; i++) {
        assert_int_equal(core_fixture_put_bytes(&bed, &puts[i], "k", 10000), 0);
        core_fixture_advance(&bed, 200);
    }
    bed.defragment_held = true;
    assert_int_equal(core_fixture_compact(&bed, &compact, kv_revision(bed.kv)), 0);
    core_fixture_advance(&bed, 1000);
    assert_int_equal(core_fixture_put_bytes(&bed, &late, "k", 10000), 0);
    core_fixture_advance(&bed, 1000);
    assert_int_equal(late.error, 0);
    bed.defragment_held = false;
    core_fixture_advance(&bed, 5000);
    assert_int_equal(bed.defragments, 1);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

/* Fills a store that has a quota of 100,000 bytes with revisions of 10,000 bytes, and compacts it. */
static void fill_and_compact(struct core_fixture *bed, unsigned revisions, bool same_key)
{
    struct bed_request request;
    *bed = (struct core_fixture){.quota_bytes = 100000};
    core_fixture_open(bed);
    core_fixture_ready(bed);
    for (unsigned i = 0; i < revisions; i++) {
        const char key[] = {(char)('a' + (same_key ? 0 : i)), '\0'};
        assert_int_equal(core_fixture_put_bytes(bed, &request, key, 10000), 0);
        core_fixture_advance(bed, 200);
    }
    assert_int_equal(core_fixture_compact(bed, &request, kv_revision(bed->kv)), 0);
    core_fixture_advance(bed, 5000);
}

static void test_a_compaction_near_the_quota_shrinks_the_file_before_a_write_is_refused(void **state)
{
    (void)state;
    struct core_fixture bed;
    fill_and_compact(&bed, 8, true);
    assert_int_equal(bed.defragments, 1);
    core_fixture_advance(&bed, 30000); /* the fixture's store keeps its size, which must not cause a loop */
    assert_int_equal(bed.defragments, 1);
    assert_false(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

static void test_a_compaction_that_frees_nothing_starts_no_defragmentation(void **state)
{
    (void)state;
    struct core_fixture bed;
    fill_and_compact(&bed, 9, false);
    assert_int_equal(bed.defragments, 0);
    core_fixture_close(&bed);
}

static void test_a_refused_write_raises_the_alarm_although_the_file_has_free_space(void **state)
{
    (void)state;
    struct core_fixture bed;
    struct bed_request large;
    fill_and_compact(&bed, 6, true);
    assert_int_equal(core_fixture_put_bytes(&bed, &large, "k", 95000), ERR_NO_SPACE);
    core_fixture_advance(&bed, 500);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    core_fixture_advance(&bed, 3000);
    assert_false(kv_alarm(bed.kv, NOSPACE)); /* smaller writes fit */
    core_fixture_close(&bed);
}

static void test_a_write_that_exceeds_the_quota_after_admission_raises_it_too(void **state)
{
    (void)state;
    struct core_fixture bed;
    struct bed_request first, second;
    fill_and_compact(&bed, 7, true);
    assert_int_equal(core_fixture_put_bytes(&bed, &first, "a", 30000), 0);
    core_fixture_run(&bed);
    bed.log_held = true;
    assert_int_equal(core_fixture_put_bytes(&bed, &second, "b", 70000), 0);
    core_fixture_advance(&bed, 200); /* the first is committed to the backend */
    bed.log_held = false;
    core_fixture_run(&bed);
    assert_int_equal(second.error, ERR_NO_SPACE);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

static void test_writes_use_free_space_until_the_data_reaches_the_quota(void **state)
{
    (void)state;
    struct core_fixture bed = {.quota_bytes = 4000000};
    struct bed_request request;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(core_fixture_put_bytes(&bed, &request, "k", 1300000), 0);
        core_fixture_advance(&bed, 200);
    }
    assert_int_equal(core_fixture_compact(&bed, &request, kv_revision(bed.kv)), 0);
    core_fixture_advance(&bed, 5000); /* the fixture's store keeps its size */
    assert_int_equal(core_fixture_put_bytes(&bed, &request, "k", 1000000), 0);
    core_fixture_advance(&bed, 200);
    assert_int_equal(core_fixture_put_bytes(&bed, &request, "k", 1300000), 0);
    core_fixture_advance(&bed, 200);
    assert_int_equal(core_fixture_put_bytes(&bed, &request, "k", 500000), ERR_NO_SPACE);
    core_fixture_run(&bed);
    assert_true(kv_alarm(bed.kv, NOSPACE));
    core_fixture_close(&bed);
}

static void test_over_quota_is_said_before_too_large(void **state)
{
    (void)state;
    struct core_fixture bed = {.quota_bytes = 1000000};
    struct bed_request big;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    assert_int_equal(core_fixture_put_bytes(&bed, &big, "k", 2000000), ERR_NO_SPACE);
    core_fixture_close(&bed);
}

static void test_deletes_leave_room_for_what_makes_more(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request delete_range, compact;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    assert_int_equal(put(&bed, "a"), 0);
    bed.space = (struct core_space){0, 1000};
    assert_int_equal(core_fixture_delete(&bed, &delete_range, "a"), ERR_NO_SPACE);
    assert_int_equal(core_fixture_compact(&bed, &compact, 2), 0);
    core_fixture_run(&bed);
    assert_int_equal(compact.error, 0);
    bed.space.total_bytes = 5;
    assert_int_equal(core_fixture_compact(&bed, &compact, 2), ERR_NO_SPACE);
    bed.space = (struct core_space){UINT64_MAX, UINT64_MAX};
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_full_disk_raises_the_alarm_and_space_clears_it),
        cmocka_unit_test(test_a_commit_that_finds_no_space_raises_it_too_and_is_tried_again),
        cmocka_unit_test(test_reads_and_the_alarm_go_on_when_a_full_disk_meets_full_memory),
        cmocka_unit_test(test_an_alarm_that_was_on_before_the_disk_was_full_stays),
        cmocka_unit_test(test_an_alarm_that_is_disarmed_while_the_disk_is_full_comes_back),
        cmocka_unit_test(test_after_a_crash_with_a_full_disk_the_alarm_ends_by_itself),
        cmocka_unit_test(test_one_full_disk_of_three_stops_nobody),
        cmocka_unit_test(test_a_leader_with_a_full_disk_hands_over_and_does_not_come_back),
        cmocka_unit_test(test_a_quorum_without_room_raises_the_alarms_of_those_that_lack_it),
        cmocka_unit_test(test_after_a_crash_of_followers_their_alarms_end_by_themselves),
        cmocka_unit_test(test_writes_wait_for_a_restart_while_another_disk_is_full),
        cmocka_unit_test(test_all_disks_full_and_still_somebody_leads),
        cmocka_unit_test(test_the_alarm_of_a_member_that_is_away_ends_when_the_others_have_room),
        cmocka_unit_test(test_the_quotas_alarm_stays),
        cmocka_unit_test(test_a_file_that_only_has_to_be_copied_refuses_no_write),
        cmocka_unit_test(test_a_compaction_near_the_quota_shrinks_the_file_before_a_write_is_refused),
        cmocka_unit_test(test_a_compaction_that_frees_nothing_starts_no_defragmentation),
        cmocka_unit_test(test_a_refused_write_raises_the_alarm_although_the_file_has_free_space),
        cmocka_unit_test(test_a_write_that_exceeds_the_quota_after_admission_raises_it_too),
        cmocka_unit_test(test_writes_use_free_space_until_the_data_reaches_the_quota),
        cmocka_unit_test(test_over_quota_is_said_before_too_large),
        cmocka_unit_test(test_deletes_leave_room_for_what_makes_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
