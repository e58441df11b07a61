/* The one way to start a thread. The name, at most 15 characters, shows in `top -H`, perf and debuggers. */
#ifndef BASE_OS_THREAD_H
#define BASE_OS_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/* Returns 0 or an errno, for callers that can do without the thread. With `thread` NULL, the thread is detached. */
int thread_try_start(pthread_t *thread, const char *name, void *(*run)(void *arg), void *arg);
/* Like thread_try_start, but exits the process on failure. */
void thread_start(pthread_t *thread, const char *name, void *(*run)(void *arg), void *arg);
/* Joins a thread that may hang, as on a dead disk. Returns false if it has not ended in time. */
bool thread_join_within(pthread_t thread, uint32_t timeout_ms);
/* Makes a thread with long work give way to the threads that serve clients. It keeps its share of the CPU. */
void thread_set_background(void);

#endif
