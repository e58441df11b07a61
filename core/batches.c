/* Commits applied changes to the backend in background batches. Takes a checkpoint (etcd's WAL snapshot record) once
 * the backend is durable up to it, and repacks sparse pages when the member is idle. */
#include "core/core_impl.h"

#include "base/check.h"
#include "base/version.h"
#include "kv/cluster/version.h"

#define DISK_FULL_RETRY_MS 1000
#define FULL_HURRY 4 /* a full batch waits 1/FULL_HURRY of the interval, which leaves the disk some idle time */
#define REPACK_SLICE_BYTES ((size_t)1 << 20)
#define SMALL_BATCH_MS 10000
#define QUOTA_MARGIN_BYTES (4 * COMMIT_LIMIT_MAX_BYTES) /* more than the commit of a small batch adds to the file */
#define BUSY_MS 1000                                    /* after a client's write, more are expected for this long */
/* What a page that deletes touch counts toward the commit limit. Many such pages are only read or freed. */
#define DELETE_PAGE_BYTES 2048

void batches_init(struct core *core, uint64_t checkpoint_index)
{
    core->checkpoints.index = checkpoint_index;
    list_init(&core->commits.job.node);
    commit_limit_init(&core->commits.limit);
    /* The last run may have ended between a downgrade and its checkpoint (core/member/etcd_version.h). */
    if (core->config.explicit_checkpoints && version_cluster_at_least(core->kv, VERSION_MAJOR, VERSION_OLDEST_MINOR) &&
        !version_cluster_at_least(core->kv, VERSION_MAJOR, VERSION_MINOR)) {
        batches_want_checkpoint(core);
    }
}

void batches_free(struct core *core)
{
    buffer_free(&core->repacks.job.repack.cursor);
}

void backend_replaced(struct core *core, uint64_t index)
{
    core->checkpoints.index = index;
    core->commits.due_ms = core->commits.retry_ms = 0;
    core->commits.wanted = core->repacks.wanted = false;
    space_disk_full(core, false);
}

void backend_applied(struct core *core)
{
    if (core->commits.due_ms == 0 && kv_batch_wanted(core->kv)) {
        core->commits.since_ms = core->now_ms;
        core->commits.due_ms =
            core->now_ms + core->config.batch_interval_ms / (kv_batch_full(core->kv) ? FULL_HURRY : 1);
    }
    size_t pending = kv_pending_bytes(core->kv);
    if (pending >= CORE_BATCH_BYTES || pending > core->config.max_pending_bytes) {
        core->commits.wanted = true;
    }
}

/* Startup and the offline tools read members, users, alarms and versions from the backend. Those rarely change, so
 * deferring them would gain nothing. */
void batches_entry_applied(struct core *core, const Etcdserverpb__InternalRaftRequest *request)
{
    bool keys_or_leases = request != NULL && (request->txn != NULL || request->put != NULL ||
                                              request->delete_range != NULL || request->lease_grant != NULL ||
                                              request->lease_revoke != NULL || request->lease_checkpoint != NULL);
    if (keys_or_leases) {
        core->commits.busy_until_ms = core->now_ms + BUSY_MS;
    } else {
        batches_do_not_defer(core);
    }
    /* The limit may have grown while commits appended to the file. From now on they write to scattered pages. */
    if (request != NULL && request->compaction != NULL) {
        commit_limit_restart(&core->commits.limit, core->now_ms);
    }
}

/* --- checkpoints -------------------------------------------------------------------------------------------------- */

static void checkpointed(struct core_job *job)
{
    struct core *core = job->owner;
    bool repairs = job->checkpoint.repair != NULL;
    CHECK(job->error == 0 || job->error == ERR_DISK_FULL || (repairs && job->error == ERR_CORRUPT_DATA));
    core->checkpoints.out = false;
    if (repairs) {
        wal_repair_done(core, job->error);
    }
    if (job->error == 0) {
        core->checkpoints.index = job->checkpoint.at.index;
        core->stats.checkpoints_total++;
        /* After a repair, keep the entries in memory, so that a slightly lagging follower needs no snapshot. */
        if (job->checkpoint.first_index > 1 && !repairs) {
            raft_compact(core->raft, job->checkpoint.first_index - 1);
        }
    }
    raft_conf_state_free(&job->checkpoint.conf);
    buffer_free(&job->checkpoint.data_owner);
}

static bool checkpoint_due(const struct core *core, uint64_t stored)
{
    bool wanted = core->checkpoints.wanted_index > core->checkpoints.index && stored >= core->checkpoints.wanted_index;
    return wanted ||
           (stored > core->checkpoints.index && stored - core->checkpoints.index >= core->config.snapshot_count);
}

/* Takes a checkpoint if one is due. Its position must be durable in the backend (architecture.md "checkpoint"). The
 * configuration may already include later membership changes; applying them again changes nothing. */
static void checkpoint(struct core *core, struct raft_position stored)
{
    if (core->checkpoints.out || core->stopping || install_holds(core)) {
        return;
    }
    const struct core_wal_repair *repair = wal_repair_due(core, stored);
    if (repair == NULL && !checkpoint_due(core, stored.index)) {
        return;
    }
    /* The .snap file lists the current members, and etcd 3.6 panics if a later entry adds one of them again. */
    if (repair == NULL && core->config.explicit_checkpoints && stored.index < core->apply.members_changed_at) {
        batches_want_checkpoint(core);
        return;
    }
    /* The WAL is released up to a checkpoint, so the backend must have all of those entries. */
    CHECK(stored.index >= core->checkpoints.index && stored.index <= kv_stats(core->kv).stored_index);
    core->checkpoints.job.kind = CORE_CHECKPOINT;
    core->checkpoints.job.owner = core;
    core->checkpoints.job.done = checkpointed;
    core->checkpoints.job.checkpoint = (struct core_checkpoint){.at = stored, .repair = repair};
    raft_conf_state_copy(&core->checkpoints.job.checkpoint.conf, raft_conf(core->raft));
    core->checkpoints.out = true;
    save_commit(core); /* the commit index in the log must cover the checkpoint (wal.md "Start-up order" 3) */
    core_job_start(core, &core->checkpoints.job);
}

void wal_repair_checkpoint(struct core *core)
{
    const struct kv_stats stats = kv_stats(core->kv);
    struct raft_position at = {.index = stats.stored_index, .term = stats.stored_term};
    at = core->config.explicit_checkpoints ? core->checkpoints.requested : at;
    if (!core->checkpoints.out && wal_repair_due(core, at) != NULL) {
        checkpoint(core, at);
    }
}

void core_checkpoint_at(struct core *core, struct raft_position at)
{
    CHECK(core->config.explicit_checkpoints && at.index <= core->applied);
    core->checkpoints.requested = at;
    checkpoint(core, at);
}

uint64_t core_checkpoint_index(const struct core *core)
{
    return core->checkpoints.index;
}

uint64_t core_checkpoint_wanted(const struct core *core)
{
    return core->checkpoints.wanted_index;
}

static void committed(struct core_job *job)
{
    struct core *core = job->owner;
    const struct raft_position stored = {.index = job->commit.index, .term = job->commit.term};
    core->commits.out = false;
    kv_batch_done(core->kv, job->error);
    if (job->error == ERR_DISK_FULL) {
        core->commits.retry_ms = core->now_ms + DISK_FULL_RETRY_MS;
        core->commits.given_up = core->stopping; /* nothing is lost: the WAL has all of it */
        space_disk_full(core, true);
    } else {
        CHECK(job->error == 0);
        space_disk_full(core, false);
        core->commits.retry_ms = 0;
        core->stats.commits_total++;
        checkpoint(core, core->config.explicit_checkpoints ? core->checkpoints.requested : stored);
    }
    backend_applied(core);
}

/* Only entries that are durable in the WAL may be committed. Otherwise a crash could leave the backend ahead of it. */
static bool durable_in_log(const struct core *core)
{
    return raft_status(core->raft).durable_index >= core->applied;
}

/* This needs no deadline, because the end of each condition causes a turn. */
static bool commit_blocked(const struct core *core)
{
    return core->commits.out || core->repacks.out || core->commits.given_up || install_holds(core) ||
           !durable_in_log(core);
}

/* Only a commit updates the size that the quota checks, and only a commit shows whether the disk has space. */
static bool space_is_tight(const struct core *core, const struct kv_stats *stats)
{
    return core->space.disk_full || core->env->space(core->env).total_bytes != UINT64_MAX ||
           kv_alarm(core->kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE) ||
           (stats->quota_bytes != 0 && stats->size_bytes + QUOTA_MARGIN_BYTES >= stats->quota_bytes);
}

static bool background_work_waits(const struct core *core)
{
    return checkpoint_due(core,
                          core->config.explicit_checkpoints ? core->checkpoints.requested.index : core->applied) ||
           core->wal_repair.needed || !kv_compact_stored(core->kv);
}

/* A commit rewrites several pages however little has changed, and the WAL already holds the changes durably. */
static bool may_defer(const struct core *core)
{
    if (!core->config.defer_small_batches || core->now_ms >= core->commits.since_ms + SMALL_BATCH_MS ||
        kv_pending_bytes(core->kv) >= core->commits.limit.bytes || kv_batch_full(core->kv)) {
        return false;
    }
    const struct kv_stats stats = kv_stats(core->kv);
    return stats.stored_index >= core->commits.urgent_index && !space_is_tight(core, &stats) &&
           !background_work_waits(core);
}

/* Compaction and repacking keep to the commit limit while clients write, unless their result is needed soon. */
static bool paces_background_work(const struct core *core)
{
    if (!core->config.defer_small_batches || core->now_ms >= core->commits.busy_until_ms ||
        !list_empty(&core->compaction.waiting) || !list_empty(&core->defragment.waiting)) {
        return false;
    }
    const struct kv_stats stats = kv_stats(core->kv);
    return core->commits.limit.bytes < COMMIT_LIMIT_MAX_BYTES && !space_is_tight(core, &stats);
}

size_t batches_compaction_budget(struct core *core)
{
    size_t budget = core_budget(core);
    if (!kv_compact_deleting_last(core->kv) || !paces_background_work(core)) {
        return budget;
    }
    /* Whatever the limit, pages must be freed faster than the clients fill them. */
    size_t written = kv_pending_bytes(core->kv), limit = core->commits.limit.bytes;
    size_t allowed = (written > limit ? written : limit) / DELETE_PAGE_BYTES, pages = kv_pending_delete_pages(core->kv);
    return pages >= allowed ? 0 : allowed - pages < budget ? allowed - pages : budget;
}

static void commit(struct core *core)
{
    bool at_once = core->commits.wanted || core->stopping;
    bool due = at_once || (core->commits.due_ms != 0 && core->now_ms >= core->commits.due_ms);
    if (!due || commit_blocked(core) || (core->now_ms < core->commits.retry_ms && !core->stopping)) {
        return;
    }
    if (!at_once && may_defer(core)) {
        /* Decide again after each interval, so that anything that needs a commit waits at most one interval. */
        core->commits.due_ms = core->now_ms + core->config.batch_interval_ms;
        save_commit(core);
        return;
    }
    core->commits.wanted = false;
    core->commits.due_ms = 0;
    if (!kv_batch_close(core->kv, &core->commits.job.commit)) {
        return;
    }
    CHECK(core->commits.job.commit.index <= raft_status(core->raft).durable_index,
          "the backend would be ahead of the WAL");
    core->commits.job.kind = CORE_COMMIT;
    core->commits.job.owner = core;
    core->commits.job.done = committed;
    core->commits.out = true;
    commit_limit_begin(&core->commits.limit,
                       kv_pending_bytes(core->kv) + kv_pending_delete_pages(core->kv) * DELETE_PAGE_BYTES,
                       core->now_ms);
    save_commit(core);
    core_job_start(core, &core->commits.job);
}

/* --- repacking ---------------------------------------------------------------------------------------------------- */

static void repacked(struct core_job *job)
{
    struct core *core = job->owner;
    CHECK(job->error == 0 || job->error == ERR_DISK_FULL);
    core->repacks.out = false;
    core->repacks.wanted = job->error == 0 && job->repack.cursor.len > 0;
    if (!core->repacks.wanted && !core->stopping) {
        defragment_after_deletion(core);
    }
}

static void repack(struct core *core)
{
    if (kv_repack_wanted(core->kv)) {
        core->repacks.wanted = true;
        core->repacks.job.repack.cursor.len = 0;
    }
    if (core->now_ms < core->repacks.due_ms) {
        return;
    }
    core->repacks.due_ms = 0;
    if (!core->repacks.wanted || core->repacks.out || core->commits.out || core->stopping || install_holds(core) ||
        defragment_holds(core)) {
        return;
    }
    size_t bytes = REPACK_SLICE_BYTES;
    if (paces_background_work(core)) {
        bytes = core->commits.limit.bytes < bytes ? core->commits.limit.bytes : bytes;
        core->repacks.due_ms = core->now_ms + core->config.batch_interval_ms;
    }
    core->repacks.job.kind = CORE_REPACK;
    core->repacks.job.owner = core;
    core->repacks.job.done = repacked;
    core->repacks.job.repack.budget_bytes = bytes;
    core->repacks.out = true;
    core_job_start(core, &core->repacks.job);
}

void batches_slice(struct core *core)
{
    if (!core->commits.out) {
        commit_limit_idle(&core->commits.limit, core->now_ms);
    }
    defragment_patience(core);
    commit(core);
    repack(core);
    defragment_slice(core);
}

static uint64_t commit_deadline(const struct core *core)
{
    if (core->commits.due_ms == 0 || commit_blocked(core)) {
        return UINT64_MAX;
    }
    return core->commits.due_ms > core->commits.retry_ms ? core->commits.due_ms : core->commits.retry_ms;
}

uint64_t batches_deadline(const struct core *core)
{
    uint64_t at = commit_deadline(core);
    return core->repacks.due_ms != 0 && core->repacks.due_ms < at ? core->repacks.due_ms : at;
}

bool batches_idle(const struct core *core)
{
    bool stored = core->commits.given_up || core->saves.refused || !kv_batch_wanted(core->kv);
    return !core->commits.out && !core->repacks.out && !core->defragment.out && !core->checkpoints.out && stored;
}
