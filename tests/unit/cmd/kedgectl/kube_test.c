/* check kubernetes notices the faults that it looks for, and its percentiles are right. */
#include "cmd/kedgectl/check/kube_impl.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first */
#include <cmocka.h>

static void receive(struct kube_server *server, int64_t revision)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    kv.mod_revision = revision;
    server->watchers[KUBE_PODS].server = server;
    kube_receive_event(&server->watchers[KUBE_PODS], &kv, 0);
}

static void test_lost_repeated_and_reordered_events_are_counted(void **state)
{
    static struct kube_result result;
    struct kube_options options = {.api_servers = 2};
    struct kube k = {.options = &options, .result = &result, .first_revision = 10};
    struct kube_server a = {.kube = &k, .index = 0}, b = {.kube = &k, .index = 1};
    (void)state;
    kube_expect_event(&k, KUBE_PODS, 10);
    kube_expect_event(&k, KUBE_EVENTS, 11); /* nobody watches events */
    kube_expect_event(&k, KUBE_PODS, 12);
    assert_int_equal(kube_count_missed(&k), 4);
    receive(&a, 10);
    receive(&a, 12);
    receive(&b, 12);
    assert_int_equal(kube_count_missed(&k), 1);
    assert_int_equal(result.out_of_order, 0);
    receive(&a, 12);
    receive(&b, 10);
    assert_int_equal(result.out_of_order, 2);
    receive(&a, 13); /* its write was never acknowledged */
    assert_int_equal(kube_count_missed(&k), 2);
    buffer_free(&k.sightings);
}

static void test_percentiles_are_at_most_one_percent_too_high(void **state)
{
    static struct kube_latency l;
    (void)state;
    assert_true(kube_latency_ms(&l, 0.99) <= 0);
    for (uint64_t ms = 1; ms <= 1000; ms++) {
        kube_latency_add(&l, ms * KUBE_MS);
    }
    assert_in_range((uint64_t)kube_latency_ms(&l, 0.5), 500, 505);
    assert_in_range((uint64_t)kube_latency_ms(&l, 0.99), 990, 999);
    assert_int_equal((uint64_t)kube_latency_ms(&l, 1), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lost_repeated_and_reordered_events_are_counted),
        cmocka_unit_test(test_percentiles_are_at_most_one_percent_too_high),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
