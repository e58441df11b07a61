/* The cluster's rates, from two samples of two members. */
#include "cmd/kedgectl/status/top_usage.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct response {
    Kedgepb__UsageResponse usage;
    Etcdserverpb__ResponseHeader header;
    Kedgepb__UsageCounters counters;
    Kedgepb__UsageGroup all;
} responses[2][2]; /* by time, then by member */
static struct top_part parts[2][2];

/* In one second, the cluster takes 100 writes, and each member serves 10 reads. */
static int set_up(void **state)
{
    (void)state;
    for (uint64_t time = 0; time < 2; time++) {
        for (uint64_t member = 0; member < 2; member++) {
            struct response *r = &responses[time][member];
            *r = (struct response){
                .usage = {.header = &r->header, .counters = &r->counters, .all = &r->all},
                .header.revision = (int64_t)(5000 + 100 * time),
                .counters.now_ms = 1000 * time,
                .all = {.counted = true, .writes = 700 * member + 100 * time, .reads = 900 * member + 10 * time}};
            parts[time][member] = (struct top_part){member, 1000000000 * time, &r->usage.base};
        }
    }
    return 0;
}

static void expect_rates(double writes_per_s, double reads_per_s, unsigned read_extent)
{
    const struct top_answer before = {.parts = parts[0], .part_count = 2}, now = {.parts = parts[1], .part_count = 2};
    const struct top_rate writes = top_usage_writes(&now, &before, NULL), reads = top_usage_reads(&now, &before, NULL);
    assert_float_equal(writes.per_s, writes_per_s, 0.01);
    assert_int_equal(writes.extent, writes_per_s > 0 ? TOP_COMPLETE : TOP_UNKNOWN);
    assert_float_equal(reads.per_s, reads_per_s, 0.01);
    assert_int_equal(reads.extent, read_extent);
}

static void test_reset_counters_give_no_rate(void **state)
{
    (void)state;
    responses[1][1].counters.started_ms = 500;
    expect_rates(100, 10, TOP_PARTIAL);
    responses[1][0].all.resets = 1;
    expect_rates(0, 0, TOP_UNKNOWN);
}

static void test_catching_up_is_not_traffic(void **state)
{
    (void)state;
    responses[0][1].header.revision -= 600;
    responses[0][1].all.writes -= 600;
    expect_rates(100, 20, TOP_COMPLETE);
    responses[0][1].counters.behind = true;
    responses[1][0].counters.snapshots = 1;
    expect_rates(0, 20, TOP_COMPLETE);
}

static void test_an_older_member_counts_until_it_restarts(void **state)
{
    (void)state;
    responses[0][1].usage.counters = responses[1][1].usage.counters = NULL;
    expect_rates(100, 20, TOP_COMPLETE);
    responses[1][1].all.reads = 3;
    expect_rates(100, 10, TOP_PARTIAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_reset_counters_give_no_rate, set_up),
        cmocka_unit_test_setup(test_catching_up_is_not_traffic, set_up),
        cmocka_unit_test_setup(test_an_older_member_counts_until_it_restarts, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
