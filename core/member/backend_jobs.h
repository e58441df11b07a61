/* Runs the core's backend jobs, and tells the host which queue each kind of job belongs to. */
#ifndef CORE_MEMBER_BACKEND_JOBS_H
#define CORE_MEMBER_BACKEND_JOBS_H

#include "core/job.h"

/* Jobs of one queue are carried out one after another, in the order in which they were started. */
enum job_queue {
    JOB_QUEUE_LOG,     /* log_jobs_run */
    JOB_QUEUE_BACKEND, /* volume_backend_job */
    JOB_QUEUE_WORKER,  /* job->work.run */
    JOB_QUEUE_BUILDER, /* new stores from images: seconds */
};
enum job_queue job_queue(enum core_job_kind kind);

/* Any of the store's but CORE_DEFRAGMENT, whose files are the environment's. *backend is the member's store;
 * CORE_PLACE, once the new one has its name on the disk, replaces it. 0, ERR_DISK_FULL, or a fault that ends the
 * member. */
int volume_backend_job(struct backend **backend, struct core_job *job);

#endif
