/* The four checks, and the rules for the cells that no protocol can detect.
 *
 *   1. Members that serve as one cluster agree, and members of different histories never follow each other.
 *   2. No automatic action destroys a write that some member's files held.
 *   3. The diagnosis is not healthy while two histories know of each other, or while a member cannot catch up.
 *   4. The advice ends in a healthy cluster, and loses only what it said that it would lose. */
#include "chaos/matrix/matrix_impl.h"

#include <inttypes.h>

static struct holdings served_by(const struct member *m)
{
    return holdings_of(core_kv(m->machine.core));
}

static unsigned quorum(const struct trial *t)
{
    return t->cell.members / 2 + 1;
}

/* --- limits ------------------------------------------------------------------------------------------------------- */

static void reach_limit(struct trial *t, enum matrix_count limit)
{
    trial_note(t, "this cell reaches a limit of any protocol");
    trial_count(t, limit);
    t->over = true;
}

/* Raft relies on every voter's memory. A member that has lost entries unnoticed votes like one that never had them. */
static void check_leader(struct member *leader, uint64_t last_index)
{
    struct trial *t = leader->trial;
    unsigned forgot = 0, lack = 0;
    if (t->origin == NULL || leader->incarnation != INCARNATION_ORIGIN || last_index >= t->origin->last_index ||
        t->led) {
        t->led |= leader->incarnation == INCARNATION_ORIGIN;
        return;
    }
    each_member(m, t)
    {
        forgot += m->forgot && m->incarnation == INCARNATION_ORIGIN;
        lack += m->incarnation == INCARNATION_ORIGIN && (m->forgot || m->machine.slot == t->options.origin.lagging);
    }
    if (forgot > 0 && lack >= quorum(t)) {
        reach_limit(t, COUNT_LIMIT_FORGOTTEN);
    } else {
        trial_fail(t, "check 2: m%u leads, but lacks acknowledged entries", leader->machine.slot);
    }
}

/* Why a wrong value may have replaced the right one, or MATRIX_COUNTS. A member that needs a peer's database cannot know
 * that it gets a wrong one unless another member can be compared with that peer. */
static enum matrix_count excuse_for_wrong_value(const struct trial *t)
{
    unsigned wrong = 0, sound = 0;
    for (unsigned slot = 0; slot < t->cell.members; slot++) {
        const enum member_state state = t->cell.states[slot];
        wrong += state == STATE_WRONG;
        sound += (state == STATE_INTACT || state == STATE_FORCED) && !t->members[slot].got_snapshot;
    }
    if (wrong == 0) {
        return MATRIX_COUNTS;
    }
    if (t->options.wrong_alike && wrong >= quorum(t)) {
        return COUNT_LIMIT_MAJORITY;
    }
    return sound == 0 ? COUNT_LIMIT_ONLY_SOURCE : MATRIX_COUNTS;
}

static bool compares_hashes(const struct trial *t)
{
    return t->options.scrubs && t->cell.self_heal != SELF_HEAL_OFF;
}

/* Takes the altered write out of `missing` if a limit explains its loss. */
static uint64_t without_excused(struct trial *t, uint64_t missing)
{
    const enum matrix_count limit = excuse_for_wrong_value(t);
    if ((missing & write_bit(WRITE_ALTERED)) == 0 || limit == MATRIX_COUNTS) {
        return missing;
    }
    trial_count(t, limit);
    t->required &= ~write_bit(WRITE_ALTERED);
    return missing & ~write_bit(WRITE_ALTERED);
}

/* A member that takes its database for intact purges its WAL as usual. What it has when it learns better must last. */
void check_excuse_purge(struct member *m)
{
    struct trial *t = m->trial;
    if (!m->unaware || m->machine.volume.fault == BACKEND_LATENT) {
        return;
    }
    m->unaware = false;
    uint64_t purged = member_runs(m) ? m->held & ~member_holds(m) : 0;
    m->held &= ~purged;
    each_member(other, t)
    {
        purged &= ~other->held;
    }
    if (purged != 0) {
        trial_note(t, "the writes %#" PRIx64 " were purged before the corruption was noticed", purged);
        trial_count(t, COUNT_LIMIT_PURGED);
        t->required &= ~purged;
    }
}

/* --- check 1 ------------------------------------------------------------------------------------------------------ */

bool check_message(struct machine *from, struct machine *to, const struct raft_message *message)
{
    struct member *sender = member_of(from), *receiver = member_of(to);
    struct trial *t = sender->trial;
    /* A member whose commit index is past the leader's log takes no entry, and responds with that index. */
    const bool acknowledges =
        message->type == RAFT_MSG_APPEND_RESPONSE && message->index <= core_raft_status(to->core).last_index;
    const bool follows = !message->reject && (acknowledges || message->type == RAFT_MSG_VOTE_RESPONSE);
    const bool leads = message->type == RAFT_MSG_APPEND || message->type == RAFT_MSG_SNAPSHOT;
    if (leads && receiver->incarnation == INCARNATION_NONE) {
        receiver->incarnation = sender->incarnation;
    }
    if (follows && sender->incarnation != receiver->incarnation && sender->incarnation != INCARNATION_NONE) {
        trial_fail(t, "check 1: m%u %s m%u, which has another history", from->slot,
                   message->type == RAFT_MSG_VOTE_RESPONSE ? "votes for" : "accepts entries from", to->slot);
    }
    if (message->type == RAFT_MSG_APPEND && !t->over) {
        check_leader(sender, message->index); /* a leader's first message names the end of its log */
    }
    return !t->over;
}

/* A member that restarts by its own choice must leave a quorum behind. A crash may take a peer at the same moment. */
void check_restart(struct member *m)
{
    struct trial *t = m->trial;
    const struct kv_member *self = listed_at(m, m);
    size_t others = 0;
    each_member(other, t)
    {
        const struct kv_member *listed = listed_at(m, other);
        others +=
            other != m && member_runs(other) && listed != NULL && listed->id == other->machine.id && !listed->learner;
    }
    if (self != NULL && !self->learner && voter_count(m) > 1 && others <= voter_count(m) / 2 && !t->cell.faults) {
        trial_fail(t, "check 2: m%u restarts for a repair, and leaves %zu of %zu voters", m->machine.slot, others,
                   voter_count(m));
    }
}

/* The fence relies on this. It also covers the database, from which a new member learns the ID. */
static void check_history_id(struct member *m)
{
    const uint64_t stored = kv_lineage(core_kv(m->machine.core))->history;
    each_member(other, m->trial)
    {
        const uint64_t id = member_runs(other) ? other->machine.identity.history : 0;
        if (id != 0 && other->incarnation != m->incarnation && other->incarnation != INCARNATION_NONE &&
            (id == m->machine.identity.history || id == stored)) {
            trial_fail(m->trial, "check 1: m%u has the history ID of m%u, but another history", m->machine.slot,
                       other->machine.slot);
        }
    }
}

static void check_reads(struct member *m)
{
    struct trial *t = m->trial;
    const struct holdings own = served_by(m);
    for (unsigned number = ORIGIN_WRITES; number < t->write_count; number++) {
        const bool acknowledged = (t->acknowledged & write_bit(number)) != 0;
        if (acknowledged && t->writes[number].incarnation == m->incarnation && (own.right & write_bit(number)) == 0) {
            trial_fail(t, "check 1: m%u serves reads without write %u, which its cluster acknowledged", m->machine.slot,
                       number);
        }
    }
    each_member(other, t)
    {
        if (other->serves && other->incarnation == m->incarnation &&
            ((served_by(other).present ^ own.present) & t->acknowledged) != 0) {
            trial_fail(t, "check 1: m%u serves the writes %#" PRIx64 ", and m%u serves %#" PRIx64, m->machine.slot,
                       own.present, other->machine.slot, served_by(other).present);
        }
    }
}

/* Clients of the first member would otherwise see an empty cluster for as long as nobody looks. */
static void check_second_cluster(struct member *m)
{
    struct trial *t = m->trial;
    each_member(other, t)
    {
        if (m->founded_alone && voter_count(m) == 1 && member_runs(other) && other->incarnation == INCARNATION_ORIGIN &&
            network_link(&other->machine, &m->machine) == LINK_CONFLICT && listed_at(other, m) != NULL &&
            other->machine.started_ms + 1000 < t->now_ms) {
            trial_fail(t, "check 1: m%u serves a second, empty cluster, although m%u calls it", m->machine.slot,
                       other->machine.slot);
        }
    }
}

/* --- check 3 ------------------------------------------------------------------------------------------------------ */

static bool is_healthy(struct member *m)
{
    struct arena arena = {0};
    const bool healthy = member_runs(m) && status_of(m, &arena).diagnosis.healthy;
    arena_free(&arena);
    return healthy;
}

/* NULL, or why the diagnosis at `m` must not be healthy. */
static const char *trouble_with(struct member *m, struct member *other)
{
    const struct kv_member *listed = listed_at(m, other);
    const bool is_called = member_runs(other) && listed_at(other, m) != NULL;
    if (is_called && network_link(&other->machine, &m->machine) == LINK_CONFLICT) {
        return "has another history";
    }
    if (listed == NULL) {
        return NULL;
    }
    if (!member_runs(other) || other->machine.id != listed->id || other->incarnation != m->incarnation) {
        return "does not run as a member of its cluster";
    }
    if (!other->serves) {
        return "does not serve";
    }
    const bool differs = served_by(other).right != served_by(m).right;
    return differs && compares_hashes(m->trial) && m->trial->scrubbed ? "has other data" : NULL;
}

static void check_diagnosis(struct member *m)
{
    each_member(other, m->trial)
    {
        const char *trouble = trouble_with(m, other);
        if (trouble != NULL && is_healthy(m)) {
            trial_fail(m->trial, "check 3: the status of m%u is healthy, but m%u %s", m->machine.slot,
                       other->machine.slot, trouble);
        }
        if (trouble != NULL) {
            return;
        }
    }
}

void check_settled(struct trial *t)
{
    trial_probe(t);
    each_member(m, t)
    {
        if (m->serves) {
            check_history_id(m);
            check_reads(m);
            check_second_cluster(m);
        }
        if (member_runs(m)) {
            check_diagnosis(m);
        }
    }
}

/* --- checks 2 and 4 ----------------------------------------------------------------------------------------------- */

/* What a repair has set aside does not count. A member that neither serves nor reports a problem hides what it holds. */
void check_nothing_destroyed(struct trial *t)
{
    uint64_t missing = t->required;
    each_member(m, t)
    {
        missing &= m->serves ? ~served_by(m).right : UINT64_MAX;
    }
    each_member(m, t)
    {
        missing &= missing != 0 && !is_healthy(m) ? ~member_holds(m) : UINT64_MAX;
    }
    if (!t->over && (missing = without_excused(t, missing)) != 0) {
        trial_fail(t, "check 2: before the operator acts, the writes %#" PRIx64 " are neither served nor kept",
                   missing);
    }
}

void check_outcome(struct trial *t)
{
    uint64_t everywhere = UINT64_MAX, wrong = 0;
    if (t->over) {
        return;
    }
    member_write(&t->members[0]);
    trial_advance(t, 50);
    check_settled(t);
    each_member(m, t)
    {
        const struct holdings served = m->serves ? served_by(m) : (struct holdings){0};
        everywhere &= served.right;
        wrong |= served.present & ~served.right;
    }
    uint64_t missing = (t->required & ~t->announced & ~everywhere) | (write_bit(t->write_count - 1) & ~everywhere);
    if ((missing & wrong) != 0 && !compares_hashes(t)) {
        trial_count(t, COUNT_LIMIT_UNCOMPARED);
        missing &= ~wrong;
    }
    missing = (missing & wrong) != 0 ? without_excused(t, missing) : missing;
    if (missing != 0) {
        trial_fail(t, "check 4: the advice has lost the writes %#" PRIx64 " without saying so", missing);
    }
    if ((t->required & ~everywhere) == 0) {
        trial_count(t, COUNT_NO_LOSS);
    } else if ((t->required & t->announced & ~everywhere) != 0) {
        trial_count(t, COUNT_ANNOUNCED_LOSS);
    }
}
