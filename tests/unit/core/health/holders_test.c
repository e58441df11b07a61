/* Which hosts a member remembers as holders of writes, for how long, and what the diagnosis says about them. */
#include "core/health/diagnosis.h"
#include "core/health/holders.h"
#include "core/health/vitals.h"
#include "core/takeover.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { A, B, C, COUNT, OWN_HISTORY = 1, OLD_HISTORY = 2, COMMAND_AGE_MS = 60000 };

static char *names[] = {"a", "b", "c"}, *urls[] = {"http://a:2380", "http://b:2380", "http://c:2380"};
static struct arena arena;
static struct kv_member members[COUNT];
static struct holders holders;
static struct holders_cluster cluster;
static uint64_t connected_id;

/* a was recovered, and expects b and c. */
static int set_up(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        members[i] = (struct kv_member){.id = 10 + i,
                                        .name = names[i],
                                        .peer_urls = &urls[i],
                                        .peer_url_count = 1,
                                        .client_urls = &urls[i],
                                        .client_url_count = i == A,
                                        .learner = i != A};
    }
    Kedgepb__History *own = takeover_describe_members(members, COUNT, true, &arena);
    own->id = OWN_HISTORY;
    own->member_id = members[A].id;
    own->standing->has_command_age = true;
    own->standing->command_age_ms = COMMAND_AGE_MS;
    cluster = (struct holders_cluster){own, members, COUNT, 1000};
    holders = (struct holders){0};
    connected_id = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static Kedgepb__HolderNotice *notice_of(size_t index)
{
    Kedgepb__HolderNotice *notice = vitals_new(&arena, HolderNotice, holder_notice);
    Kedgepb__History *history = notice->history = takeover_describe_members(members, COUNT, false, &arena);
    history->id = OLD_HISTORY;
    history->member_id = 20 + index;
    history->name = names[index];
    history->revision = 5;
    history->standing->address = history->standing->addresses[index];
    history->standing->has_write_age = true;
    history->standing->write_age_ms = COMMAND_AGE_MS - 1;
    notice->last_term = 2;
    notice->last_index = 9;
    notice->data_dir = "/data";
    notice->replaceable = true;
    return notice;
}

static bool is_connected(const void *arg, uint64_t id)
{
    (void)arg;
    return id == connected_id;
}

static struct diagnosis_member *ask(void)
{
    struct diagnosis_member *asked = arena_alloc(&arena, COUNT * sizeof *asked);
    Kedgepb__Vitals *vitals = vitals_new(&arena, Vitals, vitals);
    vitals->id = vitals->leader = members[A].id;
    vitals->applied = 100;
    vitals->links = arena_alloc(&arena, COUNT * sizeof(Kedgepb__Link *));
    for (size_t i = 0; i < cluster.member_count; i++) {
        asked[i] = (struct diagnosis_member){members[i].id, members[i].name, members[i].learner, .vitals = NULL};
        if (i != A) {
            Kedgepb__Link *link = vitals->links[vitals->n_links++] = vitals_new(&arena, Link, link);
            link->to = members[i].id;
            link->cause = KEDGEPB__LINK__CAUSE__UNKNOWN_SENDER;
        }
    }
    holders_update(&holders, &cluster, is_connected, NULL);
    holders_report(&holders, vitals, &arena);
    asked[A].vitals = vitals;
    return asked;
}

static struct diagnosis diagnosis(void)
{
    return diagnose(&arena, ask(), cluster.member_count);
}

static void expect_text(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", text, part);
    }
}

static void expect_holders(const char *expected)
{
    const Kedgepb__Vitals *vitals = ask()[A].vitals;
    const char *got = "";
    for (size_t i = 0; i < vitals->n_holders; i++) {
        got = arena_printf(&arena, "%s%s", got, vitals->holders[i]->name);
    }
    assert_string_equal(got, expected);
    assert_int_equal(diagnosis().severity == KEDGEPB__SEVERITY__CRITICAL, *expected != '\0');
}

static void expect_after(const Kedgepb__HolderNotice *notice, const char *expected)
{
    holders_note(&holders, &cluster, notice);
    expect_holders(expected);
}

static void test_only_writes_that_the_cluster_may_lack_count(void **state)
{
    (void)state;
    Kedgepb__HolderNotice *notice = notice_of(B);
    Kedgepb__Standing *standing = notice->history->standing;
    expect_after(notice, "b");
    standing->write_age_ms = COMMAND_AGE_MS + 1;
    expect_after(notice, "");
    standing->has_write_age = false;
    expect_after(notice, "b");
    standing->empty = true;
    expect_after(notice, "");
    standing->empty = false;
    standing->pending = true;
    expect_after(notice, "");
    standing->pending = false;
    notice->history->id = OWN_HISTORY;
    expect_after(notice, "");
    notice->diverged = true;
    expect_after(notice, "b");
}

static void test_data_without_a_history_id_is_judged_by_its_member_id(void **state)
{
    (void)state;
    Kedgepb__HolderNotice *notice = notice_of(B);
    notice->history->id = 0;
    expect_after(notice, "b");
    notice->history->member_id = members[B].id;
    expect_after(notice, "");
}

static void test_strangers_and_incomplete_notices_are_ignored(void **state)
{
    (void)state;
    Kedgepb__HolderNotice *notice = notice_of(C);
    cluster.member_count = 2;
    notice->history->standing->cluster_id = 7;
    expect_after(notice, "");
    notice->history->standing = NULL;
    expect_after(notice, "");
    notice->history = NULL;
    expect_after(notice, "");
    expect_after(notice_of(A), "");
}

static void test_a_stopped_member_is_named_until_it_joins_or_is_replaced(void **state)
{
    (void)state;
    expect_after(notice_of(B), "b");
    expect_after(notice_of(C), "bc");
    cluster.now_ms += 100 * HOLDER_UNLISTED_MS;
    expect_holders("bc");
    expect_text(gate_ready(&arena, ask(), COUNT).reason, "without the writes that b and c accepted");
    connected_id = members[B].id;
    expect_holders("c");
    members[C].id = 99;
    members[C].name = "";
    expect_holders("");
    Kedgepb__HolderNotice *notice = notice_of(C);
    expect_after(notice, "");
    notice->declines_place = true;
    expect_after(notice, "c");
    expect_text(diagnosis().next, "To drop them: stop c, run `mkdir /data/dropped-2 && mv /data/member");
}

static void test_a_removed_member_expires_and_leaves_the_gate_open(void **state)
{
    (void)state;
    expect_after(notice_of(B), "b");
    cluster.member_count = 1;
    cluster.now_ms += HOLDER_UNLISTED_MS - 1;
    expect_holders("b");
    expect_text(diagnosis().sentence, "b is no longer a member.");
    expect_text(diagnosis().next, "start b, and then start the others with b in --initial-cluster.");
    expect_text(diagnosis().next, "on the host of b, and disable its service.");
    assert_true(gate_ready(&arena, ask(), 1).open);
    cluster.now_ms++;
    expect_holders("");
}

static void test_unlisted_hosts_do_not_push_a_member_out(void **state)
{
    (void)state;
    expect_after(notice_of(B), "b");
    for (uint64_t i = 1; i < 3 * HOLDERS_MAX; i++) {
        Kedgepb__HolderNotice *notice = notice_of(C);
        notice->history->name = "x";
        notice->history->standing->address = i;
        cluster.now_ms++;
        holders_note(&holders, &cluster, notice);
    }
    expect_text(diagnosis().sentence, "that b and x accepted");
}

static void test_the_host_with_the_latest_log_keeps_the_writes(void **state)
{
    (void)state;
    Kedgepb__HolderNotice *notice = notice_of(C);
    notice->last_term = 3;
    notice->last_index = 8;
    notice->config_file = "/it's.yaml";
    notice->wal_dir = "/wal";
    expect_after(notice_of(B), "b");
    expect_after(notice, "bc");
    assert_int_equal(diagnosis().finding_count, 1);
    assert_string_equal(diagnosis().findings[0]->anchor, "dismissed-member");
    expect_text(diagnosis().next, "`kedgeutl recover --force --config-file='/it'\\''s.yaml'` on the host of c");
    expect_text(diagnosis().next, "&& mv /wal/* /data/dropped-2/member/wal` on the host of c");
    notice->history->id = 3;
    expect_after(notice, "bc");
    assert_int_equal(diagnosis().finding_count, 2);
}

static void test_member_replace_is_advised_where_it_works(void **state)
{
    (void)state;
    members[C].learner = false;
    expect_after(notice_of(B), "b");
    expect_text(diagnosis().next, "To drop them: run `kedgectl member replace b`, and start b");
    members[B].learner = false;
    expect_after(notice_of(C), "bc");
    expect_text(diagnosis().next, "`kedgectl member replace b --force && kedgectl member replace c`");
    Kedgepb__HolderNotice *notice = notice_of(B);
    notice->replaceable = false;
    expect_after(notice, "bc");
    expect_text(diagnosis().next, "/data/dropped-2` on the host of b, run `kedgectl member replace b --force &&");
}

static void test_a_running_member_counts_if_it_has_written(void **state)
{
    (void)state;
    Kedgepb__History *history = notice_of(B)->history;
    history->revision = 1;
    holders_note_running(&holders, &cluster, history);
    expect_holders("");
    history->revision = 2;
    holders_note_running(&holders, &cluster, history);
    expect_holders("b");
    expect_text(diagnosis().next, "stop b, move the data directory of b aside, and start b");
}

static void test_every_restored_member_of_the_previous_release_is_named(void **state)
{
    (void)state;
    members[B].client_url_count = members[C].client_url_count = 1;
    holders_note_restored(&holders, &cluster, 21, cluster.description->standing->addresses[B], true);
    holders_note_restored(&holders, &cluster, 22, cluster.description->standing->addresses[C], false);
    expect_text(diagnosis().sentence, "without the writes that b accepted");
    assert_int_equal(diagnosis().finding_count, 2);
    expect_text(diagnosis().findings[1]->sentence, "The restore on c will not take effect");
}

static void test_etcd_on_the_old_data_is_not_joining(void **state)
{
    (void)state;
    holders_note_etcd(&holders, &cluster, members[B].id, true);
    connected_id = members[B].id;
    expect_text(diagnosis().sentence, "etcd has run on b with the data from before the restore");
    assert_int_equal(diagnosis().note_count, 1);
    assert_string_equal(diagnosis().notes[0], "c is joining the cluster.");
    holders_note_etcd(&holders, &cluster, members[B].id, false);
    expect_holders("");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_writes_that_the_cluster_may_lack_count),
        TEST(test_data_without_a_history_id_is_judged_by_its_member_id),
        TEST(test_strangers_and_incomplete_notices_are_ignored),
        TEST(test_a_stopped_member_is_named_until_it_joins_or_is_replaced),
        TEST(test_a_removed_member_expires_and_leaves_the_gate_open),
        TEST(test_unlisted_hosts_do_not_push_a_member_out),
        TEST(test_the_host_with_the_latest_log_keeps_the_writes),
        TEST(test_member_replace_is_advised_where_it_works),
        TEST(test_a_running_member_counts_if_it_has_written),
        TEST(test_every_restored_member_of_the_previous_release_is_named),
        TEST(test_etcd_on_the_old_data_is_not_joining),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
