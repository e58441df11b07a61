/* Self-repair in a running cluster (core/repair/repair.h): lost entries, replacement and self-promotion. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "tests/unit/core/repair/repair_cluster.h"

#include "tests/support/memory_fs.h"
#include <stdlib.h>

/* --- lost entries ------------------------------------------------------------------------------------------------- */

static void test_a_member_that_lost_entries_reports_it_once_and_never_answers(void **state)
{
    (void)state;
    size_t lost = (start(3, REPAIR) + 1) % 3;
    lose_disk(lost);
    cluster_fixture_advance(&c, 5000);
    assert_int_equal(reported[lost].damage[CORE_DAMAGE_LOST_ENTRIES], 1);
    assert_int_equal(replies_from_watched, 0);
}

static void test_lost_entries_are_also_reported_without_repair(void **state)
{
    (void)state;
    size_t lost = (start(3, (struct core_config){0}) + 1) % 3;
    lose_disk(lost);
    cluster_fixture_advance(&c, 500);
    assert_int_equal(reported[lost].damage[CORE_DAMAGE_LOST_ENTRIES], 1);
    assert_int_equal(replies_from_watched, 0);
}

static void test_a_leader_that_contradicts_a_committed_entry_is_not_followed(void **state)
{
    (void)state;
    const size_t leader = start(3, REPAIR), follower = (leader + 1) % 3;
    assert_int_equal(put(leader, "acknowledged"), 0);
    cluster_fixture_advance(&c, 500);
    struct core *core = c.beds[follower].core;
    const struct raft_status status = core_raft_status(core);
    const struct raft_entry other = {.index = status.commit, .term = status.term + 1};
    struct raft_message append = {.type = RAFT_MSG_APPEND,
                                  .from = leader + 1,
                                  .to = follower + 1,
                                  .term = status.term - 1,
                                  .index = status.commit - 1,
                                  .log_term = status.term,
                                  .entries = &other,
                                  .entry_count = 1};
    core_step(core, &append);
    assert_int_equal(reported[follower].damage[CORE_DAMAGE_DIVERGED], 0);
    append.term = status.term + 1;
    core_step(core, &append);
    assert_int_equal(reported[follower].damage[CORE_DAMAGE_DIVERGED], 1);
    assert_int_equal(core_raft_status(core).term, status.term);
}

/* The only other copy of the last write is down. With the emptied member's vote, a member without it would lead. */
static void test_a_founder_that_lost_its_disk_during_an_outage_elects_nobody(void **state)
{
    (void)state;
    size_t leader = start(3, (struct core_config){.self_heal = SELF_HEAL_OFF}), lost = (leader + 1) % 3,
           behind = (leader + 2) % 3;
    cluster_fixture_isolate(&c, behind, true);
    assert_int_equal(put(leader, "acknowledged"), 0);
    c.paused[leader] = true;
    lose_disk(lost);
    cluster_fixture_isolate(&c, lost, true);
    cluster_fixture_advance(&c, 3000);
    restart(lost); /* the guard does not depend on which start bootstrapped */
    c.cut[lost][behind] = c.cut[behind][lost] = false;
    cluster_fixture_advance(&c, 10000);
    assert_int_equal(reported[lost].damage[CORE_DAMAGE_LOST_ENTRIES], 1);
    assert_int_equal(replies_from_watched, 0);
    assert_int_not_equal(core_raft_status(c.beds[behind].core).role, RAFT_LEADER);
}

/* The bootstrap has three entries, and the first leader's empty entry is the fourth. */
static bool follows_the_first_election(const struct raft_message *message)
{
    return message->type == RAFT_MSG_APPEND && message->index + message->entry_count > 4;
}

/* Their logs are then past the bootstrap entries, but no history ID keeps the survivor away yet. */
static void bootstrap_again_until_the_first_election(size_t first, size_t second, size_t survivor)
{
    cluster_fixture_advance(&c, 500);
    c.drop = follows_the_first_election;
    lose_disk(first);
    c.beds[first].backend_held = true; /* so that a restart replays the log */
    cluster_fixture_isolate(&c, survivor, true);
    lose_disk(second);
    cluster_fixture_isolate(&c, survivor, true);
    cluster_fixture_advance(&c, 5000);
    assert_true(core_raft_status(c.beds[first].core).last_index >= 4);
    assert_true(core_raft_status(c.beds[second].core).last_index >= 4);
}

static void test_founders_that_lost_their_disks_stop_even_after_their_first_election(void **state)
{
    (void)state;
    const size_t first = start(3, REPAIR), second = (first + 1) % 3, survivor = (first + 2) % 3;
    bootstrap_again_until_the_first_election(first, second, survivor);
    restart(first);
    restart(second);
    cluster_fixture_isolate(&c, survivor, false);
    cluster_fixture_advance(&c, 10000);
    assert_int_equal(reported[first].damage[CORE_DAMAGE_LOST_ENTRIES], 1);
    assert_int_equal(reported[second].damage[CORE_DAMAGE_LOST_ENTRIES], 1);
    assert_int_equal(cluster_fixture_leader(&c), CLUSTER_FIXTURE_NONE);
}

/* On a slow disk, a message can arrive before the member has applied its log again. */
static void test_such_a_founder_does_not_vote_while_it_replays_its_log(void **state)
{
    (void)state;
    const size_t first = start(3, REPAIR), second = (first + 1) % 3, survivor = (first + 2) % 3;
    bootstrap_again_until_the_first_election(first, second, survivor);
    restart(first);
    struct core *core = c.beds[first].core;
    const struct raft_status before = core_raft_status(core);
    core_step(core, &(struct raft_message){.type = RAFT_MSG_VOTE,
                                           .from = survivor + 1,
                                           .to = first + 1,
                                           .term = before.term + 1,
                                           .index = core_raft_status(c.beds[survivor].core).last_index,
                                           .log_term = before.term});
    assert_int_equal(core_raft_status(core).term, before.term);
}

/* A member that published its client URLs too early would take its next start for a second bootstrap. */
static void test_a_crash_at_any_moment_of_a_bootstrap_is_no_second_bootstrap(void **state)
{
    const unsigned step = getenv("KEDGE_TEST_ALL") != NULL ? 1 : 4;
    for (unsigned moment = 0; moment < 3 * 40; moment += step) {
        const size_t victim = moment % 3;
        if (moment > 0) {
            finish(state);
        }
        begin(3, (struct core_config){.self_heal = SELF_HEAL_REPAIR, .snapshot_count = 1000}); /* small segments */
        c.sync_ms[victim] = 5;
        while (cluster_fixture_leader(&c) == CLUSTER_FIXTURE_NONE) {
            cluster_fixture_advance(&c, 1);
        }
        cluster_fixture_advance(&c, 1 + moment / 3);
        c.syncing[victim].jobs = 0;
        restart(victim);
        cluster_fixture_ready(&c);
        assert_int_equal(reported[victim].damage[CORE_DAMAGE_LOST_ENTRIES], 0);
    }
}

/* Most releases of etcd 3.5 store no client URLs in the database. */
static void test_a_database_without_client_urls_is_no_second_bootstrap(void **state)
{
    (void)state;
    const size_t migrated = (start(3, REPAIR) + 1) % 3;
    struct core_fixture *bed = &c.beds[migrated];
    cluster_fixture_advance(&c, 20000);
    struct backend_op row = {.kind = BACKEND_DELETE, .table = BACKEND_KEDGE, .key = bytes_str("lineage")};
    assert_int_equal(backend_commit(bed->backend, &(struct backend_batch){.ops = &row, .count = 1}), 0);
    for (uint64_t id = 1; id <= 3; id++) {
        struct kv_member member = *kv_member(bed->kv, id);
        struct buffer json = {0};
        member.client_url_count = 0;
        members_json_write(&json, &member);
        row = (struct backend_op){BACKEND_PUT, BACKEND_MEMBERS, bytes_of(&"0123"[id], 1), buffer_bytes(&json)};
        assert_int_equal(backend_commit(bed->backend, &(struct backend_batch){.ops = &row, .count = 1}), 0);
        buffer_free(&json);
    }
    assert_int_equal(history_file_write(memory_fs_vtable(bed->disk), "wal", 0), 0);
    restart(migrated);
    assert_true(kv_has_never_served(bed->kv));
    cluster_fixture_advance(&c, 2000);
    assert_int_equal(reported[migrated].damage[CORE_DAMAGE_LOST_ENTRIES], 0);
    assert_true(core_ready(bed->core));
}

static void test_an_ordinary_bootstrap_asks_nobody(void **state)
{
    (void)state;
    start(3, REPAIR);
    assert_int_equal(member_lists, 0);
}

static void test_a_founder_that_starts_late_joins_after_one_question(void **state)
{
    (void)state;
    begin(3, REPAIR);
    cluster_fixture_isolate(&c, 2, true);
    assert_int_equal(put(cluster_fixture_elect(&c, CLUSTER_FIXTURE_NONE), "a"), 0);
    cluster_fixture_isolate(&c, 2, false);
    cluster_fixture_advance(&c, 500);
    assert_true(core_ready(c.beds[2].core));
    assert_int_equal(member_lists, 1);
    assert_int_equal(reported[2].damage[CORE_DAMAGE_LOST_ENTRIES], 0);
}

/* Otherwise its next start would look like a second bootstrap. */
static void test_a_founder_is_not_known_as_started_before_its_log_shows_it(void **state)
{
    (void)state;
    begin(3, REPAIR);
    c.beds[2].log_held = true;
    size_t leader = cluster_fixture_elect(&c, CLUSTER_FIXTURE_NONE);
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(kv_member(c.beds[leader].kv, 3)->client_url_count, 0);
    restart(2);
    cluster_fixture_ready(&c);
    assert_int_equal(reported[2].damage[CORE_DAMAGE_LOST_ENTRIES], 0);
}

/* --- replacement -------------------------------------------------------------------------------------------------- */

static void replaced(struct core_replacement *replacement)
{
    ++*(unsigned *)replacement->owner;
}

static struct core_replacement replace_with(size_t server, uint64_t old_id, unsigned port)
{
    static unsigned calls;
    char url[40];
    snprintf(url, sizeof url, "http://127.0.0.1:%u", port);
    struct core_replacement replacement = {
        .old_id = old_id, .peer_urls = (char *[]){url}, .peer_url_count = 1, .done = replaced, .owner = &calls};
    calls = 0;
    bool open = core_replace(c.beds[server].core, &replacement);
    cluster_fixture_advance(&c, 300);
    assert_int_equal(calls, open);
    replacement.peer_urls = NULL;
    return replacement;
}

static struct core_replacement replace(size_t server, size_t old)
{
    return replace_with(server, old + 1, 2380 + (unsigned)old);
}

static void assert_refused(struct core_replacement replacement, enum core_replace_result result, const char *words)
{
    assert_int_equal(replacement.result, result);
    if (strstr(replacement.reason, words) == NULL) {
        fail_msg("the reason is \"%s\"", replacement.reason);
    }
}

static void test_a_silent_member_is_replaced_and_the_request_can_be_repeated(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), old = (leader + 1) % 3, follower = (leader + 2) % 3;
    cluster_fixture_advance(&c, 6000);
    go_down(old);
    cluster_fixture_advance(&c, SILENCE_MS - 2000);
    assert_true(core_heard_recently(c.beds[leader].core, old + 1));
    assert_refused(replace(follower, old), CORE_REPLACE_LATER, "may still be running");
    cluster_fixture_advance(&c, 2000);
    assert_false(core_heard_recently(c.beds[leader].core, old + 1));
    assert_refused(replace_with(follower, old + 1, 9), CORE_REPLACE_DECLINED, "other peer URLs");
    assert_refused(replace_with(follower, 77, 9), CORE_REPLACE_DECLINED, "never a member");
    assert_refused(replace(follower, follower), CORE_REPLACE_LATER, "unreachable");

    struct core_replacement first = replace(follower, old), again = replace(leader, old);
    assert_int_equal(first.result, CORE_REPLACE_DONE);
    assert_int_equal(again.result, CORE_REPLACE_DONE);
    assert_int_equal(again.new_id, first.new_id);
    assert_true(kv_member_removed(c.beds[leader].kv, old + 1));
    assert_true(kv_member(c.beds[leader].kv, first.new_id)->learner);
    assert_int_equal(take_events(follower, CORE_EVENT_REPLACE_ADDED), 1);
    assert_refused(replace_with(leader, old + 1, 2380 + (unsigned)follower), CORE_REPLACE_DECLINED, "another member");
}

static size_t member_count(size_t i)
{
    size_t count;
    (void)kv_members(c.beds[i].kv, &count);
    return count;
}

static size_t start_without(size_t count, size_t down)
{
    size_t leader = start(count, REPAIR);
    cluster_fixture_advance(&c, 2000);
    for (size_t i = 1; i <= down; i++) {
        go_down((leader + i) % count);
    }
    cluster_fixture_advance(&c, SILENCE_MS + 1000);
    return leader;
}

static void test_a_replacement_outlives_its_caller(void **state)
{
    (void)state;
    size_t leader = start_without(3, 1), old = (leader + 1) % 3;
    struct core_replacement left = {
        .old_id = old + 1, .peer_urls = kv_member(c.beds[old].kv, old + 1)->peer_urls, .peer_url_count = 1};
    struct core_replacement second = left;
    assert_true(core_replace(c.beds[leader].core, &left));
    assert_false(core_replace(c.beds[leader].core, &second));
    assert_refused(second, CORE_REPLACE_LATER, "in progress");
    core_replace_cancel(c.beds[leader].core, &left);
    cluster_fixture_advance(&c, 300);
    assert_true(kv_member_removed(c.beds[leader].kv, old + 1));
    assert_int_equal(member_count(leader), 3);
}

static void test_a_replacement_resumes_after_a_crash_between_its_steps(void **state)
{
    (void)state;
    size_t leader = start_without(3, 1), old = (leader + 1) % 3, helper = (leader + 2) % 3;
    struct core_replacement first = {
        .old_id = old + 1, .peer_urls = kv_member(c.beds[old].kv, old + 1)->peer_urls, .peer_url_count = 1};
    assert_true(core_replace(c.beds[helper].core, &first));
    core_replace_cancel(c.beds[helper].core, &first);
    while (!kv_member_removed(c.beds[leader].kv, old + 1)) {
        cluster_fixture_advance(&c, 1);
    }
    restart(helper);
    cluster_fixture_advance(&c, 1000);
    restart(helper); /* now the record comes from the store */
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(member_count(leader), 2);
    assert_refused(replace_with(helper, old + 1, 9), CORE_REPLACE_DECLINED, "other peer URLs");
    struct core_replacement resumed = replace(helper, old);
    assert_int_equal(resumed.result, CORE_REPLACE_DONE);
    assert_true(core_repair_status(c.beds[leader].core, resumed.new_id).replaces_voter);

    remove_member(leader, resumed.new_id);
    assert_refused(replace(helper, old), CORE_REPLACE_DECLINED, "removal is final");
    assert_refused(replace_with(helper, resumed.new_id, 2380 + (unsigned)old), CORE_REPLACE_DECLINED,
                   "removal is final");
}

static void test_an_operators_removal_is_final(void **state)
{
    (void)state;
    size_t leader = start_without(3, 1), old = (leader + 1) % 3;
    remove_member(leader, old + 1);
    assert_refused(replace(leader, old), CORE_REPLACE_DECLINED, "removal is final");
    assert_refused(replace_with(leader, old + 1, 9), CORE_REPLACE_DECLINED, "removal is final");
    assert_int_equal(core_repair_admit(c.beds[leader].core, CORE_REPAIR_SNAPSHOT, old + 1, leader + 1).result,
                     CORE_REPAIR_SENDER_REMOVED);
    assert_int_equal(member_count(leader), 2);
}

static void test_two_of_five_are_replaced_one_after_the_other(void **state)
{
    (void)state;
    size_t leader = start_without(5, 2), first = (leader + 1) % 5, second = (leader + 2) % 5;
    struct core_replacement replacement = replace(leader, first);
    assert_int_equal(replacement.result, CORE_REPLACE_DONE);
    assert_refused(replace(leader, second), CORE_REPLACE_LATER, "has not started");
    remove_member(leader, replacement.new_id); /* the fixture cannot start a member with that ID */
    assert_int_equal(replace(leader, second).result, CORE_REPLACE_DONE);
    assert_int_equal(put(leader, "b"), 0);
}

static void test_nobody_is_removed_while_the_cluster_has_another_problem(void **state)
{
    (void)state;
    size_t leader = start(5, REPAIR), old = (leader + 1) % 5, other = (leader + 2) % 5;
    go_down(old);
    c.silent[other] = true;
    assert_refused(replace(leader, old), CORE_REPLACE_LATER, "unreachable");
    c.silent[other] = false;
    add_learner(leader, 99);
    assert_refused(replace(leader, old), CORE_REPLACE_LATER, "has not started");
    assert_non_null(kv_member(c.beds[leader].kv, old + 1));
}

static void test_a_replacement_needs_a_quorum_and_repair_enabled(void **state)
{
    (void)state;
    size_t leader = start(2, REPAIR);
    assert_refused(replace(leader, 1 - leader), CORE_REPLACE_DECLINED, "too few for a quorum");
    c.beds[leader].config.self_heal = SELF_HEAL_OFF;
    restart(leader);
    assert_refused(replace(leader, 1 - leader), CORE_REPLACE_DECLINED, "--self-heal=off");
}

static size_t start_with_learner(bool promote_self)
{
    size_t leader = start(3, REPAIR);
    add_learner(leader, 4);
    bootstrap(3, 3, (struct core_config){.self_heal = SELF_HEAL_REPLACE, .promote_self = promote_self});
    c.count = 4;
    cluster_fixture_ready(&c);
    return leader;
}

static void test_an_ordinary_learner_stays_one_and_counts_toward_the_limit(void **state)
{
    (void)state;
    size_t leader = start_with_learner(false), old = (leader + 1) % 3;
    go_down(old);
    cluster_fixture_advance(&c, 15000);
    assert_true(kv_member(c.beds[leader].kv, 4)->learner);
    assert_refused(replace(leader, old), CORE_REPLACE_LATER, "--max-learners");
}

static void test_a_learner_promotes_itself_after_keeping_up_for_ten_election_timeouts(void **state)
{
    (void)state;
    size_t leader = start_with_learner(true);
    cluster_fixture_advance(&c, 7000);
    cluster_fixture_isolate(&c, 3, true);
    cluster_fixture_advance(&c, 2500);
    cluster_fixture_isolate(&c, 3, false);
    cluster_fixture_advance(&c, 9000);
    assert_true(kv_member(c.beds[leader].kv, 4)->learner);
    cluster_fixture_advance(&c, 4000);
    assert_false(kv_member(c.beds[leader].kv, 4)->learner);
    assert_int_equal(reported[3].outcomes[CORE_REPAIR_PROMOTED], 1);
}

/* The learners know nothing of the restore, like those of 0.2.0, so only the restored member can hold them back. */
static void start_restored_with_learners(size_t learners)
{
    start(1, (struct core_config){.takeover = {.command_ms = 1, .write_ms = 2}});
    c.beds[0].max_learners = 2;
    restart(0);
    cluster_fixture_ready(&c);
    for (size_t i = 1; i <= learners; i++) {
        add_learner(0, i + 1);
    }
    for (size_t i = 1; i <= learners; i++) {
        bootstrap(i, 1, (struct core_config){.promote_self = true});
        c.beds[i].max_learners = 2;
        restart(i);
        c.active_ms[i] = c.now_ms;
    }
    c.count = 1 + learners;
}

static void test_a_restored_member_takes_a_second_voter_only_after_thirty_seconds(void **state)
{
    (void)state;
    start_restored_with_learners(1);
    cluster_fixture_advance(&c, 29000);
    assert_int_equal(kv_voter_count(c.beds[0].kv), 1);
    cluster_fixture_advance(&c, 20000);
    assert_int_equal(kv_voter_count(c.beds[0].kv), 2);
}

static void test_a_restored_member_takes_a_second_voter_sooner_beside_a_third_member(void **state)
{
    (void)state;
    start_restored_with_learners(2);
    cluster_fixture_advance(&c, 15000);
    assert_int_equal(kv_voter_count(c.beds[0].kv), 3);
}

/* With two voters, the failure of the second costs the quorum, although the third member is up. */
static void test_a_restored_member_promotes_a_waiting_learner_right_after_the_second_voter(void **state)
{
    (void)state;
    start_restored_with_learners(2);
    cluster_fixture_isolate(&c, 2, true);
    cluster_fixture_advance(&c, 3000);
    cluster_fixture_isolate(&c, 2, false);
    for (unsigned steps = 0; steps < 200 && kv_voter_count(c.beds[0].kv) == 1; steps++) {
        cluster_fixture_advance(&c, 100);
    }
    cluster_fixture_advance(&c, 100);
    assert_int_equal(kv_voter_count(c.beds[0].kv), 3);
}

/* Raft takes only one of two simultaneous changes of members. */
static void test_two_learners_that_promote_themselves_at_once_both_succeed_soon(void **state)
{
    (void)state;
    start(3, REPAIR);
    for (size_t i = 0; i < 3; i++) {
        c.beds[i].max_learners = 2;
        restart(i);
    }
    const size_t leader = cluster_fixture_ready(&c);
    add_learner(leader, 4);
    add_learner(leader, 5);
    for (size_t i = 3; i < 5; i++) {
        bootstrap(i, 3, (struct core_config){.self_heal = SELF_HEAL_REPAIR, .promote_self = true});
        c.beds[i].max_learners = 2;
        restart(i);
    }
    c.count = 5;
    for (unsigned steps = 0; steps < 200 && kv_voter_count(c.beds[leader].kv) == 3; steps++) {
        cluster_fixture_advance(&c, 100);
    }
    cluster_fixture_advance(&c, 500);
    assert_int_equal(kv_voter_count(c.beds[leader].kv), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_member_that_lost_entries_reports_it_once_and_never_answers, finish),
        cmocka_unit_test_teardown(test_lost_entries_are_also_reported_without_repair, finish),
        cmocka_unit_test_teardown(test_a_leader_that_contradicts_a_committed_entry_is_not_followed, finish),
        cmocka_unit_test_teardown(test_a_founder_that_lost_its_disk_during_an_outage_elects_nobody, finish),
        cmocka_unit_test_teardown(test_founders_that_lost_their_disks_stop_even_after_their_first_election, finish),
        cmocka_unit_test_teardown(test_such_a_founder_does_not_vote_while_it_replays_its_log, finish),
        cmocka_unit_test_teardown(test_a_crash_at_any_moment_of_a_bootstrap_is_no_second_bootstrap, finish),
        cmocka_unit_test_teardown(test_a_database_without_client_urls_is_no_second_bootstrap, finish),
        cmocka_unit_test_teardown(test_an_ordinary_bootstrap_asks_nobody, finish),
        cmocka_unit_test_teardown(test_a_founder_that_starts_late_joins_after_one_question, finish),
        cmocka_unit_test_teardown(test_a_founder_is_not_known_as_started_before_its_log_shows_it, finish),
        cmocka_unit_test_teardown(test_a_silent_member_is_replaced_and_the_request_can_be_repeated, finish),
        cmocka_unit_test_teardown(test_a_replacement_outlives_its_caller, finish),
        cmocka_unit_test_teardown(test_a_replacement_resumes_after_a_crash_between_its_steps, finish),
        cmocka_unit_test_teardown(test_a_restored_member_takes_a_second_voter_only_after_thirty_seconds, finish),
        cmocka_unit_test_teardown(test_a_restored_member_takes_a_second_voter_sooner_beside_a_third_member, finish),
        cmocka_unit_test_teardown(test_a_restored_member_promotes_a_waiting_learner_right_after_the_second_voter,
                                  finish),
        cmocka_unit_test_teardown(test_two_learners_that_promote_themselves_at_once_both_succeed_soon, finish),
        cmocka_unit_test_teardown(test_an_operators_removal_is_final, finish),
        cmocka_unit_test_teardown(test_two_of_five_are_replaced_one_after_the_other, finish),
        cmocka_unit_test_teardown(test_nobody_is_removed_while_the_cluster_has_another_problem, finish),
        cmocka_unit_test_teardown(test_a_replacement_needs_a_quorum_and_repair_enabled, finish),
        cmocka_unit_test_teardown(test_an_ordinary_learner_stays_one_and_counts_toward_the_limit, finish),
        cmocka_unit_test_teardown(test_a_learner_promotes_itself_after_keeping_up_for_ten_election_timeouts, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
