/* Liveness while faults last. Each row bounds the longest time without a commit, and the number of new leaders. */
#include "chaos/sim/observer.h"
#include <inttypes.h>
#include <stdio.h>

#define STEP_MS 10
#define LASTS_MS 8000 /* plus the longest gap that the row allows, twice */
#define WRITE_EVERY_MS 100
#define REPEAT_EVERY_MS 100 /* as the transport redials */
#define HUNG 3600000
#define E SIM_ELECTION_MS

enum role { LEADER, FIRST, SECOND, ROLES };

enum event {
    NO_EVENT,
    SECOND_DOWN,
    SECOND_FAILS_LATE, /* just before a sync that began with the fault counts as stalled */
    LEADER_KILLED,     /* its host refuses connections */
    LEADER_VANISHES,   /* its host does not respond */
    LEADER_RESETS,     /* all of its connections break again and again, and a new one is refused each time */
    SECOND_REJECTED,   /* a firewall between it and the leader refuses connections */
    SECOND_ISOLATED,   /* the same, with both other members */
    SECOND_CUT_OFF,    /* from the leader, silently */
};

static const struct fault {
    const char *name;
    uint64_t sync_ms[ROLES];
    enum event event;
    uint64_t gap_ms, elections; /* at most */
} faults[] = {
    {"all disks take 0.2 s", {200, 200, 200}, NO_EVENT, 600, 0},
    {"all disks take 1.5 s", {1500, 1500, 1500}, NO_EVENT, 3200, 0},
    {"all disks take 5 s", {5000, 5000, 5000}, NO_EVENT, 10200, 0},
    {"all disks are slow, the leader's most", {2000, 1200, 1200}, NO_EVENT, 2600, 0},
    {"all disks take 1.5 s, and a member is down", {1500, 1500, 1500}, SECOND_DOWN, 3200, 0},
    {"the leader's disk takes 1.5 s, and a member is down", {1500, 0, 0}, SECOND_DOWN, 3200, 0},
    {"the leader's disk takes 5 s, and a member is down", {5000, 0, 0}, SECOND_DOWN, 10200, 0},
    {"the leader's disk takes 4 s, and then a member fails", {4000, 0, 0}, SECOND_FAILS_LATE, 8200, 0},
    {"a follower's disk takes 5 s, and the other is down", {0, 5000, 0}, SECOND_DOWN, 10200, 0},
    {"the disks of the leader and a follower take 5 s", {5000, 5000, 0}, NO_EVENT, 10200, 0},
    {"the leader's disk takes 5 s", {5000, 0, 0}, NO_EVENT, 300, 1},
    {"the leader's disk hangs", {HUNG, 0, 0}, NO_EVENT, 300, 1},
    {"the leader's disk hangs, and the others take 1.5 s", {HUNG, 1500, 1500}, NO_EVENT, 9500, 1},
    {"the leader's disk hangs, and it cannot reach a member", {HUNG, 0, 0}, SECOND_CUT_OFF, 8 * E, 1},
    {"the leader is killed", {0, 0, 0}, LEADER_KILLED, 250, 1},
    {"the leader's host vanishes", {0, 0, 0}, LEADER_VANISHES, 2 * E, 1},
    {"the leader is killed, and all disks take 1.5 s", {1500, 1500, 1500}, LEADER_KILLED, 6 * 1500 + 3 * E, 1},
    {"the leader vanishes, and all disks take 5 s", {5000, 5000, 5000}, LEADER_VANISHES, 6 * 5000 + 3 * E, 1},
    {"the leader is killed, and one disk takes 5 s", {0, 5000, 0}, LEADER_KILLED, 6 * 5000 + 3 * E, 1},
    {"the leader's connections are reset", {0, 0, 0}, LEADER_RESETS, 300, 0},
    {"the leader's host rejects a follower", {0, 0, 0}, SECOND_REJECTED, 300, 0},
    {"both other hosts reject a follower", {0, 0, 0}, SECOND_ISOLATED, 300, 0},
};
const size_t sim_lasting_count = sizeof faults / sizeof faults[0];

static void cut_both_ways(const struct sim_member *a, const struct sim_member *b)
{
    observer_cut(a, b);
    observer_cut(b, a);
}

static void begin(enum event event, struct sim_member **members)
{
    if (event == SECOND_DOWN || event == SECOND_FAILS_LATE) {
        observer_kill(members[SECOND]);
    }
    if (event == LEADER_KILLED) {
        observer_kill(members[LEADER]);
    }
    if (event == LEADER_VANISHES) {
        members[LEADER]->paused_ms = SIM_NEVER - 1;
    }
    if (event == SECOND_REJECTED || event == SECOND_ISOLATED || event == SECOND_CUT_OFF) {
        cut_both_ways(members[LEADER], members[SECOND]);
    }
    if (event == SECOND_ISOLATED) {
        cut_both_ways(members[FIRST], members[SECOND]);
    }
}

static void repeat(enum event event, struct sim_member **members)
{
    for (enum role role = FIRST; role < ROLES; role++) {
        if (event == LEADER_KILLED || event == LEADER_RESETS ||
            (role == SECOND && (event == SECOND_REJECTED || event == SECOND_ISOLATED))) {
            sim_net_refuse(members[LEADER], members[role]);
        }
        if (event == LEADER_RESETS) {
            members[LEADER]->unreachable[members[role]->slot] = members[LEADER]->dirty = true;
        }
    }
}

static uint64_t commit_index(const struct sim *s)
{
    uint64_t highest = 0;
    for (unsigned i = 0; i < s->member_count; i++) {
        uint64_t commit = s->members[i].state == SIM_UP ? raft_status(s->members[i].raft).commit : 0;
        highest = commit > highest ? commit : highest;
    }
    return highest;
}

/* The longest time without a commit. The simulator's clients may all be waiting for one member, so the leader also gets
 * entries directly. */
static uint64_t longest_gap(struct observer *o, const struct fault *fault, struct sim_member **members)
{
    struct sim *s = o->sim;
    uint64_t committed = commit_index(s);
    uint64_t longest_ms = 0, committed_ms = s->now_ms;
    for (uint64_t ms = STEP_MS; ms <= LASTS_MS + 2 * fault->gap_ms && !o->result.failed; ms += STEP_MS) {
        sim_pass(s, s->now_ms + STEP_MS, NULL);
        if (ms % REPEAT_EVERY_MS == STEP_MS) {
            repeat(fault->event, members);
        }
        if (ms % WRITE_EVERY_MS == 0) {
            observer_propose(o);
        }
        longest_ms = s->now_ms - committed_ms > longest_ms ? s->now_ms - committed_ms : longest_ms;
        if (commit_index(s) > committed) {
            committed = commit_index(s);
            committed_ms = s->now_ms;
        }
    }
    return longest_ms;
}

void sim_lasting(uint64_t seed, size_t index, struct sim_diagnosis *out)
{
    const struct fault *fault = &faults[index];
    *out = (struct sim_diagnosis){.trouble = fault->name};
    struct observer *o = observer_new(seed, 3, out);
    struct sim *s = o->sim;
    struct sim_member *members[ROLES];
    unsigned leader = sim_leader(s)->slot;
    for (enum role role = LEADER; role < ROLES; role++) {
        members[role] = &s->members[(leader + role) % ROLES];
        members[role]->slow_ms = fault->sync_ms[role];
    }
    s->thin = 4; /* a light load keeps the run cheap */
    uint64_t elections = o->result.elections;
    if (fault->event == SECOND_FAILS_LATE) {
        observer_propose(o);
        sim_pass(s, s->now_ms + sim_between(s, 800, 950), NULL);
    } else if (fault->event == LEADER_KILLED || fault->event == LEADER_VANISHES) {
        sim_pass(s, s->now_ms + sim_between(s, 0, 900), NULL);
    }
    begin(fault->event, members);
    uint64_t gap_ms = longest_gap(o, fault, members);
    elections = o->result.elections - elections;
    snprintf(out->sentence, sizeof out->sentence, "longest gap %" PRIu64 " ms, elections %" PRIu64, gap_ms, elections);
    if (o->result.failed || gap_ms > fault->gap_ms || elections > fault->elections) {
        observer_fail(o, out->sentence);
    }
    observer_free(o);
}
