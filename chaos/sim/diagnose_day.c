/* A healthy day with rolling restarts, which must raise no finding. */
#include "chaos/sim/observer.h"
#include "core/health/finding_kinds.h"
#include <inttypes.h>
#include <stdio.h>

#define HOUR_S 3600
#define GATE_S 30 /* how long a gate may stay closed once every member runs */
#define AWAY_S 3  /* in the first hour; later restarts take longer */
#define AWAY_STEP_S 40
#define TRANSFERS 5 /* more than would count as an unstable leader */

struct day {
    struct observer *observer;
    unsigned second, transfers;
};

/* A short log can be compacted faster than a snapshot is sent. A restarted member then needs one snapshot after another,
 * and its first write really does wait. */
static bool waits_for_snapshots(const struct observer *o)
{
    if (!o->sim->short_logs || o->diagnosis.finding_count != 1 ||
        strcmp(o->diagnosis.findings[0]->kind, finding_kinds[FINDING_SLOW_WRITES].name) != 0) {
        return false;
    }
    for (unsigned i = 0; i < o->sim->member_count; i++) {
        const Kedgepb__Vitals *vitals = o->members[i].vitals;
        if (vitals != NULL && vitals->starting && vitals->writes->waiting_ms > 0) {
            return true;
        }
    }
    return false;
}

static void pass_second(struct day *day)
{
    static const uint8_t client_pauses[24] = {1,  2,  4,  8,  15, 30, 40, 50, 60, 80, 90, 100,
                                              99, 90, 80, 60, 50, 40, 30, 20, 15, 8,  4,  2};
    struct observer *o = day->observer;
    o->sim->thin = client_pauses[day->second++ / HOUR_S % 24];
    observer_second(o);
    if (o->diagnosis.finding_count > 0 && !waits_for_snapshots(o)) {
        observer_fail(o, "nothing is wrong");
    }
}

static void transfer_leadership(struct day *day, struct sim_member *leader)
{
    day->transfers += raft_transfer(leader->raft, RAFT_NONE) == 0;
    leader->dirty = true;
    pass_second(day);
}

static bool has_stopped(struct sim *s)
{
    for (unsigned i = 0; i < s->member_count; i++) {
        if (s->members[i].state == SIM_UP && core_stopped(s->members[i].core)) {
            return true;
        }
    }
    return false;
}

/* As the server does on SIGTERM: transfer leadership, tell the peers, and stop. */
static void stop_cleanly(struct day *day, struct sim_member *m)
{
    struct observer *o = day->observer;
    if (sim_leader(o->sim) == m) {
        transfer_leadership(day, m);
    }
    for (unsigned i = 0; i < o->sim->member_count; i++) {
        if (i != m->slot) {
            vitals_peer_stopping(&o->vitals[i], m->id);
        }
    }
    core_stop(m->core);
    m->dirty = true;
    sim_pass(o->sim, o->sim->now_ms + 1000, has_stopped);
    sim_life_stop(m);
}

/* Waits as kedgectl status --wait does, with --safe-to-stop unless `next` is NULL. */
static void wait_for_gates(struct day *day, const struct sim_member *next)
{
    struct observer *o = day->observer;
    for (unsigned i = 0; !o->out->failed; i++) {
        if (observer_ready(o).open && (next == NULL || observer_safe_to_stop(o, next).open)) {
            return;
        }
        pass_second(day);
        if (i == GATE_S) {
            observer_fail(o, "the gates must open");
        }
    }
}

static void restart(struct day *day, struct sim_member *m, unsigned away_s)
{
    struct observer *o = day->observer;
    const struct sim_member *other = &o->sim->members[(m->slot + 1) % o->sim->member_count];
    stop_cleanly(day, m);
    o->out->stops++;
    m->start_ms = o->sim->now_ms + away_s * UINT64_C(1000);
    for (unsigned i = 1; i < away_s; i++) {
        pass_second(day);
        if (o->diagnosis.healthy || observer_ready(o).open || observer_safe_to_stop(o, other).open) {
            observer_fail(o, "the gates must be closed while a member restarts");
        }
    }
}

static void maintain(struct day *day)
{
    struct observer *o = day->observer;
    unsigned away_s = AWAY_S + day->second / HOUR_S % 8 * AWAY_STEP_S;
    for (unsigned i = 0; i < o->sim->member_count; i++) {
        wait_for_gates(day, &o->sim->members[i]);
        if (!o->out->failed) {
            restart(day, &o->sim->members[i], away_s);
        }
    }
    for (unsigned i = 0; i < TRANSFERS; i++) {
        wait_for_gates(day, NULL);
        if (!o->out->failed) {
            transfer_leadership(day, sim_leader(o->sim));
        }
    }
    wait_for_gates(day, NULL);
}

void sim_diagnose_health(uint64_t seed, unsigned seconds, struct sim_diagnosis *out)
{
    *out = (struct sim_diagnosis){.trouble = "nothing"};
    struct observer *o = observer_new(seed, 3, out);
    struct day day = {.observer = o};
    while (day.second < seconds && !out->failed) {
        if (day.second % HOUR_S == 0) {
            maintain(&day);
        }
        pass_second(&day);
        if (!o->diagnosis.healthy) {
            observer_fail(o, "nothing is wrong");
        }
    }
    const Kedgepb__Vitals *vitals = o->members[0].vitals;
    if (!out->failed) {
        snprintf(out->sentence, sizeof out->sentence,
                 "no finding in %u s, with %u restarts, %u leadership transfers and %" PRIu64
                 " entries, compacted to revision %" PRId64,
                 day.second, out->stops, day.transfers, vitals->applied, vitals->compact_revision);
    }
    observer_free(o);
}
