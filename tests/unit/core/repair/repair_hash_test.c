/* Hash comparisons in a running cluster (core/repair/): evidence, the source of a repair, and rebuilt databases. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "tests/unit/core/repair/repair_cluster.h"

/* --- hashes ------------------------------------------------------------------------------------------------------- */

/* XORs the last byte of the first key's value in the store, so the same mask undoes it. */
static void flip(size_t i, uint8_t mask)
{
    static const uint8_t revision[17] = {[7] = 2, [8] = '_'};
    struct core_fixture *bed = &c.beds[i];
    struct backend_op op = {.table = BACKEND_KEY, .key = bytes_of(revision, sizeof revision)};
    struct backend_read *read;
    assert_int_equal(backend_read_begin(bed->backend, &read), 0);
    assert_int_equal(backend_get(read, op.table, op.key, &op.value), 0);
    uint8_t *row = memcpy(arena_alloc(&bed->arena, op.value.len), op.value.data, op.value.len);
    backend_read_end(read);
    row[op.value.len - 1] ^= mask;
    op.value.data = row;
    assert_int_equal(backend_commit(bed->backend, &(struct backend_batch){.ops = &op, .count = 1}), 0);
}

static void raise_alarm(size_t i, uint64_t member)
{
    struct bed_request request;
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    alarm.alarm = CORRUPT;
    alarm.memberid = member;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.alarm = &alarm;
    assert_int_equal(core_fixture_propose(&c.beds[i], &request, &internal), 0);
    cluster_fixture_advance(&c, 300);
    assert_int_equal(request.ended, 1);
}

static void assert_only_damaged(size_t wrong)
{
    for (size_t i = 0; i < c.count; i++) {
        assert_int_equal(reported[i].damage[CORE_DAMAGE_HASH], i == wrong);
    }
}

static void rebuild(size_t i, uint8_t mask)
{
    flip(i, mask);
    c.beds[i].config.hash_rebuilt = true;
    restart(i);
    assert_true(core_backend_suspect(c.beds[i].core));
    cluster_fixture_advance(&c, 4000);
}

static void found_and_repaired(size_t offset_from_leader)
{
    size_t leader = start(3, (struct core_config){.self_heal = SELF_HEAL_REPAIR, .corrupt_check_ms = CHECK_MS});
    size_t wrong = (leader + offset_from_leader) % 3;
    flip(wrong, 1);
    cluster_fixture_advance(&c, 2 * CHECK_MS);
    assert_int_equal(put(leader, "b"), ERR_CORRUPT);
    assert_only_damaged(wrong);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(core_backend_suspect(c.beds[i].core), i == wrong);
    }
    rebuild(wrong, 1);
    assert_int_equal(reported[wrong].outcomes[CORE_REPAIR_HASH_AGREES], 1);
    assert_false(core_backend_suspect(c.beds[wrong].core));
    assert_int_equal(put(wrong, "b"), 0);
    assert_only_damaged(wrong);
}

static void test_a_follower_that_differs_is_rebuilt_and_clears_its_alarm(void **state)
{
    (void)state;
    found_and_repaired(1);
}

static void test_a_leader_that_differs_clears_the_alarm_that_it_raised_for_a_follower(void **state)
{
    (void)state;
    found_and_repaired(0);
}

static void test_a_member_that_differs_after_its_rebuild_stops(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), wrong = (leader + 1) % 3;
    flip(wrong, 1);
    raise_alarm(leader, wrong + 1);
    rebuild(wrong, 0);
    assert_only_damaged(wrong);
    assert_int_equal(reported[wrong].outcomes[CORE_REPAIR_HASH_DIFFERS_AGAIN], 1);
    assert_int_equal(take_events(wrong, CORE_EVENT_REBUILD_FAILED), 1);
    assert_false(core_ready(c.beds[wrong].core));
    assert_true(kv_alarm(c.beds[leader].kv, CORRUPT));
}

static void test_alarms_that_no_rebuild_explains_stay(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), rebuilt = (leader + 1) % 3, count;
    raise_alarm(leader, rebuilt + 1);
    raise_alarm(leader, 0);
    Etcdserverpb__AlarmMember **alarms = kv_alarms(c.beds[leader].kv, CORRUPT, &c.beds[0].arena, &count);
    assert_int_equal(count, 2); /* equal hashes alone clear nothing */
    assert_int_equal(alarms[1]->memberid, rebuilt + 1);
    rebuild(rebuilt, 0);
    alarms = kv_alarms(c.beds[leader].kv, CORRUPT, &c.beds[0].arena, &count);
    assert_int_equal(count, 1);
    assert_int_equal(alarms[0]->memberid, 0);
    assert_int_equal(take_events(rebuilt, CORE_EVENT_ALARM_KEPT), 1);
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
}

static void test_the_alarm_stays_while_another_member_differs(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), rebuilt = (leader + 1) % 3;
    flip((leader + 2) % 3, 1);
    raise_alarm(leader, rebuilt + 1);
    rebuild(rebuilt, 0);
    assert_int_equal(reported[rebuilt].outcomes[CORE_REPAIR_HASH_AGREES], 1);
    assert_true(kv_alarm(c.beds[leader].kv, CORRUPT));
}

static void test_without_an_agreeing_majority_nobody_is_rebuilt(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), wrong = (leader + 1) % 3, other = (leader + 2) % 3;
    flip(wrong, 1);
    flip(other, 2);
    raise_alarm(leader, 0);
    assert_int_equal(take_events(wrong, CORE_EVENT_COMPARE_UNDECIDED), 1);
    flip(other, 2);
    cluster_fixture_isolate(&c, other, true);
    core_compare_hash(c.beds[wrong].core);
    cluster_fixture_advance(&c, 5000);
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
    cluster_fixture_isolate(&c, other, false);
    cluster_fixture_advance(&c, 5000);
    assert_only_damaged(wrong);
}

/* The peers answer a request for that revision from their cache, which the restarted member has lost. */
static void test_hashes_are_comparable_after_a_compaction_at_the_current_revision(void **state)
{
    (void)state;
    struct bed_request compaction;
    size_t leader = start(3, REPAIR), rebuilt = (leader + 1) % 3;
    core_fixture_compact(&c.beds[leader], &compaction, kv_revision(c.beds[leader].kv));
    cluster_fixture_advance(&c, 500);
    rebuild(rebuilt, 0);
    assert_int_equal(reported[rebuilt].outcomes[CORE_REPAIR_HASH_AGREES], 1);
}

static void test_the_initial_check_rebuilds_only_the_member_that_differs(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), wrong = (leader + 1) % 3, right = (leader + 2) % 3;
    flip(wrong, 1);
    c.beds[right].config.initial_corrupt_check = c.beds[wrong].config.initial_corrupt_check = true;
    restart(right);
    restart(wrong);
    cluster_fixture_advance(&c, 3000);
    assert_true(core_ready(c.beds[right].core));
    assert_false(core_ready(c.beds[wrong].core));
    assert_int_equal(take_events(wrong, CORE_EVENT_INITIAL_END), 0);
    assert_only_damaged(wrong);
}

static void test_without_repair_no_hashes_are_compared(void **state)
{
    (void)state;
    size_t leader = start(3, (struct core_config){0}), wrong = (leader + 1) % 3;
    flip(wrong, 1);
    raise_alarm(leader, wrong + 1);
    core_compare_hash(c.beds[wrong].core);
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(take_events(wrong, CORE_EVENT_COMPARE_BEGIN), 0);
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
}

/* --- evidence ----------------------------------------------------------------------------------------------------- */

static void compare_all(void)
{
    for (size_t i = 0; i < c.count; i++) {
        core_compare_hash(c.beds[i].core);
    }
    cluster_fixture_advance(&c, 5000);
}

static void edit_backend(size_t i, struct backend_op op)
{
    assert_int_equal(backend_commit(c.beds[i].backend, &(struct backend_batch){.ops = &op, .count = 1}), 0);
}

static void make_copy(size_t i, uint8_t mask)
{
    flip(i, mask);
    edit_backend(i, kv_provenance_row(KV_COPIED));
    restart(i);
}

/* The data-differs finding of the running members, or "". */
static const char *difference_finding(void)
{
    static const char *const names[] = {"m1", "m2", "m3", "m4", "m5"};
    struct arena *arena = &c.beds[0].arena;
    struct diagnosis_member members[CLUSTER_FIXTURE_MAX];
    for (size_t i = 0; i < c.count; i++) {
        struct vitals *vitals = arena_zalloc(arena, sizeof *vitals);
        vitals->core = c.beds[i].core;
        vitals->env = &c.beds[i].env;
        vitals->program = "kedge";
        members[i] = (struct diagnosis_member){.id = i + 1, .name = names[i], .vitals = vitals_report(vitals, arena)};
    }
    const struct diagnosis diagnosis = diagnose(arena, members, c.count);
    return !diagnosis.healthy && strstr(diagnosis.sentence, "The data of") != NULL ? diagnosis.sentence : "";
}

static void test_a_copy_of_a_wrong_member_does_not_outvote_the_right_one(void **state)
{
    (void)state;
    size_t right = start(3, REPAIR), wrong = (right + 1) % 3, copy = (right + 2) % 3;
    flip(wrong, 1);
    make_copy(copy, 1);
    compare_all();
    cluster_fixture_advance(&c, 60000);
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
    assert_int_equal(kv_provenance(c.beds[copy].kv), KV_COPIED);
    assert_non_null(strstr(difference_finding(), "no majority of independent copies"));

    flip(wrong, 1);
    flip(copy, 1);
    c.active_ms[wrong] = c.active_ms[copy] = c.active_ms[right] = c.now_ms;
    cluster_fixture_advance(&c, 2000);
    assert_string_equal(difference_finding(), "");
    assert_int_equal(kv_provenance(c.beds[copy].kv), KV_INDEPENDENT);
}

static void test_a_copy_does_not_make_a_majority_of_two_wrong_members_of_five(void **state)
{
    (void)state;
    size_t right = start(5, REPAIR), copy = (right + 3) % 5;
    flip((right + 1) % 5, 1);
    flip((right + 2) % 5, 1);
    make_copy(copy, 1);
    compare_all();
    cluster_fixture_advance(&c, 10000);
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
    assert_int_equal(kv_provenance(c.beds[copy].kv), KV_COPIED);
}

static void test_two_copies_of_a_wrong_member_do_not_confirm_each_other(void **state)
{
    (void)state;
    size_t leader = start(5, REPAIR);
    flip((leader + 1) % 5, 1);
    make_copy((leader + 2) % 5, 1);
    make_copy((leader + 3) % 5, 1);
    compare_all();
    compare_all();
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
}

static void test_etcd_and_other_histories_are_no_evidence(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), alone = (leader + 1) % 3;
    flip(alone, 1);
    responds[leader] = AS_ETCD;
    compare_all();
    responds[leader] = AS_OTHER_HISTORY;
    compare_all();
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
    assert_string_not_equal(difference_finding(), "");
    responds[leader] = AS_KEDGE;
    compare_all();
    assert_only_damaged(alone);
}

static void test_a_finding_ends_with_the_removal_of_the_member_that_differs(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), wrong = (leader + 1) % 3;
    flip(wrong, 1);
    core_compare_hash(c.beds[leader].core);
    cluster_fixture_advance(&c, 500);
    assert_non_null(strstr(difference_finding(), "a majority agrees"));
    go_down(wrong);
    cluster_fixture_advance(&c, 10000);
    assert_int_equal(core_hash_difference(c.beds[leader].core, &c.beds[0].arena).count, 1);
    remove_member(leader, wrong + 1);
    assert_int_equal(core_hash_difference(c.beds[leader].core, &c.beds[0].arena).count, 0);
}

static void test_a_raft_snapshot_is_a_copy_until_a_third_member_confirms_it(void **state)
{
    (void)state;
    size_t leader = start(3, (struct core_config){.self_heal = SELF_HEAL_REPAIR, .snapshot_count = 10});
    size_t late = (leader + 1) % 3, third = (leader + 2) % 3;
    cluster_fixture_isolate(&c, late, true);
    for (int i = 0; i < 60; i++) {
        assert_int_equal(put(leader, "b"), 0);
    }
    cluster_fixture_isolate(&c, late, false);
    c.cut[late][third] = true;
    cluster_fixture_advance(&c, 5000);
    assert_int_equal(c.beds[late].installed, 1);
    restart(late);
    cluster_fixture_advance(&c, 5000);
    assert_int_equal(kv_provenance(c.beds[late].kv), KV_COPIED);
    assert_int_equal(hash_requests, 0);
    c.cut[late][third] = false;
    cluster_fixture_advance(&c, 1000);
    restart(late);
    assert_int_equal(kv_provenance(c.beds[late].kv), KV_INDEPENDENT);
    cluster_fixture_advance(&c, 20000);
    assert_int_equal(hash_requests, 2);
}

static void test_the_copies_in_a_cluster_that_grew_from_one_member_become_evidence(void **state)
{
    (void)state;
    size_t first = start(3, REPAIR);
    make_copy((first + 1) % 3, 0);
    make_copy((first + 2) % 3, 0);
    cluster_fixture_advance(&c, 5000);
    flip(first, 1);
    compare_all();
    assert_only_damaged(first);
}

/* Its database has no lineage, as after etcd, and it has no history file. */
static void test_a_member_that_adopted_the_history_keeps_its_data_and_fails_the_initial_check(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), adopter = (leader + 1) % 3;
    flip(adopter, 1);
    edit_backend(adopter, (struct backend_op){BACKEND_DELETE, BACKEND_KEDGE, bytes_str("lineage"), {0}});
    const struct wal *wal = c.beds[adopter].log.wal;
    assert_int_equal(history_file_write(wal_file_system(wal), wal_directory(wal), 0), 0);
    restart(adopter);
    cluster_fixture_advance(&c, 5000);
    assert_int_equal(core_history(c.beds[adopter].core), core_history(c.beds[leader].core));
    assert_string_not_equal(difference_finding(), "");
    c.beds[adopter].config.initial_corrupt_check = true;
    restart(adopter);
    cluster_fixture_advance(&c, 3000);
    assert_false(core_ready(c.beds[adopter].core));
    assert_int_equal(take_events(adopter, CORE_EVENT_INITIAL_END), 1);
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
}

/* --- the source of a repair --------------------------------------------------------------------------------------- */

/* The seconds until the source agrees to send, or `limit`. */
static unsigned seconds_until_sent(size_t source, size_t requester, unsigned limit)
{
    unsigned seconds = 0;
    for (; seconds < limit && core_repair_obstacle(c.beds[source].core, requester + 1, 0) != NULL; seconds++) {
        cluster_fixture_advance(&c, 1000);
    }
    return seconds;
}

static void test_a_source_compares_its_data_before_it_sends(void **state)
{
    (void)state;
    size_t source = start(3, REPAIR), requester = (source + 1) % 3;
    go_down(requester);
    assert_int_equal(seconds_until_sent(source, requester, 30), 1);
    assert_int_equal(hash_requests, 1);
    assert_non_null(core_repair_obstacle(c.beds[source].core, requester + 1, 1000));
    cluster_fixture_advance(&c, 10000);
    assert_int_equal(seconds_until_sent(source, requester, 30), 1);
    assert_int_equal(hash_requests, 2);
}

static void test_two_members_that_differ_send_nothing_until_one_is_stopped(void **state)
{
    (void)state;
    size_t right = start(3, REPAIR), wrong = (right + 1) % 3, requester = (right + 2) % 3;
    flip(wrong, 1);
    go_down(requester);
    assert_int_equal(seconds_until_sent(wrong, requester, 60), 60);
    assert_int_equal(seconds_until_sent(right, requester, 60), 60);
    assert_string_not_equal(difference_finding(), "");
    go_down(wrong);
    assert_int_equal(seconds_until_sent(right, requester, 60), 0);
}

static void test_a_source_that_a_majority_backs_sends(void **state)
{
    (void)state;
    size_t right = start(5, REPAIR), wrong = (right + 1) % 5, requester = (right + 2) % 5;
    flip(wrong, 1);
    go_down(requester);
    assert_int_equal(seconds_until_sent(right, requester, 10), 1);
    assert_int_equal(seconds_until_sent(wrong, requester, 10), 10);
}

static void test_a_source_that_cannot_compare_sends(void **state)
{
    (void)state;
    size_t source = start(5, REPAIR), requester = (source + 1) % 5;
    refuse_hashes = true;
    go_down(requester);
    assert_in_range(seconds_until_sent(source, requester, 30), 1, 5);
    go_down((source + 2) % 5);
    go_down((source + 3) % 5);
    cluster_fixture_advance(&c, 7000);
    assert_in_range(seconds_until_sent(source, requester, 30), 0, 5);
}

/* --- replays ------------------------------------------------------------------------------------------------------ */

static void replay(size_t i)
{
    c.beds[i].config.hash_rebuilt = c.beds[i].config.backend_replayed = true;
    restart(i);
    cluster_fixture_advance(&c, 5000);
}

static void test_a_replay_that_differs_outside_the_keys_is_downloaded_instead(void **state)
{
    static const uint8_t revision[8] = {[7] = 9}, lease_id[8] = {[7] = 7};
    const struct backend_op faults[] = {
        {BACKEND_DELETE, BACKEND_MEMBERS, bytes_str("63"), {0}},
        {BACKEND_PUT, BACKEND_AUTH, bytes_str("authRevision"), bytes_of(revision, sizeof revision)},
        {BACKEND_DELETE, BACKEND_LEASE, bytes_of(lease_id, sizeof lease_id), {0}},
    };
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        struct bed_request grant;
        size_t leader = start(3, REPAIR), replayed = (leader + 1) % 3;
        assert_int_equal(core_fixture_grant(&c.beds[leader], &grant, 7, 1000), 0);
        add_learner(leader, 0x63);
        edit_backend(replayed, faults[i]);
        replay(replayed);
        assert_only_damaged(replayed);
        assert_false(core_ready(c.beds[replayed].core));
        assert_int_equal(reported[replayed].outcomes[CORE_REPAIR_HASH_DIFFERS_AGAIN], 0);
        finish(state);
    }
}

static void test_a_replay_that_differs_from_its_only_peer_waits_for_the_third(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), replayed = (leader + 1) % 3, third = (leader + 2) % 3;
    cluster_fixture_isolate(&c, third, true);
    flip(leader, 1);
    replay(replayed);
    cluster_fixture_advance(&c, 100000);
    assert_false(core_ready(c.beds[replayed].core));
    assert_true(core_backend_suspect(c.beds[replayed].core));
    cluster_fixture_isolate(&c, third, false);
    c.active_ms[third] = c.now_ms;
    cluster_fixture_advance(&c, 3000);
    assert_true(core_ready(c.beds[replayed].core));
    assert_int_equal(reported[replayed].outcomes[CORE_REPAIR_HASH_AGREES], 1);
    assert_only_damaged(CLUSTER_FIXTURE_NONE);
}

static void test_a_replay_that_cannot_be_compared_serves(void **state)
{
    size_t replayed = (start(3, REPAIR) + 1) % 3;
    refuse_hashes = true;
    replay(replayed);
    assert_true(core_ready(c.beds[replayed].core));
    finish(state);
    replay(start(1, REPAIR));
    assert_true(core_ready(c.beds[0].core));
    assert_int_equal(reported[0].outcomes[CORE_REPAIR_HASH_AGREES], 1);
}

static void test_a_replay_that_agrees_clears_its_alarm(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), replayed = (leader + 1) % 3;
    raise_alarm(leader, replayed + 1);
    replay(replayed);
    assert_int_equal(reported[replayed].outcomes[CORE_REPAIR_HASH_AGREES], 1);
    assert_false(kv_alarm(c.beds[leader].kv, CORRUPT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_follower_that_differs_is_rebuilt_and_clears_its_alarm, finish),
        cmocka_unit_test_teardown(test_a_leader_that_differs_clears_the_alarm_that_it_raised_for_a_follower, finish),
        cmocka_unit_test_teardown(test_a_member_that_differs_after_its_rebuild_stops, finish),
        cmocka_unit_test_teardown(test_alarms_that_no_rebuild_explains_stay, finish),
        cmocka_unit_test_teardown(test_the_alarm_stays_while_another_member_differs, finish),
        cmocka_unit_test_teardown(test_without_an_agreeing_majority_nobody_is_rebuilt, finish),
        cmocka_unit_test_teardown(test_hashes_are_comparable_after_a_compaction_at_the_current_revision, finish),
        cmocka_unit_test_teardown(test_the_initial_check_rebuilds_only_the_member_that_differs, finish),
        cmocka_unit_test_teardown(test_without_repair_no_hashes_are_compared, finish),
        cmocka_unit_test_teardown(test_a_copy_of_a_wrong_member_does_not_outvote_the_right_one, finish),
        cmocka_unit_test_teardown(test_a_copy_does_not_make_a_majority_of_two_wrong_members_of_five, finish),
        cmocka_unit_test_teardown(test_two_copies_of_a_wrong_member_do_not_confirm_each_other, finish),
        cmocka_unit_test_teardown(test_etcd_and_other_histories_are_no_evidence, finish),
        cmocka_unit_test_teardown(test_a_finding_ends_with_the_removal_of_the_member_that_differs, finish),
        cmocka_unit_test_teardown(test_a_raft_snapshot_is_a_copy_until_a_third_member_confirms_it, finish),
        cmocka_unit_test_teardown(test_the_copies_in_a_cluster_that_grew_from_one_member_become_evidence, finish),
        cmocka_unit_test_teardown(test_a_member_that_adopted_the_history_keeps_its_data_and_fails_the_initial_check,
                                  finish),
        cmocka_unit_test_teardown(test_a_source_compares_its_data_before_it_sends, finish),
        cmocka_unit_test_teardown(test_two_members_that_differ_send_nothing_until_one_is_stopped, finish),
        cmocka_unit_test_teardown(test_a_source_that_a_majority_backs_sends, finish),
        cmocka_unit_test_teardown(test_a_source_that_cannot_compare_sends, finish),
        cmocka_unit_test(test_a_replay_that_differs_outside_the_keys_is_downloaded_instead),
        cmocka_unit_test_teardown(test_a_replay_that_differs_from_its_only_peer_waits_for_the_third, finish),
        cmocka_unit_test_teardown(test_a_replay_that_cannot_be_compared_serves, finish),
        cmocka_unit_test_teardown(test_a_replay_that_agrees_clears_its_alarm, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
