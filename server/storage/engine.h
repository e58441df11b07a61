/* The threads that do the core's blocking work: the WAL thread, the backend thread, a worker, and a builder for new
 * generations of the database. Each has a queue of jobs (core/job.h). The jobs are implemented in core/member/,
 * which the simulator also runs. Results return to the core's event loop through a mailbox. If a job fails
 * permanently, the process exits with a log line that names the file and the offset. */
#ifndef SERVER_STORAGE_ENGINE_H
#define SERVER_STORAGE_ENGINE_H

#include "base/mailbox.h"
#include "base/net/loop.h"
#include "core/core.h"
#include "core/member/log_jobs.h"
#include "server/storage/background_verify.h"
#include "server/storage/defragment.h"
#include "server/storage/file_check.h"
#include "server/storage/generation.h"
#include "server/storage/index_cache_file.h"
#include "server/storage/slow_sync.h"
#include <stdatomic.h>

struct engine_thread {
    pthread_t thread;
    struct mailbox box;
    atomic_int id; /* the kernel's thread ID, for engine_thread_written_bytes; 0 = not known */
};

struct peers;

struct engine {
    struct core_env env; /* the callbacks that the core uses */
    struct peers *peers; /* implements the env's peer callbacks; NULL until started */
    struct core *core;   /* set by engine_attach */
    struct loop *loop;
    struct log_jobs log_jobs; /* owned by the WAL thread */
    struct backend *backend;  /* owned by the store thread */
    struct engine_thread log, store, worker, builder;
    struct list for_log; /* jobs for the WAL thread, queued until the iteration ends */
    struct loop_flush log_flush;
    struct slow_sync slow_sync;
    struct file_check wal_check, backend_check;
    struct histogram commits;                   /* durations of backend commits */
    struct histogram log_works[LOG_WORKS];      /* durations of WAL work; syncs are in slow_sync.took */
    uint64_t log_began_ns;                      /* owned by the WAL thread */
    const struct generation_config *generation; /* NULL: snapshots cannot be installed */
    struct defragment defragment;
    struct background_verify background_verify;  /* owned by the store thread */
    struct index_cache_file index_cache_reading; /* owned by the worker */
    atomic_bool giving_up;                       /* stop waiting for disk space, and abort long jobs */
    struct mailbox finished;
    struct loop_hook hook;
};

/* log is the open WAL, with its checkpoint directory and retention settings. The engine takes ownership of it and of
 * backend (engine_close closes them); the strings must outlive the engine. background_verify is the remaining
 * verification of the backend. */
void engine_start(struct engine *engine, struct loop *loop, const struct log_jobs *log, struct backend *backend,
                  const struct background_verify *background_verify);
/* Enables installing snapshots. config belongs to the caller and must outlive the engine. */
void engine_enable_snapshot_install(struct engine *engine, const struct generation_config *config);
void engine_attach(struct engine *engine, struct core *core);
/* The bytes that the WAL thread or the backend thread has passed to write system calls. False if /proc lacks it. */
bool engine_thread_written_bytes(const struct engine_thread *thread, uint64_t *out);
/* Call before core_stop. Jobs that are waiting for WAL space fail with ERR_STOPPED (core/job.h). */
void engine_abort_jobs(struct engine *engine);
/* Call after core_stopped. Stops the threads, after which the core may be freed and engine_close called. */
void engine_stop_threads(struct engine *engine);
void engine_close(struct engine *engine);

#endif
