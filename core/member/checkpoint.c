/* Saves a checkpoint and purges the files that it makes obsolete. */
#include "core/member/checkpoint.h"

#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "core/member/log_retention.h"
#include "core/member/repair_log.h"
#include "kv/kv.h"
#include "raft/wal/snap_file.h"
#include "raft/wal/wal_salvage.h"
#include <stdlib.h>

struct snap_file_member checkpoint_member(const struct kv_member *member)
{
    return (struct snap_file_member){
        .id = member->id,
        .peer_urls = (const char *const *)member->peer_urls,
        .peer_url_count = member->peer_url_count,
        .name = member->name,
        .client_urls = (const char *const *)member->client_urls,
        .client_url_count = member->client_url_count,
        .learner = member->learner,
    };
}

void checkpoint_v2_json(const struct kv *kv, struct buffer *out)
{
    size_t count, removed_count;
    const struct kv_member *members = kv_members(kv, &count);
    const uint64_t *removed = kv_members_removed(kv, &removed_count);
    struct snap_file_member *list = mem_zalloc((count + 1) * sizeof *list);
    for (size_t i = 0; i < count; i++) {
        list[i] = checkpoint_member(&members[i]);
    }
    snap_file_v2_json(out, list, count, removed, removed_count, kv_cluster_version(kv));
    free(list);
}

void checkpoint_fill(struct core_checkpoint *checkpoint, const struct kv *kv)
{
    buffer_free(&checkpoint->data_owner);
    checkpoint_v2_json(checkpoint->kv != NULL ? checkpoint->kv : kv, &checkpoint->data_owner);
    checkpoint->data = buffer_bytes(&checkpoint->data_owner);
    checkpoint->backend_bytes = backend_stats(kv_backend(checkpoint->kv != NULL ? checkpoint->kv : kv)).size_bytes;
}

static void release(struct log_jobs *log, const struct core_checkpoint *checkpoint)
{
    char *reason = NULL;
    int error = log_retention_checkpoint(log, checkpoint->at.index, checkpoint->backend_bytes);
    if (error == 0) {
        error = snap_file_purge(log->fs, log->snap_dir, log->max_snapshots, &reason);
    }
    if (error != 0) {
        log->trouble(log, "failed to purge old files", reason != NULL ? reason : wal_reason(log->wal), false);
    }
    free(reason);
}

static int refuse_repair(struct log_jobs *log, struct repair_record *record, char **reason)
{
    record->state = REPAIR_DECLINED;
    (void)repair_log_append(log->repairs, record); /* the member exits with the same message */
    *reason =
        mem_printf("%s; this member has begun %d repairs in 24 hours, so its disk is probably failing: replace the "
                   "disk, or move %s/damaged elsewhere to allow more repairs",
                   record->cause, REPAIR_LIMIT, log->repairs->data_dir);
    return ERR_IO;
}

static int repair_wal(struct log_jobs *log, const struct core_checkpoint *checkpoint, char **reason)
{
    const struct core_wal_repair *repair = checkpoint->repair;
    struct repair_record record = repair_record_of(REPAIR_WAL, repair->member_id, repair->found_ms, repair->cause);
    char *dir = NULL;
    if (log->repairs == NULL) {
        *reason = mem_strdup(repair->cause);
        return ERR_IO;
    }
    if (!repair_log_allows(log->repairs, REPAIR_WAL, repair->now_ms)) {
        return refuse_repair(log, &record, reason);
    }
    int error = repair_log_begin(log->repairs, &record);
    error = error != 0 ? error : repair_log_make_dir(log->repairs, &record, true, &dir);
    if (error != 0) {
        *reason = mem_printf("write to %s/damaged: %s", log->repairs->data_dir, error_text(error));
    } else {
        log_retention_drop(log); /* the old segments stay in dir until an operator removes them */
        const struct wal_rebase rebase = {.at = checkpoint->at, .conf = &checkpoint->conf, .damaged_dir = dir};
        error = wal_rebase_open(log->wal, &rebase, reason);
    }
    int unrecorded = error != 0 ? 0 : repair_log_finish(log->repairs, &record, repair->now_ms);
    if (unrecorded != 0) {
        log->trouble(log, "failed to record a finished repair", error_text(unrecorded), false);
    }
    free(dir);
    return error;
}

bool checkpoint_may_retry(const struct core_checkpoint *checkpoint, int error)
{
    return error == ERR_DISK_FULL || (error == ERR_CORRUPT_DATA && checkpoint->repair != NULL);
}

static bool files_missing(struct log_jobs *log)
{
    return log->files_missing != NULL && log->files_missing(log);
}

int checkpoint_save(struct log_jobs *log, struct core_checkpoint *checkpoint)
{
    char *reason = NULL;
    CHECK(checkpoint->repair == NULL || checkpoint->kv == NULL, "a received snapshot never repairs the WAL");
    if (files_missing(log)) {
        return ERR_DISK_FULL; /* as then, nothing was changed, and the core tries again later */
    }
    FAILPOINT_IF(checkpoint->kv != NULL, raftBeforeSaveSnap);
    log_jobs_working(log, LOG_CHECKPOINTING, true);
    int error = snap_file_write(log->fs, log->snap_dir, checkpoint->at, &checkpoint->conf, checkpoint->data, &reason);
    if (error == 0) {
        log_jobs_working(log, LOG_CHECKPOINTING, false);
    } else if (files_missing(log)) {
        error = ERR_DISK_FULL;
    }
    FAILPOINT(raftBeforeWALSaveSnaphot);
    if (checkpoint->write_ms != 0) {
        wal_set_write_time(log->wal, checkpoint->write_ms);
    }
    if (error == 0) {
        error = checkpoint->repair != NULL ? repair_wal(log, checkpoint, &reason)
                                           : wal_save_snapshot(log->wal, checkpoint->at, &checkpoint->conf);
    }
    FAILPOINT_IF(checkpoint->kv != NULL, raftAfterSaveSnap);
    if (error == 0) {
        release(log, checkpoint);
        FAILPOINT_IF(checkpoint->kv != NULL, raftAfterWALRelease);
        checkpoint->first_index = wal_first_index(log->wal);
    } else if (!checkpoint_may_retry(checkpoint, error)) {
        const char *what =
            checkpoint->repair != NULL ? "failed to repair the write-ahead log" : "failed to save a checkpoint";
        log->trouble(log, what, reason != NULL ? reason : wal_reason(log->wal), true);
    }
    free(reason);
    return error;
}
