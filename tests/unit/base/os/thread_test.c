/* A join with a time limit gives up on a thread that hangs. A background thread keeps the operator's settings. */
#include "base/os/thread.h"

#include "base/os/clock.h"
#include <sched.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/resource.h>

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

struct settings {
    int policy, nice;
};

/* Starts with the given settings, and replaces them with those that it has in the background. */
static void *go_to_background(void *arg)
{
    struct settings *settings = arg;
    sched_setscheduler(0, settings->policy, &(struct sched_param){0});
    setpriority(PRIO_PROCESS, 0, settings->nice);
    thread_set_background();
    *settings = (struct settings){sched_getscheduler(0), getpriority(PRIO_PROCESS, 0)};
    return NULL;
}

static struct settings in_background(struct settings settings)
{
    pthread_t thread;
    thread_start(&thread, "background", go_to_background, &settings);
    pthread_join(thread, NULL);
    return settings;
}

static void test_a_background_thread_keeps_its_nice_value_and_a_chosen_policy(void **state)
{
    (void)state;
    const struct settings usual = in_background((struct settings){SCHED_OTHER, 19});
    assert_int_equal(usual.policy, SCHED_BATCH);
    assert_int_equal(usual.nice, 19);
    assert_int_equal(in_background((struct settings){SCHED_IDLE, 19}).policy, SCHED_IDLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_join_waits_until_the_limit_or_the_end),
        cmocka_unit_test(test_a_background_thread_keeps_its_nice_value_and_a_chosen_policy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
