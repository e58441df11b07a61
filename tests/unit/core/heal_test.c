/* Self-repair in a running cluster (core/heal.h): lost entries, replacement, self-promotion and differing hashes. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "core/heal.h"
#include "kv/cluster/members_json.h"
#include "raft/codec.h"
#include "tests/support/cluster_fixture.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SILENCE_MS ((uint64_t)CORE_REPLACE_SILENCE * 1000)
#define CHECK_MS 5000
#define CORRUPT ETCDSERVERPB__ALARM_TYPE__CORRUPT

static struct cluster_fixture c;
static struct {
    unsigned damage[CORE_DAMAGE_LOST_ENTRIES + 1], outcomes[CORE_HEAL_HASH_DIFFERS_AGAIN + 1];
} reported[CLUSTER_FIXTURE_MAX];
static unsigned member_lists, replies_from_watched;
static uint64_t watched;
static void (*attach_network)(struct core_fixture *bed);

/* --- the cluster -------------------------------------------------------------------------------------------------- */

static struct kv_hash_result hash_of(struct core_fixture *bed, int64_t revision, int *error)
{
    struct kv_hash_result result = {0};
    struct backend_read *view;
    *error = kv_hash_cached(bed->kv, revision, &result);
    if (*error == ERR_ABSENT) {
        assert_int_equal(backend_view_open(bed->backend, &view), 0);
        struct kv_hash *hash = kv_hash_new(KV_HASH_KV, revision, view);
        while ((*error = kv_hash_step(hash, 1000)) == KV_MORE) {
        }
        result = kv_hash_result(hash);
        kv_hash_free(hash);
        backend_view_close(view);
    }
    return result;
}

static bool page(struct core_fixture *bed, struct core_peer_call *call)
{
    struct buffer text = {0};
    int error = 0;
    if (strcmp(call->path, "/members") == 0) {
        size_t count;
        const struct kv_member *members = kv_members(bed->kv, &count);
        members_json_list(&text, members, count);
        member_lists++;
    } else if (strcmp(call->path, "/members/hashkv") == 0) {
        int64_t revision = strtoll(strchr((const char *)call->body.data, ':') + 1, NULL, 10);
        struct kv_hash_result r = hash_of(bed, revision, &error);
        buffer_printf(&text,
                      "{\"header\":{\"revision\":%" PRId64 "},\"hash\":%u,\"compact_revision\":%" PRId64
                      ",\"hash_revision\":%" PRId64 "}",
                      r.current_revision, r.hash, r.compact_revision, r.hash_revision);
    } else {
        return false;
    }
    call->status = error == 0 ? 200 : 400;
    call->response = arena_copy(&bed->arena, buffer_bytes(&text));
    buffer_free(&text);
    return true;
}

static void damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    assert_true(strlen(reason) > 0);
    reported[container_of(env, struct core_fixture, env)->id - 1].damage[damage]++;
}

static void healed(void *arg, enum core_heal_outcome outcome)
{
    reported[((struct core_fixture *)arg)->id - 1].outcomes[outcome]++;
}

static void attach(struct core_fixture *bed)
{
    attach_network(bed);
    bed->env.damaged = damaged;
}

static bool count_replies(const struct raft_message *message)
{
    replies_from_watched +=
        message->from == watched && message->type != RAFT_MSG_PRE_VOTE && message->type != RAFT_MSG_VOTE;
    return false;
}

static void restart(size_t i)
{
    core_fixture_crash(&c.beds[i]);
    core_on_heal(c.beds[i].core, healed, &c.beds[i]);
}

static void begin(size_t count, struct core_config config)
{
    c = (struct cluster_fixture){.page = page, .drop = count_replies};
    memset(reported, 0, sizeof reported);
    member_lists = replies_from_watched = 0;
    watched = 0;
    config.strict_reconfig = true;
    for (size_t i = 0; i < count; i++) {
        c.beds[i].config = config;
    }
    cluster_fixture_open(&c, count);
    attach_network = c.beds[0].attach;
    for (size_t i = 0; i < count; i++) {
        c.beds[i].attach = attach;
        restart(i);
    }
}

static int put(size_t i, const char *key)
{
    struct bed_request request;
    int error = core_fixture_put(&c.beds[i], &request, key, "value", 0);
    cluster_fixture_advance(&c, 300);
    assert_true(error != 0 || request.ended == 1);
    return error != 0 ? error : request.error;
}

static size_t start(size_t count, struct core_config config)
{
    begin(count, config);
    size_t leader = cluster_fixture_ready(&c);
    assert_int_equal(put(leader, "a"), 0);
    return leader;
}

static const struct core_config REPAIR = {.self_heal = SELF_HEAL_REPAIR};

/* Bootstraps member i, which has no data, with the first `founders` members. */
static void bootstrap(size_t i, size_t founders, struct core_config config)
{
    c.beds[i] = (struct core_fixture){.id = i + 1, .members = founders, .cluster = &c, .attach = attach};
    c.beds[i].config = config;
    core_fixture_open(&c.beds[i]);
    core_on_heal(c.beds[i].core, healed, &c.beds[i]);
}

static void lose_disk(size_t i)
{
    struct core_config config = c.beds[i].config;
    cluster_fixture_isolate(&c, i, true);
    cluster_fixture_advance(&c, 10);
    core_fixture_close(&c.beds[i]);
    bootstrap(i, c.count, config);
    cluster_fixture_isolate(&c, i, false);
    watched = i + 1;
}

static unsigned take_events(size_t i, enum core_event_kind kind)
{
    struct core_event event;
    unsigned count = 0;
    while (core_take_event(c.beds[i].core, &event)) {
        count += event.kind == kind;
    }
    return count;
}

static int finish(void **state)
{
    (void)state;
    cluster_fixture_close(&c);
    return 0;
}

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

static void test_without_repair_lost_entries_end_the_member_after_two_election_timeouts(void **state)
{
    (void)state;
    size_t lost = (start(3, (struct core_config){0}) + 1) % 3;
    lose_disk(lost);
    cluster_fixture_advance(&c, 1900);
    assert_int_equal(take_events(lost, CORE_EVENT_LOST_ENTRIES), 0);
    cluster_fixture_advance(&c, 600);
    assert_true(take_events(lost, CORE_EVENT_LOST_ENTRIES) > 0);
    assert_int_equal(reported[lost].damage[CORE_DAMAGE_LOST_ENTRIES], 0);
    assert_int_equal(member_lists, 0);
}

/* The only other copy of the last write is down. With the emptied member's vote, a member without it would lead. */
static void test_a_founder_that_lost_its_disk_during_an_outage_elects_nobody(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), lost = (leader + 1) % 3, behind = (leader + 2) % 3;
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

static void go_down(size_t i)
{
    cluster_fixture_isolate(&c, i, true);
    c.paused[i] = true;
}

static void add_learner(size_t leader, uint64_t id)
{
    struct buffer json = {0}, change = {0};
    struct raft_position at;
    char *const urls[] = {"http://127.0.0.1:2399"};
    members_json_write(
        &json, &(struct kv_member){.id = id, .name = "", .peer_urls = urls, .peer_url_count = 1, .learner = true});
    raft_conf_change_encode(&change, &(struct raft_conf_change){1, RAFT_ADD_LEARNER, id, buffer_bytes(&json)});
    struct shared *data = shared_copy(buffer_bytes(&change));
    assert_int_equal(raft_propose(c.beds[leader].raft, RAFT_ENTRY_CONF_CHANGE, data, &at), 0);
    shared_unref(data);
    buffer_free(&json);
    buffer_free(&change);
    cluster_fixture_advance(&c, 300);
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

static void test_a_replacement_resumes_after_the_removal_and_outlives_its_caller(void **state)
{
    (void)state;
    struct bed_request removal;
    size_t leader = start(3, REPAIR), old = (leader + 1) % 3, count;
    go_down(old);
    assert_int_equal(core_fixture_remove(&c.beds[leader], &removal, old + 1), 0);
    cluster_fixture_advance(&c, 300);
    struct core_replacement left = {.old_id = old + 1, .peer_urls = (char *[]){"http://x:1"}, .peer_url_count = 1};
    struct core_replacement second = left;
    assert_true(core_replace(c.beds[leader].core, &left));
    assert_false(core_replace(c.beds[leader].core, &second));
    assert_refused(second, CORE_REPLACE_LATER, "in progress");
    core_replace_cancel(c.beds[leader].core, &left);
    cluster_fixture_advance(&c, 300);
    (void)kv_members(c.beds[leader].kv, &count);
    assert_int_equal(count, 3);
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
    assert_int_equal(reported[3].outcomes[CORE_HEAL_PROMOTED], 1);
}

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
    assert_true(core_store_suspect(c.beds[i].core));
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
        assert_int_equal(core_store_suspect(c.beds[i].core), i == wrong);
    }
    rebuild(wrong, 1);
    assert_int_equal(reported[wrong].outcomes[CORE_HEAL_HASH_AGREES], 1);
    assert_false(core_store_suspect(c.beds[wrong].core));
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
    assert_int_equal(reported[wrong].outcomes[CORE_HEAL_HASH_DIFFERS_AGAIN], 1);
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
    assert_int_equal(reported[rebuilt].outcomes[CORE_HEAL_HASH_AGREES], 1);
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
    assert_int_equal(reported[rebuilt].outcomes[CORE_HEAL_HASH_AGREES], 1);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_member_that_lost_entries_reports_it_once_and_never_answers, finish),
        cmocka_unit_test_teardown(test_without_repair_lost_entries_end_the_member_after_two_election_timeouts, finish),
        cmocka_unit_test_teardown(test_a_founder_that_lost_its_disk_during_an_outage_elects_nobody, finish),
        cmocka_unit_test_teardown(test_an_ordinary_bootstrap_asks_nobody, finish),
        cmocka_unit_test_teardown(test_a_founder_that_starts_late_joins_after_one_question, finish),
        cmocka_unit_test_teardown(test_a_founder_is_not_known_as_started_before_its_log_shows_it, finish),
        cmocka_unit_test_teardown(test_a_silent_member_is_replaced_and_the_request_can_be_repeated, finish),
        cmocka_unit_test_teardown(test_a_replacement_resumes_after_the_removal_and_outlives_its_caller, finish),
        cmocka_unit_test_teardown(test_nobody_is_removed_while_the_cluster_has_another_problem, finish),
        cmocka_unit_test_teardown(test_a_replacement_needs_a_quorum_and_repair_enabled, finish),
        cmocka_unit_test_teardown(test_an_ordinary_learner_stays_one_and_counts_toward_the_limit, finish),
        cmocka_unit_test_teardown(test_a_learner_promotes_itself_after_keeping_up_for_ten_election_timeouts, finish),
        cmocka_unit_test_teardown(test_a_follower_that_differs_is_rebuilt_and_clears_its_alarm, finish),
        cmocka_unit_test_teardown(test_a_leader_that_differs_clears_the_alarm_that_it_raised_for_a_follower, finish),
        cmocka_unit_test_teardown(test_a_member_that_differs_after_its_rebuild_stops, finish),
        cmocka_unit_test_teardown(test_alarms_that_no_rebuild_explains_stay, finish),
        cmocka_unit_test_teardown(test_the_alarm_stays_while_another_member_differs, finish),
        cmocka_unit_test_teardown(test_without_an_agreeing_majority_nobody_is_rebuilt, finish),
        cmocka_unit_test_teardown(test_hashes_are_comparable_after_a_compaction_at_the_current_revision, finish),
        cmocka_unit_test_teardown(test_the_initial_check_rebuilds_only_the_member_that_differs, finish),
        cmocka_unit_test_teardown(test_without_repair_no_hashes_are_compared, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
