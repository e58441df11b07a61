/* A permit for a backup and the leader's polls travel on different connections, so they can arrive in either order. */
#include "base/pb/pb.h"
#include "core/backup/agent.h"
#include "core/backup/orders.pb-c.h"
#include "tests/support/cluster_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* A follower's agent. The test answers its calls, and its jobs never run. */
static struct {
    struct cluster_fixture cluster;
    struct core *core;
    struct backup_agent *agent;
    struct core_peer_call *request;
    struct arena arena;
} follower;

static void post(struct backup_host *host, enum backup_queue queue, struct backup_job *job)
{
    (void)host, (void)queue, (void)job;
}

static uint64_t now_ms(struct backup_host *host)
{
    (void)host;
    return follower.cluster.now_ms;
}

static int64_t wall_ms(struct backup_host *host)
{
    return INT64_C(1798127012000) + (int64_t)now_ms(host);
}

static void wake_at(struct backup_host *host, uint64_t at_ms)
{
    (void)host, (void)at_ms;
}

static void peer_call(struct core_env *env, struct core_peer_call *call)
{
    (void)env;
    assert_string_equal(call->path, BACKUP_REQUEST_PATH);
    follower.request = call;
}

static uint64_t active_since_ms(struct core_env *env, uint64_t id)
{
    (void)env, (void)id;
    return 1;
}

static void open_follower(void)
{
    static struct backup_host host = {.post = post, .now_ms = now_ms, .wall_ms = wall_ms, .wake_at = wake_at};
    static struct core_env env = {.peer_call = peer_call, .active_since_ms = active_since_ms};
    static struct backup_target target;
    cluster_fixture_open(&follower.cluster, 3);
    follower.core = follower.cluster.beds[(cluster_fixture_ready(&follower.cluster) + 1) % 3].core;
    follower.agent = backup_agent_new(&(struct backup_agent_config){.host = &host,
                                                                    .core = follower.core,
                                                                    .env = &env,
                                                                    .name = "follower",
                                                                    .destination = "nowhere",
                                                                    .targets = {&target, &target, &target}});
}

/* Returns the run that the follower reports. */
static uint64_t poll_follower(uint64_t number, uint64_t run)
{
    Kedgepb__BackupOrder order = KEDGEPB__BACKUP_ORDER__INIT;
    struct bytes response;
    order.from = core_raft_status(follower.core).leader;
    order.term = core_raft_status(follower.core).term;
    order.number = number;
    order.run = run;
    const struct bytes body = pb_pack(&order.base, &follower.arena);
    assert_int_equal(backup_agent_serve(follower.agent, true, body, &follower.arena, &response), 200);
    const Kedgepb__BackupReport *report =
        (const void *)pb_unpack(&kedgepb__backup_report__descriptor, response, &follower.arena, NULL);
    return report->running;
}

static void grant(uint64_t run)
{
    Kedgepb__BackupGrant message = KEDGEPB__BACKUP_GRANT__INIT;
    struct core_peer_call *call = follower.request;
    assert_non_null(call);
    follower.request = NULL;
    message.run = run;
    call->status = 200;
    call->response = pb_pack(&message.base, &follower.arena);
    call->done(call);
}

static void test_a_member_that_has_reported_no_backup_asks_again_for_its_permit(void **state)
{
    (void)state;
    struct backup_now now = {0};
    open_follower();
    assert_null(backup_now_start(follower.agent, &now));
    backup_agent_turn(follower.agent);
    assert_int_equal(poll_follower(1, 7), 0); /* the leader may now permit another member's backup */
    grant(7);
    assert_int_equal(poll_follower(2, 0), 0);

    cluster_fixture_advance(&follower.cluster, 300);
    backup_agent_turn(follower.agent);
    grant(8);
    assert_int_equal(poll_follower(3, 8), 8);

    backup_agent_free(follower.agent);
    cluster_fixture_close(&follower.cluster);
    arena_free(&follower.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_member_that_has_reported_no_backup_asks_again_for_its_permit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
