/* The passing of time: the supervisor, scrubs, and the periodic writes. */
#include "chaos/matrix/matrix_impl.h"

#include "base/budget.h"
#include "core/repair/restart.h"

enum {
    LATENCY_MS = 1,
    POLL_MS = 500,
    SETTLE_MAX_MS = 120000,
    WRITES_PER_SLOWDOWN = 48, /* a long run must not use up its writes */
};

/* --- the supervisor ----------------------------------------------------------------------------------------------- */

void member_stop(struct member *m)
{
    machine_kill(&m->machine);
    m->machine.start_ms = HOST_NEVER;
    m->machine.last_exit = EXIT_NONE;
    m->machine.verdict = (struct machine_verdict){0};
    m->stopped = true;
    ledger_record_stop(m);
}

void trial_stop_all(struct trial *t)
{
    trial_note(t, "operator: stops all members");
    each_member(m, t)
    {
        member_stop(m);
    }
}

void member_start(struct member *m)
{
    struct trial *t = m->trial;
    member_stop(m);
    m->stopped = false;
    m->machine.start_ms = t->now_ms;
    if (t->faults_left > 0 && random_below(&t->random, 2) == 0) {
        fault_crash(m);
    }
}

/* --- time --------------------------------------------------------------------------------------------------------- */

static void tick_member(struct member *m, bool is_new_second)
{
    const uint64_t now_ms = m->trial->now_ms;
    if (m->full_until_ms != 0 && now_ms >= m->full_until_ms) {
        m->full_until_ms = 0;
        memory_fs_space(m->machine.volume.disk, UINT64_MAX);
    }
    if (machine_is_paused(&m->machine)) {
        return;
    }
    if (member_runs(m) && now_ms >= m->scrub_ms) {
        m->scrub_ms = HOST_NEVER;
        machine_scrub(&m->machine);
    }
    machine_tick(&m->machine);
    if (member_runs(m) && is_new_second) {
        vitals_second(&m->vitals);
    }
}

/* Idle time is skipped. */
static uint64_t next_event_ms(struct trial *t)
{
    uint64_t next_ms = network_is_idle(&t->network) ? earlier(t->second_ms, t->network.dial_ms) : t->now_ms;
    each_member(m, t)
    {
        next_ms = earlier(next_ms, machine_deadline(&m->machine));
    }
    next_ms = earlier(next_ms, t->write_ms);
    next_ms = t->faults_left > 0 ? earlier(next_ms, t->fault_ms) : next_ms;
    return next_ms > t->now_ms ? next_ms : t->now_ms + LATENCY_MS;
}

void trial_advance(struct trial *t, uint64_t ms)
{
    for (const uint64_t end_ms = t->now_ms + ms; t->now_ms < end_ms && !t->over;) {
        t->now_ms = earlier(next_event_ms(t), end_ms);
        const bool is_new_second = t->now_ms >= t->second_ms;
        t->second_ms = is_new_second ? t->now_ms + 1000 : t->second_ms;
        if (t->faults_left > 0 && t->now_ms >= t->fault_ms) {
            fault_strike(t);
        }
        if (t->now_ms >= t->write_ms) {
            t->write_ms = t->now_ms + t->options.write_ms * (1 + t->write_count / WRITES_PER_SLOWDOWN);
            trial_send_writes(t);
        }
        network_deliver(&t->network);
        each_member(m, t)
        {
            tick_member(m, is_new_second);
            if (t->ledger.is_due) {
                ledger_check(t, trial_slots(t));
            }
        }
    }
}

/* --- waiting until nothing changes -------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t hash, uint64_t value)
{
    return (hash + value) * UINT64_C(0x9e3779b97f4a7c15) ^ hash >> 29;
}

static uint64_t membership_signature(const struct machine *machine)
{
    size_t count;
    uint64_t hash = 0;
    const struct kv_member *members = kv_members(core_kv(machine->core), &count);
    for (size_t i = 0; i < count; i++) {
        hash = mix(mix(hash, members[i].id), members[i].client_url_count << 1 | members[i].learner);
    }
    return hash;
}

/* A member that exits for the same reason after every start counts as unchanged. */
static uint64_t signature(const struct member *m)
{
    const struct machine *machine = &m->machine;
    const bool exits_again = machine->last_exit == EXIT_REMOVED || machine->last_exit == EXIT_DIFFERS;
    if (!member_runs(m) || (exits_again && !core_ready(machine->core))) {
        return mix(mix(machine->last_exit, machine->verdict.result), machine->verdict.decision.advice);
    }
    const struct raft_status raft = core_raft_status(machine->core);
    return mix(mix(mix(machine->started_ms, raft.leader), membership_signature(machine)),
               (uint64_t)core_restart_decision(machine->core) << 2 | raft.quorum_full << 1 | core_ready(machine->core));
}

/* How long the member may show no change and still be about to act. */
static uint64_t patience_ms(const struct member *m)
{
    const struct machine *machine = &m->machine;
    if (m->stopped && !fault_lasts(m)) {
        return 0;
    }
    if (fault_lasts(m) || m->trial->faults_left > 0 || (member_runs(m) && m->scrub_ms != HOST_NEVER) ||
        (!member_runs(m) && machine->verdict.result == START_FAILED)) {
        return SETTLE_MAX_MS;
    }
    if (member_runs(m) && core_disk_full(machine->core)) {
        return 12000; /* SNAPSHOT_RETRY_MS */
    }
    if (member_runs(m)) {
        /* With a leader, a member that is not ready may be waiting for a request to time out. */
        return !core_has_leader(machine->core) ? 3000 : core_ready(machine->core) ? 1000 : 8000;
    }
    const enum start_reason reason = machine->waiting ? machine->verdict.decision.reason : START_NO_REASON;
    if (reason == START_NO_REPLACEMENT) {
        return 35000; /* CORE_REPLACE_SILENCE */
    }
    return reason == START_PREFERS_PEER || reason == START_NO_SNAPSHOT || reason == START_FOREIGN_CLUSTER ? 11000
                                                                                                          : 2500;
}

void trial_settle(struct trial *t)
{
    uint64_t before = 0, changed_ms = t->now_ms;
    for (const uint64_t end_ms = t->now_ms + SETTLE_MAX_MS; t->now_ms < end_ms && !t->over;) {
        trial_advance(t, POLL_MS);
        uint64_t all = 1 + t->faults_left, wait_ms = 0;
        each_member(m, t)
        {
            all = mix(mix(all, signature(m)), fault_lasts(m));
            wait_ms = patience_ms(m) > wait_ms ? patience_ms(m) : wait_ms;
        }
        changed_ms = all != before ? t->now_ms : changed_ms;
        before = all;
        if (t->now_ms - changed_ms >= wait_ms) {
            return;
        }
    }
    trial_fail(t, "the members do not come to rest");
}

/* The periodic scrub, if the cell has one. Another follows if it makes a member restart. */
void trial_scrub(struct trial *t)
{
    for (unsigned rounds = 0; t->options.scrubs && !t->scrubbed && rounds < 2; rounds++) {
        t->scrubbed = true;
        each_member(m, t)
        {
            m->scrub_ms = t->now_ms;
        }
        trial_settle(t);
    }
}
