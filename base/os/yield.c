#include "base/os/yield.h"

#include "base/os/clock.h"
#include <sched.h>
#include <stdbool.h>

#define EACH_NS 50000
#define MOST_CREDIT_NS 20000000

static _Thread_local struct {
    bool on;
    uint64_t since_ns; /* the end of the last offer */
    int64_t credit_ns; /* time between the offers, less the time that they took */
} own;

/* A thread of this class has the same share as others, but does not push the one aside that wakes it. */
void yield_begin(void)
{
    if (sched_getscheduler(0) == SCHED_OTHER) {
        sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
    }
    own.on = true;
}

void yield_cpu(void)
{
    uint64_t now_ns = own.on ? clock_monotonic_ns() : 0;
    if (now_ns < own.since_ns + EACH_NS) {
        return;
    }
    own.credit_ns += (int64_t)(now_ns - own.since_ns);
    own.credit_ns = own.credit_ns < MOST_CREDIT_NS ? own.credit_ns : MOST_CREDIT_NS;
    if (own.credit_ns > 0) {
        sched_yield();
    }
    own.since_ns = clock_monotonic_ns();
    own.credit_ns -= (int64_t)(own.since_ns - now_ns);
}
