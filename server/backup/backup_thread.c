/* The threads that run the backup agent's blocking jobs, one for each queue (BACKUP_QUEUES). */
#include "server/backup/backup.h"

#include "base/check.h"
#include "base/os/thread.h"

#define STOP_MS 2000

static void *run(void *arg)
{
    struct backup_thread *thread = arg;
    struct list jobs;
    list_init(&jobs);
    thread_set_background();
    while (mailbox_wait(&thread->jobs, &jobs)) {
        struct list *node;
        while ((node = list_pop_front(&jobs)) != NULL) {
            struct backup_job *job = container_of(node, struct backup_job, node);
            backup_job_run(job);
            mailbox_post(&thread->finished, &job->node);
        }
    }
    return NULL;
}

void backup_thread_deliver(struct backup_thread *thread)
{
    struct list jobs;
    list_init(&jobs);
    mailbox_take(&thread->finished, &jobs);
    struct list *node;
    while ((node = list_pop_front(&jobs)) != NULL) {
        struct backup_job *job = container_of(node, struct backup_job, node);
        thread->waiting--;
        job->done(job);
    }
}

static bool deliver(struct loop_hook *hook)
{
    backup_thread_deliver(container_of(hook, struct backup_thread, hook));
    return false;
}

static void wake(void *loop)
{
    loop_wake(loop);
}

void backup_thread_start(struct backup_thread *thread, struct loop *loop)
{
    *thread = (struct backup_thread){.loop = loop, .started = true};
    mailbox_init(&thread->jobs, NULL, NULL);
    mailbox_init(&thread->finished, wake, loop);
    thread->hook.run = deliver;
    loop_hook_add(loop, &thread->hook);
    thread_start(&thread->thread, "backups", run, thread);
}

void backup_thread_post(struct backup_thread *thread, struct backup_job *job)
{
    thread->waiting++;
    mailbox_post(&thread->jobs, &job->node);
}

bool backup_thread_stop(struct backup_thread *thread)
{
    if (!thread->started) {
        return true;
    }
    loop_hook_remove(thread->loop, &thread->hook);
    mailbox_close(&thread->jobs);
    if (!thread_join_within(thread->thread, STOP_MS)) {
        return false;
    }
    struct list left; /* finished jobs are dropped without their callbacks, because the process is exiting */
    list_init(&left);
    mailbox_take(&thread->finished, &left);
    mailbox_destroy(&thread->jobs);
    mailbox_destroy(&thread->finished);
    return true;
}
