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

/* What takes the log's time. */
enum log_work {
    LOG_COLLECTING, /* a save's records, in memory */
    LOG_SYNCING,
    LOG_CHECKPOINTING, /* a .snap file, written and synced */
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
    uint64_t checkpoint_index;                          /* the newest; at first, the one that the WAL was opened at */

    /* private */
    bool checkpointed; /* in this run */
    uint64_t backend_bytes, due_ms;
};

struct log_jobs {
    struct wal *wal;
    const struct wal_fs *fs; /* of the .snap files */
    const char *snap_dir;
    size_t max_wals, max_snapshots; /* how many old files stay; 0 = all */
    uint64_t catchup_entries;       /* that stay behind a checkpoint, for members that are behind */
    struct log_retention retention;
    const struct repair_log *repairs; /* NULL: the log cannot be repaired, so damage is fatal */

    /* The job is over, job->error says how: it is to go back to its core. */
    void (*done)(struct log_jobs *log, struct core_job *job);
    /* Something failed: what, with file and offset in the reason. If it is fatal, the member has to end: the job isn't
     * reported and log_jobs_run returns. Otherwise it did no harm. */
    void (*trouble)(struct log_jobs *log, const char *what, const char *reason, bool fatal);
    /* Called before and after such work, unless it failed: for who measures it. NULL = nobody does. */
    void (*working)(struct log_jobs *log, enum log_work work, bool begins);

    /* The member stops, and a save that finds no room waits no longer: it comes back with ERR_STOPPED, and so do all
     * saves after it. Nothing of them was acknowledged. */
    bool giving_up;
    bool refusing; /* private: one came back so */
};

/* Carries out the jobs in their order and takes them out of the list. 0: none is left. ERR_DISK_FULL: the first one is
 * a save that there is no room for; it stays with those behind it, to be tried again, and what may pass it is done.
 * Any other error was fatal. */
int log_jobs_run(struct log_jobs *log, struct list *jobs);

/* Call when no job has come for about a second. It writes the sync marker that is due, so that damage to the last write
 * can be told from a torn write. Any error was fatal. */
int log_jobs_idle(struct log_jobs *log);

static inline void log_jobs_working(struct log_jobs *log, enum log_work work, bool begins)
{
    if (log->working != NULL) {
        log->working(log, work, begins);
    }
}

#endif
