/* Self-repair in a running cluster (core/heal.h): lost entries, replacement, self-promotion and differing hashes. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "core/heal.h"
#include "core/health/diagnosis.h"
#include "core/health/vitals.h"
#include "core/member/history_file.h"
#include "core/repair_service.h"
#include "kv/cluster/members_json.h"
#include "kv/cluster/provenance.h"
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
static enum { AS_KEDGE, AS_ETCD, AS_OTHER_HISTORY } responds[CLUSTER_FIXTURE_MAX];
static unsigned member_lists, hash_requests, replies_from_watched;
static bool refuse_hashes;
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

static const char *hash_response(struct core_fixture *bed, const struct kv_hash_result *result)
{
    char *json = arena_printf(&bed->arena, "%s", core_hash_response(bed->core, result, &bed->arena));
    if (responds[bed->id - 1] == AS_ETCD) {
        memcpy(strstr(json, ",\"kedge\""), "}", 2);
    } else if (responds[bed->id - 1] == AS_OTHER_HISTORY) {
        char *digit = strstr(json, "\"history\":\"") + strlen("\"history\":\"");
        *digit = *digit == '1' ? '2' : '1';
    }
    return json;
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
        buffer_printf(&text, "%s", hash_response(bed, &r));
        error = refuse_hashes ? ERR_TIMEOUT : error;
        hash_requests++;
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
    c = (struct cluster_fixture){.page = page, .drop = count_replies, .images_arrive = true};
    memset(responds, 0, sizeof responds);
    memset(reported, 0, sizeof reported);
    member_lists = hash_requests = replies_from_watched = 0;
    watched = 0;
    refuse_hashes = false;
    config.strict_reconfig = true;
    for (size_t i = 0; i < count; i++) {
        c.beds[i].config = config;
        c.beds[i].forgets_log = config.snapshot_count != 0;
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

static size_t member_count(size_t i)
{
    size_t count;
    (void)kv_members(c.beds[i].kv, &count);
    return count;
}

static void remove_member(size_t leader, uint64_t id)
{
    struct bed_request removal;
    assert_int_equal(core_fixture_remove(&c.beds[leader], &removal, id), 0);
    cluster_fixture_advance(&c, 300);
    assert_true(kv_member_removed(c.beds[leader].kv, id));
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

/* --- evidence ----------------------------------------------------------------------------------------------------- */

static void compare_all(void)
{
    for (size_t i = 0; i < c.count; i++) {
        core_compare_hash(c.beds[i].core);
    }
    cluster_fixture_advance(&c, 5000);
}

static void edit_store(size_t i, struct backend_op op)
{
    assert_int_equal(backend_commit(c.beds[i].backend, &(struct backend_batch){.ops = &op, .count = 1}), 0);
}

static void make_copy(size_t i, uint8_t mask)
{
    flip(i, mask);
    edit_store(i, kv_provenance_row(KV_COPIED));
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
        members[i] = (struct diagnosis_member){.id = i + 1, .name = names[i], .said = vitals_tell(vitals, arena)};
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
    edit_store(adopter, (struct backend_op){BACKEND_DELETE, BACKEND_KEDGE, bytes_str("lineage"), {0}});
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
    c.beds[i].config.store_replayed = true;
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
        edit_store(replayed, faults[i]);
        replay(replayed);
        assert_only_damaged(replayed);
        assert_false(core_ready(c.beds[replayed].core));
        assert_int_equal(reported[replayed].outcomes[CORE_HEAL_HASH_DIFFERS_AGAIN], 0);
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
    assert_true(core_store_suspect(c.beds[replayed].core));
    cluster_fixture_isolate(&c, third, false);
    c.active_ms[third] = c.now_ms;
    cluster_fixture_advance(&c, 3000);
    assert_true(core_ready(c.beds[replayed].core));
    assert_int_equal(reported[replayed].outcomes[CORE_HEAL_HASH_AGREES], 1);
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
    assert_int_equal(reported[0].outcomes[CORE_HEAL_HASH_AGREES], 1);
}

static void test_a_replay_clears_no_alarm(void **state)
{
    (void)state;
    size_t leader = start(3, REPAIR), replayed = (leader + 1) % 3;
    raise_alarm(leader, replayed + 1);
    replay(replayed);
    assert_int_equal(reported[replayed].outcomes[CORE_HEAL_HASH_AGREES], 1);
    assert_true(kv_alarm(c.beds[leader].kv, CORRUPT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_member_that_lost_entries_reports_it_once_and_never_answers, finish),
        cmocka_unit_test_teardown(test_lost_entries_are_also_reported_without_repair, finish),
        cmocka_unit_test_teardown(test_a_leader_that_contradicts_a_committed_entry_is_not_followed, finish),
        cmocka_unit_test_teardown(test_a_founder_that_lost_its_disk_during_an_outage_elects_nobody, finish),
        cmocka_unit_test_teardown(test_an_ordinary_bootstrap_asks_nobody, finish),
        cmocka_unit_test_teardown(test_a_founder_that_starts_late_joins_after_one_question, finish),
        cmocka_unit_test_teardown(test_a_founder_is_not_known_as_started_before_its_log_shows_it, finish),
        cmocka_unit_test_teardown(test_a_silent_member_is_replaced_and_the_request_can_be_repeated, finish),
        cmocka_unit_test_teardown(test_a_replacement_outlives_its_caller, finish),
        cmocka_unit_test_teardown(test_a_replacement_resumes_after_a_crash_between_its_steps, finish),
        cmocka_unit_test_teardown(test_an_operators_removal_is_final, finish),
        cmocka_unit_test_teardown(test_two_of_five_are_replaced_one_after_the_other, finish),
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
        cmocka_unit_test_teardown(test_a_copy_of_a_wrong_member_does_not_outvote_the_right_one, finish),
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
        cmocka_unit_test_teardown(test_a_replay_clears_no_alarm, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
