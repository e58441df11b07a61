/* Decides how many WAL segments stay, by age, size and free disk space. */
#include "core/member/log_retention.h"
#include "base/check.h"

#define POLL_MS 1000
#define SPARE_BYTES (4 * WAL_SEGMENT_BYTES) /* more than a member writes between two polls */
#define REMOVALS_AT_ONCE 4                  /* saves wait while files are removed */

/* Defragmentation and a received snapshot each need space for a second backend. */
static bool short_of_space(const struct log_jobs *log)
{
    return wal_space(log->wal).total_bytes != UINT64_MAX ||
           log->retention.free_bytes(log) < log->retention.backend_bytes + SPARE_BYTES;
}

static size_t segments_to_keep(struct log_jobs *log)
{
    const struct log_retention *r = &log->retention;
    if (!log_retention_pending(log) || short_of_space(log)) {
        return log->max_wals;
    }
    const size_t count = wal_segment_count(log->wal);
    if (!r->checkpointed) {
        return count; /* after a restart, the WAL archiver may not have renewed its hold yet */
    }
    size_t keep = wal_recent_segments(log->wal, r->now_ms(), r->age_ms, r->backend_bytes / 2);
    keep = keep + REMOVALS_AT_ONCE < count ? count - REMOVALS_AT_ONCE : keep;
    return keep > log->max_wals ? keep : log->max_wals;
}

static int release(struct log_jobs *log, size_t keep)
{
    const uint64_t index = log->retention.checkpoint_index;
    CHECK(keep >= log->max_wals, "retention only adds to the segments that etcd keeps");
    return wal_release(log->wal, index > log->catchup_entries ? index - log->catchup_entries : 0, keep, NULL);
}

int log_retention_checkpoint(struct log_jobs *log, uint64_t index, uint64_t backend_bytes)
{
    log->retention.checkpointed = true;
    log->retention.checkpoint_index = index;
    log->retention.backend_bytes = backend_bytes;
    return release(log, segments_to_keep(log));
}

bool log_retention_pending(const struct log_jobs *log)
{
    return log->retention.age_ms != 0 && wal_segment_count(log->wal) > log->max_wals;
}

void log_retention_poll(struct log_jobs *log)
{
    struct log_retention *r = &log->retention;
    if (log_retention_pending(log) && r->now_ms() >= r->due_ms) {
        r->due_ms = r->now_ms() + POLL_MS;
        (void)release(log, segments_to_keep(log)); /* the next checkpoint reports a failure */
    }
}

void log_retention_drop(struct log_jobs *log)
{
    if (log_retention_pending(log)) {
        (void)release(log, log->max_wals); /* a segment that stays only takes space */
    }
}
