/* A multi-producer, single-consumer message queue between threads. Messages are detached under the lock and
 * delivered outside it. The node is embedded in the message, so posting does not allocate. */
#ifndef BASE_MAILBOX_H
#define BASE_MAILBOX_H

#include "base/containers/list.h"
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>

struct mailbox {
    pthread_mutex_t lock;
    sem_t filled; /* wakes mailbox_wait; a condition variable would cost one more system call for each wake-up */
    struct list messages;
    void (*wake)(void *owner); /* runs unlocked after a post to an empty box; NULL if the owner uses mailbox_wait */
    void *owner;
    bool closed;
};

void mailbox_init(struct mailbox *m, void (*wake)(void *owner), void *owner);
/* A mailbox without a `wake` function must stay valid until all mailbox_post calls have returned. */
void mailbox_post(struct mailbox *m, struct list *message);
/* Moves all messages to `out`, an initialized empty list. Never blocks. Returns false if there were none. */
bool mailbox_take(struct mailbox *m, struct list *out);
/* Like mailbox_take, but blocks until a message arrives. Returns false once the mailbox is closed and empty. */
bool mailbox_wait(struct mailbox *m, struct list *out);
/* Like mailbox_wait, but waits at most timeout_ms. On a timeout, returns true with `out` empty. */
bool mailbox_wait_ms(struct mailbox *m, struct list *out, uint32_t timeout_ms);
void mailbox_close(struct mailbox *m);
void mailbox_destroy(struct mailbox *m);

#endif
