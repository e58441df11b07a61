/* Runs the core's backend jobs, and tells the host which queue each kind of job belongs to. */
#ifndef CORE_MEMBER_BACKEND_JOBS_H
#define CORE_MEMBER_BACKEND_JOBS_H

#include "core/job.h"

/* The jobs of one queue run one at a time, in the order in which they were started. */
enum job_queue {
    JOB_QUEUE_LOG,     /* log_jobs_run */
    JOB_QUEUE_BACKEND, /* backend_job_run */
    JOB_QUEUE_WORKER,  /* job->work.run */
    JOB_QUEUE_BUILDER, /* builds backends from snapshots, which takes seconds */
};
enum job_queue job_queue(enum core_job_kind kind);

/* Runs a job of the backend's queue, except CORE_DEFRAGMENT, which the host implements. CORE_PLACE replaces *backend;
 * the host must have renamed the new file into place first. Returns 0, ERR_DISK_FULL or a fatal error. */
int backend_job_run(struct backend **backend, struct core_job *job);

#endif
