/* Saves a checkpoint and purges the files that it makes obsolete. */
#include "core/member/checkpoint.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "kv/kv.h"
#include "raft/wal/snap_file.h"
#include <stdlib.h>

void checkpoint_v2_json(const struct kv *kv, struct buffer *out)
{
    size_t count, removed_count;
    const struct kv_member *members = kv_members(kv, &count);
    const uint64_t *removed = kv_members_removed(kv, &removed_count);
    struct snap_file_member *list = mem_zalloc((count + 1) * sizeof *list);
    for (size_t i = 0; i < count; i++) {
        list[i] = (struct snap_file_member){
            .id = members[i].id,
            .peer_urls = (const char *const *)members[i].peer_urls,
            .peer_url_count = members[i].peer_url_count,
            .name = members[i].name,
            .client_urls = (const char *const *)members[i].client_urls,
            .client_url_count = members[i].client_url_count,
            .learner = members[i].learner,
        };
    }
    snap_file_v2_json(out, list, count, removed, removed_count, kv_cluster_version(kv));
    free(list);
}

void checkpoint_fill(struct core_checkpoint *checkpoint, const struct kv *kv)
{
    buffer_free(&checkpoint->data_owner);
    checkpoint_v2_json(checkpoint->kv != NULL ? checkpoint->kv : kv, &checkpoint->data_owner);
    checkpoint->data = buffer_bytes(&checkpoint->data_owner);
}

static void release(struct log_jobs *log, uint64_t index)
{
    char *reason = NULL;
    uint64_t kept = log->catchup_entries;
    int error = wal_release(log->wal, index > kept ? index - kept : 0, log->max_wals, NULL);
    if (error == 0) {
        error = snap_file_purge(log->fs, log->snap_dir, log->max_snapshots, &reason);
    }
    if (error != 0) {
        log->trouble(log, "failed to purge old files", reason != NULL ? reason : wal_reason(log->wal), false);
    }
    free(reason);
}

int checkpoint_save(struct log_jobs *log, struct core_checkpoint *checkpoint)
{
    char *reason = NULL;
    FAILPOINT(raftBeforeSaveSnap);
    log_jobs_working(log, LOG_CHECKPOINTING, true);
    int error = snap_file_write(log->fs, log->snap_dir, checkpoint->at, &checkpoint->conf, checkpoint->data, &reason);
    if (error == 0) {
        log_jobs_working(log, LOG_CHECKPOINTING, false);
    }
    FAILPOINT(raftAfterSaveSnap);
    if (error == 0) {
        error = wal_save_snapshot(log->wal, checkpoint->at, &checkpoint->conf);
    }
    FAILPOINT(raftAfterSnapshotRecord);
    if (error == 0) {
        release(log, checkpoint->at.index);
        checkpoint->first_index = wal_first_index(log->wal);
    } else if (error != ERR_DISK_FULL) {
        log->trouble(log, "failed to save a checkpoint", reason != NULL ? reason : wal_reason(log->wal), true);
    }
    free(reason);
    return error;
}
