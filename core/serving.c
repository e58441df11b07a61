/* Decides when this member cannot serve its clients (core_refusal). There are three reasons:
 *
 * - Its disk is full, and the others are a quorum with free space (space.c).
 * - It is stalled: the leader reports committed entries, and this member has applied none for a request timeout.
 *   Requests would time out here anyway, so refusing them costs a client nothing. A disk that is merely slow does not
 *   count, nor does one that the quorum needs, because nothing is committed without it. A leader that has
 *   handed over while its disk hangs is stalled at once.
 * - Its files are missing from the data directory, so a restart would lose whatever it acknowledges. It exchanges no
 *   more Raft messages, but keeps running, because its open files may be the only copy of the data. */
#include "core/core_impl.h"

int core_refusal(const struct core *core)
{
    if (core->serving.files_missing && core->role != RAFT_LEADER) {
        return ERR_MEMBER_FILES_MISSING;
    }
    return core->space.degraded ? ERR_MEMBER_FULL : core->serving.stalled ? ERR_MEMBER_STALLED : 0;
}

/* --- missing files ------------------------------------------------------------------------------------------------ */

void core_set_files_missing(struct core *core, bool missing)
{
    if (missing && !core->serving.files_missing && raft_status(core->raft).role == RAFT_LEADER) {
        (void)raft_transfer(core->raft, RAFT_NONE); /* without a transferee, the others time out and elect a leader */
    }
    core->serving.files_missing = missing;
}

bool core_files_missing(const struct core *core)
{
    return core->serving.files_missing;
}

bool serving_isolated(const struct core *core)
{
    return core->serving.files_missing && raft_status(core->raft).transferee == RAFT_NONE;
}

/* --- a stalled member --------------------------------------------------------------------------------------------- */

/* Only appends carry the leader's real commit index. A heartbeat's never exceeds what this member has acknowledged. */
void serving_step(struct core *core, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_APPEND && message->term >= core->term) {
        core->serving.leader_commit = message->commit;
    }
}

static bool is_stalled(struct core *core)
{
    struct core_serving *serving = &core->serving;
    bool working = core->applied != serving->applied || core->apply.running || kv_bulk_deleting(core->kv);
    bool follows = core->leader != RAFT_NONE && core->role != RAFT_LEADER;
    serving->applied = core->applied;
    if (working || !follows || serving->leader_commit <= core->applied) {
        serving->stalls_at_ms = 0;
        return false;
    }
    if (serving->stalls_at_ms == 0) {
        serving->stalls_at_ms = core->now_ms + core->config.request_timeout_ms;
    }
    return core->now_ms >= serving->stalls_at_ms;
}

/* A former leader gets no entries until it has stored the new term, so waiting for a request timeout would only lose
 * requests. */
static bool has_left_with_hung_disk(struct core *core)
{
    bool *left = &core->serving.left_with_hung_disk;
    if (core->role == RAFT_LEADER || *left) {
        const struct raft_status status = raft_status(core->raft);
        *left = status.hangs && (status.role != RAFT_LEADER ? *left : status.transferee != RAFT_NONE);
    }
    return *left && core->role != RAFT_LEADER;
}

/* The leader's heartbeats cause enough turns, so this needs no deadline. */
int serving_slice(struct core *core)
{
    bool left = has_left_with_hung_disk(core);
    core->serving.stalled = is_stalled(core) || left;
    int before = core->serving.refusal;
    core->serving.refusal = core_refusal(core);
    return before == 0 ? core->serving.refusal : 0;
}
