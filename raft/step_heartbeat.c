/* Handles heartbeats and their responses. Neither waits for the disk: they carry only the leader's identity and
 * state that is already durable. */
#include "base/bytes.h"
#include "raft/raft_impl.h"

/* The leader sends a commit index only as far as the logs match (raft.md: min(match, committed)). A member that has
 * lost its data may still receive an index beyond its log, so raft_commit_to caps it. */
void raft_step_heartbeat(struct raft *r, const struct raft_message *m)
{
    raft_commit_to(r, m->commit);
    r->quorum_full = m->reject;
    if (m->log_term == RAFT_HINT_ONLY) {
        return;
    }
    struct raft_message *response = raft_message_now(r, RAFT_MSG_HEARTBEAT_RESPONSE, m->from);
    response->reject = r->full;
    response->reject_hint = raft_fitness_encode(r->fitness);
    response->context_len = m->context_len;
    memcpy(response->context, m->context, m->context_len);
}

/* Raft thesis 6.4, step 3: the echoed context confirms all reads up to that number. A leader numbers its reads from 1,
 * and ignores a number that it has not issued. */
static void confirm_reads(struct raft *r, const struct raft_message *m, struct member *from)
{
    if (m->context_len != 8) {
        return;
    }
    uint64_t position = get_le64(m->context);
    if (position > from->read_ack && position <= raft_reads_position(r)) {
        from->read_ack = position;
        raft_reads_confirm(r);
    }
}

/* Whether to check that earlier appends have arrived. Every read causes a heartbeat, and entries are often in flight at
 * that moment. Such a heartbeat is a reason only if the follower has not acknowledged them for a heartbeat interval. */
static bool may_have_lost_appends(const struct raft *r, const struct raft_message *m, const struct member *from)
{
    if (from->progress.state == RAFT_PROBE) {
        return true;
    }
    bool recent = from->timed_index != 0 && r->now_ms < from->timed_ms + r->heartbeat_ms;
    return from->progress.match < r->log.last && !(m->context_len > 0 && recent);
}

void raft_step_heartbeat_response(struct raft *r, const struct raft_message *m)
{
    struct member *from = raft_member(r, m->from);
    if (r->role != RAFT_LEADER || from == NULL) {
        return;
    }
    raft_space_reported(from, m->reject);
    from->fitness = m->reject_hint;
    from->has_fitness = true;
    from->paused = false;
    if (may_have_lost_appends(r, m, from)) {
        from->append_wanted = true;
    }
    confirm_reads(r, m, from);
}
