/* Runs the core's backend jobs and maps each kind of job to its queue. */
#include "core/member/backend_jobs.h"

#include "base/check.h"
#include "base/failpoint.h"
#include "kv/kv.h"

enum job_queue job_queue(enum core_job_kind kind)
{
    switch (kind) {
    case CORE_SAVE:
    case CORE_CHECKPOINT:
    case CORE_LOG_READ:
    case CORE_HISTORY:
        return JOB_QUEUE_LOG;
    case CORE_COMMIT:
    case CORE_VIEW:
    case CORE_REPACK:
    case CORE_PLACE:
    case CORE_DEFRAGMENT:
        return JOB_QUEUE_BACKEND;
    case CORE_WORK:
        return JOB_QUEUE_WORKER;
    case CORE_INSTALL:
        return JOB_QUEUE_BUILDER;
    }
    CHECK(false, "no queue has jobs of kind %d", (int)kind);
    return JOB_QUEUE_WORKER;
}

static bool sets_meta(const struct backend_batch *batch, const char *key)
{
    for (size_t i = 0; i < batch->count; i++) {
        if (batch->ops[i].table == BACKEND_META && bytes_equal(batch->ops[i].key, bytes_str(key))) {
            return true;
        }
    }
    return false;
}

static bool advances_compaction(const struct backend_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        if (batch->ops[i].table == BACKEND_KEY && batch->ops[i].kind == BACKEND_DELETE) {
            return true;
        }
    }
    return sets_meta(batch, "finishedCompactRev");
}

/* A compaction has no commits of its own, so a batch's contents decide which of etcd's failpoints it passes. */
static int commit(struct backend *backend, const struct backend_batch *batch)
{
    FAILPOINT_IF(sets_meta(batch, "scheduledCompactRev"), compactBeforeCommitScheduledCompact);
    FAILPOINT_IF(advances_compaction(batch), compactBeforeCommitBatch);
    int error = backend_commit(backend, batch);
    FAILPOINT_IF(error == 0 && sets_meta(batch, "scheduledCompactRev"), compactAfterCommitScheduledCompact);
    FAILPOINT_IF(error == 0 && advances_compaction(batch), compactAfterCommitBatch);
    return error;
}

int backend_job_run(struct backend **backend, struct core_job *job)
{
    switch (job->kind) {
    case CORE_COMMIT:
        return commit(*backend, &job->commit);
    case CORE_VIEW:
        return backend_view_open(*backend, &job->view);
    case CORE_PLACE: /* open reads continue on the old backend */
        *backend = kv_backend(job->install.kv);
        return 0;
    default:
        CHECK(job->kind == CORE_REPACK);
        return backend_repack(*backend, job->repack.budget_bytes, &job->repack.cursor);
    }
}
