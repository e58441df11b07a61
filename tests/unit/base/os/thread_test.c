/* A join with a time limit gives up on a thread that hangs, and can be repeated. */
#include "base/os/thread.h"

#include "base/os/clock.h"
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static sem_t released;
static int result;

static void *run(void *unused)
{
    sem_wait(&released);
    result = 7;
    return unused;
}

/* Under ThreadSanitizer, reading the result also shows that the join orders memory. */
static void test_a_join_waits_until_the_limit_or_the_end(void **state)
{
    pthread_t thread;
    (void)state;
    assert_int_equal(sem_init(&released, 0, 0), 0);
    thread_start(&thread, "hangs", run, NULL);

    const uint64_t start_ns = clock_monotonic_ns();
    assert_false(thread_join_within(thread, 20));
    assert_true(clock_monotonic_ns() - start_ns >= 20000000);

    sem_post(&released);
    assert_true(thread_join_within(thread, 60000));
    assert_int_equal(result, 7);
    sem_destroy(&released);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_join_waits_until_the_limit_or_the_end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
