/* Runs one cell, and follows which history each member belongs to. */
#include "chaos/matrix/matrix_impl.h"

#include "base/check.h"
#include "base/crc32c.h"
#include <inttypes.h>
#include <stdlib.h>

enum { HEARTBEAT_MS = 300, RESTART_MS = 2000, FIRST_SCRUB_MS = 2000, RETURN_MS = 30000, FAULTS_AT_START = 4 };

/* --- what the members do ------------------------------------------------------------------------------------------ */

unsigned trial_new_incarnation(struct trial *t)
{
    CHECK(t->incarnation_count < INCARNATIONS_MAX);
    return t->incarnation_count++;
}

/* A dismissed member never runs again, so founders that find only such members of their bootstrap start another one. */
static void retire_bootstrap(struct trial *t)
{
    unsigned retired = INCARNATION_NONE;
    each_member(m, t)
    {
        if (m->incarnation == INCARNATION_BOOTSTRAP && m->dismissed != m->incarnation) {
            return;
        }
    }
    each_member(m, t)
    {
        if (m->incarnation == INCARNATION_BOOTSTRAP) {
            retired = retired != INCARNATION_NONE ? retired : trial_new_incarnation(t);
            m->incarnation = m->dismissed = retired;
        }
    }
    t->incarnations[INCARNATION_BOOTSTRAP] = (struct incarnation){0};
}

/* Founders with the same flags start one history. A member that joins gets its own from the first leader that it follows. */
static void note_new_wal(struct member *m, enum start_action action)
{
    const unsigned initial = m->machine.flags.initial;
    if (action == START_FOUND) {
        retire_bootstrap(m->trial);
    }
    m->forgot = false;
    m->overtaken = m->dismissed = INCARNATION_NONE;
    m->founded_alone = action == START_FOUND && (initial & (initial - 1)) == 0;
    m->incarnation = action == START_JOIN       ? INCARNATION_NONE
                     : m->trial->origin == NULL ? INCARNATION_ORIGIN
                     : m->founded_alone         ? trial_new_incarnation(m->trial)
                                                : INCARNATION_BOOTSTRAP;
}

static void acted(struct machine *machine, enum start_action action)
{
    static const enum matrix_count counts[START_RESUME] = {[START_FOUND] = COUNT_SECOND_BOOTSTRAP,
                                                           [START_REBASE] = COUNT_REBASE,
                                                           [START_DOWNLOAD] = COUNT_DOWNLOAD,
                                                           [START_REPLAY] = COUNT_REPLAY,
                                                           [START_USE_SPARE] = COUNT_SPARE};
    struct member *m = member_of(machine);
    m->trial->ledger.is_due = true;
    if (counts[action] != 0) {
        trial_count(m->trial, counts[action]);
    }
    if (action == START_FOUND || action == START_JOIN) {
        note_new_wal(m, action);
    } else if (action == START_FORCE) {
        m->incarnation = trial_new_incarnation(m->trial);
        m->founded_alone = false;
    }
}

static void started(struct machine *machine)
{
    struct member *m = member_of(machine);
    machine->flags.forces &= m->trial->options.keeps_force;
    m->scrub_ms = m->trial->options.scrubs ? m->trial->now_ms + FIRST_SCRUB_MS : HOST_NEVER;
    m->trial->scrubbed = false;
    status_attach(m);
    if (m->overtaken != INCARNATION_NONE && m->overtaken == m->incarnation) {
        trial_fail(m->trial, "check 7: m%u runs again on a restore that was overtaken", machine->slot);
    }
    if (m->dismissed != INCARNATION_NONE && m->dismissed == m->incarnation) {
        trial_fail(m->trial, "check 10: m%u runs again on its old data, although a recovery has dismissed it",
                   machine->slot);
    }
}

static void dismissed(struct machine *machine)
{
    struct member *m = member_of(machine);
    trial_count(m->trial, COUNT_DISMISSED);
    m->dismissed = m->incarnation;
}

static void overtaken(struct machine *machine)
{
    struct member *m = member_of(machine);
    trial_count(m->trial, COUNT_OVERTAKEN);
    m->overtaken = m->incarnation;
}

static void turned(struct machine *machine)
{
    ledger_record_purge(member_of(machine));
}

static void stopping(struct machine *machine)
{
    struct member *m = member_of(machine);
    if (machine->exit == EXIT_CORRUPT) {
        trial_count(m->trial, COUNT_CORRUPT_RESTART);
        check_restart(m);
    }
    if (machine->exit == EXIT_DIFFERS && machine->last_exit == EXIT_DIFFERS) {
        machine->start_ms = HOST_NEVER; /* the supervisor's limit: each run would force an election */
    }
    m->serves = false;
    m->trial->ledger.is_due = true;
}

static void installed(struct machine *machine, struct raft_position at)
{
    (void)at;
    member_of(machine)->trial->ledger.is_due = true;
}

static const struct network_hooks hooks = {.installed = installed,
                                           .acted = acted,
                                           .started = started,
                                           .turned = turned,
                                           .overtaken = overtaken,
                                           .dismissed = dismissed,
                                           .yields = check_yield,
                                           .stopping = stopping,
                                           .delivers = check_message};

/* --- a run -------------------------------------------------------------------------------------------------------- */

struct trial *trial_new(const struct cell *cell, const struct cell_options *options, uint64_t seed, bool verbose,
                        struct sim_result *result)
{
    static const int64_t offsets_ms[CLOCK_PATTERNS][MACHINES_MAX] = {
        {0}, {3600000, 0, -3600000, 90000, -90000}, {-20000, 4500, 20000, 0, -4500}};
    struct trial *t = mem_zalloc(sizeof *t);
    *result = (struct sim_result){0};
    t->cell = *cell;
    t->options = *options;
    t->result = result;
    t->now_ms = 1000;
    t->write_ms = HOST_NEVER;
    t->incarnation_count = INCARNATION_FIRST_NEW;
    random_seed(&t->random, seed);
    t->network = (struct network){.now_ms = &t->now_ms,
                                  .random = &t->random,
                                  .hooks = &hooks,
                                  .settings = {.heartbeat_ms = HEARTBEAT_MS,
                                               .restart_ms = RESTART_MS,
                                               .self_heal = cell->self_heal,
                                               .short_wal = options->origin.short_wal,
                                               .keeps_spare = options->origin.keeps_spare,
                                               .initial_check = options->initial_check,
                                               .strict_reconfig = true,
                                               .defers_commits = true,
                                               .fills_disks = cell->faults},
                                  .verbose = verbose};
    network_init(&t->network);
    each_member(m, t)
    {
        machine_init(&m->machine, &t->network);
        m->machine.clock_error_ms = offsets_ms[options->origin.clocks][m->machine.slot];
        m->trial = t;
        member_stop(m);
    }
    return t;
}

void trial_free(struct trial *t)
{
    network_free(&t->network);
    free(t);
}

static void describe_options(struct trial *t)
{
    const struct cell_options *o = &t->options;
    trial_note(t,
               "lagging %d, short WAL %d, spare %d, all stored %d, initial check %d, scrubs %d, latent %d, wrong alike "
               "%d, keeps force %d, takes flags %d, keeps other %d, pause %" PRIu64 " ms, writes every %" PRIu64
               " ms, clocks %u",
               o->origin.lagging == NO_SLOT ? -1 : (int)o->origin.lagging, o->origin.short_wal, o->origin.keeps_spare,
               o->origin.stored, o->initial_check, o->scrubs, o->latent, o->wrong_alike, o->keeps_force, o->takes_flags,
               o->keeps_other, o->pause_ms, o->write_ms, o->origin.clocks);
}

static void set_up(struct trial *t)
{
    t->origin = origin_get(&t->options.origin);
    t->now_ms = t->origin->end_ms + 60000;
    t->write_count = ORIGIN_WRITES;
    t->write_ms = t->now_ms + t->options.write_ms;
    t->incarnations[INCARNATION_ORIGIN] =
        (struct incarnation){.acknowledged = write_set_range(0, ORIGIN_WRITES), .needs_majority = true};
    t->ledger.serving = INCARNATION_ORIGIN;
    if (t->options.origin.clocks != 0) {
        trial_count(t, COUNT_CLOCKS);
    }
    describe_options(t);
    each_member(m, t)
    {
        member_give_state(m, t->cell.states[m->machine.slot]);
        const struct write_set held = member_holds(m);
        m->purged = write_set_minus(write_set_range(0, ORIGIN_WRITES), member_stores(m));
        t->ledger.acknowledged = write_set_or(t->ledger.acknowledged, held);
        trial_note(t, "m%u holds the writes %s", m->machine.slot, write_set_format(held).text);
    }
}

static void start_in_order(struct trial *t)
{
    trial_plan_faults(t, FAULTS_AT_START);
    for (unsigned i = 0; i < t->cell.members; i++) {
        if (t->cell.states[t->cell.order[i]] != STATE_DOWN) {
            member_start(&t->members[t->cell.order[i]]);
            trial_advance(t, t->options.pause_ms);
            trial_write(t);
        }
    }
}

/* Whatever the recovery has left in a member's files must not take effect later. */
static void restart_one_by_one(struct trial *t)
{
    for (unsigned i = 0; i < t->cell.members && !t->over; i++) {
        struct member *m = &t->members[t->cell.order[i]];
        trial_note(t, "operator: restarts m%u", m->machine.slot);
        member_start(m);
        for (const uint64_t end_ms = t->now_ms + RETURN_MS; t->now_ms < end_ms && !m->serves && !t->over;) {
            trial_advance(t, HEARTBEAT_MS);
            trial_probe(t);
        }
        if (m->machine.last_exit == EXIT_DIFFERS && t->options.initial_check) {
            operator_recover(t); /* this start was the first to look for a wrong value */
        } else if (!m->serves) {
            trial_fail(t, "check 4: m%u does not return from a rolling restart", m->machine.slot);
        }
        trial_write(t);
    }
}

void trial_run(const struct cell *cell, uint64_t seed, bool verbose, struct sim_result *result)
{
    char name[CELL_NAME_BYTES];
    struct random random;
    cell_name(cell, name);
    random_seed(&random, seed * UINT64_C(0x100000001b3) ^ crc32c(0, name, strlen(name)));
    struct cell_options options = cell_options(cell, &random);
    options.origin.old = (seed & SIM_SEED_OLD) != 0;
    struct trial *t = trial_new(cell, &options, random_next(&random), verbose, result);
    set_up(t);
    const uint64_t begun_ms = t->now_ms;
    (cell->mistake != MISTAKE_NONE ? mistake_make : start_in_order)(t);
    trial_settle(t);
    trial_write(t);
    trial_scrub(t);
    check_settled(t);
    check_chosen_side(t);
    t->is_advised = true;
    operator_recover(t);
    restart_one_by_one(t);
    check_outcome(t);
    result->simulated_ms = t->now_ms - begun_ms;
    trial_note(t, "the run is over");
    trial_free(t);
}
