/* Disk space: decides which requests may be proposed, and handles a full disk (a backend commit failed for lack of
 * space, or the WAL has nearly used up its reserve).
 *
 * While the other members are a quorum with free space, a member with a full disk is degraded (raft_set_full). It
 * votes but accepts no entries, and does not serve clients itself (serving.c). When the quorum needs this member, it
 * raises its NOSPACE alarm (alarm.c) and all members reject writes. The WAL's reserve is for votes and for entries
 * that free space. */
#include "core/core_impl.h"

#define LOOK_MS 200
#define SNAPSHOT_RETRY_MS 10000

/* Deletes free space only after a compaction, so they leave this much of the WAL's reserve for other entries. */
#define KEPT_FROM_DELETES ((size_t)512 << 10)

/* Requests that free space or change an alarm. They are admitted as long as the WAL's reserve lasts. */
bool space_is_freed_by(const Etcdserverpb__InternalRaftRequest *internal)
{
    return internal->compaction != NULL || internal->lease_revoke != NULL || internal->alarm != NULL ||
           internal->delete_range != NULL;
}

/* Also counts the saves in progress, which the WAL's free space does not reflect yet. */
static bool short_of_space(const struct core *core, size_t bytes)
{
    return core->space.disk_full || core->env->space(core->env).ordinary_bytes < bytes + core->saves.bytes;
}

static bool snapshot_lacks_space(const struct core *core)
{
    return core->space.snapshot_failed_ms != 0 && core->applied == core->space.snapshot_applied;
}

/* A snapshot that did not fit makes this member count as full, but only for a while. Only another attempt shows whether
 * it fits now, and the leader sends none to a full member unless the quorum needs it. */
static void update_full(struct core *core)
{
    bool waits = snapshot_lacks_space(core) && core->now_ms < core->space.snapshot_failed_ms + SNAPSHOT_RETRY_MS;
    bool full = waits || short_of_space(core, CORE_BATCH_BYTES);
    if (full != core->space.full) {
        core->space.full = full;
        raft_set_full(core->raft, full);
    }
    struct raft_status status = raft_status(core->raft);
    core->space.degraded = status.degraded && status.role != RAFT_LEADER; /* a leader serves until it has handed over */
    core->space.quorum_full = status.quorum_full;
}

void space_disk_full(struct core *core, bool full)
{
    core->space.disk_full = full;
    if (full) {
        space_look_soon(core);
    }
}

void core_snapshot_does_not_fit(struct core *core)
{
    core->space.snapshot_failed_ms = core->now_ms;
    core->space.snapshot_applied = core->applied;
    space_look_soon(core);
}

bool core_disk_full(const struct core *core)
{
    return core->space.full || snapshot_lacks_space(core);
}

/* --- admission ---------------------------------------------------------------------------------------------------- */

static int admit_space(struct core *core, const Etcdserverpb__InternalRaftRequest *internal, size_t bytes)
{
    if (space_is_freed_by(internal)) {
        uint64_t kept = internal->delete_range != NULL ? KEPT_FROM_DELETES : 0;
        return core->env->space(core->env).total_bytes < bytes + kept ? ERR_NO_SPACE : 0;
    }
    if (short_of_space(core, bytes)) {
        update_full(core);
        space_look_soon(core); /* the next turn updates the alarm */
        return core->space.quorum_full ? ERR_NO_SPACE : ERR_MEMBER_FULL;
    }
    return core->space.quorum_full ? ERR_NO_SPACE : 0;
}

/* Checks in etcd's order: the quota (which raises the alarm), too many requests, the size, then apply's own errors. */
int space_admit(struct core *core, const Etcdserverpb__InternalRaftRequest *internal, size_t bytes)
{
    bool over_quota = false;
    int refused = kv_admit(core->kv, internal, &over_quota);
    if (over_quota) {
        alarm_over_quota(core, true);
        return refused;
    }
    if (core->commit - core->applied > CORE_MAX_UNAPPLIED && internal->lease_revoke == NULL) {
        return ERR_TOO_MANY_REQUESTS;
    }
    int error = kv_check_size(core->kv, bytes);
    if (error == 0) {
        error = refused;
    }
    return error != 0 ? error : admit_space(core, internal, bytes);
}

/* Drops an append that does not fit into the WAL, as if it were lost. It comes from an etcd leader, or from one that
 * has not learned of the full disk. Appends may use at most half of the reserve, which leaves space for votes. */
bool space_turns_away(const struct core *core, const struct raft_message *message)
{
    if (message->type != RAFT_MSG_APPEND || message->entry_count == 0) {
        return false;
    }
    struct core_space space = core->env->space(core->env);
    if (space.total_bytes == UINT64_MAX) {
        return false;
    }
    size_t bytes = core->saves.bytes;
    for (size_t i = 0; i < message->entry_count; i++) {
        bytes += raft_entry_bytes(&message->entries[i]);
    }
    uint64_t free_bytes = raft_status(core->raft).quorum_full ? space.total_bytes / 2 : space.ordinary_bytes;
    return free_bytes < bytes;
}

bool space_look(struct core *core)
{
    if (core->now_ms < core->space.check_ms || core->stopping) {
        return false;
    }
    core->space.check_ms = core->now_ms + LOOK_MS;
    update_full(core);
    return true;
}

bool core_degraded(const struct core *core)
{
    return core->space.degraded;
}

bool core_member_full(const struct core *core, uint64_t id)
{
    struct raft_progress progress;
    return id != core->config.member_id && raft_progress(core->raft, id, &progress) && progress.full;
}
