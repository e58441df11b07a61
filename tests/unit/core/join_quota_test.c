/* A new member's quota does not stop the cluster's writes. */
#include "base/pb/pb.h"
#include "core/join_quota.h"
#include "tests/unit/core/repair/repair_cluster.h"

enum { SMALL = 200000, LARGE = 600000, VALUE = 10000, NEW = 3, JOIN_MS = 13000 };

static enum reply { VITALS, NOT_FOUND, SILENCE, EMPTY, TRUNCATED, REPLIES } replies[CLUSTER_FIXTURE_MAX];
static unsigned requests;

static bool vitals_page(struct core_fixture *bed, struct core_peer_call *call)
{
    if (strcmp(call->path, "/kedge/vitals") != 0) {
        return page(bed, call);
    }
    const enum reply reply = replies[bed->id - 1];
    Kedgepb__Vitals vitals = KEDGEPB__VITALS__INIT;
    vitals.id = bed->id;
    vitals.quota = kv_stats(bed->kv).quota_bytes;
    requests++;
    call->error = reply == SILENCE ? ERR_TIMEOUT : 0;
    call->status = reply == NOT_FOUND ? 404 : 200;
    call->response = pb_pack(&vitals.base, &bed->arena);
    call->response.len = reply == EMPTY ? 0 : call->response.len - (reply == TRUNCATED);
    return true;
}

static void set_quota(size_t i, int64_t quota)
{
    c.beds[i].quota_bytes = quota;
    restart(i);
}

/* Writes through member i until the data has this size. Returns the first error. */
static int fill(size_t i, uint64_t bytes)
{
    int error = 0;
    while (error == 0 && kv_stats(c.beds[i].kv).size_in_use_bytes < bytes) {
        struct bed_request request;
        error = core_fixture_put_bytes(&c.beds[i], &request, "key", VALUE);
        cluster_fixture_advance(&c, 150);
        assert_true(error != 0 || request.ended == 1);
        error = error != 0 ? error : request.error;
    }
    return error;
}

static size_t start_with(size_t count, int64_t quota, enum reply reply)
{
    begin(count, REPAIR);
    c.page = vitals_page;
    requests = 0;
    for (size_t i = 0; i < CLUSTER_FIXTURE_MAX; i++) {
        replies[i] = reply;
    }
    for (size_t i = 0; i < count; i++) {
        set_quota(i, quota);
    }
    return cluster_fixture_ready(&c);
}

static void join(size_t leader)
{
    add_learner(leader, NEW + 1);
    bootstrap(NEW, 3, (struct core_config){.self_heal = SELF_HEAL_REPLACE, .promote_self = true});
    c.count = NEW + 1;
    set_quota(NEW, SMALL);
    cluster_fixture_ready(&c);
}

static bool complains(size_t i)
{
    return core_quota_error(c.beds[i].core, &c.beds[i].arena) != NULL;
}

static bool becomes_voter(void)
{
    cluster_fixture_advance(&c, JOIN_MS);
    return !kv_member(c.beds[NEW].kv, NEW + 1)->learner;
}

static void expect_refusal(size_t leader)
{
    assert_true(complains(NEW));
    assert_int_equal(put(leader, "a"), 0);
    assert_false(becomes_voter());
    assert_int_equal(core_stats(c.beds[leader].core).alarm_changes_total, 0);
}

static void test_a_learner_refuses_until_its_quota_is_corrected_whatever_its_peers_reply(void **state)
{
    for (enum reply reply = 0; reply < REPLIES; reply++) {
        size_t leader = start_with(3, LARGE, reply);
        assert_int_equal(fill(leader, SMALL + VALUE), 0);
        join(leader);
        expect_refusal(leader);
        restart(NEW);
        cluster_fixture_ready(&c);
        expect_refusal(leader);
        set_quota(NEW, LARGE);
        assert_true(becomes_voter());
        assert_false(complains(NEW));
        finish(state);
    }
}

static void test_data_that_grows_until_it_barely_fits_stops_the_join(void **state)
{
    size_t leader = start_with(3, -1, VITALS);
    join(leader);
    assert_int_equal(fill(leader, SMALL / 2), 0);
    assert_int_equal(requests, 0);
    assert_int_equal(fill(leader, SMALL - 2 * VALUE), 0);
    expect_refusal(leader);
    finish(state);
}

static void test_silence_is_no_permission_to_join(void **state)
{
    size_t leader = start_with(3, SMALL, SILENCE);
    assert_int_equal(fill(leader, SMALL - 3 * VALUE), 0);
    join(leader);
    assert_false(becomes_voter());
    replies[leader] = VITALS;
    assert_true(becomes_voter());
    finish(state);
}

static void test_a_full_cluster_with_equal_quotas_gets_its_new_member(void **state)
{
    for (enum reply reply = VITALS; reply <= NOT_FOUND; reply++) {
        size_t leader = start_with(3, SMALL, reply);
        assert_int_equal(fill(leader, LARGE), ERR_NO_SPACE);
        join(leader);
        assert_true(becomes_voter());
        assert_false(complains(NEW));
        assert_int_equal(put(NEW, "a"), ERR_NO_SPACE);
        finish(state);
    }
}

static void test_free_pages_do_not_stop_a_join(void **state)
{
    struct bed_request compaction;
    size_t leader = start_with(3, LARGE, VITALS);
    assert_int_equal(fill(leader, SMALL + VALUE), 0);
    assert_int_equal(core_fixture_compact(&c.beds[leader], &compaction, kv_revision(c.beds[leader].kv)), 0);
    join(leader);
    assert_true(becomes_voter());
    assert_int_equal(put(NEW, "a"), 0);
    finish(state);
}

static void test_voters_keep_the_larger_quota_while_its_member_is_down(void **state)
{
    size_t large = start_with(3, LARGE, VITALS);
    assert_int_equal(fill(large, SMALL + VALUE), 0);
    set_quota((large + 1) % 3, SMALL);
    set_quota((large + 2) % 3, SMALL);
    cluster_fixture_ready(&c);
    go_down(large);
    size_t leader = cluster_fixture_elect(&c, large);
    cluster_fixture_advance(&c, JOIN_MS);
    assert_true(complains(leader));
    assert_int_equal(fill(leader, LARGE - 3 * VALUE), 0);
    assert_int_equal(fill(leader, LARGE + VALUE), ERR_NO_SPACE);
    finish(state);
}

static void test_a_quota_that_every_voter_has_is_enforced(void **state)
{
    for (enum reply reply = VITALS; reply <= SILENCE; reply += SILENCE) {
        assert_int_equal(fill(start_with(3, LARGE, reply), SMALL + VALUE), 0);
        for (size_t i = 0; i < 3; i++) {
            set_quota(i, SMALL);
            cluster_fixture_ready(&c);
        }
        cluster_fixture_advance(&c, JOIN_MS);
        assert_int_equal(fill(0, SMALL + 5 * VALUE), ERR_NO_SPACE);
        finish(state);
    }
}

static void test_one_member_without_a_quota_does_not_lift_the_majority_s(void **state)
{
    assert_int_equal(fill(start_with(3, SMALL, VITALS), SMALL - 3 * VALUE), 0);
    for (size_t i = 0; i < 3; i++) {
        set_quota(i, i == 0 ? -1 : SMALL);
        cluster_fixture_ready(&c);
    }
    cluster_fixture_advance(&c, JOIN_MS);
    assert_false(complains(1));
    assert_int_equal(fill(0, SMALL + 5 * VALUE), ERR_NO_SPACE);
    finish(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_learner_refuses_until_its_quota_is_corrected_whatever_its_peers_reply),
        cmocka_unit_test(test_data_that_grows_until_it_barely_fits_stops_the_join),
        cmocka_unit_test(test_silence_is_no_permission_to_join),
        cmocka_unit_test(test_a_full_cluster_with_equal_quotas_gets_its_new_member),
        cmocka_unit_test(test_free_pages_do_not_stop_a_join),
        cmocka_unit_test(test_voters_keep_the_larger_quota_while_its_member_is_down),
        cmocka_unit_test(test_a_quota_that_every_voter_has_is_enforced),
        cmocka_unit_test(test_one_member_without_a_quota_does_not_lift_the_majority_s),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
