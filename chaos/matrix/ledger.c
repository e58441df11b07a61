/* The ledger of acknowledged writes. A write leaves it in two ways only:
 *
 *   - An operator's command may drop it. That is fixed when the command runs, and covers no write that is sent later.
 *   - One of the limits of any protocol destroys it, at a moment that the run has observed.
 *
 * Every other write must be in some member's active files after every step. What was set aside does not count. */
#include "chaos/matrix/matrix_impl.h"

struct write_set ledger_owed(const struct trial *t)
{
    return write_set_minus(t->ledger.acknowledged, write_set_or(t->ledger.permitted, t->ledger.excused));
}

/* Those of `writes` that no member in `slots` has. Running members come first, because reading files is slow. */
static struct write_set missing_from(struct trial *t, unsigned slots, struct write_set writes)
{
    each_member(m, t)
    {
        if (member_is_in(m, slots) && member_runs(m) && m->machine.volume.fault == BACKEND_SOUND &&
            !write_set_is_empty(writes)) {
            writes = write_set_minus(writes, member_applied(m).right);
        }
    }
    each_member(m, t)
    {
        if (member_is_in(m, slots) && !write_set_is_empty(writes)) {
            writes = write_set_minus(writes, member_stores(m));
        }
    }
    return writes;
}

/* --- commands ----------------------------------------------------------------------------------------------------- */

void ledger_permit(struct trial *t, struct write_set writes)
{
    ledger_check(t, trial_slots(t)); /* so that the command cannot cover an earlier loss */
    const struct write_set named = write_set_and(writes, ledger_owed(t));
    t->ledger.permitted = write_set_or(t->ledger.permitted, writes);
    if (!write_set_is_empty(named)) {
        trial_note(t, "ledger: this may drop the writes %s", write_set_format(named).text);
    }
}

void ledger_permit_all_but(struct trial *t, struct write_set kept)
{
    ledger_permit(t, write_set_minus(write_set_range(0, t->write_count), kept));
}

void ledger_permit_only_copies(struct member *m)
{
    struct trial *t = m->trial;
    ledger_permit(t, missing_from(t, trial_slots(t) & ~member_bit(m), member_stores(m)));
}

/* --- limits ------------------------------------------------------------------------------------------------------- */

void ledger_excuse(struct trial *t, enum matrix_count limit, struct write_set writes)
{
    writes = write_set_and(writes, ledger_owed(t));
    if (!write_set_is_empty(writes)) {
        trial_note(t, "ledger: a limit of any protocol excuses the writes %s", write_set_format(writes).text);
        trial_count(t, limit);
        trial_count(t, COUNT_EXCUSED);
        t->ledger.excused = write_set_or(t->ledger.excused, writes);
    }
}

/* Whether the members that started with the wrong value have become a majority, because other voters were removed. */
static bool wrong_members_remain_as_majority(struct trial *t)
{
    unsigned voters = 0;
    size_t most_listed = 0;
    each_member(m, t)
    {
        if (t->cell.states[m->machine.slot] != STATE_WRONG || !member_runs(m)) {
            continue;
        }
        const struct kv_member *self = listed_at(m, m);
        voters += self != NULL && self->id == m->machine.id && !self->learner;
        if (voter_count(m) > most_listed) {
            most_listed = voter_count(m);
        }
    }
    return voters >= 2 && voters > most_listed / 2;
}

/* A member that needs a peer's database cannot know that it gets a wrong one, unless another member can be compared with
 * that peer. An intact member needs one only if it lags. */
static void excuse_wrong_value(struct trial *t)
{
    unsigned wrong = 0, sound = 0;
    each_member(m, t)
    {
        const enum member_state state = t->cell.states[m->machine.slot];
        wrong += state == STATE_WRONG;
        sound += (state == STATE_INTACT || state == STATE_FORCED) && !m->needed_wrong_copy;
    }
    if (t->options.wrong_alike && (wrong >= trial_quorum(t) || wrong_members_remain_as_majority(t))) {
        ledger_excuse(t, COUNT_LIMIT_MAJORITY, altered_write());
    } else if (wrong > 0 && sound == 0) {
        ledger_excuse(t, COUNT_LIMIT_ONLY_SOURCE, altered_write());
    }
}

/* Stopped members with a corrupt database and only the end of a WAL. Nothing can be rebuilt from their files. */
static unsigned unusable_slots(struct trial *t)
{
    unsigned slots = 0;
    each_member(m, t)
    {
        if (m->stopped && m->cannot_rebuild && m->machine.volume.fault != BACKEND_SOUND) {
            slots |= member_bit(m);
        }
    }
    return slots;
}

/* A member that takes its database for intact purges its WAL as usual. Once it knows better, it must keep a WAL from which
 * it can rebuild the database. */
void ledger_record_purge(struct member *m)
{
    struct trial *t = m->trial;
    const enum volume_fault fault = m->machine.volume.fault;
    if (fault == BACKEND_SOUND || wal_first_index(m->machine.log.wal) == m->wal_first_index) {
        return;
    }
    const struct write_set had = write_set_minus(member_applied(m).right, m->purged);
    const struct write_set purged = write_set_minus(had, member_stores(m));
    m->wal_first_index = wal_first_index(m->machine.log.wal);
    m->purged = write_set_or(m->purged, purged);
    m->cannot_rebuild |= fault == BACKEND_LATENT && write_set_is_empty(member_holds(m));
    t->ledger.is_due = true;
    if (m->cannot_rebuild) {
        ledger_excuse(t, COUNT_LIMIT_PURGED, missing_from(t, trial_slots(t) & ~unusable_slots(t), purged));
    }
}

/* The same limit in the other order: the others have purged a write, and then the member that still has it is stopped. */
void ledger_record_stop(struct member *m)
{
    struct trial *t = m->trial;
    struct write_set purged = {0};
    if (!member_is_in(m, unusable_slots(t))) {
        return;
    }
    each_member(other, t)
    {
        if (other->cannot_rebuild) {
            purged = write_set_or(purged, other->purged);
        }
    }
    ledger_excuse(t, COUNT_LIMIT_PURGED, missing_from(t, trial_slots(t) & ~unusable_slots(t), purged));
}

/* --- checks ------------------------------------------------------------------------------------------------------- */

void ledger_check(struct trial *t, unsigned slots)
{
    t->ledger.is_due = false;
    if (t->over) {
        return;
    }
    struct write_set missing = missing_from(t, slots, ledger_owed(t));
    if (write_set_has(&missing, WRITE_ALTERED)) {
        excuse_wrong_value(t);
        missing = write_set_and(missing, ledger_owed(t));
    }
    if (!write_set_is_empty(missing)) {
        trial_fail(t, "check 2: the acknowledged writes %s are gone, and no command said so",
                   write_set_format(missing).text);
    }
}

/* Among the histories that need a majority of the hosts, one that starts to serve ends those that served before. */
static void check_exclusive(struct member *m, unsigned number)
{
    struct trial *t = m->trial;
    struct incarnation *own = &t->incarnations[m->incarnation], *serving = &t->incarnations[t->ledger.serving];
    if (!own->needs_majority || own == serving) {
        return;
    }
    if (own->ended_at_write == 0) {
        serving->ended_at_write = t->write_count;
        t->ledger.serving = m->incarnation;
    } else if (number >= own->ended_at_write) {
        trial_fail(
            t, "check 5: two histories acknowledge writes: m%u takes write %u after a restore has replaced its cluster",
            m->machine.slot, number);
    }
}

void ledger_acknowledge(struct member *m, unsigned number)
{
    struct trial *t = m->trial;
    trial_note(t, "m%u acknowledges write %u", m->machine.slot, number);
    write_set_add(&t->ledger.acknowledged, number);
    write_set_add(&t->incarnations[m->incarnation].acknowledged, number);
    if (t->origin != NULL && m->incarnation == INCARNATION_ORIGIN &&
        kv_applied_index(core_kv(m->machine.core)) <= t->origin->last_index) {
        write_set_add(&t->ledger.at_reused_index, number);
    }
    check_exclusive(m, number);
}
