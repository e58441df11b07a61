/* Members with a full disk. Such a member accepts no entries and must not hold up the others, but its vote still
 * counts. It reports its state to the leader. Once per election timeout the leader checks whether the members with
 * free space are a quorum, and tells all members. Both travel on heartbeats. */
#include "raft/raft_impl.h"

/* A degraded member skips this many campaigns so that one with free space can win. Its log may be the longest. */
#define TIMES_PASSED_OVER 2
#define AWAITED_COUNTS 7 /* election timeouts, as long as a request waits by default */

void raft_set_full(struct raft *r, bool full)
{
    raft_event(r);
    r->full = full;
}

bool raft_quorum_full(const struct raft *r)
{
    return raft_alone(r) ? r->full : r->quorum_full;
}

bool raft_degraded(const struct raft *r)
{
    return r->full && !raft_quorum_full(r);
}

bool raft_passes_over(struct raft *r)
{
    return raft_degraded(r) && r->passed_over++ < TIMES_PASSED_OVER;
}

static uint64_t may_have_free_space(const struct raft *r, const struct member *m)
{
    return m->progress.id == r->id ? !r->full : !m->progress.full;
}

/* If the quorum lacks only a member that is down, that member may be restarting. So writes wait for AWAITED_COUNTS
 * election timeouts before they are refused. */
void raft_check_space(struct raft *r)
{
    bool full = r->full;
    for (size_t i = 0; i < r->member_count; i++) {
        full |= r->members[i].progress.full;
    }
    full = full && !raft_quorum_has_space(r);
    r->checks_without_space = full ? r->checks_without_space + 1 : 0;
    if (full && !r->quorum_full && r->checks_without_space < AWAITED_COUNTS) {
        full = !raft_quorum_of(r, may_have_free_space);
    }
    r->heartbeat_wanted = r->heartbeat_wanted || full != r->quorum_full; /* notify the followers of a change */
    r->quorum_full = full;
}

void raft_space_reported(struct member *m, bool full)
{
    if (m->progress.full && !full && m->progress.state == RAFT_REPLICATE) {
        progress_probe(m); /* it dropped the entries that were sent while it was full */
    }
    m->progress.full = full;
}
