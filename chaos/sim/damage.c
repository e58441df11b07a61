/* A run in damage mode is a series of episodes. Each starts with a whole cluster, damages it in the midst of the other
 * faults, interrupts the repair with more of them, and then waits in calm for the outcome. The last episode may damage
 * more than can be repaired. */
#include "chaos/sim/sim_impl.h"
#include "core/repair/restart.h"
#include "kv/cluster/provenance.h"
#include "tests/support/memory_fs.h"

#define REPAIR_WITHIN_MS 150000 /* a replacement needs 30 election timeouts of silence, and 10 as a learner */
#define STOPPED_FOR_MS 70000    /* long enough for a replacement that must not happen */
#define LIMIT_NOTICED_MS 20000
#define LEADER_STEADY_MS 2500
#define WAITING_THIN 8 /* clients slow down during long waits, which saves CPU time */
#define MOST_STORMS 3
#define MOST_EPISODES 6

const struct sim_counter sim_damage_counters[] = {SIM_DAMAGE_COUNTS_OF(SIM_COUNTER)};

void sim_damage_count(struct sim_member *m, enum sim_damage_count what)
{
    m->sim->result->counts[what]++;
    sim_trace(m->sim, sim_damage_counters[what].text, m->slot, 0);
}

/* --- outcomes ----------------------------------------------------------------------------------------------------- */

static bool member_whole(struct sim_member *m)
{
    const struct sim_damage *d = &m->damage;
    if (m->state != SIM_UP || m->crashed || !core_ready(m->core) || (d->hit && !d->scrubbed) || d->forgot) {
        return false;
    }
    const struct raft_conf_state *conf = raft_conf(m->raft);
    return raft_status(m->raft).voter && conf->voters.count == m->sim->config.members && conf->learners.count == 0 &&
           !marks_say(m->repair.marks, MEMBER_PROMOTES_SELF | MEMBER_IS_UNVERIFIED | MEMBER_REPLAYED) &&
           sim_check_current(m) && !sim_damage_has_row(m);
}

static bool whole(struct sim *s)
{
    for (unsigned i = 0; i < s->member_count; i++) {
        if (!member_whole(&s->members[i])) {
            return false;
        }
    }
    return s->check.model.alarm_count == 0 && s->check.model.corrupt_count == 0 && sim_leader(s) != NULL;
}

static unsigned independent_copies(struct sim *s)
{
    unsigned count = 0;
    for (unsigned i = 0; i < s->member_count; i++) {
        struct sim_member *m = &s->members[i];
        count += m->state == SIM_UP && kv_provenance(m->kv) == KV_INDEPENDENT && !sim_damage_has_row(m);
    }
    return count;
}

static bool all_confirmed(struct sim *s)
{
    return independent_copies(s) == s->member_count;
}

/* Law 9: if too many of the right databases are unconfirmed copies, the member with the altered row must keep its own. */
static bool lacks_evidence(struct sim *s)
{
    bool altered = false, all_up = true;
    for (unsigned i = 0; i < s->member_count; i++) {
        altered |= sim_damage_has_row(&s->members[i]);
        all_up &= s->members[i].state == SIM_UP;
    }
    return altered && all_up && independent_copies(s) <= s->member_count / 2;
}

static bool is_over(struct sim *s)
{
    return s->episodes.left_model || whole(s);
}

static bool milestone(struct sim *s)
{
    return s->episodes.milestone || is_over(s);
}

static bool hashed(struct sim *s)
{
    for (unsigned i = 0; i < s->member_count; i++) {
        if (s->members[i].hash != NULL) {
            return false;
        }
    }
    return true;
}

/* --- faults and calm ---------------------------------------------------------------------------------------------- */

static void storm(struct sim *s, uint64_t most_ms)
{
    if (s->result->failed) {
        return;
    }
    sim_nemesis_resume(s);
    sim_pass(s, s->now_ms + sim_between(s, 200, most_ms), NULL);
}

static void stop(struct sim_member *m)
{
    if (m->state == SIM_UP && !sim_disk_dead(m) && sim_chance(m->sim, 3)) {
        memory_fs_fail(m->disk, 0, 0, false);
        sim_life_stop(m);
        m->start_ms = m->sim->now_ms + sim_between(m->sim, 20, 500);
    } else {
        sim_life_crash(m);
    }
}

/* Every member is current, and the leader's term is older than anyone's last write. */
static void steady(struct sim *s)
{
    sim_nemesis_end(s);
    sim_must(s, whole, REPAIR_WITHIN_MS, "the cluster does not settle before it is damaged");
    uint64_t elections;
    do {
        elections = s->result->elections;
        sim_pass(s, s->now_ms + LEADER_STEADY_MS, NULL);
        sim_must(s, whole, REPAIR_WITHIN_MS, "the cluster does not stay whole");
    } while (!s->result->failed && (elections != s->result->elections || s->reshape.open));
}

/* An operator follows the advice of a member that has reached the rate limit. */
static void lift_limits(struct sim *s)
{
    for (unsigned i = 0; i < s->member_count; i++) {
        struct sim_member *m = &s->members[i];
        if (m->damage.hits_today > REPAIR_LIMIT) {
            memory_fs_lose(m->disk, SIM_REPAIR_LOG);
        }
    }
}

/* Where the quorum cannot spare a corrupt member, the operator accepts the outage and restarts it. */
static void restart_corrupt_members(struct sim *s)
{
    for (unsigned i = 0; i < s->member_count; i++) {
        struct sim_member *m = &s->members[i];
        if (m->state == SIM_UP && core_restart_decision(m->core) == RESTART_WAIT_QUORUM) {
            sim_repair_damaged(&m->env, CORE_DAMAGE_DATABASE, "db: a row is corrupt");
        }
    }
}

static bool await_whole(struct sim *s, uint64_t within_ms, bool (*enough)(struct sim *s))
{
    uint64_t until = s->now_ms + within_ms;
    sim_nemesis_end(s);
    bool done = sim_pass(s, s->now_ms + 3000, enough);
    s->thin = WAITING_THIN;
    while (!done && !s->result->failed && s->now_ms < until) {
        done = sim_pass(s, s->now_ms + LIMIT_NOTICED_MS, enough);
        if (!done) {
            lift_limits(s);
            s->episodes.operator_replaces = s->episodes.mode == SELF_HEAL_REPAIR && !s->episodes.quorum_at_risk;
        }
        if (!done && s->episodes.quorum_at_risk && !s->episodes.majority_lost) {
            restart_corrupt_members(s);
        }
        if (!done && !s->result->failed && s->episodes.operator_replaces) {
            sim_reshape_promote(s);
        }
    }
    s->thin = 0;
    return done;
}

/* Storms follow some of the steps of the repair. */
static void await_repair(struct sim *s, unsigned storms)
{
    for (; storms > 0 && await_whole(s, REPAIR_WITHIN_MS, milestone) && !is_over(s); storms--) {
        if (sim_chance(s, 2)) {
            storm(s, 4000);
        }
        s->episodes.milestone = false;
    }
    if (await_whole(s, REPAIR_WITHIN_MS, is_over) || s->result->failed) {
        return;
    }
    s->episodes.left_model = lacks_evidence(s);
    if (!s->episodes.left_model) {
        sim_print_state(s);
        sim_fail(s, "the cluster does not become whole");
    }
}

/* --- episodes ----------------------------------------------------------------------------------------------------- */

static struct sim_member *victim(struct sim *s, bool leader_too)
{
    struct sim_member *m = &s->members[s->episodes.failing_disk ? 0 : random_below(&s->random, s->member_count)];
    while (m->damage.hit || (!leader_too && m == sim_leader(s))) {
        m = &s->members[random_below(&s->random, s->member_count)];
    }
    m->damage.hit = true;
    m->damage.scrubbed = false;
    m->damage.interruptions = (unsigned)random_below(&s->random, 4);
    return m;
}

static void damage_detectably(struct sim_member *m)
{
    if (m->state != SIM_UP || sim_chance(m->sim, 2)) {
        stop(m);
    }
    sim_damage_count(m, m->state == SIM_UP ? SIM_WHILE_RUNNING : SIM_WHILE_STOPPED);
    sim_damage_detectably(m);
}

static void damage_one(struct sim *s)
{
    struct sim_member *m = victim(s, true);
    if (sim_chance(s, 6)) {
        stop(m);
        sim_damage_lose_wal(m, !sim_chance(s, 3));
    } else {
        damage_detectably(m);
    }
    storm(s, 6000);
    await_repair(s, MOST_STORMS);
}

/* No fault follows until the member has recorded the loss: see the limit in check_damage.c. */
static void damage_wal_end(struct sim *s)
{
    steady(s);
    sim_pass(s, s->now_ms + random_below(&s->random, 100), NULL);
    if (s->result->failed) {
        return;
    }
    struct sim_member *m = victim(s, false);
    stop(m);
    sim_damage_wal_end(m);
    await_repair(s, MOST_STORMS);
}

static void alter_row(struct sim *s)
{
    s->episodes.keeps_history = true;
    steady(s);
    if (s->result->failed) {
        return;
    }
    struct sim_member *m = victim(s, true);
    s->episodes.quorum_at_risk = true; /* a CORRUPT alarm refuses all writes */
    if (sim_chance(s, 2)) {
        stop(m);
    } else {
        sim_life_cut_clients(m);
    }
    sim_damage_row(m);
    await_repair(s, MOST_STORMS);
    s->episodes.keeps_history = false;
}

/* Any outcome is allowed that the checkers accept, unless a majority can repair itself without peers. */
static bool damage_several(struct sim *s)
{
    unsigned need_peers = 0;
    s->episodes.quorum_at_risk = true;
    for (uint64_t n = s->member_count == 1 ? 1 : sim_between(s, 2, s->member_count); n > 0; n--) {
        struct sim_member *m = victim(s, true);
        damage_detectably(m);
        need_peers += m->damage.needs_peer;
    }
    storm(s, 6000);
    bool repairable = 2 * need_peers < s->member_count;
    if (repairable) {
        await_repair(s, MOST_STORMS);
    }
    return repairable || await_whole(s, STOPPED_FOR_MS, whole);
}

/* The survivors keep answering. Members that are all empty and reach nobody else cannot tell this from a new cluster. */
static void lose_majority(struct sim *s)
{
    steady(s);
    s->episodes.quorum_at_risk = s->episodes.majority_lost = true;
    for (unsigned n = s->member_count / 2 + 1; n > 0 && !s->result->failed; n--) {
        struct sim_member *m = victim(s, true);
        stop(m);
        sim_damage_lose_wal(m, s->member_count > 2 && sim_chance(s, 2));
    }
    await_whole(s, STOPPED_FOR_MS, whole);
}

/* A power loss could otherwise bring back a damaged segment of an earlier episode. */
static void forget_released_segments(struct sim_member *m)
{
    const struct wal_fs *fs = memory_fs_vtable(m->disk);
    memory_fs_quiet(m->disk, true);
    (void)fs->sync_dir(fs, SIM_WAL_DIR);
    memory_fs_quiet(m->disk, false);
}

static void begin_episode(struct sim *s)
{
    bool next_day = !s->episodes.failing_disk && !sim_chance(s, 3);
    s->episodes.skipped_ms += next_day ? 2 * REPAIR_WINDOW_MS : 0;
    s->episodes.quorum_at_risk = s->episodes.operator_replaces = s->episodes.milestone = false;
    for (unsigned i = 0; i < s->member_count; i++) {
        struct sim_damage *d = &s->members[i].damage;
        d->hit = d->wal_hit = d->needs_peer = d->may_lose_id = false;
        d->excuse = SIM_NO_EXCUSE;
        d->hits_today = next_day ? 0 : d->hits_today;
        forget_released_segments(&s->members[i]);
        sim_damage_keep_copy(&s->members[i]);
    }
    storm(s, 5000);
}

static void check_whole(struct sim *s)
{
    sim_nemesis_end(s);
    for (unsigned i = 0; i < s->member_count; i++) {
        s->members[i].damage.snapshot_doomed = false;
        s->members[i].damage.interruptions = 0;
        sim_check_state(&s->members[i]);
        sim_check_repair_count(&s->members[i]);
        sim_member_hash(&s->members[i]);
    }
    sim_must(s, hashed, REPAIR_WITHIN_MS, "HashKV never comes");
    sim_must(s, whole, REPAIR_WITHIN_MS, "the cluster does not stay whole");
}

/* False: the cluster is not whole afterwards. */
static bool episode(struct sim *s, bool last)
{
    uint64_t kind = random_below(&s->random, 12);
    begin_episode(s);
    if (s->result->failed) {
        return false;
    }
    if (last && kind < 2) {
        lose_majority(s);
        return false;
    }
    if (s->member_count < 3 || (last && kind < 8)) {
        return damage_several(s);
    }
    if (kind >= 10) {
        damage_wal_end(s);
    } else if (kind == 9) {
        alter_row(s);
    } else {
        damage_one(s);
    }
    return !s->episodes.left_model;
}

bool sim_damage_run(struct sim *s)
{
    s->episodes.failing_disk = sim_chance(s, 5);
    steady(s);
    for (uint64_t left = s->episodes.failing_disk ? MOST_EPISODES : sim_between(s, 2, MOST_EPISODES);
         left > 0 && !s->result->failed; left--) {
        bool is_whole = episode(s, left == 1);
        if (s->result->failed) {
            return false;
        }
        sim_damage_count(&s->members[0], is_whole                 ? SIM_ENDED_WHOLE
                                         : s->episodes.left_model ? SIM_ENDED_OUTSIDE
                                                                  : SIM_ENDED_STOPPED);
        if (!is_whole) {
            return false;
        }
        check_whole(s);
    }
    if (s->member_count >= 3 && !all_confirmed(s)) {
        sim_must(s, all_confirmed, REPAIR_WITHIN_MS, "a copied database is never confirmed as independent");
    }
    return !s->result->failed;
}
