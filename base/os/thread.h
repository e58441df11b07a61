/* The one way to start a thread. The name, at most 15 characters, shows in `top -H`, perf and debuggers. */
#ifndef BASE_OS_THREAD_H
#define BASE_OS_THREAD_H

#include <pthread.h>

/* Returns 0 or an errno, for callers that can do without the thread. With `thread` NULL, the thread is detached. */
int thread_try_start(pthread_t *thread, const char *name, void *(*run)(void *arg), void *arg);
/* The same, but exits the process if the system refuses the thread. */
void thread_start(pthread_t *thread, const char *name, void *(*run)(void *arg), void *arg);
/* For a thread that does long work: when it wakes up, it does not preempt the threads that serve clients (SCHED_BATCH). */
void thread_set_background(void);

#endif
