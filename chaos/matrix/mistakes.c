/* Restores and recoveries that go wrong. Each run starts with a serving cluster, makes the mistake that its cell names,
 * and adds a few random steps. Clients write all the time. Then the network heals, and every host is started. */
#include "chaos/matrix/matrix_impl.h"

enum { EXTRA_STEPS_MAX = 4, RANDOM_STEPS = 8, JOIN_MS = 30000 };

/* --- steps -------------------------------------------------------------------------------------------------------- */

static struct member *any_member(struct trial *t)
{
    return &t->members[random_below(&t->random, t->cell.members)];
}

/* From less than a round trip to more than an election and a restart by the supervisor. */
static void linger(struct trial *t)
{
    static const uint64_t limits_ms[] = {20, 500, 3000, 3000, 8000};
    const uint64_t limit_ms = limits_ms[random_below(&t->random, sizeof limits_ms / sizeof limits_ms[0])];
    trial_advance(t, 1 + random_below(&t->random, limit_ms));
    if (!trial_one_in(t, 4)) {
        trial_write(t);
    }
    ledger_check(t, trial_slots(t));
}

static void start(struct member *m)
{
    if (m->stopped) {
        trial_note(m->trial, "operator: starts m%u", m->machine.slot);
        member_start(m);
        linger(m->trial);
    }
}

static void stop(struct member *m)
{
    trial_note(m->trial, "operator: stops m%u", m->machine.slot);
    member_stop(m);
}

static void restart(struct member *m)
{
    stop(m);
    linger(m->trial);
    start(m);
}

/* `except` may be NULL. */
static void start_all(struct trial *t, const struct member *except)
{
    for (unsigned i = 0; i < t->cell.members; i++) {
        if (&t->members[t->cell.order[i]] != except) {
            start(&t->members[t->cell.order[i]]);
        }
    }
}

static void stop_all(struct trial *t)
{
    trial_stop_all(t);
    linger(t);
}

static void lose_disk(struct member *m)
{
    trial_note(m->trial, "m%u loses its data directory", m->machine.slot);
    member_stop(m);
    ledger_permit_only_copies(m);
    member_empty(m);
}

static void restore(struct member *m)
{
    struct trial *t = m->trial;
    struct source files = {0};
    const bool is_plain = t->options.omits_majority && !trial_one_in(t, 4);
    const bool has_files = trial_one_in(t, 4) && source_of(any_member(t), &files);
    (void)command_take_over(m, has_files ? &files : &t->origin->backup, !is_plain);
    buffer_free(&files.snapshot);
    trial_plan_faults(t, 2);
    linger(t);
}

static void recover(struct member *m)
{
    (void)command_recover(m);
    trial_plan_faults(m->trial, 2);
    linger(m->trial);
}

static void take_random_step(struct trial *t)
{
    struct member *m = any_member(t);
    const uint64_t choice = random_below(&t->random, 16);
    if (choice < 3) {
        restart(m);
    } else if (choice < 6) {
        start(m);
    } else if (choice < 8) {
        stop(m);
    } else if (choice < 10) {
        fault_partition(m, HOST_NEVER);
    } else if (choice == 10) {
        trial_heal(t);
    } else if (choice == 11) {
        fault_pause(m);
    } else if (choice == 12) {
        fault_crash(m);
    } else if (choice == 13 && t->cell.mistake != MISTAKE_OLD_COPY) {
        lose_disk(m); /* with an old copy, a majority would have forgotten the restored cluster */
    } else if (choice < 15) {
        restore(m);
    } else {
        recover(m);
    }
    linger(t);
}

/* --- mistakes ----------------------------------------------------------------------------------------------------- */

static bool all_vote_with(struct member *first)
{
    bool all = member_runs(first) && voter_count(first) == first->trial->cell.members;
    each_member(m, first->trial)
    {
        all = all && !is_expected_by(first, m);
    }
    return all;
}

/* Without a fault, the runbook needs no further step. */
static void await_voters(struct member *first)
{
    struct trial *t = first->trial;
    for (const uint64_t end_ms = t->now_ms + JOIN_MS; t->now_ms < end_ms && !t->over && !all_vote_with(first);) {
        trial_advance(t, 500);
    }
    if (!t->cell.faults && t->incarnations[first->incarnation].needs_majority && !all_vote_with(first)) {
        trial_fail(t, "check 4: the others do not join m%u, which was restored by the runbook", first->machine.slot);
    }
    trial_write(t);
}

static void follow_runbook(struct member *m)
{
    stop_all(m->trial);
    restore(m);
    start(m);
    start_all(m->trial, NULL);
}

/* The others start first and carry on. The supervisor keeps starting the restored member. */
static void abandon(struct member *m)
{
    struct trial *t = m->trial;
    stop_all(t);
    restore(m);
    start_all(t, m);
    linger(t);
    start(m);
    if (trial_one_in(t, 4)) {
        lose_disk(any_member(t));
    }
    restart(any_member(t));
}

static void restore_cut_off(struct member *m)
{
    fault_isolate(m);
    linger(m->trial);
    restore(m);
    start(m);
    linger(m->trial);
}

static void repeat(struct member *m)
{
    struct trial *t = m->trial;
    follow_runbook(m);
    if (trial_one_in(t, 2)) {
        await_voters(m);
    }
    follow_runbook(any_member(t));
}

static void repeat_on_emptied_host(struct member *m)
{
    follow_runbook(m);
    await_voters(m);
    stop_all(m->trial);
    lose_disk(m);
    follow_runbook(m);
    await_voters(m);
}

/* As etcd's procedure requires. */
static void restore_everywhere(struct member *m)
{
    struct trial *t = m->trial;
    const bool starts_at_once = trial_one_in(t, 3);
    stop_all(t);
    each_member(other, t)
    {
        restore(other);
        if (starts_at_once) {
            start(other);
        }
    }
    start_all(t, NULL);
}

/* The restored host's virtual machine is reverted to a snapshot from before the others joined. */
static void revert_to_old_copy(struct member *m)
{
    struct trial *t = m->trial;
    stop_all(t);
    (void)command_take_over(m, &t->origin->backup, true);
    start(m);
    struct volume copy = volume_copy(&m->machine.volume);
    const unsigned incarnation = m->incarnation;
    start_all(t, NULL);
    await_voters(m);
    lose_disk(m);
    linger(t);
    trial_note(t, "m%u gets an old copy of its data directory", m->machine.slot);
    volume_free(&m->machine.volume);
    m->machine.volume = copy;
    m->incarnation = incarnation;
    m->forgot = true;
    if (trial_one_in(t, 2)) {
        fault_isolate(m);
    }
    start(m);
}

/* Each of the others is lost, down, or only out of reach. */
static void recover_hastily(struct member *m)
{
    struct trial *t = m->trial;
    const bool is_cut_off = trial_one_in(t, 2);
    if (is_cut_off) {
        fault_isolate(m);
    }
    each_member(other, t)
    {
        if (other != m && (!is_cut_off || trial_one_in(t, 4))) {
            (trial_one_in(t, 3) ? lose_disk : stop)(other);
            linger(t);
        }
    }
    recover(m);
    start(trial_one_in(t, 4) ? any_member(t) : m);
}

static void improvise(struct member *m)
{
    struct trial *t = m->trial;
    stop_all(t);
    restore(m);
    fault_partition(any_member(t), HOST_NEVER);
    for (unsigned i = 0; i < RANDOM_STEPS; i++) {
        take_random_step(t);
    }
}

/* --- the failed members return ------------------------------------------------------------------------------------ */

static void recover_by_runbook(struct member *m)
{
    stop_all(m->trial);
    recover(m);
    start(m);
    trial_advance(m->trial, 2000);
    trial_write(m->trial);
}

/* They boot before their link to the survivor, and may elect a leader meanwhile. */
static void return_with_late_link(struct member *m)
{
    fault_isolate(m);
    start_all(m->trial, NULL);
    trial_advance(m->trial, 6000);
    trial_heal(m->trial);
    linger(m->trial);
}

static void link_late(struct member *m)
{
    recover_by_runbook(m);
    return_with_late_link(m);
    restart(m);
}

/* They bootstrap an empty cluster while the survivor is stopped for its recovery. */
static void reimage(struct member *m)
{
    struct trial *t = m->trial;
    stop_all(t);
    each_member(other, t)
    {
        if (other != m) {
            lose_disk(other);
        }
    }
    recover(m);
    start_all(t, m);
    trial_advance(t, 6000);
    start(m);
    trial_advance(t, 6000);
    if (!t->cell.faults && !t->cell.grown && m->incarnation == t->last_takeover && !member_runs(m)) {
        trial_fail(t, "check 8: an empty cluster keeps m%u from serving the only copy", m->machine.slot);
    }
}

static void remove_others(struct member *m)
{
    each_member(other, m->trial)
    {
        if (other != m && member_runs(m)) {
            (void)command_remove(m, other);
        }
    }
}

/* Their supervisor keeps starting them, also while the survivor reboots. */
static void remove_and_reboot(struct member *m)
{
    recover_by_runbook(m);
    remove_others(m);
    start_all(m->trial, NULL);
    stop(m);
    trial_advance(m->trial, 8000);
    start(m);
}

/* The operator prepares the replacement of a host. That host returns, and gets the only copy of later writes. */
static void add_learner_early(struct member *m)
{
    struct trial *t = m->trial;
    struct member *replaced = &t->members[(m->machine.slot + 1) % t->cell.members];
    recover_by_runbook(m);
    remove_others(m);
    if (member_runs(m) && replaced != m) {
        (void)command_add_learner(m, replaced);
    }
    fault_isolate(m);
    start_all(t, NULL);
    trial_advance(t, 6000);
    trial_write(t);
    each_member(other, t)
    {
        if (other != m && other != replaced) {
            lose_disk(other);
        }
    }
}

/* --- a wrong clock ------------------------------------------------------------------------------------------------ */

/* One of the other hosts boots with a clock that is behind, so its last write looks newer than the command. */
static void restore_with_wrong_clock(struct member *m)
{
    static const int64_t errors_ms[] = {3600000, 20000};
    struct trial *t = m->trial;
    struct member *wrong = &t->members[(m->machine.slot + 1) % t->cell.members];
    stop_all(t);
    trial_advance(t, 20000);
    (void)command_take_over(m, &t->origin->backup, true);
    trial_advance(t, 10000);
    if (wrong != m) {
        trial_note(t, "the clock of m%u is set back", wrong->machine.slot);
        wrong->machine.clock_error_ms -= errors_ms[random_below(&t->random, 2)];
    }
    start(m);
    start(wrong);
    start_all(t, NULL);
    trial_advance(t, 10000);
    trial_probe(t);
    if (!t->cell.faults && t->cell.members == 3 && m->incarnation == t->last_takeover && !m->serves) {
        trial_fail(t, "check 11: the clock of m%u keeps the restore from taking effect", wrong->machine.slot);
    }
}

void mistake_make(struct trial *t)
{
    static void (*const mistakes[MISTAKE_COUNT])(struct member *) = {
        [MISTAKE_ABANDONED] = abandon,
        [MISTAKE_CUT_OFF] = restore_cut_off,
        [MISTAKE_REPEATED] = repeat,
        [MISTAKE_EMPTIED] = repeat_on_emptied_host,
        [MISTAKE_EVERYWHERE] = restore_everywhere,
        [MISTAKE_OLD_COPY] = revert_to_old_copy,
        [MISTAKE_RECOVER] = recover_hastily,
        [MISTAKE_RANDOM] = improvise,
        [MISTAKE_LATE_LINK] = link_late,
        [MISTAKE_REIMAGED] = reimage,
        [MISTAKE_REMOVED] = remove_and_reboot,
        [MISTAKE_EARLY_LEARNER] = add_learner_early,
        [MISTAKE_WRONG_CLOCK] = restore_with_wrong_clock,
    };
    each_member(m, t)
    {
        member_start(m);
    }
    trial_advance(t, 2500);
    trial_write(t);
    mistakes[t->cell.mistake](any_member(t));
    for (uint64_t left = t->cell.faults ? random_below(&t->random, EXTRA_STEPS_MAX + 1) : 0; left > 0; left--) {
        take_random_step(t);
    }
    trial_heal(t);
    start_all(t, NULL);
    if (t->takeovers > 0) {
        trial_count(t, COUNT_MISTAKE);
    }
}
