/* Starts and joins threads. */
#include "base/os/thread.h"

#include "base/log.h"
#include "base/os/clock.h"
#include <sched.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define JOIN_POLL_NS 200000
/* Since Linux 6.12, a thread that wakes up can preempt one with a longer time slice. The default is at most 3 ms. */
#define BACKGROUND_SLICE_NS 4000000

/* The first version of the kernel's struct sched_attr, which glibc lacks before 2.41. */
struct scheduling {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
};

int thread_try_start(pthread_t *thread, const char *name, void *(*run)(void *arg), void *arg)
{
    pthread_t detached;
    pthread_t *id = thread != NULL ? thread : &detached;
    int error = pthread_create(id, NULL, run, arg);
    if (error == 0) {
        pthread_setname_np(*id, name);
    }
    return error != 0 || thread != NULL ? error : pthread_detach(detached);
}

void thread_start(pthread_t *thread, const char *name, void *(*run)(void *arg), void *arg)
{
    int error = thread_try_start(thread, name, run, arg);
    if (error != 0) {
        log_fatal("failed to start a thread", log_str("name", name), log_str("error", strerror(error)));
    }
}

/* Polls, because pthread_timedjoin_np follows the wall clock, and ThreadSanitizer does not see pthread_clockjoin_np as a join. */
bool thread_join_within(pthread_t thread, uint32_t timeout_ms)
{
    const uint64_t until_ns = clock_monotonic_ns() + (uint64_t)timeout_ms * 1000000;
    while (pthread_tryjoin_np(thread, NULL) != 0) {
        if (clock_monotonic_ns() >= until_ns) {
            return false;
        }
        clock_rest_ns(JOIN_POLL_NS);
    }
    return true;
}

void thread_set_background(void)
{
    struct scheduling own = {0};
    if (syscall(SYS_sched_getattr, 0, &own, sizeof own, 0) != 0 || own.policy != SCHED_OTHER) {
        return; /* keep a policy that the operator chose */
    }
    own.policy = SCHED_BATCH;
    own.slice_ns = BACKGROUND_SLICE_NS;
    syscall(SYS_sched_setattr, 0, &own, 0);
}
