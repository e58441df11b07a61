#include "chaos/sim/diagnose.h"

#include "chaos/sim/sim_impl.h"
#include "core/health/diagnosis.h"
#include "core/health/vitals.h"
#include <stdio.h>
#include <stdlib.h>

#define BEGIN_S 11 /* until what the first election held up is forgotten */
#define WELL_S 5
#define NAMED_S 45

/* A cluster that is looked at. */
struct patient {
    struct sim *sim;
    struct vitals vitals[SIM_MEMBERS_MAX];
    unsigned lives[SIM_MEMBERS_MAX]; /* of which these are */
    struct sim_member *leader, *one, *other;
    char expected[100]; /* a part of the sentence */
};

static const char *name_of(const struct sim_member *m)
{
    static const char *const names[SIM_MEMBERS_MAX] = {"m0", "m1", "m2", "m3", "m4", "m5", "m6"};
    return names[m->slot];
}

/* --- looking ------------------------------------------------------------------------------------------------------ */

static void note_second(struct patient *p)
{
    for (unsigned i = 0; i < p->sim->member_count; i++) {
        struct sim_member *m = &p->sim->members[i];
        if (m->state == SIM_UP && p->lives[i] != m->life) {
            p->lives[i] = m->life;
            p->vitals[i] = (struct vitals){.core = m->core, .env = &m->env, .program = "sim"};
        }
        if (sim_member_awake(m)) {
            vitals_second(&p->vitals[i]);
        }
    }
}

static struct diagnosis judge(struct patient *p, struct arena *arena)
{
    struct diagnosis_member members[SIM_MEMBERS_MAX] = {{0}};
    for (unsigned i = 0; i < p->sim->member_count; i++) {
        const struct sim_member *m = &p->sim->members[i];
        members[i] = (struct diagnosis_member){.id = m->id, .name = name_of(m)};
        if (sim_member_awake(m)) {
            members[i].said = vitals_tell(&p->vitals[i], arena);
            members[i].clock_ahead_ms = m->wall_ms;
        }
    }
    return diagnose(arena, members, p->sim->member_count);
}

/* Lets a second pass; then `is` looks at the sentence. */
static bool second_passes(struct patient *p, bool (*is)(const struct patient *p, const struct diagnosis *diagnosis),
                          char *sentence, size_t size)
{
    struct arena arena = {0};
    sim_pass(p->sim, p->sim->now_ms + 1000, NULL);
    note_second(p);
    const struct diagnosis diagnosis = judge(p, &arena);
    bool good = is(p, &diagnosis);
    snprintf(sentence, size, "%s", diagnosis.sentence);
    arena_free(&arena);
    return good;
}

static bool is_well(const struct patient *p, const struct diagnosis *diagnosis)
{
    (void)p;
    return diagnosis->healthy;
}

static bool is_named(const struct patient *p, const struct diagnosis *diagnosis)
{
    return !diagnosis->healthy && strstr(diagnosis->sentence, p->expected) != NULL;
}

/* --- troubles ----------------------------------------------------------------------------------------------------- */

#define expect(p, ...) snprintf((p)->expected, sizeof(p)->expected, __VA_ARGS__)

static void keep_down(struct patient *p, struct sim_member *m)
{
    m->crash_ms = p->sim->now_ms;
    m->stays_down = true;
}

static void one_dies(struct patient *p)
{
    keep_down(p, p->one);
    expect(p, "The cluster is available, but %s", name_of(p->one));
}

static void leader_dies(struct patient *p)
{
    keep_down(p, p->leader);
    expect(p, "The cluster is available, but %s", name_of(p->leader));
}

static void two_die(struct patient *p)
{
    keep_down(p, p->one);
    keep_down(p, p->other);
    expect(p, "are not answering, and a quorum needs 2 of 3 members");
}

static void one_stands_still(struct patient *p)
{
    p->one->paused_ms = SIM_NEVER - 1;
    expect(p, "The cluster is available, but %s", name_of(p->one));
}

static void a_slow_disk(struct patient *p)
{
    p->one->slow_ms = 400;
    expect(p, "Writes are still fast, but the disk of %s takes", name_of(p->one));
}

static void two_slow_disks(struct patient *p)
{
    p->one->slow_ms = p->leader->slow_ms = 400;
    expect(p, "ms: the disk of m");
}

static void a_disk_hangs(struct patient *p)
{
    p->one->stalled_ms = SIM_NEVER - 1;
    expect(p, "the disk of %s takes", name_of(p->one));
}

static void cut(struct patient *p, const struct sim_member *from, const struct sim_member *to)
{
    sim_net_cut(p->sim, from->slot, to->slot, true);
    sim_net_links(p->sim);
}

static void one_is_cut_off(struct patient *p)
{
    cut(p, p->one, p->leader);
    cut(p, p->one, p->other);
    cut(p, p->leader, p->one);
    cut(p, p->other, p->one);
    expect(p, "%s cannot reach", name_of(p->one));
}

static void one_hears_nothing(struct patient *p)
{
    cut(p, p->leader, p->one);
    cut(p, p->other, p->one);
    expect(p, "%s cannot reach", name_of(p->one));
}

static void a_link_is_cut(struct patient *p)
{
    cut(p, p->one, p->other);
    cut(p, p->other, p->one);
    expect(p, "cannot reach m");
}

static void all_links_are_cut(struct patient *p)
{
    one_is_cut_off(p);
    cut(p, p->leader, p->other);
    cut(p, p->other, p->leader);
    expect(p, "No leader");
}

static void a_full_disk(struct patient *p)
{
    sim_nemesis_fill(p->one, true);
    expect(p, "The disk is full on %s", name_of(p->one));
}

static void full_disks(struct patient *p)
{
    sim_nemesis_fill(p->one, true);
    sim_nemesis_fill(p->leader, true);
    expect(p, "Writes are rejected: the disk is full on m");
}

static void a_wrong_clock(struct patient *p)
{
    p->one->wall_ms = 3600000;
    expect(p, "The clock of %s is 3600 s ahead of", name_of(p->one));
}

static void a_slow_network(struct patient *p)
{
    p->sim->net.latency_ms = 600;
    expect(p, "check the network");
}

static const struct {
    const char *name;
    void (*cause)(struct patient *p);
} troubles[] = {
    {"a member ends", one_dies},
    {"the leader ends", leader_dies},
    {"two of three end", two_die},
    {"a member stands still", one_stands_still},
    {"a slow disk", a_slow_disk},
    {"two slow disks", two_slow_disks},
    {"a disk that hangs", a_disk_hangs},
    {"a member is cut off", one_is_cut_off},
    {"a member hears nothing", one_hears_nothing},
    {"two members don't reach each other", a_link_is_cut},
    {"nobody reaches anybody", all_links_are_cut},
    {"a full disk", a_full_disk},
    {"two full disks", full_disks},
    {"a wrong clock", a_wrong_clock},
    {"a slow network", a_slow_network},
};
const size_t sim_trouble_count = sizeof troubles / sizeof troubles[0];

/* --- a run -------------------------------------------------------------------------------------------------------- */

static void fail(struct sim_diagnosis *out, const struct patient *p, const char *what, const char *sentence)
{
    out->failed = true;
    snprintf(out->message, sizeof out->message, "%s, seed %llu, at %llu ms: %s: \"%s\"%s", out->trouble,
             (unsigned long long)p->sim->config.seed, (unsigned long long)p->sim->now_ms, what, sentence,
             p->sim->result->failed ? p->sim->result->message : "");
}

/* --- a day -------------------------------------------------------------------------------------------------------- */

#define HOUR_S 3600
#define AWAY_S 3  /* for as long as a new version is put in its place */
#define ELECT_S 4 /* and then there is a leader again */

static bool has_stopped(struct sim *s)
{
    for (unsigned i = 0; i < s->member_count; i++) {
        if (s->members[i].state == SIM_UP && core_stopped(s->members[i].core)) {
            return true;
        }
    }
    return false;
}

static void restart(struct patient *p, struct sim_member *m)
{
    core_stop(m->core);
    m->dirty = true;
    sim_pass(p->sim, p->sim->now_ms + 1000, has_stopped);
    sim_life_stop(m);
    m->start_ms = p->sim->now_ms + AWAY_S * 1000;
    p->one = m;
}

/* Or what everybody sees who has restarted it: that it is away, or that they elect another leader. */
static bool is_well_but_for_the_restart(const struct patient *p, const struct diagnosis *diagnosis)
{
    char away[100];
    snprintf(away, sizeof away, "The cluster is available, but %s is not answering.", name_of(p->one));
    return diagnosis->healthy || strcmp(diagnosis->sentence, away) == 0 ||
           strstr(diagnosis->sentence, "an election is in progress") != NULL;
}

/* The second after which the one that was restarted last counts as well again. */
static unsigned restart_sometimes(struct patient *p, unsigned second)
{
    unsigned hour = second / HOUR_S, in_hour = second % HOUR_S;
    bool one = in_hour == HOUR_S / 2, all = hour % 24 == 3 && (in_hour == 600 || in_hour == 630 || in_hour == 660);
    if (one || all) {
        restart(p, &p->sim->members[(one ? hour : in_hour / 30) % p->sim->member_count]);
    }
    return one || all ? second + AWAY_S + ELECT_S : 0;
}

static void stay_well(struct patient *p, unsigned seconds, struct sim_diagnosis *out)
{
    static const uint8_t thin[24] = {1,  2,  4,  8,  15, 30, 40, 50, 60, 80, 90, 100,
                                     99, 90, 80, 60, 50, 40, 30, 20, 15, 8,  4,  2};
    char sentence[300];
    unsigned restarting = 0;
    for (unsigned i = 0; i < BEGIN_S; i++) {
        second_passes(p, is_well, sentence, sizeof sentence);
    }
    for (unsigned i = 0; i < seconds && !out->failed; i++) {
        unsigned until = restart_sometimes(p, i);
        restarting = until > 0 ? until : restarting;
        p->sim->thin = thin[i / HOUR_S % 24];
        bool good = second_passes(p, i < restarting ? is_well_but_for_the_restart : is_well, sentence, sizeof sentence);
        if (!good || p->sim->result->failed) {
            fail(out, p, "nothing is wrong", sentence);
        }
    }
    p->one = NULL;
    snprintf(out->sentence, sizeof out->sentence, "%s", sentence);
}

/* --- one after the other ------------------------------------------------------------------------------------------ */

static void choose(struct patient *p)
{
    p->leader = sim_leader(p->sim);
    for (unsigned i = 0; i < p->sim->member_count; i++) {
        struct sim_member *m = &p->sim->members[i];
        if (m != p->leader) {
            *(p->one == NULL ? &p->one : &p->other) = m;
        }
    }
}

static void run(uint64_t seed, unsigned seconds, void (*cause)(struct patient *p), struct sim_diagnosis *out)
{
    const struct sim_config config = {.seed = seed, .members = 3, .fair = true, .unarchived = true};
    struct sim_result result = {0};
    struct patient *p = mem_zalloc(sizeof *p);
    p->sim = sim_new(&config, &result);
    stay_well(p, seconds, out);
    if (cause != NULL && !out->failed) {
        choose(p);
        cause(p);
        bool named = false;
        for (unsigned i = 0; i < NAMED_S && !named; i++) {
            named = second_passes(p, is_named, out->sentence, sizeof out->sentence);
        }
        if (!named || result.failed) {
            fail(out, p, p->expected, out->sentence);
        }
    }
    sim_free(p->sim);
    free(p);
}

void sim_diagnose(uint64_t seed, size_t trouble, struct sim_diagnosis *out)
{
    *out = (struct sim_diagnosis){.trouble = troubles[trouble].name};
    run(seed, WELL_S, troubles[trouble].cause, out);
}

void sim_diagnose_health(uint64_t seed, unsigned seconds, struct sim_diagnosis *out)
{
    *out = (struct sim_diagnosis){.trouble = "nothing"};
    run(seed, seconds, NULL, out);
}
