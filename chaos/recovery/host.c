/* Hosts a member's backup agent. A job waits for a while, runs in one piece, and its result takes another while. */
#include "chaos/recovery/world_impl.h"

static struct node *of_host(struct backup_host *host)
{
    return container_of(host, struct node, host);
}

static void delay(struct world *w, struct job_queue *queue)
{
    bool slow = world_one_in(w, 40);
    queue->due_ms = w->now_ms + world_between(w, 0, slow ? 3000 : 60);
    queue->slow_until_ms = slow ? queue->due_ms + TICK_MS : 0;
}

static void post(struct backup_host *host, enum backup_queue number, struct backup_job *job)
{
    struct node *n = of_host(host);
    struct job_queue *queue = &n->queues[number];
    if (list_empty(&queue->jobs)) {
        delay(n->world, queue);
    }
    list_push_back(&queue->jobs, &job->node);
    /* A backup posts its first job when it is ordered. */
    if (!n->backing_up && n->agent != NULL && backup_agent_running_since_s(n->agent) != 0) {
        n->backing_up = true;
        n->ordered_revision = n->incarnation->acknowledged;
    }
}

static uint64_t now_ms(struct backup_host *host)
{
    return of_host(host)->world->now_ms;
}

static int64_t wall_ms(struct backup_host *host)
{
    return machine_wall_ms(&of_host(host)->machine);
}

static void wake_at(struct backup_host *host, uint64_t at_ms)
{
    of_host(host)->agent_due_ms = at_ms;
    of_host(host)->machine.dirty = true;
}

void host_start(struct node *n)
{
    struct backup_agent_config config = n->world->backups;
    n->host = (struct backup_host){.post = post, .now_ms = now_ms, .wall_ms = wall_ms, .wake_at = wake_at};
    config.host = &n->host;
    config.core = n->machine.core;
    config.env = &n->machine.env;
    config.wal = n->machine.log.wal;
    config.name = "member";
    config.destination = "the bucket";
    for (size_t i = 0; i < BACKUP_QUEUES; i++) {
        config.targets[i] = n->targets[i] = bucket_target(node_prefix(n));
        n->queues[i].ran = false;
        n->queues[i].busy_until_ms = 0;
        list_init(&n->queues[i].jobs);
    }
    n->backup_asked = n->verifying = n->backing_up = false;
    n->agent = backup_agent_new(&config);
    backup_agent_turn(n->agent);
}

void host_free(struct node *n)
{
    n->world->bucket.caller = n;
    backup_agent_free(n->agent);
    for (size_t i = 0; i < BACKUP_QUEUES; i++) {
        n->targets[i]->ops->free(n->targets[i]);
    }
    n->world->bucket.caller = NULL;
    n->agent = NULL;
}

static void step_queue(struct node *n, enum backup_queue number)
{
    struct world *w = n->world;
    struct job_queue *queue = &n->queues[number];
    struct backup_job *job = list_first(&queue->jobs, struct backup_job, node);
    delay(w, queue);
    queue->ran = !queue->ran;
    if (queue->ran) {
        w->bucket.caller = n;
        w->bucket.queue = number;
        w->bucket.requests = 0;
        backup_job_run(job);
        w->bucket.caller = NULL;
        queue->busy_until_ms = w->now_ms + w->bucket.requests * w->bucket.latency_ms;
        queue->due_ms += w->bucket.requests * w->bucket.latency_ms;
        age_check_job(n, number, w->bucket.requests);
    } else {
        list_remove(&job->node);
        job->done(job);
        n->machine.dirty = true;
    }
}

void host_flush(struct node *n)
{
    backup_agent_stop(n->agent);
    while (!n->doomed && !backup_agent_flush(n->agent)) {
        if (!list_empty(&n->queues[BACKUP_QUEUE_ARCHIVE].jobs)) {
            step_queue(n, BACKUP_QUEUE_ARCHIVE);
        }
    }
}

void host_tick(struct node *n)
{
    for (enum backup_queue i = 0; i < BACKUP_QUEUES && !n->doomed; i++) {
        if (n->world->now_ms < n->queues[i].busy_until_ms) {
            atomic_fetch_add(&n->targets[i]->moved, 1);
        }
        if (!list_empty(&n->queues[i].jobs) && n->queues[i].due_ms <= n->world->now_ms) {
            step_queue(n, i);
        }
    }
    n->backing_up = n->backing_up && backup_agent_running_since_s(n->agent) != 0;
    if (n->agent_due_ms <= n->world->now_ms) {
        backup_agent_turn(n->agent);
    }
}

static void backup_ended(struct backup_now *now, const struct backup_manifest *manifest, const char *error,
                         bool started)
{
    struct node *n = container_of(now, struct node, backup);
    (void)started;
    n->backup_asked = false;
    world_note(n->world, "backup now on m%u: %s", n->machine.slot, manifest != NULL ? manifest->name : error);
}

void host_backup_now(struct node *n)
{
    if (!n->backup_asked && core_ready(n->machine.core)) {
        n->backup.done = backup_ended;
        n->backup_asked = backup_now_start(n->agent, &n->backup) == NULL;
    }
}

static void verified(struct backup_verification *verification)
{
    struct node *n = container_of(verification, struct node, verification);
    n->verifying = false;
    world_note(n->world, "backup verify on m%u: %s", n->machine.slot,
               verification->job.error == 0 ? "good" : verification->job.reason);
}

void host_verify(struct node *n)
{
    if (!n->verifying && core_ready(n->machine.core)) {
        n->verifying = true;
        n->verification = (struct backup_verification){.done = verified};
        backup_verification_start(n->agent, &n->verification);
    }
}
