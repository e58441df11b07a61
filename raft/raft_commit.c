/* Advances the commit index (Raft thesis 3.5, 3.6.2). */
#include "base/canary.h"
#include "raft/raft_impl.h"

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
    raft_reads_release(r);
}
