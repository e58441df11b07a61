/* When a member returns memory to the system. */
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

static void test_the_heap_is_trimmed_once_after_a_burst(void **state)
{
    (void)state;
    struct core_fixture bed = {.attach = listen};
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    freed = 0;
    for (int i = 0; i < 4; i++) { /* a steady load reuses its memory */
        write_much(&bed, 2000);
        core_fixture_advance(&bed, 15 * 1000);
    }
    assert_int_equal(freed, 0);
    core_fixture_advance(&bed, 20 * 1000);
    assert_int_equal(freed, 1);
    size_t turns = core_fixture_advance(&bed, 60 * 1000);
    assert_in_range(turns, 0, 200);
    write_much(&bed, 10); /* too little for another trim */
    core_fixture_advance(&bed, 35 * 1000);
    assert_int_equal(freed, 1);
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_heap_is_trimmed_once_after_a_burst),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
