/* Creates and stops the core, and runs one event-loop iteration of it (core_turn). */
#include "core/core_impl.h"

#include "base/budget.h"
#include "base/check.h"
#include "base/failpoint.h"

/* Checks the free disk space, and updates the NOSPACE alarm. */
static void space_slice(struct core *core)
{
    if (space_look(core)) {
        alarm_slice(core, core->space.full && core->space.quorum_full);
    }
}

static void refusal_slice(struct core *core)
{
    int refusal = serving_slice(core);
    if (refusal != 0) {
        propose_refuse(core, refusal);
        read_refuse(core, refusal);
    }
}

static uint64_t space_deadline(const struct core *core)
{
    return core->space.full || core->space.quorum_full || alarm_watches(core) ? core->space.check_ms : UINT64_MAX;
}

static void repair_slice(struct core *core)
{
    repair_peers_slice(core);
    repair_lost_log_slice(core);
    repair_promote_slice(core);
    second_voter_slice(core);
    repair_hash_slice(core);
}

/* The order affects only latency. WAL jobs start first, so that the disk works during the rest of the turn. Then
 * committed entries are applied and their requests finished. Background work comes last, in bounded slices. */
bool core_turn(struct core *core, uint64_t now_ms, int64_t wall_ms)
{
    CHECK(now_ms >= core->now_ms);
    core->now_ms = now_ms;
    core->wall_ms = wall_ms;
    core->clock_ns = core_clock_ns(core);
    core->stats.turns_total++;

    propose_stamp(core);
    save_stamp(core);
    raft_tick(core->raft, now_ms);
    promote_slice(core);
    members_slice(core);
    read_ask(core);
    updates_carry_out(core);
    bool more = apply_slice(core);
    more |= read_serve(core);
    more |= propose_timeouts(core);
    propose_resume(core);
    more |= read_retry(core);
    more |= compact_slice(core);
    auto_compact_slice(core);
    repair_slice(core);
    corrupt_check_slice(core);
    wal_repair_slice(core);
    if (!core_files_missing(core)) { /* a restart would lose the open files */
        restart_slice(core);
    }
    priority_slice(core);
    watch_readers_slice(core);
    more |= watch_step(core->hub, now_ms, CORE_WATCH_BUDGET);
    more |= lease_expiry_slice(core);
    more |= lease_call_slice(core);
    join_quota_slice(core);
    space_slice(core);
    refusal_slice(core);
    fence_slice(core);
    publish_slice(core);
    view_slice(core);
    install_slice(core);
    batches_slice(core);
    more |= index_cache_slice(core);
    heap_trim_slice(core);
    more |= kv_free_committed(core->kv);
    updates_carry_out(core); /* handles the proposals that the slices made */
    core_check(core);
    return more || raft_update_pending(core->raft);
}

uint64_t core_deadline(const struct core *core)
{
    uint64_t at = raft_update_pending(core->raft) ? core->now_ms : core->raft_deadline_ms;
    at = earlier(at, batches_deadline(core));
    if (core->stopping) { /* no new work starts during shutdown */
        return at;
    }
    at = earlier(at, propose_deadline(core));
    at = earlier(at, members_deadline(core));
    at = earlier(at, promote_deadline(core));
    at = earlier(at, read_deadline(core));
    at = earlier(at, watch_deadline(core->hub));
    at = earlier(at, compact_deadline(core));
    at = earlier(at, auto_compact_deadline(core));
    at = earlier(at, corrupt_check_deadline(core));
    at = earlier(at, repair_promote_deadline(core));
    at = earlier(at, second_voter_deadline(core));
    at = earlier(at, repair_hash_deadline(core));
    at = earlier(at, wal_repair_deadline(core));
    at = core_files_missing(core) ? at : earlier(at, restart_deadline(core));
    at = earlier(at, priority_deadline(core));
    at = earlier(at, view_deadline(core));
    at = earlier(at, install_deadline(core));
    at = earlier(at, defragment_deadline(core));
    at = earlier(at, heap_trim_deadline(core));
    at = earlier(at, space_deadline(core));
    at = earlier(at, lease_expiry_deadline(core));
    at = earlier(at, lease_call_deadline(core));
    return earlier(at, publish_deadline(core));
}

struct core *core_new(const struct core_config *config, struct raft *raft, struct kv *kv, struct watch_hub *hub,
                      struct core_env *env, uint64_t checkpoint_index, uint64_t now_ms, int64_t wall_ms)
{
    struct core *core = mem_zalloc(sizeof *core);
    core->config = *config;
    if (core->config.max_pending_bytes == 0) {
        core->config.max_pending_bytes = CORE_MAX_PENDING_BYTES;
    }
    if (core->config.heartbeat_ms == 0) {
        core->config.heartbeat_ms = 100;
    }
    if (core->config.election_ms == 0) {
        core->config.election_ms = 1000;
    }
    if (core->config.request_timeout_ms == 0) {
        core->config.request_timeout_ms = 5000 + 2 * core->config.election_ms;
    }
    if (core->config.batch_interval_ms == 0) {
        core->config.batch_interval_ms = 100;
    }
    if (core->config.snapshot_count == 0) {
        core->config.snapshot_count = 10000;
    }
    if (core->config.expiry_interval_ms == 0) {
        core->config.expiry_interval_ms = 500;
    }
    core->env = env;
    core->raft = raft;
    core->kv = kv;
    core->hub = hub;
    core->now_ms = now_ms;
    core->wall_ms = wall_ms;
    core->applied = kv_applied_index(kv);
    core->commit = core->applied;
    core_times_init(&core->times);
    propose_init(core);
    forwarded_init(core);
    members_init(core);
    fence_init(core);
    publish_init(core, checkpoint_index);
    promote_init(core);
    join_quota_init(core);
    read_init(core);
    lease_call_init(core);
    batches_init(core, checkpoint_index);
    view_init(core);
    hash_init(core);
    compaction_init(core);
    defragment_init(core);
    repair_peers_init(core);
    repair_lost_log_init(core);
    repair_hash_init(core);
    return core;
}

/* Fails or cancels all requests and background work in progress. */
static void cancel_all(struct core *core)
{
    propose_fail_all(core, ERR_STOPPED);
    promote_fail_all(core, ERR_STOPPED);
    members_fail_all(core, ERR_STOPPED);
    version_stop(core);
    join_quota_stop(core);
    corrupt_check_stop(core);
    repair_lost_log_stop(core);
    repair_hash_stop(core);
    wal_repair_stop(core);
    restart_stop(core);
    priority_stop(core);
    read_fail_all(core, ERR_STOPPED);
    lease_call_fail_all(core, ERR_STOPPED);
    compact_fail_all(core, ERR_STOPPED);
    defragment_fail_all(core, ERR_STOPPED);
    hash_fail_all(core, ERR_STOPPED);
    view_fail_all(core, ERR_STOPPED);
    forwarded_drop_all(core);
}

void core_free(struct core *core)
{
    CHECK(core->jobs_out == 0);
    cancel_all(core);
    save_free(core);
    fence_free(core);
    install_free(core);
    auto_compact_free(core);
    defragment_free(core);
    index_cache_writing_free(core);
    kv_close(core->kv);
    raft_free(core->raft);
    apply_free(core);
    batches_free(core);
    free(core);
}

void core_step(struct core *core, const struct raft_message *message)
{
    if (serving_isolated(core) || !repair_lost_log_admits(core, message) ||
        (message->type != RAFT_MSG_SNAPSHOT && FAILPOINT_FAILS(raftDropHeartbeat, NULL))) {
        if (message->type == RAFT_MSG_SNAPSHOT && core->env->drop_snapshot != NULL) {
            core->env->drop_snapshot(core->env, message->snapshot);
        }
    } else if (message->type == RAFT_MSG_SNAPSHOT) {
        install_step(core, message);
    } else if (!space_turns_away(core, message) && !second_voter_holds_back(core, message) &&
               !forwarded_hold(core, message) && !forwarded_hold_stand(core, message)) {
        raft_step(core->raft, message);
        serving_step(core, message);
        watch_readers_message(core, message);
    }
}

void core_unreachable(struct core *core, uint64_t id)
{
    raft_unreachable(core->raft, id);
}

void core_peer_gone(struct core *core, uint64_t id)
{
    raft_peer_gone(core->raft, id);
}

void core_peer_connected(struct core *core)
{
    raft_peer_connected(core->raft);
}

void core_snapshot_reported(struct core *core, uint64_t id, bool taken)
{
    raft_snapshot_reported(core->raft, id, taken);
}

void core_advance_election(struct core *core, uint64_t by_ms)
{
    raft_advance_election(core->raft, by_ms);
}

void core_stop(struct core *core)
{
    core->stopping = true;
    cancel_all(core);
    save_commit(core);
}

bool core_stopped(const struct core *core)
{
    return core->stopping && core->jobs_out == 0 && !core->apply.running && !kv_bulk_deleting(core->kv) &&
           core->views.out == 0 && core->install.stage == INSTALL_NONE && batches_idle(core);
}
