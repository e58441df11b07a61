/* Only in make prove: it takes too much CPU time for CI, which runs a sample of seeds instead. */
#include "chaos/sim/diagnose.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static void test_each_trouble_is_named(void **state)
{
    (void)state;
    for (size_t i = 0; i < sim_trouble_count; i++) {
        struct sim_diagnosis d;
        sim_diagnose(1 + i % 2, i, &d);
        if (d.failed) {
            print_error("%s\n", d.message);
        }
        assert_false(d.failed);
    }
}

static void test_a_healthy_cluster_is_never_called_ill(void **state)
{
    (void)state;
    struct sim_diagnosis d;
    sim_diagnose_health(1, 60, &d);
    if (d.failed) {
        print_error("%s\n", d.message);
    }
    assert_false(d.failed);
    assert_int_equal(d.stops, 3);
}

static void test_a_safe_stop_keeps_the_quorum(void **state)
{
    (void)state;
    struct sim_diagnosis d;
    sim_diagnose_stops(1, 6, &d);
    if (d.failed) {
        print_error("%s\n", d.message);
    }
    assert_false(d.failed);
    assert_true(d.stops > 0);
    assert_true(d.outages > 0); /* the trials can detect a lost quorum */
}

static void test_the_cluster_serves_while_faults_last(void **state)
{
    (void)state;
    for (size_t i = 0; i < sim_lasting_count; i++) {
        struct sim_diagnosis d;
        sim_lasting(2 + i, i, &d);
        if (d.failed) {
            print_error("%s\n", d.message);
        }
        assert_false(d.failed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_trouble_is_named),
        cmocka_unit_test(test_a_healthy_cluster_is_never_called_ill),
        cmocka_unit_test(test_a_safe_stop_keeps_the_quorum),
        cmocka_unit_test(test_the_cluster_serves_while_faults_last),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
