/* Raft's timers. Each role has a few deadlines, and a tick handles those that have passed. */
#include "base/budget.h"
#include "base/check.h"
#include "raft/raft_impl.h"

static bool others_vote(const struct raft *r)
{
    return !raft_alone(r);
}

uint64_t raft_deadline(const struct raft *r)
{
    if (r->role != RAFT_LEADER) {
        return earlier(r->election_due_ms, r->early_due_ms);
    }
    uint64_t due = earlier(earlier(r->heartbeat_due_ms, r->check_due_ms), r->notice_due_ms);
    return r->transferee == RAFT_NONE ? due : earlier(due, r->transfer_due_ms);
}

/* Random in [E, 1.5 E], where E is the election timeout, so that split votes are rare (Raft thesis 3.4). etcd draws up
 * to 2 E, but in whole heartbeats. With milliseconds, half that range is enough, and the cluster is leaderless for less
 * time. An arbiter draws from [1.75 E, 2 E], so it campaigns only if the others could not win. */
static uint64_t random_timeout(struct raft *r)
{
    if (r->fitness.priority == RAFT_PRIORITY_ARBITER) {
        return 2 * (uint64_t)r->election_ms - random_below(&r->random, r->election_ms / 4 + 1);
    }
    return r->election_ms + random_below(&r->random, r->election_ms / 2 + 1);
}

void raft_draw_election_timeout(struct raft *r)
{
    r->election_timeout_ms = random_timeout(r);
    r->election_due_ms = RAFT_NEVER;
    raft_arm_timers(r);
}

void raft_leader_heard(struct raft *r, uint64_t leader)
{
    r->leader_heard_ms = r->now_ms;
    r->early_due_ms = RAFT_NEVER;
    r->lateness_forgiven = false;
    r->passed_over = 0;
    if (r->election_due_ms != RAFT_NEVER) {
        r->election_due_ms = r->now_ms + r->election_timeout_ms;
    }
    if (r->leader != leader) {
        CHECK(r->leader == RAFT_NONE, "two leaders in term %lu", (unsigned long)r->term);
        r->leader = leader;
        raft_reads_release(r);
    }
}

void raft_arm_timers(struct raft *r)
{
    bool leads = r->role == RAFT_LEADER;
    bool campaigns = !leads && raft_ids_has(&r->conf.voters, r->id);
    if (!campaigns && !leads) {
        campaigns = raft_ids_has(&r->conf.voters_outgoing, r->id);
    }
    if (!campaigns) {
        r->election_due_ms = RAFT_NEVER;
    } else if (r->election_due_ms == RAFT_NEVER) {
        r->election_due_ms = r->now_ms + r->election_timeout_ms;
        r->lateness_forgiven = false;
    }
    bool has_followers = leads && (r->member_count > 1 || raft_member(r, r->id) == NULL);
    if (!has_followers) {
        r->heartbeat_due_ms = RAFT_NEVER;
    } else if (r->heartbeat_due_ms == RAFT_NEVER) {
        r->heartbeat_due_ms = r->now_ms + r->heartbeat_ms;
    }
    if (!leads || !others_vote(r)) {
        r->check_due_ms = RAFT_NEVER;
    } else if (r->check_due_ms == RAFT_NEVER) {
        r->check_due_ms = r->now_ms + r->election_ms;
        r->lateness_forgiven = false;
    }
}

/* A vote is sent only once it is durable, so the election timer restarts now. */
void raft_vote_saved(struct raft *r)
{
    if (r->vote != RAFT_NONE && r->election_due_ms != RAFT_NEVER) {
        r->election_due_ms = r->now_ms + r->election_timeout_ms;
    }
    if (r->counts_votes) {
        raft_poll(r, BALLOT_VOTE, r->id, true);
    }
}

bool raft_leader_gone(const struct raft *r)
{
    return r->early_due_ms != RAFT_NEVER;
}

bool raft_in_lease(const struct raft *r)
{
    return r->role == RAFT_LEADER ||
           (r->leader != RAFT_NONE && !raft_leader_gone(r) && r->now_ms < r->leader_heard_ms + r->election_ms);
}

/* A member whose disk does not respond could neither save its own vote nor lead. */
void raft_campaign_if_able(struct raft *r)
{
    if (!raft_disk_stalled(r) && raft_state_durable(r) && !raft_passes_over(r)) {
        raft_campaign(r, r->pre_vote ? CAMPAIGN_PRE : CAMPAIGN_ELECTION);
    }
}

/* --- early elections ---------------------------------------------------------------------------------------------- */

/* Waits 0.2 to 0.7 heartbeat intervals (about one for an arbiter), in which a leader that only lost its connections can
 * reconnect. The attempts repeat, because the other followers may not have noticed yet. They stop when the ordinary
 * election timeout takes over. */
static void plan_early_pre_vote(struct raft *r)
{
    uint64_t wait_ms = 1 + (random_timeout(r) - r->election_ms * 4 / 5) * r->heartbeat_ms / r->election_ms;
    r->early_due_ms = r->now_ms < r->leader_heard_ms + r->election_ms ? r->now_ms + wait_ms : RAFT_NEVER;
}

/* Without pre-vote, one follower's mistake would depose the leader. */
void raft_peer_gone(struct raft *r, uint64_t id)
{
    raft_event(r);
    if (r->pre_vote && r->role == RAFT_FOLLOWER && r->leader == id && !raft_leader_gone(r)) {
        plan_early_pre_vote(r);
        r->dirty = true;
    }
}

void raft_peer_connected(struct raft *r)
{
    raft_event(r);
    if (r->role == RAFT_PRE_CANDIDATE) {
        raft_campaign_if_able(r);
    }
}

/* --- ticks -------------------------------------------------------------------------------------------------------- */

/* A tick long after its deadline means that this process was paused, and the other members' messages may be waiting in
 * the sockets. So the deadline is extended once, by a heartbeat interval. Returns true if it was. */
static bool extend_after_pause(struct raft *r, uint64_t *due_ms)
{
    uint64_t moment = r->heartbeat_ms;
    if (r->lateness_forgiven || r->now_ms < *due_ms + moment) {
        return false;
    }
    r->lateness_forgiven = true;
    *due_ms = r->now_ms + moment;
    return true;
}

static void election_timeout(struct raft *r)
{
    if (r->now_ms >= r->early_due_ms) {
        plan_early_pre_vote(r);
    } else if (extend_after_pause(r, &r->election_due_ms)) {
        return;
    } else {
        raft_draw_election_timeout(r);
    }
    raft_campaign_if_able(r);
}

/* Raft thesis 6.2: a leader that has not heard from a quorum for an election timeout steps down, so that its clients
 * look for another leader. */
static void check_quorum(struct raft *r)
{
    if (extend_after_pause(r, &r->check_due_ms)) {
        return;
    }
    if (!raft_quorum_heard(r)) {
        raft_become_follower(r, r->term, RAFT_NONE);
        return;
    }
    raft_check_space(r);
    for (size_t i = 0; i < r->member_count; i++) {
        r->members[i].heard = false;
    }
    r->check_due_ms = r->now_ms + r->election_ms;
    r->lateness_forgiven = false;
    if (raft_degraded(r) && r->transferee == RAFT_NONE) {
        raft_leave(r);
    }
}

static void tick_leader(struct raft *r)
{
    if (r->now_ms >= r->heartbeat_due_ms) {
        r->heartbeat_wanted = true;
    }
    if (r->transferee != RAFT_NONE && r->now_ms >= r->transfer_due_ms) {
        raft_transfer_timeout(r);
    }
    if (r->role == RAFT_LEADER && r->now_ms >= r->check_due_ms) {
        check_quorum(r);
    }
}

void raft_tick(struct raft *r, uint64_t now_ms)
{
    raft_event(r);
    CHECK(now_ms >= r->now_ms, "time went from %lu to %lu", (unsigned long)r->now_ms, (unsigned long)now_ms);
    r->now_ms = now_ms;
    if (r->role == RAFT_LEADER) {
        raft_leave_if_stalled(r);
    }
    raft_evict(r); /* a follower may have caught up, or fallen silent */
    if (now_ms < raft_deadline(r)) {
        return;
    }
    r->dirty = true;
    if (r->role == RAFT_LEADER) {
        tick_leader(r);
    } else {
        election_timeout(r);
    }
}

void raft_advance_election(struct raft *r, uint64_t by_ms)
{
    raft_event(r);
    if (r->role == RAFT_LEADER || r->leader != RAFT_NONE || r->election_due_ms == RAFT_NEVER) {
        return;
    }
    uint64_t left = r->election_due_ms > r->now_ms ? r->election_due_ms - r->now_ms : 0;
    r->election_due_ms -= left < by_ms ? left : by_ms;
    r->dirty = true;
}
