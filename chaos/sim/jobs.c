/* The core's world: the jobs that the server's threads carry out (core/member/), carried out by the same code late by a
 * random while in virtual time. A job is done at one moment and reported at a later one; a crash may come in between. */
#include "base/check.h"
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "core/member/backend_jobs.h"
#include "core/member/checkpoint.h"
#include "tests/support/memory_fs.h"
#include <stdlib.h>

#define LOG_LATE_MS 4
#define BACKEND_LATE_MS 30
#define WORK_LATE_MS 20
#define REPORT_LATE_MS 3
#define FULL_DISK_RETRY_MS 100
#define REPAIR_CALLS 60 /* to the disk, in a typical repair of the WAL in place */

static void finish(struct sim_member *m, struct core_job *job)
{
    if (m->finished_count == m->finished_capacity) {
        m->finished_capacity = m->finished_capacity * 2 + 64;
        m->finished = mem_realloc(m->finished, m->finished_capacity * sizeof *m->finished);
    }
    uint64_t due = m->sim->now_ms + random_below(&m->sim->random, REPORT_LATE_MS);
    /* Jobs of one queue are reported in order. */
    for (size_t i = 0; i < m->finished_count; i++) {
        due = m->finished[i].due_ms > due ? m->finished[i].due_ms : due;
    }
    m->finished[m->finished_count++] = (struct sim_finished){.job = job, .due_ms = due};
}

/* --- the log ------------------------------------------------------------------------------------------------------ */

static struct sim_member *of_log(struct log_jobs *log)
{
    return container_of(log, struct sim_member, log_jobs);
}

/* What is reported is believed from here on: a start has to find it. */
static void log_done(struct log_jobs *log, struct core_job *job)
{
    struct sim_member *m = of_log(log);
    if (sim_disk_dead(m)) {
        m->crashed = true;
    } else if (job->kind == CORE_SAVE && job->save.must_sync) {
        sim_check_synced(m, job->save.entries, job->save.count, &job->save.hard_state);
    } else if (job->kind == CORE_CHECKPOINT && job->checkpoint.kv != NULL && job->error == 0) {
        sim_check_snapshot(m, job->checkpoint.at); /* the log goes on behind it */
    } else if (job->kind == CORE_CHECKPOINT && job->checkpoint.repair != NULL && job->error == 0) {
        sim_damage_count(m, SIM_REPAIR_IN_PLACE);
        sim_check_set_aside(m);
    }
    finish(m, job);
}

static void log_trouble(struct log_jobs *log, const char *what, const char *reason, bool fatal)
{
    struct sim_member *m = of_log(log);
    bool of_repair = strstr(what, "repair") != NULL;
    if (of_repair && !fatal && m->full) {
        return;
    }
    if (of_repair && m->damage.hits_today > REPAIR_LIMIT && strstr(reason, "24 hours") != NULL) {
        sim_damage_count(m, SIM_REPAIR_LIMITED);
        sim_check_liveness_cancel(m->sim);
    } else if (of_repair && sim_disk_dead(m)) {
        sim_damage_count(m, SIM_REPAIR_INTERRUPTED);
    } else if (!sim_disk_dead(m)) {
        sim_fail(m->sim, "member %u %s: %s%s", m->slot, what, reason, fatal ? "" : ", and goes on");
    }
    m->crashed = true;
}

static void run_log(struct sim_member *m)
{
    sim_trace(m->sim, "log jobs", m->slot, memory_fs_calls(m->disk));
    bool full = log_jobs_run(&m->log_jobs, &m->log_queue.jobs) == ERR_DISK_FULL;
    if (!m->crashed) {
        full |= wal_prepare(m->wal) == ERR_DISK_FULL;
        m->crashed = sim_disk_dead(m);
    }
    if (full) {
        m->log_queue.due_ms = m->sim->now_ms + FULL_DISK_RETRY_MS;
    }
}

/* --- the store, the worker ---------------------------------------------------------------------------------------- */

static int carry_out_backend_job(struct sim_member *m, struct core_job *job)
{
    if (job->kind == CORE_COMMIT && m->full && !sim_chance(m->sim, 4)) {
        return ERR_DISK_FULL; /* the core tries it again */
    }
    if (job->kind == CORE_DEFRAGMENT) {
        return 0; /* nothing to gain in memory */
    }
    if (job->kind == CORE_PLACE) {
        sim_snapshot_place(m, job->install.at);
    }
    int error = backend_job_run(&m->backend, job);
    if (error != 0) {
        sim_fail(m->sim, "store job %d failed: %s", (int)job->kind, error_name(error));
    }
    return error;
}

static void run_backend_job(struct sim_member *m, struct core_job *job)
{
    sim_trace(m->sim, "store job", job->kind, job->kind == CORE_COMMIT ? job->commit.index : 0);
    job->error = carry_out_backend_job(m, job);
    finish(m, job);
}

static void run_work(struct sim_member *m, struct core_job *job)
{
    if (job->kind == CORE_INSTALL) {
        job->error = sim_snapshot_build(m, job->install.at, &job->install.kv);
    } else {
        job->error = job->work.run(job->work.arg);
    }
    finish(m, job);
}

static void run_queue(struct sim_member *m, struct sim_queue *queue)
{
    if (m->sim->now_ms < queue->due_ms || m->crashed) {
        return;
    }
    queue->due_ms = SIM_NEVER;
    if (queue == &m->log_queue) {
        run_log(m);
        return;
    }
    struct list *node;
    while ((node = list_pop_front(&queue->jobs)) != NULL) {
        struct core_job *job = container_of(node, struct core_job, node);
        if (queue == &m->backend_queue) {
            run_backend_job(m, job);
        } else {
            run_work(m, job);
        }
    }
}

static bool report(struct sim_member *m)
{
    size_t done = 0;
    while (done < m->finished_count && m->finished[done].due_ms <= m->sim->now_ms) {
        struct core_job *job = m->finished[done++].job;
        if (job->kind == CORE_COMMIT || job->kind == CORE_REPACK) {
            m->commits_reported = backend_memory_commits(m->backend); /* one of them at a time */
        }
        core_job_done(m->core, job);
    }
    if (done == 0) {
        return false;
    }
    m->finished_count -= done;
    memmove(m->finished, m->finished + done, m->finished_count * sizeof m->finished[0]);
    return true;
}

bool sim_jobs_run(struct sim_member *m)
{
    run_queue(m, &m->log_queue);
    run_queue(m, &m->backend_queue);
    run_queue(m, &m->work_queue);
    return !m->crashed && report(m);
}

uint64_t sim_jobs_due(const struct sim_member *m)
{
    uint64_t due = m->finished_count > 0 ? m->finished[0].due_ms : SIM_NEVER;
    due = m->log_queue.due_ms < due ? m->log_queue.due_ms : due;
    due = m->backend_queue.due_ms < due ? m->backend_queue.due_ms : due;
    return m->work_queue.due_ms < due ? m->work_queue.due_ms : due;
}

/* --- from the core ------------------------------------------------------------------------------------------------ */

static struct sim_queue *queue_of(struct sim_member *m, enum core_job_kind kind)
{
    enum job_queue queue = job_queue(kind);
    return queue == JOB_QUEUE_LOG ? &m->log_queue : queue == JOB_QUEUE_BACKEND ? &m->backend_queue : &m->work_queue;
}

static void start(struct core_env *env, struct core_job *job)
{
    struct sim_member *m = container_of(env, struct sim_member, env);
    struct sim_queue *queue = queue_of(m, job->kind);
    list_push_back(&queue->jobs, &job->node);
    if (m->dying) {
        return;
    }
    if (job->kind == CORE_CHECKPOINT) {
        checkpoint_fill(&job->checkpoint, m->kv);
    }
    if (job->kind == CORE_CHECKPOINT && job->checkpoint.repair != NULL) {
        sim_repair_plan_crash(m, REPAIR_CALLS);
    }
    if (job->kind == CORE_SAVE) {
        sim_check_saving(m, job->save.entries, job->save.count);
    }
    uint64_t late = queue == &m->log_queue ? LOG_LATE_MS : queue == &m->backend_queue ? BACKEND_LATE_MS : WORK_LATE_MS;
    uint64_t due = m->sim->now_ms + random_below(&m->sim->random, late);
    due += queue == &m->log_queue ? m->slow_ms : 0;
    due = due < m->stalled_ms ? m->stalled_ms : due;
    queue->due_ms = due < queue->due_ms ? due : queue->due_ms;
}

static struct core_space space(struct core_env *env)
{
    struct wal_space left = wal_space(container_of(env, struct sim_member, env)->wal);
    return (struct core_space){.ordinary_bytes = left.ordinary_bytes, .total_bytes = left.total_bytes};
}

static void queue_init(struct sim_queue *queue)
{
    list_init(&queue->jobs);
    queue->due_ms = SIM_NEVER;
}

/* One in four of the fresh seeds has slow processors. */
static bool late(struct core_env *env)
{
    struct sim *sim = container_of(env, struct sim_member, env)->sim;
    return (sim->config.seed >> 32 & 3) == 3 && random_below(&sim->random, 4) != 0;
}

void sim_jobs_init(struct sim_member *m)
{
    m->env = (struct core_env){.start = start, .space = space, .late = late, .write_index_cache = sim_index_keep};
    m->env.damaged = m->sim->episodes.mode != SELF_HEAL_OFF ? sim_repair_damaged : NULL;
    sim_net_env(&m->env);
    queue_init(&m->log_queue);
    queue_init(&m->backend_queue);
    queue_init(&m->work_queue);
    m->log_jobs = (struct log_jobs){.wal = m->wal,
                                    .fs = memory_fs_vtable(m->disk),
                                    .snap_dir = SIM_SNAP_DIR,
                                    .max_wals = 1 + m->life % 3,
                                    .max_snapshots = 2,
                                    .done = log_done,
                                    .trouble = log_trouble};
    m->repair.log = sim_repair_log(m);
    m->log_jobs.repairs = m->sim->config.damage ? &m->repair.log : NULL;
    if (wal_space(m->wal).ordinary_bytes != UINT64_MAX) { /* opened on a full disk: as the server's thread does it */
        m->log_queue.due_ms = m->sim->now_ms + FULL_DISK_RETRY_MS;
    }
    m->finished_count = 0;
}

/* The process is gone; its memory is taken apart in order all the same. Jobs come back as if they had been done, to
 * nobody's benefit: the core takes no turn any more. */
static void give_back(struct sim_member *m, struct core_job *job)
{
    job->error = job->kind == CORE_WORK ? job->error : 0; /* what a piece of work says of the next one stays true */
    if (job->kind == CORE_LOG_READ) {
        job->error = job->log_read.count > 0 ? 0 : ERR_ABSENT;
    } else if (job->kind == CORE_VIEW && job->view == NULL) {
        CHECK(backend_view_open(m->backend, &job->view) == 0);
    } else if (job->kind == CORE_CHECKPOINT) {
        job->checkpoint.first_index = 0;
    } else if (job->kind == CORE_INSTALL && job->install.kv == NULL) {
        job->error = ERR_STOPPED;
    }
    core_job_done(m->core, job);
}

void sim_jobs_abandon(struct sim_member *m)
{
    struct sim_queue *queues[] = {&m->log_queue, &m->backend_queue, &m->work_queue};
    for (bool more = true; more;) {
        more = false;
        for (size_t i = 0; i < m->finished_count; i++) {
            give_back(m, m->finished[i].job);
        }
        m->finished_count = 0;
        for (size_t i = 0; i < 3; i++) {
            struct list *node;
            while ((node = list_pop_front(&queues[i]->jobs)) != NULL) {
                struct core_job *job = container_of(node, struct core_job, node);
                if (job->kind == CORE_WORK) {
                    job->error = job->work.run(job->work.arg);
                }
                give_back(m, job);
                more = true;
            }
        }
    }
}
