/* The operator wants every machine in one healthy cluster, and knows only what kedge prints: the advice of a member that
 * does not start, the last words of one that exits, and the findings of `kedgectl status`. Each round takes one step.
 *
 * A step whose advice names a loss adds that loss to trial.announced. Any other loss fails check 4. */
#include "chaos/matrix/matrix_impl.h"

#include "core/health/histories.h"
#include "core/restart.h"
#include <inttypes.h>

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

/* --- losses ------------------------------------------------------------------------------------------------------- */

static void announce(struct trial *t, uint64_t lost)
{
    lost &= t->required & ~t->announced;
    t->announced |= lost;
    if (lost != 0) {
        trial_note(t, "operator: accepts the loss of the writes %#" PRIx64, lost);
    }
}

static uint64_t data_of(struct member *m)
{
    return m->serves ? holdings_of(core_kv(m->machine.core)).right : member_holds(m);
}

static void give_up_for(struct member *m, struct member *kept)
{
    announce(m->trial, data_of(m) & ~data_of(kept));
}

/* The operator keeps the running cluster, in the knowledge that this member has another history. */
static void give_up_history(struct round *r, struct member *m)
{
    r->trial->kept = r->home->incarnation;
    trial_count(r->trial, COUNT_CHOOSE_HISTORY);
    give_up_for(m, r->home);
}

/* --- new clusters ------------------------------------------------------------------------------------------------- */

/* Each of these loses the writes that its source lacks. */

static bool force(struct member *m)
{
    announce(m->trial, ~member_holds(m));
    m->trial->kept = m->trial->incarnations;
    command_force(m);
    return true;
}

static bool restore_files(struct member *m, unsigned slots)
{
    struct backend *backend = member_recover(m);
    struct buffer snapshot = {0};
    if (backend == NULL || m->machine.volume.fault != BACKEND_SOUND) {
        backend_close(backend);
        return false;
    }
    trial_count(m->trial, COUNT_RESTORE_FILES);
    announce(m->trial, ~member_holds(m));
    memory_snapshot_of(backend, &snapshot);
    m->trial->kept = m->trial->incarnations;
    command_restore(m->trial, &snapshot, slots);
    backend_close(backend);
    buffer_free(&snapshot);
    return true;
}

static bool restore_backup(struct trial *t, unsigned slots)
{
    trial_count(t, COUNT_RESTORE_BACKUP);
    announce(t, ~(write_bit(WRITE_AFTER_BACKUP) - 1));
    t->kept = t->incarnations;
    command_restore(t, &t->origin->backup, slots);
    return true;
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
            return command_rejoin(r->home, m, listed->learner);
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
        const Kedgepb__Vitals *said = status->members[i].said;
        if (said != NULL && (said->history->id != 0 || said->n_conflicts > 0)) {
            all[count++] = said->history;
        }
    }
    for (size_t i = 0; i < status->count; i++) {
        const Kedgepb__Vitals *said = status->members[i].said;
        for (size_t k = 0; said != NULL && k < said->n_conflicts && count < sizeof all / sizeof all[0]; k++) {
            all[count++] = said->conflicts[k];
        }
    }
    return histories_of(&r->arena, all, count);
}

static const struct history_side *choose_side(struct trial *t, struct histories histories)
{
    for (const struct history_side *side = histories.sides; side < histories.sides + histories.count; side++) {
        if (t->kept != INCARNATION_NONE && member_named(t, side->members[0]->name)->incarnation == t->kept) {
            return side;
        }
    }
    return &histories.sides[random_below(&t->random, histories.count)];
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
    trial_note(t, "operator: keeps the history of m%u", keeper->machine.slot);
    trial_count(t, COUNT_CHOOSE_HISTORY);
    if (!kept->has_quorum) {
        return force(keeper);
    }
    t->kept = keeper->incarnation;
    give_up_for(loser, keeper);
    return listed_at(keeper, loser) != NULL ? command_replace(keeper, loser) : command_rejoin(keeper, loser, true);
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
    announce(t, data_of(wrong) & write_bit(WRITE_ALTERED));
    member_stop(wrong);
    if (right != NULL && ++t->differences <= DIFFERENCES_MAX && command_replace(right, wrong)) {
        return true;
    }
    right = right != NULL ? right : survivor(t, wrong);
    if (right != NULL && restore_files(right, trial_slots(t))) {
        return true;
    }
    each_member(m, t)
    {
        if (!m->stopped && keeps_exiting(m, EXIT_DIFFERS) && restore_files(m, trial_slots(t))) {
            return true;
        }
    }
    return restore_backup(t, trial_slots(t));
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
            return restore_backup(r->trial, m->machine.flags.initial);
        }
        if (other != NULL &&
            (decision == RESTART_DISABLED || decision == RESTART_WAIT_SOURCE || decision == RESTART_WAIT_LIMIT)) {
            member_stop(m);
            if (command_replace(other, m)) {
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
    return r->home != NULL && !prefers_own(r, m);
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
        return m->machine.verdict.decision.reason == START_NO_CLUSTER && (slots & ~m->machine.flags.initial) != 0 &&
               take_cluster_flags(m, slots);
    }
    if ((m->machine.verdict.listed >> m->machine.slot & 1) != 0) {
        return take_cluster_flags(m, m->machine.verdict.listed);
    }
    return r->home != NULL && command_rejoin(r->home, m, false);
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
    if (verdict->foreign) {
        give_up_history(r, m);
    }
    return step == ADVICE_REPLACE ? command_replace(r->home, m) : command_rejoin(r->home, m, false);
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
    case ADVICE_REPLACE:
    case ADVICE_REJOIN:
        return return_to_cluster(r, m, step);
    case ADVICE_FORCE_SURVIVOR:
        return is_alone && best != NULL && force(best);
    case ADVICE_FORCE_HERE:
        return is_alone && force(m);
    case ADVICE_RESTORE_FILES:
        return is_alone && restore_files(m, m->machine.flags.initial);
    case ADVICE_RESTORE_BACKUP:
        return is_alone && restore_backup(r->trial, m->machine.flags.initial);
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
            if (m->incarnation != r->home->incarnation && keeps_exiting(m, EXIT_REMOVED)) {
                give_up_history(r, m);
            } else if (keeps_exiting(m, EXIT_DIFFERS)) {
                trial_count(r->trial, COUNT_CHOOSE_DATA);
                announce(r->trial, data_of(m) & write_bit(WRITE_ALTERED));
            }
            return command_rejoin(r->home, m, false);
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
        if (m->stopped) {
            const bool is_empty = m->incarnation == INCARNATION_NONE;
            return (listed && is_empty && command_replace(r->home, m)) || command_rejoin(r->home, m, true);
        }
        const bool has_no_step =
            member_runs(m) || (m->incarnation != INCARNATION_NONE && m->machine.verdict.decision.advice != 0);
        if (has_no_step && (m->incarnation != r->home->incarnation || !listed)) {
            trial_note(r->trial, "operator: finds m%u outside the cluster", m->machine.slot);
            if (m->incarnation != r->home->incarnation) {
                give_up_history(r, m);
            }
            return command_rejoin(r->home, m, true);
        }
    }
    return false;
}

/* "Recover from quorum loss" in docs/guides/clustering.md, to which the findings lead. A member that does not start has to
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
    return best != NULL ? force(best) : restore_backup(r->trial, trial_slots(r->trial));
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

/* Past elections stay a finding for ten minutes, whatever the operator does. */
static bool is_well(const struct status *status)
{
    return status->diagnosis.healthy ||
           (status->diagnosis.finding_count == 1 && status_finding(status, FINDING_LEADER_UNSTABLE) != NULL);
}

static bool is_done(struct round *r)
{
    each_member(m, r->trial)
    {
        if (!m->serves || m->incarnation != r->home->incarnation || !is_well(status_at(r, m))) {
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
        if (!member_runs(m) || m->serves) {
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
           (!is_electing(r) && recover_quorum(r));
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
        if (member_runs(m) && !status_at(r, m)->diagnosis.healthy) {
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
            trial_advance(t, 1000 * (uint64_t)idle);
            trial_settle(t);
            trial_scrub(t);
            check_settled(t);
        }
        arena_free(&r.arena);
    }
}
