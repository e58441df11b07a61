/* Which applied entries stay in memory. */
#include "raft/raft_log.h"
#include "tests/support/raft_fixture.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TEXT "an entry of exactly fifty bytes, for easy counting"
enum { ENTRY = sizeof TEXT - 1, ENTRIES = 100, ALL = ENTRIES * ENTRY, TAIL = 10 * ENTRY };

struct cluster {
    struct raft_fixture *bed;
    struct raft_fixture_member *leader, *quick, *slow;
};

static struct cluster cluster_new(void)
{
    struct cluster c = {.bed = raft_fixture_new(3)};
    struct raft_conf_state conf = {0};
    for (uint64_t id = 1; id <= 3; id++) {
        raft_ids_add(&conf.voters, id);
    }
    for (uint64_t id = 1; id <= 3; id++) {
        struct raft_fixture_member *m = raft_fixture_add(c.bed, id, &conf);
        m->config.log_bytes = (size_t)TAIL * RAFT_LOG_TAIL_SHARE;
        raft_fixture_start(m);
    }
    raft_conf_state_free(&conf);
    c.leader = raft_fixture_elect(c.bed, 10000);
    assert_non_null(c.leader);
    c.quick = raft_fixture_find(c.bed, c.leader->id % 3 + 1);
    c.slow = raft_fixture_find(c.bed, c.quick->id % 3 + 1);
    return c;
}

static size_t bytes_in_memory(const struct raft_fixture_member *m)
{
    return raft_status(m->raft).log_bytes;
}

/* The slow member receives the entries, but its disk does nothing. */
static void write_without_the_slow_disk(struct cluster *c)
{
    struct raft_position at;
    for (int i = 0; i < ENTRIES; i++) {
        assert_int_equal(raft_fixture_propose(c->leader, TEXT, &at), 0);
    }
    for (int round = 0; round < 10; round++) {
        for (size_t i = 0; i < c->bed->member_count; i++) {
            raft_fixture_settle(&c->bed->members[i]);
        }
        raft_fixture_disk(c->leader, SIZE_MAX);
        raft_fixture_disk(c->quick, SIZE_MAX);
        while (c->bed->packet_count > 0) {
            raft_fixture_deliver(c->bed, 0);
        }
    }
    assert_int_equal(c->leader->applied, at.index);
    assert_int_equal(c->slow->applied, at.index);
}

static void run(struct cluster *c, uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += 50) {
        raft_fixture_quiesce(c->bed);
        raft_fixture_tick(c->bed, 50);
    }
}

static void test_entries_stay_until_they_are_durable_and_every_follower_has_them(void **state)
{
    (void)state;
    struct cluster c = cluster_new();
    write_without_the_slow_disk(&c);
    assert_int_equal(bytes_in_memory(c.quick), TAIL);
    assert_int_equal(bytes_in_memory(c.slow), ALL);
    assert_int_equal(bytes_in_memory(c.leader), ALL);
    run(&c, 50);
    assert_int_equal(bytes_in_memory(c.slow), TAIL);
    assert_int_equal(bytes_in_memory(c.leader), TAIL);
    raft_fixture_free(c.bed);
}

static void test_a_silent_follower_holds_no_entries_and_catches_up_from_the_wal(void **state)
{
    (void)state;
    struct cluster c = cluster_new();
    write_without_the_slow_disk(&c);
    raft_fixture_crash(c.slow, 0);
    run(&c, 500);
    assert_int_equal(bytes_in_memory(c.leader), ALL);
    run(&c, 600);
    assert_int_equal(bytes_in_memory(c.leader), TAIL);
    raft_fixture_start(c.slow);
    run(&c, 500);
    assert_int_equal(c.slow->applied, c.leader->applied);
    assert_int_equal(c.slow->hash, c.leader->hash);
    raft_fixture_free(c.bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_entries_stay_until_they_are_durable_and_every_follower_has_them),
        cmocka_unit_test(test_a_silent_follower_holds_no_entries_and_catches_up_from_the_wal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
