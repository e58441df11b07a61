/* When a member with a corrupt database restarts (core/repair/restart.h). */
#include "core/repair/repair.h"
#include "core/repair/restart.h"
#include "tests/support/cluster_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define LONG_MS 10000

static struct cluster_fixture c;
static struct restart_resources resources[CLUSTER_FIXTURE_MAX];
static unsigned restarts[CLUSTER_FIXTURE_MAX];
static int foreign_status; /* if not 0, every peer responds with this status and an empty body */
static void (*attach_network)(struct core_fixture *bed);

static bool page(struct core_fixture *bed, struct core_peer_call *call)
{
    if (strcmp(call->path, "/kedge/repair/status") != 0) {
        return false;
    }
    call->status = foreign_status != 0 ? foreign_status : 200;
    call->response = bytes_str(foreign_status != 0 ? "" : core_restart_state(bed->core));
    return true;
}

static void damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    assert_int_equal(damage, CORE_DAMAGE_DATABASE);
    assert_string_equal(reason, "db: bad checksum");
    restarts[container_of(env, struct core_fixture, env)->id - 1]++;
}

static void attach(struct core_fixture *bed)
{
    attach_network(bed);
    bed->env.damaged = damaged;
}

static struct restart_resources resources_of(void *arg)
{
    return *(struct restart_resources *)arg;
}

/* With a checkpoint, the WAL no longer has every entry. */
static void start(size_t count, bool checkpoint)
{
    c = (struct cluster_fixture){.page = page};
    foreign_status = 0;
    for (size_t i = 0; i < count; i++) {
        c.beds[i].config = (struct core_config){.self_heal = SELF_HEAL_REPAIR, .snapshot_count = checkpoint};
        resources[i] = (struct restart_resources){.allowed = true, .within_limit = true, .free_bytes = UINT64_MAX};
        restarts[i] = 0;
    }
    cluster_fixture_open(&c, count);
    attach_network = c.beds[0].attach;
    for (size_t i = 0; i < count; i++) {
        c.beds[i].attach = attach;
        core_fixture_crash(&c.beds[i]);
    }
    cluster_fixture_ready(&c);
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(core_checkpoint_index(c.beds[0].core) > 0, checkpoint);
}

static void corrupt(size_t i)
{
    core_database_corrupt(c.beds[i].core, "db: bad checksum", resources_of, &resources[i]);
}

static void expect(size_t i, enum restart_decision decision)
{
    cluster_fixture_advance(&c, LONG_MS);
    assert_int_equal(core_restart_decision(c.beds[i].core), decision);
    assert_int_equal(restarts[i], decision == RESTART_NOW);
}

static int finish(void **state)
{
    (void)state;
    cluster_fixture_close(&c);
    return 0;
}

static void test_a_member_waits_for_the_rate_limit_then_space_then_the_quorum(void **state)
{
    (void)state;
    start(3, true);
    resources[0] = (struct restart_resources){.allowed = true, .free_bytes = 1000, .wal_segment_bytes = 64000000};
    cluster_fixture_isolate(&c, 2, true);
    corrupt(0);
    expect(0, RESTART_WAIT_LIMIT);
    resources[0].within_limit = true;
    expect(0, RESTART_WAIT_SPACE);
    assert_string_equal(core_restart_report(c.beds[0].core, &c.beds[0].arena).advice,
                        "free up disk space (the repair needs 64 MB, and 1.0 kB is free)");
    resources[0].free_bytes = 65000000;
    expect(0, RESTART_WAIT_QUORUM);
    assert_true(core_backend_suspect(c.beds[0].core));
    cluster_fixture_isolate(&c, 2, false);
    expect(0, RESTART_NOW);
}

static void test_corrupt_members_restart_only_as_the_quorum_allows_whatever_the_timing(void **state)
{
    const uint64_t step_ms = getenv("KEDGE_TEST_ALL") != NULL ? 70 : 210;
    for (size_t count = 3; count <= 5; count += 2) {
        for (uint64_t gap_ms = 0; gap_ms < 1400; gap_ms += step_ms) {
            const size_t victims = count / 2 + 1;
            start(count, true);
            c.call_ms = 200;
            for (size_t i = 0; i < victims; i++) {
                corrupt(gap_ms % 140 == 0 ? i : victims - 1 - i);
                cluster_fixture_advance(&c, gap_ms / 2);
            }
            for (size_t restarted = 0; restarted < victims;) {
                size_t at_once = 0;
                cluster_fixture_advance(&c, LONG_MS);
                for (size_t i = 0; i < victims; i++) {
                    if (restarts[i] > 0) {
                        at_once += restarts[i];
                        restarts[i] = 0;
                        core_fixture_crash(&c.beds[i]);
                    }
                }
                assert_in_range(at_once, 1, count / 2);
                restarted += at_once;
            }
            finish(state);
        }
    }
}

static void test_a_member_that_cannot_restart_does_not_block_another(void **state)
{
    (void)state;
    start(3, true);
    resources[0].within_limit = false;
    corrupt(0);
    corrupt(1);
    expect(1, RESTART_NOW);
}

static void test_corrupt_peers_are_no_sources(void **state)
{
    (void)state;
    start(3, true);
    corrupt(0);
    corrupt(1);
    corrupt(2);
    expect(0, RESTART_WAIT_SOURCE);
    core_database_intact(c.beds[2].core);
    expect(0, RESTART_NOW);
    expect(2, RESTART_NOT_NEEDED);
}

static void test_etcd_counts_for_the_quorum_and_an_earlier_release_is_a_source(void **state)
{
    start(3, false);
    foreign_status = 404;
    corrupt(0);
    expect(0, RESTART_NOW);
    finish(state);
    start(3, true);
    foreign_status = 404;
    corrupt(0);
    expect(0, RESTART_WAIT_SOURCE);
    foreign_status = 200;
    expect(0, RESTART_NOW);
}

static void test_the_only_member_restarts_only_if_it_can_repair_itself(void **state)
{
    start(1, false);
    corrupt(0);
    expect(0, RESTART_NOW);
    finish(state);
    start(1, true);
    corrupt(0);
    expect(0, RESTART_IMPOSSIBLE);
    resources[0].has_spare = true;
    resources[0].allowed = false;
    expect(0, RESTART_DISABLED);
    resources[0].allowed = true;
    expect(0, RESTART_NOW);
}

static void test_the_quorum_can_spare_a_learner_but_not_one_of_two_voters(void **state)
{
    (void)state;
    struct restart_facts facts = {.host = {.allowed = true, .within_limit = true, .free_bytes = UINT64_MAX},
                                  .peers = 2,
                                  .sources = 1,
                                  .voters = 2,
                                  .available = 1};
    assert_int_equal(restart_decide(&facts), RESTART_NOW);
    facts.is_voter = true;
    assert_int_equal(restart_decide(&facts), RESTART_WAIT_QUORUM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_member_waits_for_the_rate_limit_then_space_then_the_quorum, finish),
        cmocka_unit_test(test_corrupt_members_restart_only_as_the_quorum_allows_whatever_the_timing),
        cmocka_unit_test_teardown(test_a_member_that_cannot_restart_does_not_block_another, finish),
        cmocka_unit_test_teardown(test_corrupt_peers_are_no_sources, finish),
        cmocka_unit_test_teardown(test_etcd_counts_for_the_quorum_and_an_earlier_release_is_a_source, finish),
        cmocka_unit_test_teardown(test_the_only_member_restarts_only_if_it_can_repair_itself, finish),
        cmocka_unit_test(test_the_quorum_can_spare_a_learner_but_not_one_of_two_voters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
