/* Advances the commit index (Raft thesis 3.5, 3.6.2). */
#include "base/law.h"
#include "raft/raft_impl.h"

static uint64_t holds_commit(const struct raft *r, const struct member *m)
{
    return (m->progress.id == r->id ? r->log.durable : m->progress.match) >= r->commit;
}

/* Raft thesis 3.6.2 (the paper's 5.4.2): counting replicas never commits an entry of an earlier term, because another
 * leader could still replace it. It is committed together with a later entry of the current term. */
void raft_maybe_commit(struct raft *r)
{
    if (r->role != RAFT_LEADER) {
        return;
    }
    uint64_t match = raft_quorum_match(r);
    if (match == UINT64_MAX || match <= r->commit ||
        (raft_log_term(&r->log, match) != r->term && !CANARY(OLD_TERM_BY_COUNTING))) {
        return;
    }
    r->commit = match;
    CHECK_LAW(1, raft_quorum_of(r, holds_commit), "an entry is committed only when a quorum has it on disk");
    raft_reads_release(r);
}
