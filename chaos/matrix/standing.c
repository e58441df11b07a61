/* Checks what clients see of a restore or a recovery that has acknowledged a write. The ledger accepts a write on any
 * member's disk, but clients need one that they can read.
 *
 *   8. The side that the operator chose last serves, and no other member stops it.
 *   9. No member that reaches a recovery serves the history that it replaced, or a second bootstrap.
 *  10. A member that a recovery has dismissed never runs on that data again.
 *  11. One wrong clock does not keep a restore from taking effect.
 *
 * trial.c has the tenth check, and mistakes.c the eleventh. */
#include "chaos/matrix/matrix_impl.h"

static bool stands(const struct trial *t, unsigned incarnation)
{
    const struct incarnation *history = &t->incarnations[incarnation];
    return history->took_over && !write_set_is_empty(history->acknowledged);
}

/* Once the operator follows the advice, it may choose any side. A side that has lost a disk may have lost its quorum. */
static bool must_serve(const struct trial *t, unsigned incarnation)
{
    return incarnation == t->last_takeover && stands(t, incarnation) && !t->is_advised &&
           !t->incarnations[incarnation].lost_disk;
}

void check_not_stopped(struct member *m, struct member *other)
{
    struct trial *t = m->trial;
    if (must_serve(t, m->incarnation) && other->incarnation != m->incarnation) {
        trial_fail(t, "check 8: m%u stops for m%u, although its cluster has acknowledged writes", m->machine.slot,
                   other->machine.slot);
    }
}

static bool is_replaced_by(const struct member *m, const struct member *recovered)
{
    const unsigned replaced = m->trial->incarnations[recovered->incarnation].recovers;
    return replaced != INCARNATION_NONE && (m->incarnation == replaced || m->incarnation == INCARNATION_BOOTSTRAP);
}

/* A learner has no history ID right after its first snapshot. It then stops these members as removed, not as dismissed. */
bool must_stop_for_new_learner(const struct member *m, const struct member *other)
{
    return core_history(other->machine.core) == 0 && !core_raft_status(other->machine.core).voter &&
           stands(m->trial, other->incarnation) && is_replaced_by(m, other);
}

static void check_dismissal(struct member *recovered, struct member *other)
{
    struct trial *t = recovered->trial;
    if (other->serves && is_replaced_by(other, recovered) &&
        other->machine.cluster_id == recovered->machine.cluster_id && listed_at(other, recovered) != NULL &&
        t->origin->flags[other->machine.slot].initial == trial_slots(t)) {
        trial_fail(t, "check 9: m%u serves without the writes of the recovery on m%u", other->machine.slot,
                   recovered->machine.slot);
    }
}

void check_chosen_side(struct trial *t)
{
    bool serves = false;
    each_member(m, t)
    {
        const struct kv_member *self = m->serves ? listed_at(m, m) : NULL;
        serves |= m->serves && m->incarnation == t->last_takeover;
        if (self == NULL || self->learner || !stands(t, m->incarnation) ||
            t->incarnations[m->incarnation].recovers == INCARNATION_NONE) {
            continue;
        }
        each_member(other, t)
        {
            check_dismissal(m, other);
        }
    }
    if (must_serve(t, t->last_takeover) && !serves) {
        trial_fail(t, "check 8: no client can read the writes %s, which the chosen side has acknowledged",
                   write_set_format(t->incarnations[t->last_takeover].acknowledged).text);
    }
}
