/* Decides when a running member repairs its WAL. The repair is a checkpoint that replaces the log instead of appending
 * to it (core/member/checkpoint.c). */
#include "core/repair/wal_repair.h"
#include "core/core_impl.h"

#include <stdio.h>

#define RETRY_MS 5000

/* The position of the damage is not tracked: every entry that the log has now counts as affected. */
static void wait_for_last_entry(struct core *core)
{
    struct checkpoints *checkpoints = &core->checkpoints;
    uint64_t index = raft_status(core->raft).last_index;
    core->wal_repair.index = index;
    if (core->config.explicit_checkpoints && checkpoints->wanted_index < index) {
        checkpoints->wanted_index = index;
    }
}

void core_wal_damaged(struct core *core, const char *reason)
{
    struct wal_repair *repair = &core->wal_repair;
    if (repair->needed || core->stopping || !repair_enabled(core)) {
        return;
    }
    *repair =
        (struct wal_repair){.needed = true, .job = {.member_id = core_member_id(core), .found_ms = core->wall_ms}};
    snprintf(repair->job.cause, sizeof repair->job.cause, "%s", reason);
    wait_for_last_entry(core);
}

bool core_wal_repairing(const struct core *core)
{
    return core->wal_repair.needed;
}

bool wal_repair_read_failed(struct core *core, const struct core_log_read *read)
{
    if (read->from > core->applied) {
        core->env->damaged(core->env, CORE_DAMAGE_LOG, read->damage);
        return false;
    }
    core_wal_damaged(core, read->damage);
    return true;
}

struct core_wal_repair *wal_repair_due(struct core *core, struct raft_position at)
{
    struct wal_repair *repair = &core->wal_repair;
    if (!repair->needed || repair->due_ms != 0 || at.term == 0 || at.index < repair->index ||
        at.index < core->checkpoints.index) {
        return NULL;
    }
    repair->job.now_ms = core->wall_ms;
    return &repair->job;
}

void wal_repair_done(struct core *core, int error)
{
    struct wal_repair *repair = &core->wal_repair;
    if (error == 0) {
        repair->needed = false;
        return;
    }
    repair->due_ms = core->now_ms + RETRY_MS;
    wait_for_last_entry(core); /* the entries that were to be copied may be damaged too */
}

void wal_repair_slice(struct core *core)
{
    struct wal_repair *repair = &core->wal_repair;
    if (!repair->needed || core->now_ms < repair->due_ms) {
        return;
    }
    repair->due_ms = 0;
    uint64_t last = raft_status(core->raft).last_index;
    if (last < repair->index) { /* a new leader has truncated uncommitted entries */
        repair->index = last;
    }
    wal_repair_checkpoint(core);
}

uint64_t wal_repair_deadline(const struct core *core)
{
    return core->wal_repair.needed && core->wal_repair.due_ms != 0 ? core->wal_repair.due_ms : UINT64_MAX;
}

void wal_repair_stop(struct core *core)
{
    core->wal_repair.needed = false;
}
