/* Runs the core's backend jobs and maps each kind of job to its queue. */
#include "core/member/store_jobs.h"

#include "base/check.h"
#include "kv/kv.h"

enum job_queue job_queue(enum core_job_kind kind)
{
    switch (kind) {
    case CORE_SAVE:
    case CORE_CHECKPOINT:
    case CORE_LOG_READ:
        return JOB_QUEUE_LOG;
    case CORE_COMMIT:
    case CORE_VIEW:
    case CORE_REPACK:
    case CORE_PLACE:
    case CORE_DEFRAGMENT:
        return JOB_QUEUE_STORE;
    case CORE_WORK:
        return JOB_QUEUE_WORKER;
    case CORE_INSTALL:
        return JOB_QUEUE_BUILDER;
    }
    CHECK(false, "no queue has jobs of kind %d", (int)kind);
    return JOB_QUEUE_WORKER;
}

int store_job(struct backend **backend, struct core_job *job)
{
    switch (job->kind) {
    case CORE_COMMIT:
        return backend_commit(*backend, &job->commit);
    case CORE_VIEW:
        return backend_view_open(*backend, &job->view);
    case CORE_PLACE: /* who still reads from the old one goes on with it */
        *backend = kv_backend(job->install.kv);
        return 0;
    default:
        CHECK(job->kind == CORE_REPACK);
        return backend_repack(*backend, job->repack.budget_bytes, &job->repack.cursor);
    }
}
