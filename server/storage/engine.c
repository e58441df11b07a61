/* Runs the core's jobs on the WAL, backend, worker and builder threads. */
#include "server/storage/engine.h"

#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "base/os/writeback.h"
#include "core/member/backend_jobs.h"
#include "core/member/checkpoint.h"
#include "core/member/log_retention.h"
#include "core/member/repair_log.h"
#include "server/storage/engine_files.h"
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* The retry interval for writes that failed because the disk is full. */
#define FULL_DISK_RETRY_MS 100
/* When the WAL has been idle this long, a sync marker is written on its own, and a failed preallocation is retried. */
#define LOG_IDLE_MS 1000

static void finish(struct engine *engine, struct core_job *job)
{
    mailbox_post(&engine->finished, &job->node);
}

/* --- the WAL thread ----------------------------------------------------------------------------------------------- */

static struct engine *of_log(struct log_jobs *log)
{
    return container_of(log, struct engine, log_jobs);
}

static void log_repair(const struct log_jobs *log, const struct core_job *job)
{
    const char *cause = job->checkpoint.repair->cause;
    if (job->error != 0) {
        log_warn("failed to repair the write-ahead log; will retry", log_str("cause", cause),
                 log_str("error", error_text(job->error)));
        return;
    }
    char *dir =
        mem_printf("%s/damaged", log->repairs->wal_dir != NULL ? log->repairs->wal_dir : log->repairs->data_dir);
    log_warn("repaired the write-ahead log", log_str("cause", cause),
             log_uint("snapshot-index", job->checkpoint.at.index), log_str("damaged-files", dir));
    free(dir);
}

static void log_done(struct log_jobs *log, struct core_job *job)
{
    if (job->kind == CORE_CHECKPOINT && job->checkpoint.repair != NULL) {
        log_repair(log, job);
    } else if (job->kind == CORE_CHECKPOINT && job->error == 0) {
        log_info("saved snapshot to disk", log_uint("snapshot-index", job->checkpoint.at.index));
    } else if (job->kind == CORE_LOG_READ && job->error == ERR_CORRUPT_DATA) {
        log_warn("the write-ahead log is corrupt", log_str("error", job->log_read.damage));
    }
    finish(of_log(log), job);
}

static void log_trouble(struct log_jobs *log, const char *what, const char *reason, bool fatal)
{
    if (fatal && engine_files_missing(log)) {
        log_error("the write-ahead log has failed; the member exits when its files are back", log_str("cause", what),
                  log_str("error", reason));
        engine_await_files(log); /* the open files may be the only copy of the data */
    }
    if (fatal) {
        log_fatal(what, log_str("error", reason));
    }
    log_warn(what, log_str("error", reason));
}

static void log_working(struct log_jobs *log, enum log_work work, bool begins)
{
    struct engine *engine = of_log(log);
    if (work == LOG_SYNCING && begins) {
        writeback_note_wal_sync();
        slow_sync_begin(&engine->slow_sync);
    } else if (work == LOG_SYNCING) {
        slow_sync_end(&engine->slow_sync);
    } else if (begins) {
        engine->log_began_ns = clock_monotonic_ns();
    } else {
        histogram_observe(&engine->log_works[work], clock_monotonic_ns() - engine->log_began_ns);
    }
}

static int run_log(struct engine *engine, struct list *jobs)
{
    engine->log_jobs.giving_up = atomic_load(&engine->giving_up);
    return log_jobs_run(&engine->log_jobs, jobs);
}

/* Runs all queued jobs. If the disk is full, retries until there is space or the member stops. */
static void carry_out(struct engine *engine, struct list *jobs)
{
    if (run_log(engine, jobs) == 0) {
        return;
    }
    struct wal *wal = engine->log_jobs.wal;
    log_warn("no space left for the write-ahead log; writes are paused", log_str("error", wal_reason(wal)));
    do {
        mailbox_wait_ms(&engine->log.box, jobs, FULL_DISK_RETRY_MS);
        wal_prepare(wal);
    } while (run_log(engine, jobs) != 0);
    if (!engine->log_jobs.refusing) {
        log_info("the write-ahead log has space again");
    }
}

/* Preallocates the next segment; true on failure. That is harmless: the open segment keeps growing (raft/wal/wal.h). */
static bool prepare(struct wal *wal, bool failing)
{
    int error = wal_prepare(wal);
    if (error != 0 && !failing) {
        log_warn("failed to preallocate the next WAL segment", log_str("error", wal_reason(wal)));
    }
    return error != 0;
}

/* Returns false when the thread must exit. `jobs` stays empty after a timeout. */
static bool wait_for_log_jobs(struct engine *engine, struct list *jobs, bool prepare_failing)
{
    bool idle_work =
        prepare_failing || wal_marker_due(engine->log_jobs.wal) || log_retention_pending(&engine->log_jobs);
    while (mailbox_wait_ms(&engine->log.box, jobs, LOG_IDLE_MS)) {
        if (file_check_due(&engine->wal_check)) {
            engine_files_missing(&engine->log_jobs);
        }
        /* Idle work creates and deletes files by path, and another member's directory may be there now. */
        if (!list_empty(jobs) || (idle_work && !engine->wal_check.missing)) {
            return true;
        }
    }
    return false;
}

static void *log_thread(void *arg)
{
    struct engine *engine = arg;
    struct wal *wal = engine->log_jobs.wal;
    struct list jobs;
    list_init(&jobs);
    engine->log.id = gettid();
    /* A member that starts on a full disk is degraded and may get no jobs, so it polls for free space. */
    bool failing = wal_space(wal).ordinary_bytes != UINT64_MAX;
    while (wait_for_log_jobs(engine, &jobs, failing)) {
        if (list_empty(&jobs) && log_jobs_idle(&engine->log_jobs) != 0) {
            break;
        }
        do {
            carry_out(engine, &jobs);
        } while (mailbox_take(&engine->log.box, &jobs));
        failing = prepare(wal, failing);
    }
    return NULL;
}

/* --- the store thread --------------------------------------------------------------------------------------------- */

/* Renames the backend that was built from a snapshot over the current one. */
static int name_backend(struct engine *engine, const struct core_install *install)
{
    struct generation placed = {.backend = kv_backend(install->kv), .kv = install->kv};
    /* The WAL already names the snapshot, so there is no way back, and a failed rename is fatal. */
    engine_await_backend(engine);
    int error = generation_install(engine->generation, &placed, install->at.index);
    if (error == 0) {
        log_info("applied snapshot", log_uint("snapshot-index", install->at.index));
    }
    return error;
}

/* Runs one step of a defragmentation. Returns false if it has queued the job again for the next step. */
static bool defragment(struct engine *engine, struct core_job *job)
{
    struct defragment *d = &engine->defragment;
    if (d->from == NULL) {
        defragment_begin(d, engine->generation, engine->backend);
        mailbox_post(&engine->builder.box, &job->node);
        return false;
    }
    if (!defragment_catch_up(d, &job->defragment, &job->error)) {
        mailbox_post(&engine->store.box, &job->node);
        return false;
    }
    if (job->defragment.backend != NULL) {
        engine->backend = job->defragment.backend;
    }
    return true;
}

static int carry_out_backend_job(struct engine *engine, struct core_job *job)
{
    int error = job->kind == CORE_PLACE ? name_backend(engine, &job->install) : 0;
    uint64_t begun_ns = clock_monotonic_ns();
    error = error != 0 ? error : backend_job_run(&engine->backend, job);
    if (job->kind == CORE_COMMIT && error == 0) {
        histogram_observe(&engine->commits, clock_monotonic_ns() - begun_ns);
        defragment_committed(&engine->defragment, &job->commit);
    }
    return error;
}

/* At shutdown, fails the writes to a backend that is not verified yet. The WAL still has their entries. */
static bool left_to_the_log(struct core_job *job)
{
    if (job->kind == CORE_DEFRAGMENT) {
        job->defragment.error = ERR_STOPPED;
    } else if (job->kind == CORE_COMMIT || job->kind == CORE_REPACK) {
        job->error = ERR_DISK_FULL;
    } else {
        return false;
    }
    return true;
}

static void *store_thread(void *arg)
{
    struct engine *engine = arg;
    struct list jobs;
    list_init(&jobs);
    engine->store.id = gettid();
    bool may_write = background_verify_run(&engine->background_verify, engine->backend, &engine->giving_up);
    while (mailbox_wait_ms(&engine->store.box, &jobs, FILE_CHECK_MS)) {
        if (file_check_due(&engine->backend_check)) {
            file_check_report(&engine->backend_check, engine->loop, backend_lmdb_missing_path(engine->backend));
        }
        struct list *node;
        while ((node = list_pop_front(&jobs)) != NULL) {
            struct core_job *job = container_of(node, struct core_job, node);
            if (!may_write && left_to_the_log(job)) {
                finish(engine, job);
                continue;
            }
            if (job->kind != CORE_DEFRAGMENT) {
                job->error = carry_out_backend_job(engine, job);
            } else if (!defragment(engine, job)) {
                continue;
            }
            /* After a failed rename, later commits could go to a file that the next start removes. */
            const bool may_retry =
                job->error == ERR_DISK_FULL && (job->kind == CORE_COMMIT || job->kind == CORE_REPACK);
            if (job->error != 0 && !may_retry) {
                log_fatal("a database operation failed", log_str("error", error_text(job->error)));
            }
            finish(engine, job);
        }
    }
    return NULL;
}

/* --- the worker thread -------------------------------------------------------------------------------------------- */

static void *worker_thread(void *arg)
{
    struct engine *engine = arg;
    struct list jobs;
    list_init(&jobs);
    thread_set_background();
    while (mailbox_wait(&engine->worker.box, &jobs)) {
        struct list *node;
        while ((node = list_pop_front(&jobs)) != NULL) {
            struct core_job *job = container_of(node, struct core_job, node);
            job->error = job->work.run(job->work.arg);
            finish(engine, job);
        }
    }
    return NULL;
}

static int write_index_cache(struct core_env *env, const struct kv_cache_chunk *chunk)
{
    return index_cache_file_append(&container_of(env, struct engine, env)->index_cache_reading, chunk);
}

/* --- generations -------------------------------------------------------------------------------------------------- */

static int build(struct engine *engine, struct core_install *install)
{
    struct generation built;
    char *reason = NULL;
    log_info("applying snapshot", log_uint("incoming-snapshot-index", install->at.index),
             log_uint("incoming-snapshot-term", install->at.term));
    int error = generation_build(engine->generation, install->at, &engine->giving_up, &built, &reason);
    if (error == 0) {
        install->kv = built.kv;
    } else {
        log_warn("failed to install a snapshot", log_uint("incoming-snapshot-index", install->at.index),
                 log_str("error", reason != NULL ? reason : error_text(error)));
    }
    free(reason);
    return error;
}

static int close_generation(void *kv)
{
    struct generation unused = {.backend = kv_backend(kv), .kv = kv};
    generation_close(&unused);
    return 0;
}

/* Builds new generations and closes unused ones. Both may take seconds. */
static void *builder_thread(void *arg)
{
    struct engine *engine = arg;
    struct list jobs;
    list_init(&jobs);
    thread_set_background();
    while (mailbox_wait(&engine->builder.box, &jobs)) {
        struct list *node;
        while ((node = list_pop_front(&jobs)) != NULL) {
            struct core_job *job = container_of(node, struct core_job, node);
            if (job->kind == CORE_INSTALL) {
                job->error = build(engine, &job->install);
                finish(engine, job);
            } else if (job->kind == CORE_DEFRAGMENT) {
                defragment_copy(&engine->defragment, &engine->giving_up);
                mailbox_post(&engine->store.box, &job->node);
            } else {
                job->work.run(job->work.arg);
                free(job); /* allocated by post_work */
            }
        }
    }
    return NULL;
}

/* Queues work for the builder thread, without reporting its completion. */
static void post_work(struct engine *engine, int (*run)(void *arg), void *arg)
{
    struct core_job *job = mem_zalloc(sizeof *job);
    list_init(&job->node);
    job->kind = CORE_WORK;
    job->work = (struct core_work){.run = run, .arg = arg};
    mailbox_post(&engine->builder.box, &job->node);
}

static void retire(struct core_env *env, struct kv *kv)
{
    post_work(container_of(env, struct engine, env), close_generation, kv);
}

/* Trims the heap, which otherwise keeps freed memory (settle_memory in serve.c). A backend may free a lot. */
static int close_backend(void *backend)
{
    backend_close(backend);
    malloc_trim(0);
    return 0;
}

static void close_backend_later(struct core_env *env, struct backend *backend)
{
    post_work(container_of(env, struct engine, env), close_backend, backend);
}

static int trim_heap(void *arg)
{
    (void)arg;
    malloc_trim(0);
    return 0;
}

static void heap_freed(struct core_env *env)
{
    post_work(container_of(env, struct engine, env), trim_heap, NULL);
}

struct dropped {
    const struct generation_config *config;
    uint64_t index;
};

static int remove_snapshot(void *arg)
{
    struct dropped *dropped = arg;
    generation_drop_snapshot(dropped->config, dropped->index);
    free(dropped);
    return 0;
}

static void drop_snapshot(struct core_env *env, struct raft_position at)
{
    struct engine *engine = container_of(env, struct engine, env);
    if (engine->generation->keeps_snapshots && at.index == core_checkpoint_index(engine->core)) {
        return; /* a duplicate of the installed snapshot, whose file etcd needs */
    }
    struct dropped *dropped = mem_zalloc(sizeof *dropped);
    *dropped = (struct dropped){.config = engine->generation, .index = at.index};
    post_work(engine, remove_snapshot, dropped);
}

void engine_enable_snapshot_install(struct engine *engine, const struct generation_config *config)
{
    engine->generation = config;
}

/* --- between the core and the threads ----------------------------------------------------------------------------- */

/* A leader sends entries to its followers before writing them to its own disk, because that path is longer (Raft thesis
 * 10.2.1). So the WAL thread is woken when the iteration ends, after writing to peers and before clients. */
static void post_log(struct engine *engine, struct core_job *job)
{
    list_push_back(&engine->for_log, &job->node);
    loop_flush_schedule_first(engine->loop, &engine->log_flush);
}

static void flush_log(struct loop_flush *flush)
{
    struct engine *engine = container_of(flush, struct engine, log_flush);
    struct list *node;
    slow_sync_expected(&engine->slow_sync);
    while ((node = list_pop_front(&engine->for_log)) != NULL) {
        mailbox_post(&engine->log.box, node);
    }
}

static void start(struct core_env *env, struct core_job *job)
{
    struct engine *engine = container_of(env, struct engine, env);
    if (job->kind == CORE_CHECKPOINT) {
        checkpoint_fill(&job->checkpoint, core_kv(engine->core));
    }
    switch (job_queue(job->kind)) {
    case JOB_QUEUE_LOG:
        post_log(engine, job);
        break;
    case JOB_QUEUE_BACKEND:
        mailbox_post(&engine->store.box, &job->node);
        break;
    case JOB_QUEUE_WORKER:
        mailbox_post(&engine->worker.box, &job->node);
        break;
    case JOB_QUEUE_BUILDER:
        mailbox_post(&engine->builder.box, &job->node);
        break;
    }
}

static struct core_space space(struct core_env *env)
{
    struct wal_space space = wal_space(container_of(env, struct engine, env)->log_jobs.wal);
    return (struct core_space){.ordinary_bytes = space.ordinary_bytes, .total_bytes = space.total_bytes};
}

static bool late(struct core_env *env)
{
    return loop_late(container_of(env, struct engine, env)->loop, LOOP_WORK_NS);
}

static uint64_t clock_ns(struct core_env *env)
{
    (void)env;
    return clock_monotonic_ns();
}

static bool deliver(struct loop_hook *hook)
{
    struct engine *engine = container_of(hook, struct engine, hook);
    struct list jobs;
    list_init(&jobs);
    mailbox_take(&engine->finished, &jobs);
    struct list *node;
    while ((node = list_pop_front(&jobs)) != NULL) {
        core_job_done(engine->core, container_of(node, struct core_job, node));
    }
    if (engine->core != NULL) {
        core_set_files_missing(engine->core, engine->wal_check.missing || engine->backend_check.missing);
    }
    return false;
}

static void wake_loop(void *loop)
{
    loop_wake(loop);
}

static void start_thread(struct engine_thread *thread, const char *name, void *(*run)(void *), struct engine *engine)
{
    mailbox_init(&thread->box, NULL, NULL);
    thread_start(&thread->thread, name, run, engine);
}

static void thread_stop(struct engine_thread *thread)
{
    mailbox_close(&thread->box);
    pthread_join(thread->thread, NULL);
    mailbox_destroy(&thread->box);
}

void engine_start(struct engine *engine, struct loop *loop, const struct log_jobs *log, struct backend *backend,
                  const struct background_verify *background_verify)
{
    *engine = (struct engine){
        .env = {.start = start,
                .space = space,
                .clock_ns = clock_ns,
                .late = late,
                .retire = retire,
                .close_backend = close_backend_later,
                .heap_freed = heap_freed,
                .drop_snapshot = drop_snapshot,
                .write_index_cache = write_index_cache},
        .loop = loop,
        .log_jobs = *log,
        .backend = backend,
        .background_verify = *background_verify,
        .index_cache_reading = {.snap_dir = log->snap_dir},
    };
    engine->log_jobs.done = log_done;
    engine->log_jobs.trouble = log_trouble;
    engine->log_jobs.files_missing = engine_files_missing;
    engine->log_jobs.await_files = engine_await_files;
    engine->log_jobs.working = log_working;
    mailbox_init(&engine->finished, wake_loop, loop);
    engine->hook.run = deliver;
    loop_hook_add(loop, &engine->hook);
    list_init(&engine->for_log);
    loop_flush_init(&engine->log_flush, flush_log);
    slow_sync_init(&engine->slow_sync, loop);
    engine->commits.scale = &HISTOGRAM_DISK;
    for (size_t i = 0; i < LOG_WORKS; i++) {
        engine->log_works[i].scale = &HISTOGRAM_DISK;
    }
    start_thread(&engine->log, "log", log_thread, engine);
    start_thread(&engine->store, "store", store_thread, engine);
    start_thread(&engine->worker, "worker", worker_thread, engine);
    start_thread(&engine->builder, "builder", builder_thread, engine);
}

/* LMDB does not report what it writes. The kernel's write_bytes is no use either: it counts a whole folio of the page
 * cache for a change to one of its pages. */
bool engine_thread_written_bytes(const struct engine_thread *thread, uint64_t *out)
{
    static const char field[] = "wchar: ";
    char path[64], line[64];
    snprintf(path, sizeof path, "/proc/self/task/%d/io", (int)thread->id);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    bool found = false;
    while (!found && fgets(line, sizeof line, file) != NULL) {
        found = strncmp(line, field, sizeof field - 1) == 0;
    }
    fclose(file);
    *out = found ? strtoull(line + sizeof field - 1, NULL, 10) : 0;
    return found;
}

void engine_attach(struct engine *engine, struct core *core)
{
    engine->core = core;
}

void engine_abort_jobs(struct engine *engine)
{
    atomic_store(&engine->giving_up, true);
}

void engine_stop_threads(struct engine *engine)
{
    CHECK(list_empty(&engine->for_log));
    thread_stop(&engine->log);
    thread_stop(&engine->store);
    thread_stop(&engine->worker);
    index_cache_file_close(&engine->index_cache_reading);
    slow_sync_close(&engine->slow_sync);
    loop_hook_remove(engine->loop, &engine->hook);
    mailbox_destroy(&engine->finished);
}

void engine_close(struct engine *engine)
{
    thread_stop(&engine->builder); /* last, because freeing the core may queue generations to close */
    wal_close(engine->log_jobs.wal);
    backend_close(engine->backend);
}
