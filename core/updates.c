/* Handles Raft's updates (etcd's Ready): starts WAL writes and reads, and takes note of the commit index and the
 * leader. */
#include "core/core_impl.h"

#include "base/canary.h"
#include "base/check.h"
#include "base/failpoint.h"

static void send(struct core *core, const struct raft_message *messages, size_t count)
{
    FAILPOINT_AWAIT_STALL();
    FAILPOINT_IF(raft_status(core->raft).role == RAFT_LEADER, raftBeforeLeaderSend);
    FAILPOINT_IF(raft_status(core->raft).role != RAFT_LEADER, raftBeforeFollowerSend);
    if (count > 0 && core->env->send != NULL && !serving_isolated(core)) {
        core->env->send(core->env, messages, count);
    }
}

static void log_read_done(struct core_job *job)
{
    struct core *core = job->owner;
    core->log_read.out = false;
    if (job->error != ERR_CORRUPT_DATA) {
        raft_log_entries(core->raft, job->log_read.from, job->log_read.entries, job->log_read.count, job->error);
    } else if (wal_repair_read_failed(core, &job->log_read)) {
        raft_log_entries(core->raft, job->log_read.from, NULL, 0, ERR_ABSENT); /* Raft sends a snapshot instead */
    } else {
        core->log_read.out = true; /* apply waits until the host restarts the member */
    }
    free(job->log_read.damage);
    for (size_t i = 0; i < job->log_read.count; i++) {
        shared_unref(job->log_read.entries[i].data);
    }
    free(job->log_read.entries);
    job->log_read.entries = NULL;
}

static void log_read_start(struct core *core, const struct raft_update *update)
{
    if (!update->log_read.wanted || core->log_read.out) {
        return;
    }
    core->log_read.out = true;
    core->log_read.job = (struct core_job){.kind = CORE_LOG_READ,
                                           .owner = core,
                                           .done = log_read_done,
                                           .log_read = {.from = update->log_read.from,
                                                        .to = update->log_read.to,
                                                        .max_bytes = update->log_read.max_bytes,
                                                        .repairable = repair_enabled(core)}};
    list_init(&core->log_read.job.node);
    core_job_start(core, &core->log_read.job);
}

static void soft_state(struct core *core, const struct raft_update *update)
{
    bool lost = core->leading && (update->role != RAFT_LEADER || update->term != core->term);
    if (update->leader != RAFT_NONE && (update->leader != core->leader || update->term != core->elected.term)) {
        core->elected.unannounced = true;
        core->elected.ms = core->now_ms;
        core->elected.term = update->term;
        core->elected.previous = core->elected.leader;
        core->elected.previous_was_connected = members_active_since(core, core->elected.previous) != 0;
        core->elected.leader = update->leader;
        core->stats.leader_changes_total++;
    }
    core->role = update->role;
    space_look_soon(core); /* the response to a full disk depends on who leads */
    core->leader = update->leader;
    if (core->term != update->term) {
        core->term = update->term;
        watch_set_term(core->hub, core->term);
    }
    if (lost) {
        core->leading = false;
        clock_leader_changed(core, false);
    }
}

/* Handles an update. Nothing here may feed events to Raft, because the update is still open. */
static void handle_update(struct core *core, const struct raft_update *update)
{
    save_update(core, update);
    send(core, update->messages, update->message_count);
    for (size_t i = 0; i < update->message_count; i++) {
        watch_readers_message(core, &update->messages[i]);
    }
    for (size_t i = 0; i < update->snapshot_count && core->env->send_snapshot != NULL; i++) {
        snapshot_wanted(core, &update->snapshots[i]);
    }
    if (update->soft_changed) {
        soft_state(core, update);
    }
    if (update->commit > core->commit) {
        core->commit = update->commit;
    }
    for (size_t i = 0; i < update->read_count; i++) {
        read_answered(core, &update->reads[i]);
    }
    log_read_start(core, update);
    if (update->snapshot != NULL) {
        install_begin(core, update->snapshot);
    }
    core->raft_deadline_ms = update->deadline_ms;
}

/* Notifies the requests that wait for a leader, or that a leader change affects. */
static void notify_waiters(struct core *core)
{
    if (core->elected.unannounced) {
        core->elected.unannounced = false;
        propose_leader_changed(core);
        read_leader_changed(core);
        lease_forward_leader_changed(core);
    }
    forwarded_release(core);
    if (core->leader != RAFT_NONE && !list_empty(&core->proposals.waiting)) {
        propose_waiting(core);
    }
}

static void close_update(struct core *core, struct raft_save given)
{
    FAILPOINT(raftBeforeAdvance);
    raft_update_done(core->raft);
    if (CANARY(ANSWER_BEFORE_SYNC)) {
        raft_durable(core->raft, given);
    }
}

void updates_carry_out(struct core *core)
{
    while (raft_update_pending(core->raft)) {
        const struct raft_update *update = raft_update(core->raft);
        handle_update(core, update);
        close_update(core, update->save);
        notify_waiters(core);
    }
}
