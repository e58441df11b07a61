/* Runs the core's WAL jobs, with one sync for each group of saves. */
#include "core/member/log_jobs.h"

#include "base/canary.h"
#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "core/member/checkpoint.h"
#include "core/member/history_file.h"
#include "core/member/log_retention.h"
#include <stdlib.h>

static struct core_job *job_of(struct list *node)
{
    return container_of(node, struct core_job, node);
}

static int fatal(struct log_jobs *log, int error, const char *what, const char *reason)
{
    log->trouble(log, what, reason, true);
    return error;
}

static void report(struct log_jobs *log, struct core_job *job, int error)
{
    list_remove(&job->node);
    job->error = error;
    log->done(log, job);
}

/* --- saves -------------------------------------------------------------------------------------------------------- */

static bool next_is_save(struct list *jobs)
{
    return !list_empty(jobs) && job_of(jobs->next)->kind == CORE_SAVE;
}

/* On a full disk, nothing of the save is written. */
static int save(struct log_jobs *log, const struct core_save *save)
{
    const struct raft_hard_state none = {0};
    bool has_state = !raft_hard_state_equal(save->hard_state, none);
    CHECK(!log->refusing, "a save after a refused one would leave a gap");
    CHECK(save->count == 0 || save->must_sync, "entries must be synced before they are reported");
    log_jobs_working(log, LOG_COLLECTING, true);
    if (save->count > 0) {
        wal_set_write_time(log->wal, save->write_ms);
    }
    int error = wal_save(log->wal, save->entries, save->count, has_state ? &save->hard_state : NULL);
    if (error == 0) {
        log_jobs_working(log, LOG_COLLECTING, false);
    }
    return error;
}

static int sync_log(struct log_jobs *log)
{
    log_jobs_working(log, LOG_SYNCING, true);
    int error = wal_sync(log->wal);
    if (error == 0) {
        log_jobs_working(log, LOG_SYNCING, false);
    }
    return error;
}

static void report_saves(struct log_jobs *log, struct list *jobs, size_t count)
{
    for (; count > 0; count--) {
        CHECK(next_is_save(jobs));
        report(log, job_of(jobs->next), 0);
    }
}

/* Writes the saves at the front of the list, makes them durable with one sync, and only then reports them. After
 * ERR_DISK_FULL, the saves before the one that did not fit are finished. */
static int save_group(struct log_jobs *log, struct list *jobs)
{
    size_t saved = 0;
    bool must_sync = false;
    int error = 0;
    FAILPOINT_STALL(raftBeforeSave);
    for (struct list *node = jobs->next; node != jobs && job_of(node)->kind == CORE_SAVE; node = node->next) {
        error = save(log, &job_of(node)->save);
        if (error != 0) {
            break;
        }
        must_sync |= job_of(node)->save.must_sync;
        saved++;
    }
    if (error != 0 && error != ERR_DISK_FULL) {
        return fatal(log, error, "failed to save Raft entries", wal_reason(log->wal));
    }
    if (CANARY(REPORT_BEFORE_SYNC)) {
        report_saves(log, jobs, saved);
        saved = 0;
    }
    int unsynced = must_sync ? sync_log(log) : 0;
    if (unsynced != 0) {
        return fatal(log, unsynced, "failed to sync the write-ahead log", wal_reason(log->wal));
    }
    FAILPOINT_STALL(raftAfterSave);
    report_saves(log, jobs, saved);
    return error;
}

/* During shutdown, fails the saves with ERR_STOPPED instead of returning ERR_DISK_FULL. */
static int save_or_refuse(struct log_jobs *log, struct list *jobs)
{
    int error = log->refusing ? ERR_DISK_FULL : save_group(log, jobs);
    if (error != ERR_DISK_FULL || !log->giving_up) {
        return error;
    }
    log->refusing = true;
    while (next_is_save(jobs)) {
        report(log, job_of(jobs->next), ERR_STOPPED);
    }
    return 0;
}

/* --- other jobs --------------------------------------------------------------------------------------------------- */

/* Only this thread releases segments. So if the log should have the entries but they are absent, a file was lost. */
static bool is_damage(struct wal *wal, const struct core_log_read *read, int error)
{
    if (error == ERR_ABSENT) {
        return read->from >= wal_first_index(wal) && wal_term(wal, read->to) != 0;
    }
    return error == ERR_CORRUPT_DATA || error == ERR_IO;
}

/* Returns a fatal error, or 0 with the outcome in job->error. */
static int read_entries(struct log_jobs *log, struct core_job *job)
{
    struct core_log_read *read = &job->log_read;
    char *reason = NULL;
    int error;
    do {
        free(reason);
        reason = NULL;
        error = wal_read(log->wal, read->from, read->to, read->max_bytes, &read->entries, &read->count, &reason);
    } while (is_damage(log->wal, read, error) && log->await_files != NULL && log->await_files(log));
    if (read->repairable && log->repairs != NULL && is_damage(log->wal, read, error)) {
        read->damage = reason;
        job->error = ERR_CORRUPT_DATA;
        return 0;
    }
    job->error = error;
    error = error == 0 || error == ERR_ABSENT ? 0 : fatal(log, error, "failed to read the write-ahead log", reason);
    free(reason);
    return error;
}

/* Returns a fatal error, or 0 with the outcome in job->error. */
static int save_checkpoint(struct log_jobs *log, struct core_job *job)
{
    job->error = checkpoint_save(log, &job->checkpoint);
#ifdef KEDGE_CHAOS
    /* etcd's tests expect a snapshot for a follower that is more than --snapshot-catchup-entries behind a checkpoint.
     * Their few entries fit in one WAL segment, from which the follower would otherwise catch up. */
    struct core_checkpoint *checkpoint = &job->checkpoint;
    if (log->retention.age_ms == 0 && checkpoint->at.index > log->catchup_entries &&
        checkpoint->at.index - log->catchup_entries >= checkpoint->first_index) {
        checkpoint->first_index = checkpoint->at.index - log->catchup_entries + 1;
    }
#endif
    return checkpoint_may_retry(&job->checkpoint, job->error) ? 0 : job->error;
}

static int other_job(struct log_jobs *log, struct core_job *job)
{
    int error = 0;
    if (job->kind == CORE_HISTORY) {
        job->error = history_file_write(wal_file_system(log->wal), wal_directory(log->wal), job->history);
    } else {
        error = job->kind == CORE_CHECKPOINT ? save_checkpoint(log, job) : read_entries(log, job);
    }
    if (error == 0) {
        report(log, job, job->error);
    }
    return error;
}

/* Runs the jobs that may overtake saves that wait for disk space (core_job_passes_saves). */
static int run_overtaking_jobs(struct log_jobs *log, struct list *jobs)
{
    int error = 0;
    list_each(node, jobs)
    {
        if (error == 0 && core_job_passes_saves(job_of(node))) {
            error = other_job(log, job_of(node));
        }
    }
    return error;
}

int log_jobs_run(struct log_jobs *log, struct list *jobs)
{
    int error = 0;
    while (error == 0 && !list_empty(jobs)) {
        error = next_is_save(jobs) ? save_or_refuse(log, jobs) : other_job(log, job_of(jobs->next));
    }
    if (error == ERR_DISK_FULL) {
        int passing = run_overtaking_jobs(log, jobs);
        error = passing != 0 ? passing : ERR_DISK_FULL;
    }
    if (error == 0 || error == ERR_DISK_FULL) {
        log_retention_poll(log);
    }
    return error;
}

int log_jobs_idle(struct log_jobs *log)
{
    int error = wal_write_marker(log->wal);
    return error == 0 ? 0 : fatal(log, error, "failed to write to the write-ahead log", wal_reason(log->wal));
}
