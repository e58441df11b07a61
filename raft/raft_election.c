/* Roles and campaigns (Raft thesis 3.4; pre-vote: 9.6; asynchronous disk: 10.2.1). A vote counts only when it is
 * durable, including a candidate's own vote.
 *
 * A sync may take longer than the election timeout. A candidate that times out requests pre-votes again, but stays in
 * its term, so it keeps counting the votes of that term. */
#include "base/check.h"
#include "raft/raft_impl.h"

bool raft_alone(const struct raft *r)
{
    const struct raft_ids *in = &r->conf.voters, *out = &r->conf.voters_outgoing;
    return in->count == 1 && in->ids[0] == r->id && (out->count == 0 || (out->count == 1 && out->ids[0] == r->id));
}

bool raft_is_voter(const struct raft *r, uint64_t id)
{
    return raft_ids_has(&r->conf.voters, id) || raft_ids_has(&r->conf.voters_outgoing, id);
}

/* Clears the state that belongs to one role in one term. */
static void reset(struct raft *r, uint64_t term)
{
    CHECK(term >= r->term);
    if (term > r->term) {
        r->term = term;
        r->vote = RAFT_NONE;
        r->early_due_ms = RAFT_NEVER;
        raft_out_drop(r);
    }
    r->dirty = true;
    r->leader = r->transferee = RAFT_NONE;
    r->heartbeat_wanted = r->counts_votes = false;
    r->pending_conf_index = r->checks_without_space = 0;
    r->ack.to = RAFT_NONE;
    r->ack.owed = false;
    for (size_t i = 0; i < r->member_count; i++) {
        r->members[i].votes[BALLOT_VOTE] = VOTE_UNKNOWN;
        progress_reset(r, &r->members[i]);
    }
    raft_reads_reset(r);
}

/* True if a committed configuration change is not applied yet. It may change the voters, so a campaign must wait. */
static bool conf_change_waits(const struct raft *r)
{
    for (uint64_t i = r->applied + 1; i <= r->commit; i++) {
        bool here;
        const struct raft_entry *e = raft_log_slot(&r->log, i, &here);
        if (e->type != RAFT_ENTRY_NORMAL) {
            return true;
        }
    }
    return false;
}

static bool may_campaign(const struct raft *r)
{
    return raft_is_voter(r, r->id) && !r->installing && !conf_change_waits(r);
}

/* Raft thesis 9.6: a pre-candidate keeps its term, so a member that cannot win does not disrupt the others. */
static void become_pre_candidate(struct raft *r)
{
    CHECK(r->role != RAFT_LEADER);
    r->role = RAFT_PRE_CANDIDATE;
    r->leader = RAFT_NONE;
    r->dirty = true;
    for (size_t i = 0; i < r->member_count; i++) {
        r->members[i].votes[BALLOT_PRE_VOTE] = VOTE_UNKNOWN;
    }
    raft_reads_reset(r);
}

static void become_candidate(struct raft *r)
{
    CHECK(r->role != RAFT_LEADER);
    reset(r, r->term + 1);
    r->role = RAFT_CANDIDATE;
    r->vote = r->id;
    r->counts_votes = true;
    raft_draw_election_timeout(r);
}

/* A request says what this member's log holds, so the log must be durable. It does not wait for the member's own vote:
 * the voters sync at the same time, and none of them starts a rival campaign meanwhile. A pre-vote waits for every sync,
 * because a member whose disk does not respond should not campaign. */
static void request_votes(struct raft *r, enum campaign kind)
{
    static const char transfer[] = "CampaignTransfer"; /* raft.md: makes the voters ignore the old leader's lease */
    for (size_t i = 0; i < r->member_count; i++) {
        uint64_t id = r->members[i].progress.id;
        if (id == r->id || !raft_is_voter(r, id)) {
            continue;
        }
        bool pre = kind == CAMPAIGN_PRE;
        enum raft_message_type type = pre ? RAFT_MSG_PRE_VOTE : RAFT_MSG_VOTE;
        struct raft_message *m =
            pre || r->log.durable < r->log.last ? raft_message_durable(r, type, id) : raft_message_now(r, type, id);
        m->term = pre ? r->term + 1 : r->term;
        m->index = r->log.last;
        m->log_term = raft_log_term(&r->log, r->log.last);
        if (kind == CAMPAIGN_TRANSFER) {
            m->context_len = sizeof transfer - 1;
            memcpy(m->context, transfer, m->context_len);
        }
    }
}

static void campaign(struct raft *r, enum campaign kind)
{
    if (kind == CAMPAIGN_PRE) {
        become_pre_candidate(r);
        request_votes(r, kind);
        raft_poll(r, BALLOT_PRE_VOTE, r->id, true); /* a pre-vote needs no sync */
    } else {
        become_candidate(r);
        request_votes(r, kind);
    }
}

void raft_campaign(struct raft *r, enum campaign kind)
{
    if (r->role != RAFT_LEADER && may_campaign(r)) {
        campaign(r, kind);
    }
}

void raft_campaign_if_alone(struct raft *r)
{
    if (r->role == RAFT_FOLLOWER && raft_alone(r) && may_campaign(r)) {
        campaign(r, CAMPAIGN_ELECTION);
    }
}

/* Raft thesis 3.6.2: a new leader commits earlier entries only through an entry of its own term, so it appends an empty
 * one. It assumes that any entry in its log may be an unapplied configuration change (4.1). */
static void become_leader(struct raft *r)
{
    CHECK(r->counts_votes && raft_state_durable(r));
    raft_out_drop(r); /* a pre-vote that it granted while waiting for its disk could depose it */
    reset(r, r->term);
    r->role = RAFT_LEADER;
    r->leader = r->id;
    r->pending_conf_index = r->log.last;
    struct member *self = raft_member(r, r->id);
    if (self != NULL) {
        self->progress.match = r->log.durable;
        progress_replicate(self);
    }
    raft_arm_timers(r);
    raft_append_own(r, RAFT_ENTRY_NORMAL, NULL);
}

void raft_poll(struct raft *r, enum ballot ballot, uint64_t from, bool granted)
{
    struct member *m = raft_member(r, from);
    if (m != NULL && m->votes[ballot] == VOTE_UNKNOWN) {
        m->votes[ballot] = granted ? VOTE_GRANTED : VOTE_REJECTED;
    }
    switch (raft_vote_outcome(r, ballot)) {
    case OUTCOME_WON:
        if (ballot == BALLOT_PRE_VOTE) {
            campaign(r, CAMPAIGN_ELECTION);
        } else if (raft_state_durable(r)) { /* otherwise it could win this term again after a crash */
            become_leader(r);
        }
        break;
    case OUTCOME_LOST:
        if (ballot == BALLOT_PRE_VOTE || r->role == RAFT_CANDIDATE) {
            raft_become_follower(r, r->term, RAFT_NONE);
        }
        break;
    case OUTCOME_OPEN:
        break;
    }
}

/* Raft thesis 3.4: hearing from a leader or granting a vote restarts the election timer, but learning of a higher term
 * does not. Otherwise, candidates that cannot win would delay the member that can. */
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader)
{
    bool led = r->role == RAFT_LEADER;
    reset(r, term);
    r->role = RAFT_FOLLOWER;
    if (led || leader != RAFT_NONE) {
        raft_draw_election_timeout(r);
    }
    if (leader != RAFT_NONE) {
        raft_leader_heard(r, leader);
    }
}
