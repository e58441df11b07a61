/* What of the log stays in memory when it was applied long ago. */
#include "tests/support/core_fixture.h"

#include "raft/raft.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static size_t freed;

static void heap_freed(struct core_env *env)
{
    (void)env;
    freed++;
}

static void listen(struct core_fixture *bed)
{
    bed->env.heap_freed = heap_freed;
}

static void write_much(struct core_fixture *bed, unsigned puts)
{
    struct bed_request request;
    for (unsigned i = 0; i < puts; i++) {
        core_fixture_put_bytes(bed, &request, "k", 4000);
        core_fixture_run(bed);
        assert_int_equal(request.ended, 1);
    }
}

static void test_the_log_leaves_memory_after_a_while(void **state)
{
    enum { PUTS = 2500 };
    (void)state;
    struct core_fixture bed = {.attach = listen};
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    freed = 0;
    write_much(&bed, PUTS);
    core_fixture_advance(&bed, 10 * 1000);
    assert_in_range(raft_status(bed.raft).log_bytes, PUTS * 4000, SIZE_MAX); /* for who is a little behind */
    core_fixture_advance(&bed, 25 * 1000);
    assert_int_equal(raft_status(bed.raft).log_bytes, 0);
    assert_int_equal(freed, 1);
    size_t turns = core_fixture_advance(&bed, 60 * 1000);
    assert_in_range(turns, 0, 200);
    write_much(&bed, 10); /* hardly worth a look at the heap */
    core_fixture_advance(&bed, 35 * 1000);
    assert_int_equal(raft_status(bed.raft).log_bytes, 0);
    assert_int_equal(freed, 1);
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_log_leaves_memory_after_a_while),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
