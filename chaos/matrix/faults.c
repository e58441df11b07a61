/* Crashes, full disks, partitions and pauses. */
#include "chaos/matrix/matrix_impl.h"

#include "base/budget.h"
#include <errno.h>

enum { START_CALLS = 120 /* to the disk, in a typical repair */ };

static uint64_t fault_end_ms(struct trial *t)
{
    return t->now_ms + 500 + random_below(&t->random, 8000);
}

/* --- hosts -------------------------------------------------------------------------------------------------------- */

void fault_crash(struct member *m)
{
    struct trial *t = m->trial;
    if (m->stopped) {
        return;
    }
    trial_count(t, COUNT_CRASH);
    if (member_runs(m)) {
        trial_note(t, "m%u loses power", m->machine.slot);
        machine_kill(&m->machine);
        memory_fs_crash(m->machine.volume.disk, random_next(&t->random));
        m->machine.start_ms = t->now_ms + random_below(&t->random, 2000);
    } else {
        memory_fs_fail(m->machine.volume.disk, 1 + random_below(&t->random, START_CALLS), -EIO, true);
    }
}

static void fill_disk(struct member *m)
{
    struct trial *t = m->trial;
    struct memory_fs *disk = m->machine.volume.disk;
    trial_note(t, "m%u has a full disk", m->machine.slot);
    trial_count(t, COUNT_FULL_DISK);
    memory_fs_space(disk, memory_fs_used(disk) + (trial_one_in(t, 2) ? 0 : random_below(&t->random, 4000)));
    m->full_until_ms = fault_end_ms(t);
}

void fault_pause(struct member *m)
{
    struct trial *t = m->trial;
    if (member_runs(m)) {
        m->machine.paused_until_ms = fault_end_ms(t);
        trial_note(t, "m%u is paused until %.2f", m->machine.slot, (double)m->machine.paused_until_ms / 1000);
        trial_count(t, COUNT_PAUSE);
    }
}

/* --- the network -------------------------------------------------------------------------------------------------- */

static void block(struct member *from, struct member *to, uint64_t until_ms)
{
    uint64_t *blocked_ms = &from->machine.blocked_until_ms[to->machine.slot];
    if (from != to && *blocked_ms < until_ms) {
        trial_note(from->trial, "m%u cannot reach m%u", from->machine.slot, to->machine.slot);
        trial_count(from->trial, COUNT_PARTITION);
        *blocked_ms = until_ms;
    }
}

void fault_partition(struct member *m, uint64_t until_ms)
{
    enum { OUTGOING, INCOMING, BOTH, DIRECTIONS };
    struct trial *t = m->trial;
    const uint64_t direction = random_below(&t->random, DIRECTIONS);
    const unsigned peers = trial_one_in(t, 2) ? trial_slots(t) : 1 + (unsigned)random_below(&t->random, trial_slots(t));
    each_member(peer, t)
    {
        if (member_is_in(peer, peers) && direction != INCOMING) {
            block(m, peer, until_ms);
        }
        if (member_is_in(peer, peers) && direction != OUTGOING) {
            block(peer, m, until_ms);
        }
    }
}

void fault_isolate(struct member *m)
{
    const bool is_one_way = trial_one_in(m->trial, 3);
    each_member(peer, m->trial)
    {
        block(m, peer, HOST_NEVER);
        block(peer, m, is_one_way ? 0 : HOST_NEVER);
    }
}

void trial_heal(struct trial *t)
{
    trial_note(t, "the network heals");
    each_member(m, t)
    {
        for (unsigned slot = 0; slot < t->cell.members; slot++) {
            m->machine.blocked_until_ms[slot] = earlier(m->machine.blocked_until_ms[slot], t->now_ms);
        }
    }
}

/* --- the schedule of a cell with faults --------------------------------------------------------------------------- */

void trial_plan_faults(struct trial *t, unsigned count)
{
    t->faults_left = t->cell.faults ? count : 0;
    t->fault_ms = t->now_ms + random_below(&t->random, trial_one_in(t, 2) ? 100 : 4000);
}

void fault_strike(struct trial *t)
{
    struct member *m = &t->members[random_below(&t->random, t->cell.members)];
    const uint64_t choice = random_below(&t->random, 9);
    trial_plan_faults(t, t->faults_left - 1);
    if (choice < 4) {
        fault_crash(m);
    } else if (choice < 6) {
        fault_partition(m, fault_end_ms(t));
    } else if (choice == 6) {
        fault_pause(m);
    } else if (!m->stopped) {
        fill_disk(m);
    }
}

bool fault_lasts(const struct member *m)
{
    bool lasts = m->full_until_ms != 0 || machine_is_paused(&m->machine);
    for (unsigned slot = 0; slot < m->trial->cell.members; slot++) {
        lasts |= m->machine.blocked_until_ms[slot] > m->trial->now_ms;
    }
    return lasts;
}
