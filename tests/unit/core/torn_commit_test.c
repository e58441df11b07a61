/* A torn write can keep the entries of a WAL write and lose the commit index that follows them. The member must not
 * campaign with a configuration that is two changes old. */
#include "tests/support/cluster_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct cluster_fixture c;
static size_t leader, partner, torn, removed_second, removed_first;
static uint64_t second_change; /* its index; 0 = not proposed yet */

/* The member that the second change removes never learns that this change was committed. */
static bool drop(const struct raft_message *message)
{
    return second_change != 0 && message->to == removed_second + 1 && message->commit >= second_change;
}

static void remove_member(size_t i)
{
    struct bed_request request;
    assert_int_equal(core_fixture_remove(&c.beds[leader], &request, i + 1), 0);
    cluster_fixture_advance(&c, 50);
    assert_int_equal(request.ended, 1);
    assert_int_equal(request.error, 0);
}

/* The member receives both changes, and crashes after the entries have reached the disk but before the hard state has. */
static void tear_write(struct core_fixture *bed)
{
    bed->log_held = true;
    c.cut[leader][torn] = c.cut[torn][leader] = false;
    while (list_empty(&bed->log_jobs)) {
        cluster_fixture_advance(&c, 1);
    }
    cluster_fixture_isolate(&c, torn, true);
    struct core_job *job = list_first(&bed->log_jobs, struct core_job, node);
    assert_int_equal(job->kind, CORE_SAVE);
    assert_int_equal(job->save.count, 2);
    assert_int_equal(job->save.hard_state.commit, second_change);
    job->save.hard_state = (struct raft_hard_state){0};
    core_fixture_one(bed, &bed->log_jobs);
    core_fixture_crash(bed);
    assert_int_equal(core_raft_status(bed->core).last_index, second_change);
}

static bool acknowledges(size_t i, const char *value)
{
    struct bed_request request;
    int error = core_fixture_put(&c.beds[i], &request, "key", value, 0);
    cluster_fixture_advance(&c, 10000);
    return error == 0 && request.ended == 1 && request.error == 0;
}

static void test_a_forgotten_commit_index_does_not_split_the_cluster(void **state)
{
    (void)state;
    c = (struct cluster_fixture){.drop = drop};
    cluster_fixture_open(&c, 5);
    leader = cluster_fixture_ready(&c);
    cluster_fixture_advance(&c, 1000);
    partner = (leader + 1) % 5;
    torn = (leader + 2) % 5;
    removed_second = (leader + 3) % 5;
    removed_first = (leader + 4) % 5;

    cluster_fixture_isolate(&c, torn, true);
    cluster_fixture_isolate(&c, removed_first, true);
    remove_member(removed_first);
    second_change = core_raft_status(c.beds[leader].core).last_index + 1;
    remove_member(removed_second);
    cluster_fixture_isolate(&c, removed_second, true);
    tear_write(&c.beds[torn]);

    /* The leader and its partner are a majority of the three members. The others are a majority of the original five. */
    c.cut[torn][removed_first] = c.cut[removed_first][torn] = false;
    c.cut[torn][removed_second] = c.cut[removed_second][torn] = false;
    cluster_fixture_advance(&c, 10000);
    assert_true(acknowledges(leader, "of the majority"));
    const struct raft_status status = core_raft_status(c.beds[torn].core);
    assert_int_equal(status.term, core_raft_status(c.beds[leader].core).term);
    assert_in_range(status.commit, 0, second_change); /* another entry there would replace the acknowledged write */

    cluster_fixture_isolate(&c, torn, false);
    cluster_fixture_advance(&c, 10000);
    assert_string_equal(core_fixture_value(&c.beds[torn], "key"), "of the majority");
    assert_string_equal(core_fixture_value(&c.beds[partner], "key"), "of the majority");
    cluster_fixture_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_forgotten_commit_index_does_not_split_the_cluster)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
