/* Virtual time: a loop over what is due. A cluster's life has three parts: storms and calm in turns with clients at
 * work; a quiet end, in which nothing goes wrong and leases run out; and the audit, for which all members start once
 * more and must have everything. */
#include "base/budget.h"
#include "base/check.h"
#include "base/error.h"
#include "chaos/recovery/recovery.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "raft/ids.h"
#include "tests/support/memory_fs.h"
#include <stdio.h>
#include <stdlib.h>

#define SETTLE_MS 30000 /* what takes longer than this is stuck */
#define QUIET_MS 60000  /* leases must be gone after this */
#define MOMENTS_MAX 100000

const char *sim_canary_name(enum sim_canary canary)
{
    static const char *const names[SIM_CANARIES] = {"none", "lying-sync", "lost-event", "fast-clock", "wrong-apply"};
    return names[canary];
}

const struct sim_counter sim_fault_counters[] = {SIM_FAULTS_OF(SIM_COUNTER)};

void sim_trace(struct sim *s, const char *what, uint64_t a, uint64_t b)
{
    const uint64_t words[] = {(uint64_t)what[0] << 8 | (uint64_t)what[1], s->now_ms, a, b};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        s->result->trace = (s->result->trace ^ words[i]) * 0x100000001b3ULL;
        s->result->trace ^= s->result->trace >> 29;
    }
    if (s->config.verbose) {
        fprintf(stderr, "%8llu %-10s %llx %llx\n", (unsigned long long)s->now_ms, what, (unsigned long long)a,
                (unsigned long long)b);
    }
}

/* Where everybody stands, for the story. */
void sim_print_state(struct sim *s)
{
    for (size_t i = 0; i < s->check.model.alarm_count && s->config.verbose; i++) {
        fprintf(stderr, "member %llx has no space\n", (unsigned long long)s->check.model.alarms[i]);
    }
    for (unsigned i = 0; i < s->member_count && s->config.verbose; i++) {
        const struct sim_member *m = &s->members[i];
        fprintf(stderr, "member %u (%llx): state %d leaving %d saved %zu durable %llu applied %llu of %zu\n", i,
                (unsigned long long)m->id, (int)m->state, m->leaving, m->shadow.count,
                (unsigned long long)m->shadow.durable, (unsigned long long)m->shadow.applied, s->check.log_count);
        if (s->config.damage) {
            fprintf(stderr, "    hit %d, scrubbed %d, forgot %d, unverified %d; %zu CORRUPT alarms\n", m->damage.hit,
                    m->damage.scrubbed, m->damage.forgot, marks_say(m->repair.marks, MEMBER_IS_UNVERIFIED),
                    s->check.model.corrupt_count);
        }
        if (m->state == SIM_UP) {
            struct raft_status status = raft_status(m->raft);
            fprintf(stderr,
                    "    ready %d, %s of term %llu, leader %llx, commit %llu, installing %d, voter %d, voters %zu, due "
                    "%llu, "
                    "paused until %llu\n",
                    core_ready(m->core), raft_role_name(status.role), (unsigned long long)status.term,
                    (unsigned long long)status.leader, (unsigned long long)status.commit, status.installing,
                    status.voter, raft_conf(m->raft)->voters.count, (unsigned long long)sim_member_due(m),
                    (unsigned long long)m->paused_ms);
        }
    }
}

void sim_fault(struct sim *s, enum sim_fault fault, uint64_t a, uint64_t b)
{
    s->result->faults[fault]++;
    sim_trace(s, sim_fault_counters[fault].text, a, b);
}

bool sim_chance(struct sim *s, uint64_t of)
{
    return random_below(&s->random, of) == 0;
}

uint64_t sim_between(struct sim *s, uint64_t from, uint64_t to)
{
    return from + random_below(&s->random, to - from + 1);
}

/* --- time --------------------------------------------------------------------------------------------------------- */

static uint64_t next_due(struct sim *s)
{
    uint64_t due = earlier(sim_net_due(s), earlier(sim_nemesis_due(s), sim_calls_due(s)));
    due = earlier(due, sim_snapshots_due(s));
    for (unsigned i = 0; i < s->member_count; i++) {
        due = earlier(due, sim_member_due(&s->members[i]));
    }
    for (int i = 0; i < SIM_WATCHERS; i++) {
        due = earlier(due, sim_watcher_due(&s->watchers[i]));
    }
    for (int i = 0; i < s->client_count; i++) {
        const struct sim_client *c = &s->clients[i];
        due = !s->idle || c->state != SIM_IDLE ? earlier(due, c->due_ms) : due;
    }
    return due;
}

static void run_clients(struct sim *s)
{
    for (int i = 0; i < s->client_count; i++) {
        sim_client_run(&s->clients[i]);
    }
}

/* One moment: all that is due. What clients ask may come before or after what other members say. */
static void moment(struct sim *s)
{
    bool clients_first = s->net.sequence & 1;
    sim_nemesis_run(s);
    sim_reshape_look(s);
    if (clients_first) {
        run_clients(s);
    }
    sim_net_run(s);
    sim_calls_run(s);
    sim_snapshots_run(s);
    if (!clients_first) {
        run_clients(s);
    }
    for (int i = 0; i < SIM_WATCHERS; i++) {
        sim_watcher_run(&s->watchers[i]);
    }
    for (unsigned i = 0; i < s->member_count && !s->result->failed; i++) {
        sim_member_run(&s->members[i]);
    }
    sim_check_liveness(s);
    sim_archive_run(s);
}

bool sim_pass(struct sim *s, uint64_t until, bool (*enough)(struct sim *s))
{
    unsigned still = 0;
    while (!s->result->failed) {
        moment(s);
        if (enough != NULL && !s->result->failed && enough(s)) {
            return true;
        }
        uint64_t next = s->result->failed ? until : next_due(s); /* a member may be half started */
        if (next <= s->now_ms) {
            if (++still > MOMENTS_MAX) {
                sim_fail(s, "time stands still");
            }
            continue;
        }
        still = 0;
        if (next > until) {
            s->now_ms = until;
            return false;
        }
        s->now_ms = next;
    }
    return false;
}

void sim_must(struct sim *s, bool (*enough)(struct sim *s), uint64_t within_ms, const char *failure)
{
    if (!s->result->failed && !sim_pass(s, s->now_ms + within_ms, enough) && !s->result->failed) {
        sim_print_state(s);
        sim_fail(s, "%s", failure);
    }
}

/* --- the parts of a life ------------------------------------------------------------------------------------------ */

/* One member: until it has crashed so often. */
static bool crashed_enough(struct sim *s)
{
    return s->result->crashes >= s->config.lives;
}

/* False if the run cannot go on to the audit. */
static bool busy(struct sim *s)
{
    uint64_t from = s->now_ms;
    bool whole = true;
    if (s->config.damage) {
        whole = sim_damage_run(s);
    } else if (s->config.members == 1) {
        sim_pass(s, SIM_NEVER - 1, crashed_enough);
    } else {
        sim_pass(s, s->now_ms + s->config.seconds * UINT64_C(1000), NULL);
    }
    s->result->busy_ms = s->now_ms - from;
    return whole && !s->result->failed;
}

static bool each_up(struct sim *s, bool (*is)(struct sim_member *m))
{
    for (unsigned i = 0; i < s->member_count; i++) {
        struct sim_member *m = &s->members[i];
        if (m->state != SIM_ABSENT && (m->state == SIM_DOWN || m->leaving || !is(m))) {
            return false;
        }
    }
    return true;
}

/* Alarms that were raised for full disks are taken back too. */
static bool member_settled(struct sim_member *m)
{
    return core_ready(m->core) && m->shadow.applied >= m->recovered && sim_check_current(m) &&
           m->sim->check.model.alarm_count == 0;
}

static bool settled(struct sim *s)
{
    return each_up(s, member_settled);
}

static bool member_without_leases(struct sim_member *m)
{
    return lease_count(kv_leases(m->kv)) == 0 && sim_check_current(m);
}

static bool leases_gone(struct sim *s)
{
    return each_up(s, member_without_leases);
}

static bool member_stopped(struct sim_member *m)
{
    return core_stopped(m->core);
}

static bool stopped(struct sim *s)
{
    return each_up(s, member_stopped);
}

/* Nothing goes wrong any more. */
static void quiet_end(struct sim *s)
{
    sim_nemesis_end(s);
    sim_must(s, settled, SETTLE_MS, "the members don't settle");
    sim_pass(s, s->now_ms + 2000, NULL);
    s->quiet = true;
    sim_must(s, leases_gone, QUIET_MS, "leases never expire");
    sim_pass(s, s->now_ms + 5000, NULL);
    sim_check_watches_complete(s);
    sim_check_watches_progress(s);
}

static void stop_all(struct sim *s)
{
    s->idle = true;
    for (int i = 0; i < SIM_WATCHERS; i++) {
        sim_watcher_cut(&s->watchers[i]);
    }
    for (unsigned i = 0; i < s->member_count && !s->result->failed; i++) {
        if (s->members[i].state == SIM_UP) {
            core_stop(s->members[i].core);
            s->members[i].dirty = true;
        }
    }
    sim_must(s, stopped, SETTLE_MS, "the members don't stop");
    for (unsigned i = 0; i < s->member_count; i++) {
        if (s->members[i].state != SIM_ABSENT) {
            sim_life_stop(&s->members[i]);
            s->members[i].start_ms = s->now_ms;
        }
    }
}

/* --- the audit ---------------------------------------------------------------------------------------------------- */

static bool member_hashed(struct sim_member *m)
{
    return m->hash == NULL;
}

static bool all_hashed(struct sim *s)
{
    return each_up(s, member_hashed);
}

/* Started once more, all members must have everything. */
static void audit(struct sim *s)
{
    sim_must(s, settled, SETTLE_MS, "the members don't settle for the audit");
    for (unsigned i = 0; i < s->member_count && !s->result->failed; i++) {
        if (s->members[i].state == SIM_UP) {
            sim_check_state(&s->members[i]);
            sim_member_hash(&s->members[i]);
        }
    }
    sim_must(s, all_hashed, SETTLE_MS, "HashKV never comes");
}

/* --- */

static int lying_sync(struct wal_file *file)
{
    (void)file;
    return 0;
}

static void plant(struct sim *s, struct sim_member *m)
{
    if (s->config.canary == SIM_CANARY_LYING_SYNC) {
        ((struct wal_fs *)(uintptr_t)memory_fs_vtable(m->disk))->sync = lying_sync;
    }
}

/* Half of the fresh seeds without damage use the default mode too, in which no member may report any. */
static enum self_heal self_heal_of(const struct sim_config *config)
{
    if (config->damage) {
        return config->seed / 8 % 4 == 3 ? SELF_HEAL_REPAIR : SELF_HEAL_REPLACE;
    }
    return (config->seed >> 42 & 1) != 0 ? SELF_HEAL_REPAIR : SELF_HEAL_OFF;
}

static void set_up(struct sim *s)
{
    random_seed(&s->random, s->config.seed);
    s->now_ms = 1000;
    s->config.members = s->config.members == 0 ? 1 : s->config.members;
    if (s->config.lives == 0) {
        s->config.lives = 5 + (unsigned)random_below(&s->random, 25);
    }
    if (s->config.seconds == 0) {
        s->config.seconds = (unsigned)sim_between(s, 20, 120);
    }
    s->episodes.mode = self_heal_of(&s->config);
    list_init(&s->calls);
    list_init(&s->snapshots);
    sim_check_init(s);
    s->archive = sim_archive_new(s);
    sim_nemesis_init(s);
    for (unsigned i = 0; i < s->config.members; i++) {
        struct sim_member *m = sim_member_new(s, NULL);
        s->first_ids[i] = m->id;
        s->founders[i] = m->self;
        plant(s, m);
    }
    s->cluster_id = ids_cluster(s->first_ids, s->config.members);
    s->short_logs = sim_chance(s, 2);
    s->client_count = s->short_logs ? SIM_CROWD : SIM_CLIENTS;
    s->lease_checkpoints = sim_chance(s, 3);
    s->users = s->config.seed % 3 == 1;
    for (int i = 0; i < s->client_count; i++) {
        s->clients[i].sim = s;
    }
    for (int i = 0; i < SIM_WATCHERS; i++) {
        s->watchers[i].sim = s;
        s->watchers[i].due_ms = SIM_NEVER;
        sim_watch_init(&s->watchers[i]);
    }
    if ((s->config.seed & SIM_SEED_OLD) != 0) {
        s->result->old = 1;
        sim_start_old(s);
    }
}

static void tear_down(struct sim *s)
{
    for (unsigned i = 0; i < s->member_count; i++) {
        sim_life_end(&s->members[i]);
    }
    for (int i = 0; i < s->client_count; i++) {
        buffer_free(&s->clients[i].rows);
        arena_free(&s->clients[i].arena);
    }
    s->result->revision = (uint64_t)s->check.model.revision;
    s->result->crossed = sim_crossed_boundary(s);
    s->result->simulated_ms = s->now_ms;
    sim_table_free(&s->born);
    sim_table_free(&s->episodes.forgotten);
    sim_net_free(s);
    sim_calls_free(s);
    sim_snapshots_free(s);
    sim_archive_free(s->archive);
    sim_check_free(s);
    arena_free(&s->arena);
}

struct sim *sim_new(const struct sim_config *config, struct sim_result *result)
{
    struct sim *s = mem_zalloc(sizeof *s);
    *result = (struct sim_result){.trace = config->seed};
    s->config = *config;
    s->result = result;
    set_up(s);
    return s;
}

void sim_free(struct sim *s)
{
    tear_down(s);
    free(s);
}

void sim_run(const struct sim_config *config, struct sim_result *result)
{
    if (config->recovery) {
        recovery_run(config->seed, config->verbose, result);
        return;
    }
    struct sim *s = sim_new(config, result);
    bool whole = busy(s);
    if (whole) {
        quiet_end(s);
    }
    if (whole && !result->failed) {
        stop_all(s);
    }
    if (whole && !result->failed) {
        audit(s);
    }
    if (!result->failed) {
        sim_archive_check(s);
    }
    sim_free(s);
}
