/* Stops members of damaged clusters, to check that a member that was called safe to stop is safe to stop. */
#include "chaos/sim/observer.h"
#include <stdio.h>

#define NOTICE_S 3 /* a stalled disk shows in the health stats only after 1.5 s */
#define RECOVER_S 20
#define NEW_ENTRIES 3
#define CLIENT_PAUSE 4 /* a light load keeps a trial cheap */

enum fault { KILL, PAUSE, STALL_DISK, SLOW_DISK, FILL_DISK, CUT_LINK, CUT_ONE_WAY, FAULTS };

static struct sim_member *any_member(struct sim *s)
{
    return &s->members[sim_between(s, 0, s->member_count - 1)];
}

static void inject(struct sim *s, struct sim_member *m)
{
    const struct sim_member *peer = &s->members[(m->slot + sim_between(s, 1, s->member_count - 1)) % s->member_count];
    switch (sim_between(s, 0, FAULTS - 1)) {
    case KILL:
        observer_kill(m);
        break;
    case PAUSE:
        m->paused_ms = SIM_NEVER - 1;
        break;
    case STALL_DISK:
        m->stalled_ms = SIM_NEVER - 1;
        break;
    case SLOW_DISK:
        m->slow_ms = 200;
        break;
    case FILL_DISK:
        sim_nemesis_fill(m, true);
        break;
    case CUT_LINK:
        observer_cut(peer, m);
        observer_cut(m, peer);
        break;
    default:
        observer_cut(m, peer);
    }
}

/* Entries that were in a log before the stop prove nothing, since the stopped member may have acknowledged them. */
static bool commits_new_entries(struct observer *o)
{
    uint64_t last = 0;
    for (unsigned i = 0; i < o->sim->member_count; i++) {
        const struct sim_member *m = &o->sim->members[i];
        uint64_t index = m->state == SIM_UP ? raft_status(m->raft).last_index : 0;
        last = index > last ? index : last;
    }
    for (unsigned second = 0; second < RECOVER_S && !o->out->failed; second++) {
        observer_second(o);
        for (unsigned i = 0; i < o->sim->member_count; i++) {
            if (o->members[i].vitals != NULL && o->members[i].vitals->committed >= last + NEW_ENTRIES) {
                return true;
            }
        }
    }
    return false;
}

static void run_trial(uint64_t seed, struct sim_diagnosis *out)
{
    struct observer *o = observer_new(seed, seed % 2 == 0 ? 3 : 5, out);
    struct sim *s = o->sim;
    s->thin = CLIENT_PAUSE;
    for (uint64_t faults = sim_between(s, 1, s->member_count - 2); faults > 0; faults--) {
        inject(s, any_member(s));
    }
    for (uint64_t seconds = sim_between(s, NOTICE_S, 2 * NOTICE_S); seconds > 0; seconds--) {
        observer_second(o);
    }
    struct sim_member *target = any_member(s);
    bool safe = observer_safe_to_stop(o, target).open;
    observer_kill(target);
    bool commits = commits_new_entries(o);
    out->stops += safe;
    out->refusals += !safe;
    out->outages += !safe && !commits;
    if (safe && !commits) {
        observer_fail(o, "the quorum must survive a safe stop");
    }
    observer_free(o);
}

void sim_diagnose_stops(uint64_t seed, unsigned trials, struct sim_diagnosis *out)
{
    *out = (struct sim_diagnosis){.trouble = "a member is stopped"};
    for (unsigned i = 0; i < trials && !out->failed; i++) {
        run_trial(seed + i, out);
    }
    snprintf(out->sentence, sizeof out->sentence, "%u safe stops kept the quorum; %u of %u refused stops lost it",
             out->stops, out->outages, out->refusals);
}
