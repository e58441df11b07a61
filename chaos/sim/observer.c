#include "chaos/sim/observer.h"

#include <stdio.h>
#include <stdlib.h>

#define SETTLE_S 11 /* until the first election has left the averages */

const char *observer_name(const struct sim_member *member)
{
    static const char *const names[SIM_MEMBERS_MAX] = {"m0", "m1", "m2", "m3", "m4", "m5", "m6"};
    return names[member->slot];
}

void observer_fail(struct observer *o, const char *expected)
{
    if (!o->out->failed) {
        o->out->failed = true;
        snprintf(o->out->message, sizeof o->out->message, "%s, seed %llu, at %llu ms: %s: \"%s\"%.400s",
                 o->out->trouble, (unsigned long long)o->sim->config.seed, (unsigned long long)o->sim->now_ms, expected,
                 o->diagnosis.sentence, o->result.failed ? o->result.message : "");
    }
}

void observer_second(struct observer *o)
{
    sim_pass(o->sim, o->sim->now_ms + 1000, NULL);
    arena_free(&o->arena);
    for (unsigned i = 0; i < o->sim->member_count; i++) {
        struct sim_member *m = &o->sim->members[i];
        if (m->state == SIM_UP && o->lives[i] != m->life) {
            o->lives[i] = m->life;
            o->vitals[i] = (struct vitals){.core = m->core, .env = &m->env, .program = "sim"};
        }
        o->members[i] = (struct diagnosis_member){.id = m->id, .name = observer_name(m), .clock_ahead_ms = m->wall_ms};
        if (sim_member_awake(m)) {
            vitals_second(&o->vitals[i]);
            o->members[i].vitals = vitals_report(&o->vitals[i], &o->arena);
        }
    }
    o->diagnosis = diagnose(&o->arena, o->members, o->sim->member_count);
    if (o->result.failed) {
        observer_fail(o, "the simulation must pass");
    }
}

struct gate observer_ready(struct observer *o)
{
    return gate_ready(&o->arena, o->members, o->sim->member_count);
}

void observer_propose(struct observer *o)
{
    struct sim_member *leader = sim_leader(o->sim);
    struct raft_position at;
    if (leader != NULL && sim_member_awake(leader) && !leader->full) {
        (void)raft_propose(leader->raft, RAFT_ENTRY_NORMAL, NULL, &at);
        leader->dirty = true;
    }
}

struct gate observer_safe_to_stop(struct observer *o, const struct sim_member *member)
{
    struct gate gate =
        gate_safe_to_stop(&o->arena, o->members, o->sim->member_count, member->id, (struct gate_entry){0});
    if (!gate.open) {
        return gate;
    }
    const struct gate_entry entry = {gate_next_index(o->members, o->sim->member_count), 1000};
    observer_propose(o);
    observer_second(o);
    return gate_safe_to_stop(&o->arena, o->members, o->sim->member_count, member->id, entry);
}

void observer_kill(struct sim_member *member)
{
    member->crash_ms = member->sim->now_ms;
    member->stays_down = true;
}

void observer_cut(const struct sim_member *from, const struct sim_member *to)
{
    sim_net_cut(from->sim, from->slot, to->slot, true);
    sim_net_links(from->sim);
}

struct observer *observer_new(uint64_t seed, unsigned members, struct sim_diagnosis *out)
{
    const struct sim_config config = {.seed = seed, .members = members, .fair = true, .unarchived = true};
    struct observer *o = mem_zalloc(sizeof *o);
    o->out = out;
    o->sim = sim_new(&config, &o->result);
    for (unsigned i = 0; i < SETTLE_S; i++) {
        observer_second(o);
    }
    return o;
}

void observer_free(struct observer *o)
{
    arena_free(&o->arena);
    sim_free(o->sim);
    free(o);
}
