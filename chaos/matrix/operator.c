/* The operator wants every machine in one healthy cluster, and knows only what kedge prints: the advice of a member that
 * does not start, the last words of one that exits, and the findings of `kedgectl status`. Each round takes one step.
 *
 * A step whose advice names a loss passes it to the command, which enters it in the ledger. */
#include "chaos/matrix/matrix_impl.h"

#include "core/health/histories.h"
#include "core/repair/restart.h"

enum { ROUNDS_MAX = 40, IDLE_ROUNDS_MAX = 12, ROUNDS_WITH_FAULTS = 3, DIFFERENCES_MAX = 4 };

struct round {
    struct trial *trial;
    struct member *home; /* a member that serves, of the chosen history if there is one; may be NULL */
    struct arena arena;
    struct status statuses[MACHINES_MAX]; /* of the running members */
};

static struct status *status_at(struct round *r, const struct member *m)
{
    return &r->statuses[m->machine.slot];
}

static struct member *member_named(struct trial *t, const char *name)
{
    return &t->members[name[1] - '0'];
}

/* `kedgectl status` shows both IDs of a running member, and the server log those of its last run. */
static enum loss loss_by_ids(const struct round *r, const struct member *m)
{
    const struct machine *own = &m->machine, *kept = &r->home->machine;
    return own->cluster_id != kept->cluster_id || peer_identities_conflict(own->identity, kept->identity)
               ? LOSS_OF_HISTORY
               : LOSS_NONE;
}

static bool keeps_exiting(const struct member *m, enum machine_exit exit)
{
    const struct machine *machine = &m->machine;
    return machine->last_exit == exit && machine->verdict.result == START_READY &&
           (!member_runs(m) || machine_now_ms(machine) < machine->started_ms + 1000);
}

/* The running member with keys that has the highest Raft index. With `like`, only one of that member's history. */
static struct member *survivor(struct trial *t, const struct member *like)
{
    struct member *best = NULL;
    each_member(m, t)
    {
        if (member_runs(m) && kv_revision(core_kv(m->machine.core)) > 1 && listed_at(m, m) != NULL &&
            (like == NULL || m->incarnation == like->incarnation) &&
            (best == NULL ||
             core_raft_status(m->machine.core).last_index > core_raft_status(best->machine.core).last_index)) {
            best = m;
        }
    }
    return best;
}

/* --- findings ----------------------------------------------------------------------------------------------------- */

static bool promote_learner(struct round *r)
{
    each_member(m, r->trial)
    {
        const struct kv_member *listed = r->home != NULL ? listed_at(r->home, m) : NULL;
        if (listed != NULL && listed->learner && member_runs(m) && m->machine.id == listed->id &&
            command_promote(r->home, m)) {
            return true;
        }
    }
    return false;
}

/* A command may have added the member although it reported an error. */
static bool start_new_member(struct round *r)
{
    const bool is_reported =
        r->home != NULL && status_finding(status_at(r, r->home), FINDING_MEMBER_NOT_STARTED) != NULL;
    each_member(m, r->trial)
    {
        const struct kv_member *listed = is_reported && m->stopped ? listed_at(r->home, m) : NULL;
        if (listed != NULL && listed->name[0] == '\0') {
            return command_rejoin(r->home, m, listed->learner, LOSS_NONE);
        }
    }
    return false;
}

/* The descriptions that the finding is made of (core/health/rules_histories.c). */
static struct histories histories_in(struct round *r, const struct status *status)
{
    const Kedgepb__History *all[MACHINES_MAX * (MACHINES_MAX + 4)];
    size_t count = 0;
    for (size_t i = 0; i < status->count; i++) {
        const Kedgepb__Vitals *vitals = status->members[i].vitals;
        if (vitals != NULL && (vitals->history->id != 0 || vitals->n_conflicts > 0)) {
            all[count++] = vitals->history;
        }
    }
    for (size_t i = 0; i < status->count; i++) {
        const Kedgepb__Vitals *vitals = status->members[i].vitals;
        for (size_t k = 0; vitals != NULL && k < vitals->n_conflicts && count < sizeof all / sizeof all[0]; k++) {
            all[count++] = vitals->conflicts[k];
        }
    }
    return histories_of(&r->arena, all, count);
}

static const struct history_side *choose_side(struct trial *t, struct histories histories)
{
    for (const struct history_side *side = histories.sides; side < histories.sides + histories.count; side++) {
        if (t->kept != INCARNATION_NONE && side->members[0]->n_members > 0 &&
            member_named(t, side->members[0]->name)->incarnation == t->kept) {
            return side;
        }
    }
    size_t chosen = random_below(&t->random, histories.count);
    for (size_t i = 0; i < histories.count && histories.sides[chosen].members[0]->n_members == 0; i++) {
        chosen = (chosen + 1) % histories.count; /* the advice does not offer a side without data */
    }
    return &histories.sides[chosen];
}

/* The restored member's files still equal its source. */
static bool repeat_restore(struct member *keeper, struct histories histories, const struct history_side *kept)
{
    trial_stop_all(keeper->trial);
    for (const struct history_side *side = histories.sides; side < histories.sides + histories.count; side++) {
        for (size_t i = 0; side != kept && i < side->count; i++) {
            command_move_data(member_named(keeper->trial, side->members[i]->name), member_holds(keeper));
        }
    }
    (void)start_over_from_files(keeper, trial_slots(keeper->trial));
    return true;
}

static bool give_way(struct member *m, struct member *keeper)
{
    m->trial->kept = keeper->incarnation;
    command_move_data(m, member_stores(keeper));
    member_start(m);
    return true;
}

/* The steps of histories_advice. */
static bool keep_history(struct round *r, struct histories histories)
{
    struct trial *t = r->trial;
    const struct history_side *kept = choose_side(t, histories), *other = &histories.sides[kept == histories.sides];
    struct member *keeper = member_named(t, kept->members[0]->name), *loser = member_named(t, other->members[0]->name);
    if (!member_runs(keeper) || (kept->has_quorum && !keeper->serves)) {
        return false;
    }
    if (loser == keeper) {
        trial_fail(t, "check 4: the status shows m%u in two histories", keeper->machine.slot);
        return true;
    }
    trial_note(t, "operator: keeps the history of m%u", keeper->machine.slot);
    trial_count(t, COUNT_CHOOSE_HISTORY);
    if (!kept->has_quorum) {
        return kept->members[0]->standing->pending ? repeat_restore(keeper, histories, kept)
                                                   : start_over_by_force(keeper);
    }
    if (is_expected_by(keeper, loser)) {
        return give_way(loser, keeper);
    }
    t->kept = keeper->incarnation;
    return listed_at(keeper, loser) != NULL ? command_replace(keeper, loser, LOSS_OF_HISTORY)
                                            : command_rejoin(keeper, loser, true, LOSS_OF_HISTORY);
}

static bool end_conflict(struct round *r)
{
    each_member(m, r->trial)
    {
        if (member_runs(m) && status_finding(status_at(r, m), FINDING_HISTORY_CONFLICT) != NULL) {
            return keep_history(r, histories_in(r, status_at(r, m)));
        }
    }
    return false;
}

static struct member *serving_other_than(struct round *r, const struct member *excluded)
{
    each_member(m, r->trial)
    {
        if (m != excluded && m->serves && m->incarnation == excluded->incarnation) {
            return m;
        }
    }
    return NULL;
}

/* The operator decides which member is wrong, and may err. If the cluster cannot spare that member, or replacing
 * members does not help, the guide says to restore a snapshot of another, or else a backup. */
static bool drop_wrong_member(struct round *r, struct member *wrong)
{
    struct trial *t = r->trial;
    struct member *right = serving_other_than(r, wrong);
    trial_note(t, "operator: takes m%u for the wrong member", wrong->machine.slot);
    trial_count(t, COUNT_CHOOSE_DATA);
    member_stop(wrong);
    if (right != NULL && ++t->differences <= DIFFERENCES_MAX && command_replace(right, wrong, LOSS_OF_VALUE)) {
        return true;
    }
    right = right != NULL ? right : survivor(t, wrong);
    if (right != NULL && start_over_from_files(right, trial_slots(t))) {
        return true;
    }
    each_member(m, t)
    {
        if (!m->stopped && keeps_exiting(m, EXIT_DIFFERS) && start_over_from_files(m, trial_slots(t))) {
            return true;
        }
    }
    return start_over_from_backup(wrong, trial_slots(t));
}

static bool end_difference(struct round *r)
{
    struct trial *t = r->trial;
    each_member(m, t)
    {
        const Kedgepb__Finding *finding = status_finding(status_at(r, m), FINDING_DATA_DIFFERS);
        if (finding != NULL) {
            const uint64_t id = finding->members[random_below(&t->random, finding->n_members)];
            struct member *wrong = member_with_id(t, id, m->incarnation);
            return wrong != NULL && drop_wrong_member(r, wrong);
        }
    }
    return false;
}

/* The advice of core_restart_report. Members that are down have had their turn by now. */
static bool end_corruption(struct round *r)
{
    each_member(m, r->trial)
    {
        if (!m->serves || status_finding(status_at(r, m), FINDING_CORRUPT_FILES) == NULL) {
            continue;
        }
        const enum restart_decision decision = core_restart_decision(m->machine.core);
        struct member *other = serving_other_than(r, m);
        if (decision == RESTART_WAIT_QUORUM) {
            trial_note(r->trial, "operator: restarts m%u, and accepts the outage", m->machine.slot);
            member_start(m);
            return true;
        }
        if (decision == RESTART_IMPOSSIBLE || (decision == RESTART_DISABLED && other == NULL)) {
            return start_over_from_backup(m, m->machine.flags.initial);
        }
        if (other != NULL &&
            (decision == RESTART_DISABLED || decision == RESTART_WAIT_SOURCE || decision == RESTART_WAIT_LIMIT)) {
            member_stop(m);
            if (command_replace(other, m, LOSS_NONE)) {
                return true;
            }
            member_start(m);
            return true;
        }
    }
    return false;
}

/* --- members that do not start ------------------------------------------------------------------------------------ */

/* Whether the operator prefers this member's data to the cluster that runs with another history. */
static bool prefers_own(const struct round *r, struct member *m)
{
    const struct trial *t = r->trial;
    const unsigned keeps = ADVICE_FORCE_HERE | ADVICE_RESTORE_FILES;
    return t->options.keeps_other && t->kept == INCARNATION_NONE && m->machine.verdict.foreign &&
           (m->machine.verdict.decision.advice & keeps) != 0;
}

static bool others_have_quorum(const struct round *r, struct member *m)
{
    return r->home != NULL && !prefers_own(r, m) && !m->machine.verdict.only_copy;
}

static bool take_cluster_flags(struct member *m, unsigned slots)
{
    trial_note(m->trial, "operator: starts m%u with the cluster's member list", m->machine.slot);
    trial_count(m->trial, COUNT_FLAGS);
    m->machine.flags.initial = slots;
    m->machine.flags.joins = true;
    member_start(m);
    return true;
}

/* The objection names the right flags if the cluster lists this member, and otherwise says how to add it. */
static bool correct_flags(struct round *r, struct member *m)
{
    if (m->machine.verdict.decision.reason == START_QUORUM_RUNS) {
        trial_note(m->trial, "operator: starts m%u without --force-new-cluster", m->machine.slot);
        trial_count(m->trial, COUNT_FLAGS);
        m->machine.flags.forces = false;
        member_start(m);
        return true;
    }
    if (m->machine.verdict.decision.reason != START_BAD_FLAGS) {
        const unsigned slots = r->home != NULL && listed_at(r->home, m) != NULL ? listed_slots(r->home) : 0;
        const enum start_reason reason = m->machine.verdict.decision.reason;
        const bool finds_no_peer =
            reason == START_NO_CLUSTER || reason == START_NEEDS_NEW_ID || reason == START_NO_QUORUM;
        return finds_no_peer && (slots & ~m->machine.flags.initial) != 0 && take_cluster_flags(m, slots);
    }
    if ((m->machine.verdict.listed >> m->machine.slot & 1) != 0) {
        return take_cluster_flags(m, m->machine.verdict.listed);
    }
    return r->home != NULL && command_rejoin(r->home, m, false, LOSS_NONE);
}

static bool move_files(struct member *m, enum start_advice step)
{
    trial_note(m->trial, "operator: moves %s of m%u away", step == ADVICE_LIFT_LIMIT ? "damaged/" : "the database",
               m->machine.slot);
    trial_count(m->trial, COUNT_MOVE_FILES);
    member_stop(m);
    if (step == ADVICE_LIFT_LIMIT) {
        memory_fs_lose(m->machine.volume.disk, HOST_DATA_DIR "/damaged/repairs.log");
    } else {
        volume_drop_backend(&m->machine.volume);
    }
    member_start(m);
    return true;
}

static bool return_to_cluster(struct round *r, struct member *m, enum start_advice step)
{
    const struct machine_verdict *verdict = &m->machine.verdict;
    const bool means_others =
        r->home != NULL && verdict->history != 0 && verdict->history != r->home->machine.identity.history;
    if (!others_have_quorum(r, m) || means_others) {
        return false;
    }
    const enum loss loss = verdict->foreign ? LOSS_OF_HISTORY : LOSS_NONE;
    r->trial->kept = verdict->foreign ? r->home->incarnation : r->trial->kept;
    return step == ADVICE_REPLACE ? command_replace(r->home, m, loss) : command_rejoin(r->home, m, false, loss);
}

static bool move_data(struct round *r, struct member *m)
{
    each_member(other, r->trial)
    {
        if (member_runs(other) && other->machine.identity.history == m->machine.verdict.history && !prefers_own(r, m)) {
            return give_way(m, other);
        }
    }
    return false;
}

/* False if the step's condition does not hold. The supervisor has started the others, and no flag names a bootstrap file. */
static bool take_step(struct round *r, struct member *m, enum start_advice step)
{
    const bool is_alone = !others_have_quorum(r, m);
    struct member *best = survivor(r->trial, r->home != NULL ? m : NULL);
    switch (step) {
    case ADVICE_CORRECT:
        return correct_flags(r, m);
    case ADVICE_LIFT_LIMIT:
    case ADVICE_REMOVE_DATABASE:
        return move_files(m, step);
    case ADVICE_JOIN_FLAGS:
        return take_cluster_flags(m, m->machine.verdict.listed);
    case ADVICE_MOVE_DATA:
        return move_data(r, m);
    case ADVICE_REPLACE:
    case ADVICE_REJOIN:
        return return_to_cluster(r, m, step);
    case ADVICE_FORCE_SURVIVOR:
        return is_alone && best != NULL && start_over_from_survivor(best);
    case ADVICE_FORCE_HERE:
        return is_alone && start_over_by_force(m);
    case ADVICE_RESTORE_FILES:
        return is_alone && start_over_from_files(m, m->machine.flags.initial);
    case ADVICE_RESTORE_BACKUP:
        return is_alone && start_over_from_backup(m, m->machine.flags.initial);
    default:
        return false;
    }
}

static bool follow_start_advice(struct round *r, unsigned first, unsigned last)
{
    for (unsigned step = first; step <= last; step *= 2) {
        each_member(m, r->trial)
        {
            const struct machine_verdict *verdict = &m->machine.verdict;
            const bool advises =
                !member_runs(m) && (verdict->result == START_WAITING || verdict->result == START_REFUSED);
            if (advises && (verdict->decision.advice & step) != 0 && take_step(r, m, step)) {
                return true;
            }
        }
    }
    return false;
}

/* Both messages say to add the member again with an empty directory. That of a removal names the loss. */
static bool follow_last_words(struct round *r)
{
    each_member(m, r->trial)
    {
        if (r->home != NULL && m != r->home && (keeps_exiting(m, EXIT_REMOVED) || keeps_exiting(m, EXIT_DIFFERS))) {
            r->trial->kept = r->home->incarnation;
            return command_rejoin(r->home, m, false,
                                  keeps_exiting(m, EXIT_DIFFERS) ? LOSS_OF_VALUE : loss_by_ids(r, m));
        }
    }
    return false;
}

/* --- the rest of the machines ------------------------------------------------------------------------------------- */

/* Machines that are lost, that the operator has stopped, or that a cluster of their own keeps busy. Those that the
 * cluster lists come first, because it adds no member while too many are down. */
static bool bring_back(struct round *r, bool listed)
{
    each_member(m, r->trial)
    {
        if (r->home == NULL || m == r->home || (listed_at(r->home, m) != NULL) != listed) {
            continue;
        }
        if (m->stopped && is_expected_by(r->home, m)) {
            member_start(m);
            return true;
        }
        if (m->stopped) {
            const bool is_empty = m->incarnation == INCARNATION_NONE;
            return (listed && is_empty && command_replace(r->home, m, LOSS_NONE)) ||
                   command_rejoin(r->home, m, true, LOSS_NONE);
        }
        const bool has_no_step =
            member_runs(m) || (m->incarnation != INCARNATION_NONE && m->machine.verdict.decision.advice != 0);
        if (has_no_step && (m->incarnation != r->home->incarnation || !listed)) {
            trial_note(r->trial, "operator: finds m%u outside the cluster", m->machine.slot);
            r->trial->kept = r->home->incarnation;
            return command_rejoin(r->home, m, true, loss_by_ids(r, m));
        }
    }
    return false;
}

/* "Force a new cluster" in docs/reference/restore.md, after the findings of a lost quorum. A member that does not start has to
 * give its own advice. */
static bool recover_quorum(struct round *r)
{
    struct member *best = survivor(r->trial, NULL);
    bool is_reported = false, all_stopped = true;
    each_member(m, r->trial)
    {
        is_reported |= status_finding(status_at(r, m), FINDING_NO_LEADER) != NULL ||
                       status_finding(status_at(r, m), FINDING_NOT_JOINED) != NULL;
        all_stopped &= m->stopped;
    }
    if (r->home != NULL || !(is_reported || all_stopped)) {
        return false;
    }
    return best != NULL ? start_over_from_survivor(best)
                        : start_over_from_backup(r->trial->members, trial_slots(r->trial));
}

/* Every host has been started, and its advice has had its turn. So the missing ones count as lost. */
static bool end_wait(struct round *r)
{
    each_member(m, r->trial)
    {
        struct source files;
        if (status_finding(status_at(r, m), FINDING_RESTORE_WAITING) != NULL && r->home == NULL &&
            source_of(m, &files)) {
            r->trial->kept = command_take_over(m, &files, false) ? m->incarnation : r->trial->kept;
            start_over_with(m);
            buffer_free(&files.snapshot);
            return true;
        }
    }
    return false;
}

/* --- rounds ------------------------------------------------------------------------------------------------------- */

static void look(struct round *r)
{
    struct trial *t = r->trial;
    const uint64_t first = random_below(&t->random, t->cell.members);
    for (unsigned i = 0; i < t->cell.members; i++) {
        struct member *m = &t->members[(first + i) % t->cell.members];
        if (member_runs(m)) {
            *status_at(r, m) = status_of(m, &r->arena);
            trial_note(t, "status of m%u: %s", m->machine.slot, status_at(r, m)->diagnosis.sentence);
        }
        if (m->serves && (r->home == NULL || (m->incarnation == t->kept && r->home->incarnation != t->kept))) {
            r->home = m;
        }
    }
}

static bool is_done(struct round *r)
{
    each_member(m, r->trial)
    {
        if (!m->serves || m->incarnation != r->home->incarnation || !status_is_well(status_at(r, m))) {
            return false;
        }
    }
    return voter_count(r->home) == r->trial->cell.members;
}

/* A quorum runs and is connected, so it is about to serve. */
static bool is_electing(struct round *r)
{
    each_member(m, r->trial)
    {
        size_t connected = 0;
        if (!member_runs(m) || m->serves || !core_raft_status(m->machine.core).voter) {
            continue;
        }
        each_member(peer, r->trial)
        {
            const struct kv_member *listed = listed_at(m, peer);
            connected += listed != NULL && !listed->learner && listed->id == peer->machine.id &&
                         network_link(&m->machine, &peer->machine) == LINK_UP;
        }
        if (connected > voter_count(m) / 2 && r->home == NULL) {
            return true;
        }
    }
    return false;
}

static bool end_alarm(struct round *r)
{
    return r->home != NULL && status_finding(status_at(r, r->home), FINDING_NOSPACE_ALARM) != NULL &&
           command_disarm(r->home);
}

static bool take_a_step(struct round *r)
{
    return promote_learner(r) || start_new_member(r) || end_conflict(r) || end_difference(r) ||
           follow_start_advice(r, ADVICE_CORRECT, ADVICE_REJOIN) || follow_last_words(r) ||
           (!is_electing(r) && follow_start_advice(r, ADVICE_FORCE_SURVIVOR, ADVICE_RESTORE_BACKUP)) ||
           bring_back(r, true) || bring_back(r, false) || end_corruption(r) || end_alarm(r) ||
           (!is_electing(r) && (recover_quorum(r) || end_wait(r)));
}

static const char *complaint(struct round *r)
{
    each_member(m, r->trial)
    {
        if (!member_runs(m) && !m->stopped) {
            const struct machine *machine = &m->machine;
            return arena_printf(&r->arena, "m%u does not run (exit %d, reason %d, advice %#x)", machine->slot,
                                (int)machine->last_exit, (int)machine->verdict.decision.reason,
                                machine->verdict.decision.advice);
        }
    }
    each_member(m, r->trial)
    {
        if (member_runs(m) && !status_is_well(status_at(r, m))) {
            return status_at(r, m)->diagnosis.sentence;
        }
    }
    return "some machine is not in the cluster";
}

void operator_recover(struct trial *t)
{
    bool done = false;
    for (unsigned steps = 0, idle = 0; !done && !t->over;) {
        struct round r = {.trial = t};
        look(&r);
        done = r.home != NULL && is_done(&r);
        if (done && steps == 0) {
            trial_count(t, COUNT_NO_OPERATOR);
        } else if (!done && (steps == ROUNDS_MAX || idle == IDLE_ROUNDS_MAX)) {
            trial_fail(t, "check 4: the advice %s: %s", steps == ROUNDS_MAX ? "never ends" : "ends", complaint(&r));
        } else if (!done) {
            trial_plan_faults(t, steps < ROUNDS_WITH_FAULTS && idle == 0);
            const unsigned home_incarnation = r.home != NULL ? r.home->incarnation : INCARNATION_NONE;
            const bool stepped = take_a_step(&r);
            if (stepped && t->kept == INCARNATION_NONE) {
                t->kept = home_incarnation;
            }
            steps += stepped;
            idle = stepped ? 0 : idle + 1;
            trial_write(t);
            trial_advance(t, 1000 * (uint64_t)idle);
            trial_settle(t);
            trial_scrub(t);
            check_settled(t);
        }
        arena_free(&r.arena);
    }
}
