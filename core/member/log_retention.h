/* Decides which WAL segments to remove. etcd's rule keeps max_wals segments and catchup_entries entries before the last
 * checkpoint. With log_jobs.retention, recent segments stay as well, so that a follower that was down catches up
 * without a snapshot. They take at most half the backend's size, and only while the disk has space to spare.
 *
 * Call these on the WAL's thread. */
#ifndef CORE_MEMBER_LOG_RETENTION_H
#define CORE_MEMBER_LOG_RETENTION_H

#include "core/member/log_jobs.h"

/* Removes segments after a checkpoint was saved. Returns wal_release's error. */
int log_retention_checkpoint(struct log_jobs *log, uint64_t index, uint64_t backend_bytes);

/* Removes extra segments between checkpoints, because a member that is idle or has a full disk takes none.
 * log_jobs_run calls it. While log_retention_pending is true, call log_jobs_run every second, even without jobs. */
void log_retention_poll(struct log_jobs *log);
bool log_retention_pending(const struct log_jobs *log);

/* Removes all extra segments now. */
void log_retention_drop(struct log_jobs *log);

#endif
