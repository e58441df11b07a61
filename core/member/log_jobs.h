/* Runs the core's WAL jobs. The server's WAL thread, the simulator and the test fixtures share this code; each
 * decides when it runs and how a job returns to the core.
 *
 * Only this code decides when a save may be reported as durable: it writes all waiting saves, syncs once, and then
 * reports them.
 *
 * One thread at a time: the owner of the WAL. */
#ifndef CORE_MEMBER_LOG_JOBS_H
#define CORE_MEMBER_LOG_JOBS_H

#include "core/job.h"
#include "raft/wal/wal.h"

/* The WAL operations whose duration is measured. */
enum log_work {
    LOG_COLLECTING, /* encoding a save's records in memory */
    LOG_SYNCING,
    LOG_CHECKPOINTING, /* writing and syncing a .snap file */
    LOG_WORKS,
};

struct repair_log;

struct log_jobs;

/* Keeps more than max_wals segments (core/member/log_retention.h). All zero = off. */
struct log_retention {
    uint64_t age_ms;
    uint64_t (*now_ms)(void);                           /* monotonic */
    uint64_t (*free_bytes)(const struct log_jobs *log); /* on the WAL's disk */
    const char *wal_dir;                                /* for free_bytes */
    uint64_t checkpoint_index; /* the newest checkpoint; initially the one at which the WAL was opened */

    /* private */
    bool checkpointed; /* a checkpoint was saved since the start */
    uint64_t backend_bytes, due_ms;
};

struct log_jobs {
    struct wal *wal;
    const struct wal_fs *fs; /* of the .snap files */
    const char *snap_dir;
    size_t max_wals, max_snapshots; /* how many old files to keep; 0 = all */
    uint64_t catchup_entries;       /* entries to keep before a checkpoint, for lagging followers */
    struct log_retention retention;
    const struct repair_log *repairs; /* NULL = the WAL cannot be repaired, so corruption is fatal */

    /* Returns a finished job to its core. job->error has the result. */
    void (*done)(struct log_jobs *log, struct core_job *job);
    /* Reports a failure; `reason` names the file and offset. After a fatal one, log_jobs_run returns without finishing
     * the job, and the member must exit. Other failures are harmless. */
    void (*trouble)(struct log_jobs *log, const char *what, const char *reason, bool fatal);
    /* Whether the member's files were deleted or moved. A job that fails then says nothing about the disk or the data.
     * May be NULL, and then await_files is too. */
    bool (*files_missing)(struct log_jobs *log);
    /* Blocks while files are missing. True if some were, and all are back. */
    bool (*await_files)(struct log_jobs *log);
    /* For metrics: called before each operation, and after it unless it failed. May be NULL. */
    void (*working)(struct log_jobs *log, enum log_work work, bool begins);

    /* Set this during shutdown. A save that finds the disk full then fails with ERR_STOPPED instead of waiting, and so
     * do all later saves. None of their entries was acknowledged. */
    bool giving_up;
    bool refusing; /* private: a save has failed in that way */
};

/* Runs the jobs in order and removes them from the list. Returns 0 if none is left. ERR_DISK_FULL means that a save
 * found no space: it stays in the list for a retry, with the later jobs that may not overtake it. Any other error is
 * fatal. */
int log_jobs_run(struct log_jobs *log, struct list *jobs);

/* Call when no job has come for about a second. Writes the sync marker if one is due, so that corruption of the last
 * write can be distinguished from a torn write. Any error is fatal. */
int log_jobs_idle(struct log_jobs *log);

static inline void log_jobs_working(struct log_jobs *log, enum log_work work, bool begins)
{
    if (log->working != NULL) {
        log->working(log, work, begins);
    }
}

#endif
