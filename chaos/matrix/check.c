/* The checks. ledger.c has the fifth and most of the second, trial.c the seventh, and standing.c further ones.
 *
 *   1. Members that serve as one cluster agree, and members of different histories never follow each other.
 *   2. An acknowledged write stays in some member's files, unless a command said that it may drop it.
 *   3. The diagnosis is not healthy while two histories know of each other, or while a member cannot catch up.
 *   4. The advice ends in one healthy cluster, which serves those writes and survives a rolling restart.
 *   5. With --require-majority, at most one history acknowledges writes.
 *   6. A restored member never stops a member that has a leader and a quorum. Only a recovery dismisses one.
 *   7. A member never runs again on a restore that it has found to be overtaken. */
#include "chaos/matrix/matrix_impl.h"
#include "core/fence.h"

/* --- limits ------------------------------------------------------------------------------------------------------- */

static struct write_set logged_by(struct member *m)
{
    const struct write_set applied = member_runs(m) ? member_applied(m).present : (struct write_set){0};
    return write_set_or(applied, member_stores(m));
}

/* Raft relies on every voter's memory. A member that has lost entries unnoticed votes like one that never had them. */
static void check_leader(struct member *leader, uint64_t term)
{
    struct trial *t = leader->trial;
    struct incarnation *history = &t->incarnations[leader->incarnation];
    if (term <= history->term) {
        return;
    }
    history->term = term;
    struct write_set lacks =
        write_set_minus(history->acknowledged, write_set_or(t->ledger.forgotten, member_applied(leader).present));
    if (write_set_is_empty(lacks) || write_set_is_empty(lacks = write_set_minus(lacks, member_stores(leader)))) {
        return;
    }
    size_t forgot = 0, lack = 0;
    each_member(m, t)
    {
        const bool is_joining = m->incarnation == INCARNATION_NONE && member_runs(m) &&
                                m->machine.identity.history == leader->machine.identity.history;
        if ((m->incarnation == leader->incarnation || is_joining) &&
            !write_set_is_empty(write_set_minus(lacks, logged_by(m)))) {
            forgot += m->forgot;
            lack++;
        }
    }
    if (forgot == 0 || lack < trial_quorum(t)) {
        trial_fail(t, "check 2: m%u leads, but lacks the acknowledged writes %s", leader->machine.slot,
                   write_set_format(lacks).text);
        return;
    }
    t->ledger.forgotten = write_set_or(t->ledger.forgotten, lacks);
    ledger_excuse(t, COUNT_LIMIT_FORGOTTEN, lacks);
}

/* A snapshot may replace an intact database only if the member lacks entries. */
static void note_snapshot(struct member *sender, struct member *receiver)
{
    const struct holdings sent = member_applied(sender);
    const bool lags =
        core_raft_status(receiver->machine.core).last_index < core_raft_status(sender->machine.core).applied;
    receiver->needed_wrong_copy |= lags && !write_set_has(&sent.right, WRITE_ALTERED);
}

/* A quorum that has forgotten entries may also reuse their term. A member that still has them then takes them for the new
 * entries at the same indexes. */
static void excuse_displaced(struct member *m, struct write_set applied)
{
    struct ledger *ledger = &m->trial->ledger;
    if (m->incarnation == INCARNATION_ORIGIN && !write_set_is_empty(write_set_and(applied, ledger->forgotten))) {
        const struct write_set displaced = write_set_minus(ledger->at_reused_index, applied);
        ledger->forgotten = write_set_or(ledger->forgotten, displaced);
        ledger_excuse(m->trial, COUNT_LIMIT_FORGOTTEN, displaced);
    }
}

static bool compares_hashes(const struct trial *t)
{
    return t->options.scrubs && t->cell.self_heal != SELF_HEAL_OFF;
}

/* --- check 1 ------------------------------------------------------------------------------------------------------ */

bool check_message(struct machine *from, struct machine *to, const struct raft_message *message)
{
    struct member *sender = member_of(from), *receiver = member_of(to);
    struct trial *t = sender->trial;
    /* A member whose commit index is past the leader's log takes no entry, and responds with that index. Index 0
     * only tells a deposed leader of a later term. */
    const bool acknowledges = message->type == RAFT_MSG_APPEND_RESPONSE && message->index > 0 &&
                              message->index <= core_raft_status(to->core).last_index;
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
        check_leader(sender, message->term);
    } else if (message->type == RAFT_MSG_SNAPSHOT) {
        note_snapshot(sender, receiver);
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
    const struct write_set own = member_applied(m).present;
    excuse_displaced(m, own);
    const struct write_set known = write_set_minus(t->ledger.acknowledged, t->ledger.forgotten);
    const struct write_set lacks =
        write_set_minus(write_set_and(t->incarnations[m->incarnation].acknowledged, known), own);
    if (!write_set_is_empty(lacks)) {
        trial_fail(t, "check 1: m%u serves reads without the writes %s, which its cluster acknowledged",
                   m->machine.slot, write_set_format(lacks).text);
    }
    for (struct member *other = t->members; other < m; other++) {
        if (!other->serves || other->incarnation != m->incarnation) {
            continue;
        }
        const struct write_set differ = write_set_and(write_set_xor(member_applied(other).present, own), known);
        if (!write_set_is_empty(differ)) {
            trial_fail(t, "check 1: only one of m%u and m%u serves the writes %s", other->machine.slot, m->machine.slot,
                       write_set_format(differ).text);
        }
    }
}

/* Its clients would otherwise see an empty or outdated cluster for as long as nobody looks. A member that has bootstrapped
 * again yields to any member of its old cluster. */
static void check_second_cluster(struct member *m)
{
    struct trial *t = m->trial;
    each_member(other, t)
    {
        if (voter_count(m) > 1 || !member_runs(other) || network_link(&other->machine, &m->machine) != LINK_CONFLICT ||
            listed_at(other, m) == NULL || other->machine.started_ms + 1000 >= t->now_ms) {
            continue;
        }
        if (m->founded_alone && other->incarnation == INCARNATION_ORIGIN) {
            trial_fail(t, "check 1: m%u serves a second cluster alone, although m%u calls it", m->machine.slot,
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
    const bool differs =
        other != m && !write_set_is_empty(write_set_xor(member_applied(other).right, member_applied(m).right));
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

/* A member that neither serves nor reports a problem hides what it holds. */
void check_settled(struct trial *t)
{
    unsigned visible = 0;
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
        visible |= m->serves || !is_healthy(m) ? member_bit(m) : 0;
    }
    ledger_check(t, visible);
}

/* --- check 4 ------------------------------------------------------------------------------------------------------ */

void check_outcome(struct trial *t)
{
    if (t->result->counts[COUNT_FULL_DISK] != 0) {
        trial_settle(t); /* an alarm clears only after a second without a restart */
    }
    const unsigned first = t->write_count;
    bool has_wrong_value = false;
    if (t->over) {
        return;
    }
    trial_write(t);
    check_settled(t);
    struct write_set everywhere = t->ledger.acknowledged;
    each_member(m, t)
    {
        const struct holdings served = m->serves ? member_applied(m) : (struct holdings){0};
        everywhere = write_set_and(everywhere, served.right);
        has_wrong_value |= !write_set_is_empty(write_set_minus(served.present, served.right));
    }
    if (has_wrong_value && !compares_hashes(t)) {
        ledger_excuse(t, COUNT_LIMIT_UNCOMPARED, altered_write());
    }
    const struct write_set last = write_set_range(first, first + t->cell.members);
    const struct write_set missing = write_set_minus(write_set_or(ledger_owed(t), last), everywhere);
    const struct write_set lost = write_set_minus(t->ledger.acknowledged, everywhere);
    if (!write_set_is_empty(missing)) {
        trial_fail(t, "check 4: in the end, some member does not serve the writes %s", write_set_format(missing).text);
    } else if (write_set_is_empty(lost)) {
        trial_count(t, COUNT_NO_LOSS);
    } else if (!write_set_is_empty(write_set_minus(lost, t->ledger.excused))) {
        trial_count(t, COUNT_ANNOUNCED_LOSS);
    }
}

/* --- check 6 ------------------------------------------------------------------------------------------------------ */

void check_yield(struct machine *machine, struct machine *other)
{
    struct member *m = member_of(machine);
    struct trial *t = m->trial;
    const unsigned restore = member_of(other)->incarnation;
    size_t connected = core_raft_status(machine->core).voter;
    each_member(peer, t)
    {
        const struct kv_member *listed = listed_at(m, peer);
        connected +=
            peer != m && listed != NULL && !listed->learner && member_runs(peer) && listed->id == peer->machine.id;
    }
    check_not_stopped(m, member_of(other));
    /* A restore that has won its election, but has never served, may still give way to another. */
    const bool dismisses = t->incarnations[restore].recovers != INCARNATION_NONE && m->dismissed == m->incarnation;
    if (t->incarnations[restore].took_over && !dismisses && !must_stop_for_new_learner(m, member_of(other)) &&
        restore != m->incarnation && !core_awaits_majority(machine->core) && core_has_leader(machine->core) &&
        voter_count(m) > 1 && connected > voter_count(m) / 2) {
        trial_fail(t, "check 6: m%u has a leader and a quorum, but stops for the restore on m%u", machine->slot,
                   other->slot);
    }
}
