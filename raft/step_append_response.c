/* Handles an AppendEntries response at the leader (Raft thesis 3.5; raft.md "Leader per-peer progress"). */
#include "raft/raft_impl.h"

/* Raft thesis 3.5: the logs diverge at an earlier index. The follower's hint skips its entries with too high a term,
 * and the leader then skips its own in the same way. */
static void rejected(struct raft *r, const struct raft_message *m, struct member *from)
{
    uint64_t hint = m->reject_hint;
    if (m->log_term > 0 && hint <= r->log.last) {
        hint = raft_log_last_of_term(&r->log, hint, m->log_term);
    }
    if (!progress_rejected(from, m->index, hint)) {
        return;
    }
    if (from->progress.state == RAFT_REPLICATE) {
        progress_probe(from);
    }
    from->append_wanted = true;
}

static void accepted(struct raft *r, const struct raft_message *m, struct member *from)
{
    struct raft_progress *p = &from->progress;
    bool advanced = progress_acknowledged(from, m->index);
    if (!advanced && !(p->match == m->index && p->state == RAFT_PROBE)) {
        return;
    }
    switch (p->state) {
    case RAFT_PROBE:
        progress_replicate(from);
        break;
    case RAFT_SNAPSHOT:
        if (p->match >= r->log.start.index) {
            progress_replicate(from);
        }
        break;
    case RAFT_REPLICATE:
        inflight_acknowledge(&from->inflight, m->index);
        break;
    }
    raft_maybe_commit(r);
    raft_transfer_progress(r, from);
}

void raft_step_append_response(struct raft *r, const struct raft_message *m)
{
    struct member *from = raft_member(r, m->from);
    if (r->role != RAFT_LEADER || from == NULL) {
        return;
    }
    if (m->reject) {
        rejected(r, m, from);
    } else if (m->index <= r->log.last) { /* a follower cannot match more than the leader has */
        accepted(r, m, from);
    }
}
