/* When a thread offers the processor. The clock and the offer are this file's. */
#include "base/os/yield.h"
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

enum { US = 1000, MS = 1000 * US };

/* Work in steps of ten microseconds, in a thread of its own. */
struct work {
    bool courteous;
    uint64_t ns, offer_takes_ns;
    uint64_t now_ns, offers;
};

static _Thread_local struct work *at_work;

int read_clock(clockid_t clock, struct timespec *out) __asm__("clock_gettime");
int offer(void) __asm__("sched_yield");

int read_clock(clockid_t clock, struct timespec *out)
{
    (void)clock;
    uint64_t ns = at_work == NULL ? 0 : at_work->now_ns;
    *out = (struct timespec){.tv_sec = (time_t)(1 + ns / 1000 / MS), .tv_nsec = (long)(ns % (UINT64_C(1000) * MS))};
    return 0;
}

int offer(void)
{
    if (at_work != NULL) {
        at_work->offers++;
        at_work->now_ns += at_work->offer_takes_ns;
    }
    return 0;
}

static void *run(void *arg)
{
    at_work = arg;
    if (at_work->courteous) {
        yield_begin();
    }
    for (uint64_t done = 0; done < at_work->ns; done += 10 * US) {
        at_work->now_ns += 10 * US;
        yield_cpu();
    }
    at_work = NULL;
    return NULL;
}

static struct work worked(struct work work)
{
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, run, &work), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    return work;
}

static void test_other_threads_offer_nothing(void **state)
{
    (void)state;
    assert_int_equal(worked((struct work){.ns = 10 * MS}).offers, 0);
}

static void test_long_work_offers_twenty_times_a_millisecond(void **state)
{
    (void)state;
    assert_in_range(worked((struct work){.courteous = true, .ns = 10 * MS}).offers, 199, 201);
}

static void test_on_a_machine_that_is_never_idle_it_takes_twice_as_long(void **state)
{
    (void)state;
    const struct work work = worked((struct work){.courteous = true, .ns = 1000 * MS, .offer_takes_ns = 4 * MS});
    assert_in_range(work.now_ns / MS, 1990, 2030);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_other_threads_offer_nothing),
        cmocka_unit_test(test_long_work_offers_twenty_times_a_millisecond),
        cmocka_unit_test(test_on_a_machine_that_is_never_idle_it_takes_twice_as_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
