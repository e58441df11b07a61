/* A multi-producer, single-consumer message queue. */
#include "base/mailbox.h"
#include "base/check.h"
#include <errno.h>
#include <time.h>

static void lock(struct mailbox *m)
{
    int rc = pthread_mutex_lock(&m->lock);
    CHECK(rc == 0);
}

static void unlock(struct mailbox *m)
{
    int rc = pthread_mutex_unlock(&m->lock);
    CHECK(rc == 0);
}

void mailbox_init(struct mailbox *m, void (*wake)(void *owner), void *owner)
{
    *m = (struct mailbox){.wake = wake, .owner = owner};
    CHECK(pthread_mutex_init(&m->lock, NULL) == 0);
    CHECK(sem_init(&m->filled, 0, 0) == 0);
    list_init(&m->messages);
}

void mailbox_post(struct mailbox *m, struct list *message)
{
    /* Read these before posting, because the receiver may free the mailbox as soon as it has the message. */
    void (*wake)(void *) = m->wake;
    void *owner = m->owner;

    lock(m);
    bool was_empty = list_empty(&m->messages);
    list_push_back(&m->messages, message);
    unlock(m);
    /* Wake the owner outside the lock, or it would immediately block on the lock. */
    if (was_empty && wake != NULL) {
        wake(owner);
    } else if (was_empty) {
        sem_post(&m->filled);
    }
}

bool mailbox_take(struct mailbox *m, struct list *out)
{
    lock(m);
    bool any = !list_empty(&m->messages);
    list_splice(out, &m->messages);
    unlock(m);
    return any;
}

/* The semaphore may still count messages that were taken without it, so a wake-up can find none. */
static bool wait_until(struct mailbox *m, struct list *out, const struct timespec *end)
{
    for (bool late = false;;) {
        lock(m);
        bool any = !list_empty(&m->messages), closed = m->closed;
        list_splice(out, &m->messages);
        unlock(m);
        if (any || closed || late) {
            return any || !closed;
        }
        int status = end == NULL ? sem_wait(&m->filled) : sem_clockwait(&m->filled, CLOCK_MONOTONIC, end);
        late = status != 0 && errno == ETIMEDOUT;
    }
}

bool mailbox_wait(struct mailbox *m, struct list *out)
{
    return wait_until(m, out, NULL);
}

bool mailbox_wait_ms(struct mailbox *m, struct list *out, uint32_t timeout_ms)
{
    struct timespec end;
    clock_gettime(CLOCK_MONOTONIC, &end);
    uint64_t ns = (uint64_t)end.tv_nsec + (uint64_t)(timeout_ms % 1000) * 1000000;
    end.tv_sec += (time_t)(timeout_ms / 1000 + ns / 1000000000);
    end.tv_nsec = (long)(ns % 1000000000);
    return wait_until(m, out, &end);
}

void mailbox_close(struct mailbox *m)
{
    lock(m);
    m->closed = true;
    sem_post(&m->filled);
    unlock(m);
}

void mailbox_destroy(struct mailbox *m)
{
    CHECK(list_empty(&m->messages), "messages are lost");
    sem_destroy(&m->filled);
    pthread_mutex_destroy(&m->lock);
}
