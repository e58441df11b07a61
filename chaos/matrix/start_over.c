/* The procedures that start a new cluster from old data, as the advice describes them. */
#include "chaos/matrix/matrix_impl.h"

bool start_over_by_force(struct member *m)
{
    m->trial->kept = m->trial->incarnation_count;
    trial_stop_all(m->trial);
    trial_note(m->trial, "operator: starts m%u with --force-new-cluster", m->machine.slot);
    trial_count(m->trial, COUNT_FORCE);
    ledger_permit_all_but(m->trial, member_holds(m));
    volume_allow_forcing(&m->machine.volume);
    m->machine.flags.forces = true;
    member_start(m);
    return true;
}

void start_over_with(struct member *first)
{
    member_start(first);
    trial_advance(first->trial, first->trial->options.pause_ms);
    each_member(m, first->trial)
    {
        m->machine.flags.forces = false;
        if (m->stopped) {
            member_start(m);
        }
    }
}

/* As server/cluster/advice.c, which names `kedgeutl restore` if the member has a configuration file. */
static void restore(struct member *m, const struct source *source, unsigned slots)
{
    struct trial *t = m->trial;
    trial_stop_all(t);
    if (t->options.has_config_file) {
        /* With all members stopped, it refuses only a member list that is too short, and says to do this. */
        if (!command_take_over(m, source, true)) {
            ledger_permit_only_copies(m);
            member_empty(m);
            m->machine.flags.initial = trial_slots(t);
            (void)command_take_over(m, source, true);
        }
        start_over_with(m);
        return;
    }
    const unsigned incarnation = trial_new_incarnation(t);
    trial_note(t, "operator: kedgeutl snapshot restore on the slots %#x", slots);
    ledger_permit_all_but(t, source->writes);
    each_member(other, t)
    {
        if (member_is_in(other, slots)) {
            member_restore(other, source, slots, incarnation, (struct snapshot_restore_config){0});
            other->machine.flags.forces = false;
            member_start(other);
        }
    }
}

bool start_over_from_files(struct member *m, unsigned slots)
{
    struct source files;
    if (!source_of(m, &files)) {
        return false;
    }
    trial_count(m->trial, COUNT_RESTORE_FILES);
    m->trial->kept = m->trial->incarnation_count;
    restore(m, &files, slots);
    buffer_free(&files.snapshot);
    return true;
}

bool start_over_from_backup(struct member *m, unsigned slots)
{
    trial_count(m->trial, COUNT_RESTORE_BACKUP);
    m->trial->kept = m->trial->incarnation_count;
    restore(m, &m->trial->origin->backup, slots);
    return true;
}

/* ADVICE_FORCE_SURVIVOR, and then what `kedgeutl recover` says. */
bool start_over_from_survivor(struct member *m)
{
    struct trial *t = m->trial;
    if (!t->options.has_config_file) {
        return start_over_by_force(m);
    }
    struct recover_result result = command_recover(m);
    for (unsigned i = 0; i < t->cell.members && result.outcome == RECOVER_ELSEWHERE; i++) {
        member_start(m);
        m = result.better;
        result = command_recover(m);
    }
    if (result.outcome == RECOVER_UNUSABLE) {
        return start_over_from_backup(m, trial_slots(t));
    }
    t->kept = result.outcome == RECOVER_DONE ? m->incarnation : t->kept;
    start_over_with(m);
    return true;
}
