/* RequestVote, pre-vote and their responses (Raft thesis 3.4, 3.6.1, 9.6; raft.md "Term and vote handling"). */
#include "base/canary.h"
#include "raft/raft_impl.h"

/* Raft thesis 3.6.1: the log with the higher last term is more up to date; with equal terms, the longer log is. */
static bool up_to_date(const struct raft *r, const struct raft_message *m)
{
    uint64_t last_term = raft_log_term(&r->log, r->log.last);
    return CANARY(STALE_CANDIDATE) || m->log_term > last_term || (m->log_term == last_term && m->index >= r->log.last);
}

/* Raft thesis 3.4: one vote per term, first come, first served. A learner votes too, because the candidate may know of
 * a promotion that the learner has not applied yet. */
static bool may_vote(const struct raft *r, const struct raft_message *m)
{
    return r->vote == m->from || (r->vote == RAFT_NONE && r->leader == RAFT_NONE) ||
           (m->type == RAFT_MSG_PRE_VOTE && m->term > r->term);
}

/* Two pre-candidates whose requests cross would grant each other's, and then split the vote. So the one with the
 * shorter log yields, or with equal logs the one with the higher ID. */
static bool yields(const struct raft *r, const struct raft_message *m)
{
    bool same_log = m->index == r->log.last && m->log_term == raft_log_term(&r->log, r->log.last);
    return r->role == RAFT_PRE_CANDIDATE && !r->counts_votes && (!same_log || m->from < r->id);
}

/* The pre-candidate's log is too short, and neither of them has a leader. The election may then need this member, which
 * would otherwise wait for its own timeout. */
static bool takes_over(const struct raft *r, const struct raft_message *m)
{
    return r->pre_vote && r->role == RAFT_FOLLOWER && m->term > r->term && !raft_in_lease(r) && !up_to_date(r, m) &&
           r->fitness.priority != RAFT_PRIORITY_ARBITER;
}

static void handle_request(struct raft *r, const struct raft_message *m)
{
    bool pre = m->type == RAFT_MSG_PRE_VOTE;
    bool granted = may_vote(r, m) && up_to_date(r, m);
    struct raft_message *response =
        raft_message_durable(r, pre ? RAFT_MSG_PRE_VOTE_RESPONSE : RAFT_MSG_VOTE_RESPONSE, m->from);
    response->reject = !granted;
    if (granted) {
        response->term = m->term; /* a granted pre-vote carries the requested term, not the current one */
        if (!pre) {
            r->vote = CANARY(FORGOTTEN_VOTE) ? RAFT_NONE : m->from;
            raft_draw_election_timeout(r);
        } else if (yields(r, m)) {
            raft_become_follower(r, r->term, RAFT_NONE);
        }
    } else if (pre && takes_over(r, m)) {
        raft_campaign_if_able(r);
    }
}

void raft_step_vote(struct raft *r, const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_MSG_VOTE:
    case RAFT_MSG_PRE_VOTE:
        handle_request(r, m);
        break;
    case RAFT_MSG_VOTE_RESPONSE:
        if (r->counts_votes) {
            raft_poll(r, BALLOT_VOTE, m->from, !m->reject);
        }
        break;
    default:
        /* A granted pre-vote counts only if it is for the next term, and not from an older campaign. */
        if (r->role == RAFT_PRE_CANDIDATE && (m->reject || m->term == r->term + 1)) {
            raft_poll(r, BALLOT_PRE_VOTE, m->from, !m->reject);
        }
        break;
    }
}
