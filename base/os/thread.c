/* Starts a named thread. */
#include "base/os/thread.h"

#include "base/log.h"
#include <sched.h>
#include <string.h>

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

void thread_set_background(void)
{
    if (sched_getscheduler(0) == SCHED_OTHER) { /* keep a policy that the operator chose */
        sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
    }
}
