/* Leadership transfer (Raft thesis 3.10). The leader stops accepting proposals, brings the transferee up to date and
 * tells it to campaign at once. If that fails within an election timeout, the leader continues. */
#include "base/check.h"
#include "base/error.h"
#include "raft/raft_impl.h"

#define FASTER_FACTOR 4
#define HUNG_ELECTIONS 7 /* the default request timeout: no write that waits for this disk can succeed any more */

/* Tells the transferee to campaign. A removed leader then steps down (4.2.2), because no successor will contact it. */
static void send_timeout_now(struct raft *r, uint64_t to)
{
    raft_message_now(r, RAFT_MSG_TIMEOUT_NOW, to);
    if (raft_member(r, r->id) == NULL) {
        raft_become_follower(r, r->term, RAFT_NONE);
    }
}

static void start_transfer(struct raft *r, struct member *to)
{
    r->transferee = to->progress.id;
    r->transfer_due_ms = r->now_ms + r->election_ms;
    if (r->check_due_ms != RAFT_NEVER) {
        r->check_due_ms = r->now_ms + r->election_ms;
    }
    if (to->progress.match == r->log.last) {
        send_timeout_now(r, r->transferee);
    } else {
        to->append_wanted = true;
    }
    r->dirty = true;
}

/* A request for another transferee replaces the transfer in progress. Repeating a request changes nothing. */
static int request_transfer(struct raft *r, uint64_t id)
{
    struct member *to = raft_member(r, id);
    if (to == NULL || to->progress.learner || (to->progress.full && !raft_quorum_full(r))) {
        return ERR_BAD_LEADER_TRANSFEREE;
    }
    if (id == r->transferee) {
        return 0;
    }
    r->transferee = RAFT_NONE;
    if (id != r->id) {
        start_transfer(r, to);
    }
    return 0;
}

/* Priority decides only between members that have every committed entry, since another one would delay the transfer. */
static bool better_transferee(const struct raft *r, const struct member *m, const struct member *than)
{
    unsigned priority = raft_fitness_decode(m->fitness).priority, other = raft_fitness_decode(than->fitness).priority;
    if (priority != other && m->progress.match >= r->commit && than->progress.match >= r->commit) {
        return priority > other;
    }
    return m->progress.match > than->progress.match;
}

static bool responds(const struct raft *r, const struct member *m)
{
    return r->now_ms < m->heard_ms + r->election_ms;
}

/* True for another voter that responded recently and has free disk space. */
static uint64_t is_available(const struct raft *r, const struct member *m)
{
    return m->progress.id != r->id && !m->progress.learner && !m->progress.full && responds(r, m);
}

static struct member *best_transferee(struct raft *r,
                                      uint64_t (*qualifies)(const struct raft *r, const struct member *m))
{
    struct member *best = NULL;
    for (size_t i = 0; i < r->member_count; i++) {
        struct member *m = &r->members[i];
        if (qualifies(r, m) && (best == NULL || better_transferee(r, m, best))) {
            best = m;
        }
    }
    return best;
}

int raft_transfer(struct raft *r, uint64_t to)
{
    raft_event(r);
    if (r->role != RAFT_LEADER) {
        if (r->leader == RAFT_NONE) {
            return ERR_NO_LEADER;
        }
        if (to != RAFT_NONE) {
            raft_message_now(r, RAFT_MSG_TRANSFER_LEADER, r->leader)->from = to;
        }
        return to == RAFT_NONE ? ERR_BAD_LEADER_TRANSFEREE : 0;
    }
    if (to == RAFT_NONE) {
        const struct member *transferee = best_transferee(r, is_available);
        to = transferee == NULL ? RAFT_NONE : transferee->progress.id;
    }
    return request_transfer(r, to);
}

void raft_step_transfer(struct raft *r, const struct raft_message *m)
{
    if (r->role == RAFT_LEADER) {
        (void)request_transfer(r, m->from);
    } else if (r->role == RAFT_FOLLOWER && r->leader != RAFT_NONE && r->leader != m->from) {
        raft_message_now(r, RAFT_MSG_TRANSFER_LEADER, r->leader)->from = m->from;
    }
}

void raft_transfer_progress(struct raft *r, struct member *m)
{
    if (m->progress.id == r->transferee && m->progress.match == r->log.last) {
        send_timeout_now(r, r->transferee);
    }
}

/* Raft thesis 3.10: the transferee campaigns at once, without a pre-vote. */
void raft_step_timeout_now(struct raft *r, const struct raft_message *m)
{
    (void)m;
    if (r->role == RAFT_FOLLOWER && !raft_degraded(r)) {
        r->transfers++;
        raft_campaign(r, CAMPAIGN_TRANSFER);
    }
}

/* --- a leader whose disk stalls or is full ------------------------------------------------------------------------ */

/* True if a WAL sync has been pending for an election timeout. The other members can still commit without this one, but
 * its own clients may have to wait. */
bool raft_disk_stalled(const struct raft *r)
{
    return r->disk_since_ms != RAFT_NEVER && r->now_ms >= r->disk_since_ms + r->election_ms;
}

/* A member that has just failed still looks fast. So it must have responded since the disk counts as stalled, and to one
 * of the last two heartbeats. */
static uint64_t is_much_faster(const struct raft *r, const struct member *m)
{
    bool alive =
        m->heard_ms >= r->disk_since_ms + r->election_ms && r->now_ms <= m->heard_ms + 2 * (uint64_t)r->heartbeat_ms;
    return alive && is_available(r, m) && progress_ack_ms(r, m) * FASTER_FACTOR <= r->now_ms - r->disk_since_ms;
}

static uint64_t may_be_much_faster(const struct raft *r, const struct member *m)
{
    return is_much_faster(r, m) || (m->progress.id != r->id && !responds(r, m));
}

/* A leader with a stalled disk still serves slowly, and an election needs a sync on a quorum. So it leaves only for a
 * quorum of much faster members. Once its disk counts as hung, it also counts the members that it cannot hear, because
 * the transferee may reach them. NULL = it stays. */
static struct member *transferee_if_stalled(struct raft *r)
{
    if (!raft_disk_stalled(r)) {
        return NULL;
    }
    bool hung = r->now_ms >= r->disk_since_ms + (uint64_t)HUNG_ELECTIONS * r->election_ms;
    return raft_quorum_of(r, hung ? may_be_much_faster : is_much_faster) ? best_transferee(r, is_much_faster) : NULL;
}

void raft_leave_if_stalled(struct raft *r)
{
    struct member *transferee = r->transferee == RAFT_NONE ? transferee_if_stalled(r) : NULL;
    if (transferee != NULL) {
        start_transfer(r, transferee);
    }
}

void raft_leave(struct raft *r)
{
    struct member *transferee = best_transferee(r, is_available);
    if (transferee != NULL) {
        start_transfer(r, transferee);
    } else {
        raft_become_follower(r, r->term, RAFT_NONE);
    }
}

void raft_transfer_timeout(struct raft *r)
{
    r->transferee = RAFT_NONE;
    r->dirty = true;
    if (transferee_if_stalled(r) != NULL || raft_degraded(r)) {
        raft_become_follower(r, r->term, RAFT_NONE);
    } else {
        raft_leave_joint(r); /* the transfer may have blocked this proposal */
    }
}

void raft_set_fitness(struct raft *r, struct raft_fitness fitness)
{
    raft_event(r);
    CHECK(fitness.priority <= RAFT_PRIORITY_MAX);
    bool new_priority = fitness.priority != r->fitness.priority;
    r->fitness = fitness;
    if (new_priority && fitness.priority == RAFT_PRIORITY_ARBITER) {
        raft_draw_election_timeout(r);
        r->dirty = true;
    }
}

bool raft_fitness_of(const struct raft *r, uint64_t id, struct raft_fitness *out)
{
    const struct member *m = r->role == RAFT_LEADER ? raft_member(r, id) : NULL;
    if (m == NULL || !m->has_fitness) {
        return false;
    }
    *out = raft_fitness_decode(m->fitness);
    return true;
}

uint64_t raft_durable_index(const struct raft *r)
{
    return r->log.durable;
}
