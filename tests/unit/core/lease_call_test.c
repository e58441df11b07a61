/* What keepalives cost and wait for, counted in rounds and requests. */
#include "tests/support/cluster_fixture.h"

#include "base/pb/pb.h"
#include "core/lease_batch.h"
#include "kv/lease.pb-c.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { LEASE = 7, OTHER_LEASE = 8, NO_LEASE = 9, TTL_S = 5, ROUND_MS = 20, COUNT = 1000, PENDING = 1 };

static struct cluster_fixture cluster;
static struct core_fixture *leader, *follower;
static struct core_lease_call calls[COUNT];
static int results[COUNT];

/* Lets this many round trips between members complete, but not one more. */
static void run_rounds(uint64_t count)
{
    cluster_fixture_advance(&cluster, count * ROUND_MS + ROUND_MS / 4);
}

static int set_up(void **state)
{
    (void)state;
    struct bed_request grants[2];
    memset(&cluster, 0, sizeof cluster);
    cluster.delay_ms = ROUND_MS / 2;
    for (size_t i = 0; i < 3; i++) {
        cluster.beds[i].config.max_pending_bytes = 100000;
    }
    cluster_fixture_open(&cluster, 3);
    size_t index = cluster_fixture_ready(&cluster);
    leader = &cluster.beds[index];
    follower = &cluster.beds[(index + 1) % 3];
    core_fixture_grant(leader, &grants[0], LEASE, TTL_S);
    core_fixture_grant(leader, &grants[1], OTHER_LEASE, TTL_S);
    run_rounds(5);
    assert_int_equal(grants[1].ended, 1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cluster_fixture_close(&cluster);
    return 0;
}

static void renewed(struct core_lease_call *call, int error)
{
    assert_int_equal(results[call - calls], PENDING);
    results[call - calls] = error;
}

static void renew(struct core_fixture *bed, size_t i, int64_t id)
{
    calls[i] = (struct core_lease_call){.done = renewed, .id = id};
    results[i] = PENDING;
    assert_int_equal(core_lease_renew(bed->core, &calls[i]), 0);
}

/* Every third lease does not exist. The first call is canceled in the queue, and the second in flight. */
static void renew_many(struct core_fixture *bed)
{
    for (size_t i = 0; i < COUNT; i++) {
        renew(bed, i, i % 3 == 0 ? NO_LEASE : LEASE);
    }
    core_lease_cancel(&calls[0]);
    cluster_fixture_advance(&cluster, 1);
    core_lease_cancel(&calls[1]);
}

static void assert_many_renewed(void)
{
    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(results[i], i < 2 ? PENDING : i % 3 == 0 ? ERR_LEASE_NOT_FOUND : 0);
        assert_true(results[i] != 0 || calls[i].ttl_s == TTL_S);
    }
}

static void test_renewals_at_the_leader_share_rounds(void **state)
{
    (void)state;
    renew_many(leader);
    run_rounds(2);
    assert_many_renewed();
}

static void test_a_follower_forwards_renewals_together(void **state)
{
    (void)state;
    renew_many(follower);
    run_rounds(1);
    assert_many_renewed();
    assert_in_range(cluster.lease_calls, 1, 4);
}

static bool serve_no_batches(struct core_fixture *bed, struct core_peer_call *call)
{
    (void)bed;
    call->status = 404;
    return strcmp(call->path, LEASE_BATCH_PATH) == 0;
}

static void test_a_leader_without_batches_gets_concurrent_requests(void **state)
{
    (void)state;
    cluster.page = serve_no_batches;
    renew_many(follower);
    run_rounds(1);
    assert_int_equal(cluster.calls_open, 32);
    run_rounds(COUNT / 32 + 1);
    assert_many_renewed();
    assert_in_range(cluster.lease_calls, COUNT - 2, COUNT + 2);
}

static bool serve_one_ttl(struct core_fixture *bed, struct core_peer_call *call)
{
    (void)bed;
    call->status = 200;
    call->response = bytes_str("\x0a\x01\x63");
    return strcmp(call->path, LEASE_BATCH_PATH) == 0;
}

static void test_a_batch_is_retried_after_a_response_of_the_wrong_length(void **state)
{
    (void)state;
    cluster.page = serve_one_ttl;
    renew_many(follower);
    run_rounds(1);
    cluster.page = NULL;
    run_rounds(5);
    assert_many_renewed();
}

static void test_an_isolated_leader_renews_nothing(void **state)
{
    (void)state;
    cluster_fixture_isolate(&cluster, (size_t)(leader - cluster.beds), true);
    renew(leader, 0, LEASE);
    cluster_fixture_advance(&cluster, 8000);
    assert_int_equal(results[0], ERR_NO_LEADER);
}

static void test_a_lease_does_not_expire_while_its_renewal_is_confirmed(void **state)
{
    (void)state;
    struct lease_info info;
    assert_int_equal(lease_info(kv_leases(leader->kv), LEASE, leader->now_ms, &info), 0);
    cluster_fixture_advance(&cluster, info.expiry_ms - leader->now_ms - ROUND_MS / 4);
    renew(leader, 0, LEASE);
    run_rounds(1);
    assert_int_equal(results[0], 0);
}

static void stall_apply_at_the_leader(void)
{
    struct bed_request puts[2];
    leader->backend_held = true;
    core_fixture_put_bytes(follower, &puts[0], "large", 200000);
    core_fixture_put(follower, &puts[1], "unrelated", "v", 0);
    run_rounds(5);
    assert_int_equal(puts[1].ended, 1);
    assert_string_equal(core_fixture_value(leader, "unrelated"), "");
}

static void test_a_renewal_waits_only_for_entries_about_its_lease(void **state)
{
    (void)state;
    struct bed_request revocation, grant;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    revoke.id = OTHER_LEASE;
    internal.lease_revoke = &revoke;
    stall_apply_at_the_leader();
    core_fixture_propose(follower, &revocation, &internal);
    core_fixture_grant(follower, &grant, NO_LEASE, TTL_S);
    run_rounds(5);
    assert_int_equal(revocation.ended + grant.ended, 2);

    renew(leader, 0, OTHER_LEASE);
    renew(leader, 1, NO_LEASE);
    renew(leader, 2, LEASE);
    run_rounds(1);
    leader->backend_held = false;
    assert_int_equal(results[0], PENDING);
    assert_int_equal(results[1], PENDING);
    assert_int_equal(results[2], 0);
    run_rounds(5);
    assert_int_equal(results[0], ERR_LEASE_NOT_FOUND);
    assert_int_equal(results[1], 0);
}

static void passed(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    *(int *)request->owner = error;
}

static void test_an_auth_barrier_waits_only_for_auth_entries(void **state)
{
    (void)state;
    int result = PENDING;
    char name[] = "role";
    struct bed_request change;
    struct core_request barrier = {.done = passed, .owner = &result};
    Etcdserverpb__AuthRoleAddRequest role = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    role.name = name;
    internal.auth_role_add = &role;
    stall_apply_at_the_leader();
    assert_int_equal(core_auth_barrier(leader->core, &barrier), 0);
    run_rounds(1);
    assert_int_equal(result, 0);

    core_fixture_propose(follower, &change, &internal);
    run_rounds(5);
    result = PENDING;
    assert_int_equal(core_auth_barrier(leader->core, &barrier), 0);
    run_rounds(5);
    leader->backend_held = false;
    assert_int_equal(result, PENDING);
    run_rounds(5);
    assert_int_equal(result, 0);
}

static void batch_done(struct lease_batch *batch, struct bytes response)
{
    batch->owner = pb_unpack(&leasepb__lease_batch_response__descriptor, response, batch->arena, NULL);
}

/* Returns the TTLs, or NULL if the batch is refused. */
static const int64_t *run_batch(struct core_fixture *bed, size_t count)
{
    static int64_t ids[LEASE_BATCH_MAX + 1] = {LEASE, NO_LEASE};
    struct lease_batch batch = {.done = batch_done, .arena = &bed->arena};
    Leasepb__LeaseBatchRequest request = LEASEPB__LEASE_BATCH_REQUEST__INIT;
    request.ids = ids;
    request.n_ids = count;
    if (lease_batch_start(bed->core, &batch, pb_pack(&request.base, &bed->arena)) != 0) {
        return NULL;
    }
    run_rounds(2);
    const Leasepb__LeaseBatchResponse *response = batch.owner;
    return response != NULL && response->n_ttls == count ? response->ttls : NULL;
}

static void test_a_batch_has_a_result_for_each_lease(void **state)
{
    (void)state;
    const int64_t at_leader[] = {TTL_S, 0}, at_follower[] = {LEASE_BATCH_RETRY, LEASE_BATCH_RETRY};
    assert_memory_equal(run_batch(leader, LEASE_BATCH_MAX), at_leader, sizeof at_leader);
    assert_memory_equal(run_batch(follower, 2), at_follower, sizeof at_follower);
    assert_null(run_batch(leader, 0));
    assert_null(run_batch(leader, LEASE_BATCH_MAX + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_renewals_at_the_leader_share_rounds, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_follower_forwards_renewals_together, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_leader_without_batches_gets_concurrent_requests, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_batch_is_retried_after_a_response_of_the_wrong_length, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_an_isolated_leader_renews_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lease_does_not_expire_while_its_renewal_is_confirmed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_renewal_waits_only_for_entries_about_its_lease, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_auth_barrier_waits_only_for_auth_entries, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_batch_has_a_result_for_each_lease, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
