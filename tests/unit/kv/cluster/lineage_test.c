/* When a lineage is settled as the history (kv/cluster/lineage.h). */
#include "kv/cluster/inherited_alarms.h"
#include "kv/cluster/lineage.h"
#include "tests/support/member_change.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { ADD, REMOVE };
enum { FIRST = 0xa1, SECOND = 0xb2, THIRD = 0xc3, OTHER = 0xd4 };

static struct kv_fixture bed;

static void add(uint64_t id)
{
    const char *json =
        arena_printf(&bed.arena, "{\"id\":%" PRIu64 ",\"peerURLs\":[\"http://m%" PRIu64 ":1\"]}", id, id);
    assert_int_equal(member_change(&bed, ADD, id, json), 0);
}

/* NULL: as etcd and releases without lineages publish. */
static void publish(uint64_t member_id, const struct kv_lineage *lineage)
{
    Kedgepb__Lineage message = kv_lineage_message(lineage != NULL ? lineage : &(struct kv_lineage){0});
    Membershippb__Attributes attributes = MEMBERSHIPPB__ATTRIBUTES__INIT;
    attributes.client_urls = (char *[]){"http://m:2"};
    attributes.n_client_urls = 1;
    Membershippb__ClusterMemberAttrSetRequest request = MEMBERSHIPPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    request.member_id = member_id;
    request.member_attributes = &attributes;
    request.lineage = lineage != NULL ? &message : NULL;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.cluster_member_attr_set = &request;
    int error;
    kv_fixture_apply(&bed, &internal, &error);
    assert_int_equal(error, 0);
}

static void propose(uint64_t member_id, uint64_t id, enum kv_lineage_origin origin)
{
    publish(member_id, &(struct kv_lineage){.id = id, .origin = origin, .parent = kv_lineage(bed.kv)->id});
}

/* The member publishes the stored lineage. It has no history if it knows none, or if its release knows none. */
static void confirm(uint64_t member_id, uint64_t history)
{
    struct kv_lineage lineage = *kv_lineage(bed.kv);
    lineage.history = history;
    lineage.forced_from = 0;
    publish(member_id, &lineage);
}

static void serve_with_etcd(void)
{
    for (uint64_t id = 1; id <= 3; id++) {
        publish(id, NULL);
    }
}

static void restart(void)
{
    kv_fixture_commit(&bed);
    kv_fixture_crash(&bed, 0);
}

static void store_as_older_release(struct kv_lineage lineage)
{
    struct backend_op row = kv_lineage_row(&lineage, &bed.arena);
    kv_fixture_commit(&bed);
    assert_int_equal(backend_commit(bed.backend, &(struct backend_batch){.ops = &row, .count = 1}), 0);
    kv_fixture_crash(&bed, 0);
}

#define assert_history(expected) assert_int_equal(kv_lineage(bed.kv)->history, expected)

static void test_the_first_lineage_of_a_new_cluster_is_settled(void **state)
{
    (void)state;
    propose(1, FIRST, KV_LINEAGE_UPGRADE);
    assert_history(FIRST);
    assert_false(kv_history_wanted(bed.kv));
    propose(2, SECOND, KV_LINEAGE_UPGRADE);
    assert_int_equal(member_change(&bed, REMOVE, 1, NULL), 0);
    assert_int_equal(member_change(&bed, REMOVE, 3, NULL), 0);
    restart();
    assert_history(FIRST);
}

static void test_the_first_lineage_of_a_restored_cluster_is_settled(void **state)
{
    (void)state;
    propose(1, FIRST, KV_LINEAGE_RESTORE);
    restart();
    assert_history(FIRST);
}

/* The member has received a Raft snapshot, or has run etcd. Its own proposal wins only in its own database. */
static void test_a_member_that_missed_the_first_lineage_waits_for_the_history(void **state)
{
    (void)state;
    serve_with_etcd();
    propose(1, SECOND, KV_LINEAGE_RESTORE);
    assert_history(0);
    assert_true(kv_history_wanted(bed.kv));
    publish(2, &(struct kv_lineage){.id = FIRST, .origin = KV_LINEAGE_UPGRADE, .index = 1, .history = OTHER});
    assert_false(kv_history_wanted(bed.kv));
    restart();
    assert_int_equal(kv_lineage(bed.kv)->id, FIRST);
    assert_history(OTHER);
}

static void test_a_migrated_cluster_is_settled_by_its_last_member(void **state)
{
    (void)state;
    serve_with_etcd();
    propose(1, FIRST, KV_LINEAGE_UPGRADE);
    propose(2, SECOND, KV_LINEAGE_UPGRADE);
    confirm(2, 0);
    publish(3, NULL);
    assert_history(0);
    propose(3, THIRD, KV_LINEAGE_UPGRADE);
    assert_history(0);
    confirm(3, 0);
    assert_history(FIRST);
    assert_true(kv_history_wanted(bed.kv)); /* a member that restarted meanwhile has not seen all three */
}

static void test_a_member_that_was_down_may_know_the_history(void **state)
{
    (void)state;
    serve_with_etcd();
    propose(1, SECOND, KV_LINEAGE_UPGRADE);
    confirm(2, 0);
    assert_history(0);
    confirm(3, FIRST);
    confirm(1, 0); /* proposed before it learned the history */
    assert_history(FIRST);
}

static void test_removing_the_last_etcd_member_settles_the_history(void **state)
{
    (void)state;
    serve_with_etcd();
    propose(1, FIRST, KV_LINEAGE_UPGRADE);
    confirm(2, 0);
    assert_int_equal(member_change(&bed, REMOVE, 3, NULL), 0);
    restart();
    assert_history(FIRST);
}

static void test_a_diverged_lineage_keeps_its_history(void **state)
{
    (void)state;
    propose(1, FIRST, KV_LINEAGE_UPGRADE);
    propose(1, SECOND, KV_LINEAGE_DIVERGED);
    restart();
    assert_int_equal(kv_lineage(bed.kv)->id, SECOND);
    assert_history(FIRST);
}

/* Under an older release the cluster diverged, so its members no longer knew the first lineage when they upgraded. */
static void test_a_replay_ends_with_the_history_that_the_cluster_settled_later(void **state)
{
    (void)state;
    propose(1, FIRST, KV_LINEAGE_UPGRADE);
    propose(1, SECOND, KV_LINEAGE_DIVERGED);
    confirm(2, 0);
    confirm(3, 0);
    assert_history(SECOND);
    confirm(1, THIRD);
    assert_history(THIRD);
}

static void raise_corrupt_alarm(uint64_t member_id)
{
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    alarm.memberid = member_id;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.alarm = &alarm;
    int error;
    kv_fixture_apply(&bed, &internal, &error);
    assert_int_equal(error, 0);
}

static bool is_inherited(uint64_t member_id)
{
    return kv_alarm_inherited(bed.kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT, member_id);
}

static void test_an_alarm_is_inherited_until_it_is_raised_again(void **state)
{
    (void)state;
    raise_corrupt_alarm(1);
    raise_corrupt_alarm(2);
    propose(1, FIRST, KV_LINEAGE_RESTORE);
    raise_corrupt_alarm(2);
    raise_corrupt_alarm(3);
    confirm(2, FIRST);
    restart();
    assert_true(is_inherited(1));
    assert_false(is_inherited(2));
    assert_false(is_inherited(3));
}

static void test_a_migration_and_an_accused_survivor_inherit_no_alarm(void **state)
{
    (void)state;
    serve_with_etcd();
    for (uint64_t id = 0; id <= 2; id++) {
        raise_corrupt_alarm(id);
    }
    propose(1, FIRST, KV_LINEAGE_UPGRADE);
    assert_false(is_inherited(2));
    propose(1, SECOND, KV_LINEAGE_FORCE_NEW);
    assert_false(is_inherited(0));
    assert_false(is_inherited(1));
    assert_true(is_inherited(2));
}

static void test_a_forced_cluster_has_a_new_history(void **state)
{
    (void)state;
    propose(1, FIRST, KV_LINEAGE_UPGRADE);
    assert_int_equal(kv_history_of(bed.kv, 0, 4), 0); /* a new member that replays the log */
    propose(1, SECOND, KV_LINEAGE_FORCE_NEW);
    add(4);
    restart();
    assert_int_equal(kv_history_of(bed.kv, 0, 4), SECOND);
    assert_int_equal(kv_history_of(bed.kv, FIRST, 1), SECOND);
    assert_int_equal(kv_history_of(bed.kv, OTHER, 1), OTHER);
    assert_int_equal(kv_history_of(bed.kv, FIRST, 9), FIRST);
}

static void test_an_older_release_has_stored_a_settled_lineage_only_for_some_origins(void **state)
{
    (void)state;
    for (enum kv_lineage_origin origin = KV_LINEAGE_BOOTSTRAP; origin < KV_LINEAGE_ORIGINS; origin++) {
        store_as_older_release((struct kv_lineage){.id = SECOND, .origin = origin, .parent = FIRST, .index = 4});
        assert_history(origin == KV_LINEAGE_BOOTSTRAP || origin == KV_LINEAGE_FORCE_NEW ? SECOND : 0);
        assert_int_equal(kv_history_of(bed.kv, FIRST, 1), origin == KV_LINEAGE_FORCE_NEW ? SECOND : FIRST);
    }
}

static void test_tied_lineages_are_not_answered(void **state)
{
    (void)state;
    propose(1, SECOND, KV_LINEAGE_UPGRADE);
    struct kv_lineage tied = {.id = THIRD, .origin = KV_LINEAGE_BOOTSTRAP, .index = kv_lineage(bed.kv)->index};
    publish(2, &tied);
    assert_false(kv_lineage_disputed(bed.kv) || kv_history_wanted(bed.kv));
    assert_int_equal(kv_lineage(bed.kv)->id, SECOND);
    tied.id = FIRST;
    publish(2, &tied);
    assert_false(kv_lineage_disputed(bed.kv));
    assert_int_equal(kv_lineage(bed.kv)->id, FIRST);
}

static int set_up(void **state)
{
    (void)state;
    bed = (struct kv_fixture){0};
    kv_fixture_open(&bed, &(struct kv_config){0});
    for (uint64_t id = 1; id <= 3; id++) {
        add(id);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kv_fixture_close(&bed);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_first_lineage_of_a_new_cluster_is_settled),
        TEST(test_the_first_lineage_of_a_restored_cluster_is_settled),
        TEST(test_a_member_that_missed_the_first_lineage_waits_for_the_history),
        TEST(test_a_migrated_cluster_is_settled_by_its_last_member),
        TEST(test_a_member_that_was_down_may_know_the_history),
        TEST(test_removing_the_last_etcd_member_settles_the_history),
        TEST(test_a_diverged_lineage_keeps_its_history),
        TEST(test_a_replay_ends_with_the_history_that_the_cluster_settled_later),
        TEST(test_an_alarm_is_inherited_until_it_is_raised_again),
        TEST(test_a_migration_and_an_accused_survivor_inherit_no_alarm),
        TEST(test_a_forced_cluster_has_a_new_history),
        TEST(test_an_older_release_has_stored_a_settled_lineage_only_for_some_origins),
        TEST(test_tied_lineages_are_not_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
