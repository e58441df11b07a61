/* Injects one lasting fault into a healthy cluster. The diagnosis must report it as its only finding. */
#include "chaos/sim/observer.h"
#include "core/health/finding_kinds.h"
#include <stdio.h>

#define HEALTHY_S 5
#define NAMED_S 45
#define RESTART_S 300

struct scenario {
    struct observer *observer;
    struct sim *sim;
    struct sim_member *leader, *one, *other;
    char expected[100]; /* a part of the sentence */
};

#define expect(s, ...) snprintf((s)->expected, sizeof(s)->expected, __VA_ARGS__)

static void one_dies(struct scenario *s)
{
    observer_kill(s->one);
    expect(s, "The cluster is available, but %s", observer_name(s->one));
}

static void one_never_returns(struct scenario *s)
{
    s->sim->thin = 100; /* a light load keeps the five minutes cheap */
    vitals_peer_stopping(&s->observer->vitals[s->leader->slot], s->one->id);
    one_dies(s);
    for (unsigned i = 1; i < RESTART_S; i++) {
        observer_second(s->observer);
        if (s->observer->diagnosis.finding_count > 0) {
            observer_fail(s->observer, "the member is restarting");
        }
    }
}

static void leader_dies(struct scenario *s)
{
    observer_kill(s->leader);
    expect(s, "The cluster is available, but %s", observer_name(s->leader));
}

static void two_die(struct scenario *s)
{
    observer_kill(s->one);
    observer_kill(s->other);
    expect(s, "are not answering, and a quorum needs 2 of 3 members");
}

static void one_stands_still(struct scenario *s)
{
    s->one->paused_ms = SIM_NEVER - 1;
    expect(s, "The cluster is available, but %s", observer_name(s->one));
}

static void a_slow_disk(struct scenario *s)
{
    s->one->slow_ms = 400;
    expect(s, "Writes are still fast, but the disk of %s takes", observer_name(s->one));
}

static void two_slow_disks(struct scenario *s)
{
    s->one->slow_ms = s->leader->slow_ms = 400;
    expect(s, "ms: the disk of m");
}

static void a_disk_hangs(struct scenario *s)
{
    s->one->stalled_ms = SIM_NEVER - 1;
    expect(s, "the disk of %s takes", observer_name(s->one));
}

static void one_is_cut_off(struct scenario *s)
{
    observer_cut(s->one, s->leader);
    observer_cut(s->one, s->other);
    observer_cut(s->leader, s->one);
    observer_cut(s->other, s->one);
    expect(s, "%s cannot reach", observer_name(s->one));
}

static void one_hears_nothing(struct scenario *s)
{
    observer_cut(s->leader, s->one);
    observer_cut(s->other, s->one);
    expect(s, "%s cannot reach", observer_name(s->one));
}

static void a_link_is_cut(struct scenario *s)
{
    observer_cut(s->one, s->other);
    observer_cut(s->other, s->one);
    expect(s, "cannot reach m");
}

static void all_links_are_cut(struct scenario *s)
{
    one_is_cut_off(s);
    observer_cut(s->leader, s->other);
    observer_cut(s->other, s->leader);
    expect(s, "No leader");
}

static void a_full_disk(struct scenario *s)
{
    sim_nemesis_fill(s->one, true);
    expect(s, "The disk is full on %s", observer_name(s->one));
}

static void full_disks(struct scenario *s)
{
    sim_nemesis_fill(s->one, true);
    sim_nemesis_fill(s->leader, true);
    expect(s, "Writes are rejected: the disk is full on m");
}

static void a_wrong_clock(struct scenario *s)
{
    s->one->wall_ms = 3600000;
    expect(s, "The clock of %s is 3600 s ahead of", observer_name(s->one));
}

static void a_slow_network(struct scenario *s)
{
    s->sim->net.latency_ms = 600;
    expect(s, "check the network");
}

static const struct {
    const char *name;
    enum finding_kind kind;
    void (*cause)(struct scenario *s);
} troubles[] = {
    {"a member ends", FINDING_MEMBER_DOWN, one_dies},
    {"a member stays away after a clean stop", FINDING_MEMBER_DOWN, one_never_returns},
    {"the leader ends", FINDING_MEMBER_DOWN, leader_dies},
    {"two of three end", FINDING_NO_LEADER, two_die},
    {"a member stands still", FINDING_MEMBER_UNREACHABLE, one_stands_still},
    {"a slow disk", FINDING_SLOW_DISK, a_slow_disk},
    {"two slow disks", FINDING_SLOW_WRITES, two_slow_disks},
    {"a disk that hangs", FINDING_SLOW_DISK, a_disk_hangs},
    {"a member is cut off", FINDING_NETWORK_PARTITION, one_is_cut_off},
    {"a member hears nothing", FINDING_NETWORK_PARTITION, one_hears_nothing},
    {"two members don't reach each other", FINDING_NETWORK_PARTITION, a_link_is_cut},
    {"nobody reaches anybody", FINDING_NO_LEADER, all_links_are_cut},
    {"a full disk", FINDING_DISK_FULL, a_full_disk},
    {"two full disks", FINDING_NOSPACE_ALARM, full_disks},
    {"a wrong clock", FINDING_CLOCK_SKEW, a_wrong_clock},
    {"a slow network", FINDING_SLOW_WRITES, a_slow_network},
};
const size_t sim_trouble_count = sizeof troubles / sizeof troubles[0];

static struct scenario scenario_of(struct observer *observer)
{
    struct sim *sim = observer->sim;
    struct scenario s = {.observer = observer, .sim = sim, .leader = sim_leader(sim)};
    for (unsigned i = 0; i < sim->member_count; i++) {
        if (&sim->members[i] != s.leader) {
            *(s.one == NULL ? &s.one : &s.other) = &sim->members[i];
        }
    }
    return s;
}

static bool names_only(const struct diagnosis *diagnosis, enum finding_kind kind, const char *text)
{
    return diagnosis->finding_count == 1 && strcmp(diagnosis->findings[0]->kind, finding_kinds[kind].name) == 0 &&
           strstr(diagnosis->sentence, text) != NULL;
}

/* Passes over the seeds whose members are too unlike real ones for this fault. */
static struct observer *observer_for(void (*cause)(struct scenario *s), uint64_t seed, struct sim_diagnosis *out)
{
    /* If apply waits for each commit, one slow disk really does slow down the writes that go through its member. */
    seed += cause == a_slow_disk && sim_applies_slowly(seed);
    struct observer *o = observer_new(seed, 3, out);
    /* A member has space while its next WAL segment is ready, but a short log's segment is smaller than one save.
     * With a short log, a slow member also needs one snapshot after another, so its clients' writes do wait. */
    const bool needs_long_log = cause == a_full_disk || cause == full_disks || cause == a_slow_disk;
    while (needs_long_log && o->sim->short_logs && !out->failed) {
        observer_free(o);
        seed += 10; /* keeps what sim_applies_slowly says */
        o = observer_new(seed, 3, out);
    }
    return o;
}

void sim_diagnose(uint64_t seed, size_t trouble, struct sim_diagnosis *out)
{
    *out = (struct sim_diagnosis){.trouble = troubles[trouble].name};
    struct observer *o = observer_for(troubles[trouble].cause, seed, out);
    for (unsigned i = 0; i < HEALTHY_S; i++) {
        observer_second(o);
        if (!o->diagnosis.healthy) {
            observer_fail(o, "nothing is wrong");
        }
    }
    if (!out->failed) {
        struct scenario s = scenario_of(o);
        troubles[trouble].cause(&s);
        for (unsigned i = 0; !out->failed && !names_only(&o->diagnosis, troubles[trouble].kind, s.expected); i++) {
            observer_second(o);
            if (i == NAMED_S) {
                observer_fail(o, s.expected);
            }
        }
    }
    snprintf(out->sentence, sizeof out->sentence, "%s", o->diagnosis.sentence);
    observer_free(o);
}
