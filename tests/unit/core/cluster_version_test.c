/* The cluster version: how the leader chooses it, the hold on 3.5 and 3.6, downgrades, and finishing a migration. */
#include "core/cluster_version.h"
#include "tests/support/cluster_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define ROUND_MS 5000 /* longer than the leader's polling interval */
#define OLD 2         /* the member that can pose as an etcd; it never leads */

static const char *etcd_version; /* what member OLD runs; NULL = kedge */

/* The peer port's /version. */
static bool version_page(struct core_fixture *bed, struct core_peer_call *call)
{
    static char pages[CLUSTER_FIXTURE_MAX][100];
    char *page = pages[bed->id - 1];
    if (bed->id == OLD + 1 && etcd_version != NULL) {
        snprintf(page, sizeof pages[0], "{\"etcdserver\":\"%s\"}", etcd_version);
    } else {
        snprintf(page, sizeof pages[0], "{\"etcdserver\":\"3.%u.0\",\"" CORE_VERSION_REAL_FIELD "\":\"3.7.1\"}",
                 core_version_limit(bed->core));
    }
    call->status = 200;
    call->response = bytes_str(page);
    return true;
}

/* Returns the leader. */
static size_t start(struct cluster_fixture *c, const char *version)
{
    *c = (struct cluster_fixture){.page = version_page};
    etcd_version = version;
    c->beds[OLD].config.election_ms = 30000;
    cluster_fixture_open(c, 3);
    return cluster_fixture_ready(c);
}

/* After the leader's next round, every member has this cluster version and this limit. */
static void expect(struct cluster_fixture *c, const char *version, unsigned limit, bool held)
{
    cluster_fixture_advance(c, ROUND_MS);
    for (size_t i = 0; i < c->count; i++) {
        assert_string_equal(kv_cluster_version(c->beds[i].kv), version);
        assert_int_equal(core_version_limit(c->beds[i].core), limit);
        assert_int_equal(core_version_held(c->beds[i].core), held);
    }
}

/* A NULL target ends the downgrade. */
static int propose_downgrade(struct core_fixture *bed, struct bed_request *request, const char *target)
{
    Membershippb__DowngradeInfoSetRequest set = MEMBERSHIPPB__DOWNGRADE_INFO_SET_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    set.enabled = target != NULL;
    set.ver = (char *)(uintptr_t)(target != NULL ? target : "");
    internal.downgrade_info_set = &set;
    return core_fixture_propose(bed, request, &internal);
}

static void downgrade(struct cluster_fixture *c, const char *target)
{
    struct bed_request request;
    assert_int_equal(propose_downgrade(&c->beds[0], &request, target), 0);
    cluster_fixture_advance(c, 100);
    assert_int_equal(request.ended, 1);
    assert_int_equal(request.error, 0);
}

struct finishing {
    struct core_finish finish;
    unsigned ended;
    int error;
};

static void finished(struct core_finish *finish, int error)
{
    struct finishing *f = finish->owner;
    f->ended++;
    f->error = error;
}

static void begin_finish(struct core_fixture *bed, struct finishing *f)
{
    *f = (struct finishing){.finish = {.done = finished, .owner = f}};
    assert_int_equal(core_finish_migration(bed->core, &f->finish), 0);
}

static struct core_finish finish(struct cluster_fixture *c, size_t member, enum core_finish_outcome outcome)
{
    struct finishing f;
    begin_finish(&c->beds[member], &f);
    for (int i = 0; i < 100 && f.ended == 0; i++) {
        cluster_fixture_advance(c, 50);
    }
    assert_int_equal(f.ended, 1);
    assert_int_equal(f.error, 0);
    assert_int_equal(f.finish.outcome, outcome);
    return f.finish;
}

/* --- a new cluster ------------------------------------------------------------------------------------------------ */

static void test_a_new_cluster_is_not_held_and_its_version_never_falls_by_itself(void **state)
{
    (void)state;
    struct cluster_fixture c;
    start(&c, NULL);
    expect(&c, "3.7.0", 7, false);
    finish(&c, 0, CORE_FINISH_NOT_HELD);
    etcd_version = "3.6.4";
    expect(&c, "3.7.0", 7, false);
    cluster_fixture_close(&c);
}

static void test_a_member_that_does_not_answer_leaves_the_version_open(void **state)
{
    (void)state;
    struct cluster_fixture c = {0};
    cluster_fixture_open(&c, 3);
    cluster_fixture_isolate(&c, 2, true);
    size_t leader = cluster_fixture_elect(&c, CLUSTER_FIXTURE_NONE);
    cluster_fixture_advance(&c, 10000);
    assert_string_equal(kv_cluster_version(c.beds[leader].kv), "3.0.0");
    assert_false(core_version_held(c.beds[leader].core));
    cluster_fixture_isolate(&c, 2, false);
    cluster_fixture_advance(&c, 10000);
    assert_string_equal(kv_cluster_version(c.beds[2].kv), "3.7.0");
    cluster_fixture_close(&c);
}

/* --- the hold ----------------------------------------------------------------------------------------------------- */

static void test_3_6_is_held_until_a_follower_finishes_the_migration(void **state)
{
    (void)state;
    struct cluster_fixture c;
    size_t follower = 1 - start(&c, "3.6.4");
    expect(&c, "3.6.0", 6, true);
    struct core_finish refused = finish(&c, follower, CORE_FINISH_OLD_MEMBER);
    assert_int_equal(refused.member, OLD + 1);
    assert_int_equal(refused.minor, 6);
    etcd_version = NULL;
    expect(&c, "3.6.0", 6, true);
    assert_int_equal(finish(&c, follower, CORE_FINISH_RAISED).minor, 6);
    expect(&c, "3.7.0", 7, false);
    finish(&c, follower, CORE_FINISH_NOT_HELD);
    cluster_fixture_close(&c);
}

static void test_3_5_is_held_while_the_etcd_members_are_upgraded(void **state)
{
    (void)state;
    struct cluster_fixture c;
    size_t leader = start(&c, "3.5.21");
    etcd_version = "3.6.4";
    expect(&c, "3.5.0", 5, true);
    assert_int_equal(finish(&c, leader, CORE_FINISH_OLD_MEMBER).minor, 6);
    etcd_version = "3.7.1";
    expect(&c, "3.5.0", 5, true);
    assert_int_equal(finish(&c, leader, CORE_FINISH_RAISED).minor, 5);
    expect(&c, "3.7.0", 7, false);
    cluster_fixture_close(&c);
}

static void test_finishing_needs_every_member(void **state)
{
    (void)state;
    struct cluster_fixture c;
    size_t leader = start(&c, "3.6.4");
    etcd_version = NULL;
    cluster_fixture_isolate(&c, OLD, true);
    assert_int_equal(finish(&c, leader, CORE_FINISH_UNREACHABLE).member, OLD + 1);
    cluster_fixture_isolate(&c, OLD, false);
    expect(&c, "3.6.0", 6, true);
    cluster_fixture_close(&c);
}

static void test_a_finish_that_is_cancelled_or_stopped_changes_nothing(void **state)
{
    (void)state;
    struct cluster_fixture c;
    struct finishing cancelled, stopped;
    size_t follower = 1 - start(&c, "3.6.4");
    etcd_version = NULL;
    c.call_ms = 1000;
    begin_finish(&c.beds[follower], &cancelled);
    cluster_fixture_advance(&c, 100);
    assert_int_equal(c.calls_open, 2);
    core_finish_cancel(&cancelled.finish);
    expect(&c, "3.6.0", 6, true);
    assert_int_equal(cancelled.ended, 0);
    begin_finish(&c.beds[follower], &stopped);
    cluster_fixture_advance(&c, 100);
    cluster_fixture_close(&c);
    assert_int_equal(stopped.ended, 1);
    assert_int_equal(stopped.error, ERR_STOPPED);
}

/* --- downgrades --------------------------------------------------------------------------------------------------- */

static void test_the_version_rises_again_after_a_cancelled_downgrade(void **state)
{
    (void)state;
    struct cluster_fixture c;
    start(&c, NULL);
    downgrade(&c, "3.6.0");
    expect(&c, "3.6.0", 7, false);
    finish(&c, 0, CORE_FINISH_DOWNGRADING);
    expect(&c, "3.6.0", 7, false);
    downgrade(&c, NULL);
    expect(&c, "3.7.0", 7, false);
    cluster_fixture_close(&c);
}

static void test_a_held_cluster_downgrades_and_returns_to_its_hold(void **state)
{
    (void)state;
    struct cluster_fixture c;
    start(&c, "3.6.4");
    etcd_version = NULL;
    downgrade(&c, "3.5.0");
    expect(&c, "3.5.0", 6, false);
    downgrade(&c, NULL);
    expect(&c, "3.6.0", 6, true);
    cluster_fixture_close(&c);
}

static void test_the_version_never_falls_to_3_4(void **state)
{
    (void)state;
    struct cluster_fixture c;
    start(&c, "3.5.21");
    downgrade(&c, "3.4.0");
    expect(&c, "3.5.0", 5, false);
    cluster_fixture_close(&c);
}

/* The log of a cluster that etcd once downgraded has the same entries as after a cancellation. */
static void test_a_downgrade_in_the_replayed_log_does_not_end_the_hold(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request request;
    struct finishing f;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    assert_int_equal(propose_downgrade(&bed, &request, "3.6.0"), 0);
    core_fixture_advance(&bed, ROUND_MS);
    assert_int_equal(propose_downgrade(&bed, &request, NULL), 0);
    core_fixture_run(&bed);
    core_fixture_crash(&bed);
    core_fixture_ready(&bed);
    core_fixture_advance(&bed, ROUND_MS);
    assert_string_equal(kv_cluster_version(bed.kv), "3.6.0");
    assert_true(core_version_held(bed.core));
    begin_finish(&bed, &f);
    core_fixture_run(&bed);
    assert_int_equal(f.ended, 1);
    assert_string_equal(kv_cluster_version(bed.kv), "3.7.0");
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_cluster_is_not_held_and_its_version_never_falls_by_itself),
        cmocka_unit_test(test_a_member_that_does_not_answer_leaves_the_version_open),
        cmocka_unit_test(test_3_6_is_held_until_a_follower_finishes_the_migration),
        cmocka_unit_test(test_3_5_is_held_while_the_etcd_members_are_upgraded),
        cmocka_unit_test(test_finishing_needs_every_member),
        cmocka_unit_test(test_a_finish_that_is_cancelled_or_stopped_changes_nothing),
        cmocka_unit_test(test_the_version_rises_again_after_a_cancelled_downgrade),
        cmocka_unit_test(test_a_held_cluster_downgrades_and_returns_to_its_hold),
        cmocka_unit_test(test_the_version_never_falls_to_3_4),
        cmocka_unit_test(test_a_downgrade_in_the_replayed_log_does_not_end_the_hold),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
