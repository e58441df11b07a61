/* Moves leadership to the member that should lead: one with a higher priority, or an equal one with a much faster disk.
 * Every member reports its fitness (raft/fitness.h). The leader compares the reports and starts an ordinary leadership
 * transfer, so nothing here affects Raft's safety. */
#include "core/core_impl.h"

#include "base/budget.h"
#include "raft/fitness.h"

#define MINUTE_MS UINT64_C(60000)

#define CAUGHT_UP_ELECTIONS 30 /* election timeouts for which a transferee must have been healthy and caught up */
#define PAUSE_MS (5 * MINUTE_MS)
#define ARBITER_PAUSE_ELECTIONS 2
#define PAUSE_MAX_FACTOR 16

#define WINDOW_MS 10000 /* the minimum length of a window of sync times */
#define WINDOW_SYNCS 5  /* the minimum number of syncs in a window */
#define SLOW_FACTOR 4
#define SLOW_MIN_MS 25  /* a disk that syncs faster never counts as slow */
#define SLOW_WINDOWS 18 /* consecutive slow windows before a transfer: three minutes or more */
#define SLOW_MEMORY_MS (MINUTE_MS * 60 * 24)

/* What the leader has observed of another voter. */
struct priority_candidate {
    uint64_t id;
    struct raft_fitness fitness;
    uint64_t goal, goal_ms;  /* the commit index that it has to reach next, and when that was set */
    uint64_t ready_since_ms; /* since when it is healthy and caught up; 0 = it is not */
    unsigned faster_windows; /* consecutive windows in which its disk was much faster than the leader's */
};

static unsigned own_priority(const struct core *core)
{
    return core->config.has_leader_priority ? core->config.leader_priority : RAFT_PRIORITY_DEFAULT;
}

/* --- this member's fitness ---------------------------------------------------------------------------------------- */

static void time_sync(struct core *core)
{
    struct sync_meter *meter = &core->priority.syncs;
    uint64_t durable = raft_durable_index(core->raft), last = raft_last_index(core->raft);
    if (meter->index > durable && meter->index <= last) {
        return;
    }
    if (meter->index != 0 && meter->index <= durable) {
        meter->count++;
        meter->total_ms += core->now_ms - meter->appended_ms;
    }
    meter->index = last > durable ? last : 0;
    meter->appended_ms = core->now_ms;
}

static bool close_window(struct sync_meter *meter, uint64_t now_ms)
{
    if (now_ms < meter->window_ms + WINDOW_MS || meter->count < WINDOW_SYNCS) {
        return false;
    }
    uint64_t mean_ms = meter->total_ms / meter->count;
    meter->mean_ms = mean_ms == 0 ? 1 : (uint32_t)earlier(mean_ms, UINT32_MAX);
    meter->window_ms = now_ms;
    meter->count = meter->total_ms = 0;
    return true;
}

static bool has_corrupt_alarm(const struct core *core)
{
    const Etcdserverpb__AlarmType corrupt = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    return kv_alarm(core->kv, corrupt) && alarm_is_raised(core, corrupt, core->config.member_id);
}

static bool healthy(const struct core *core)
{
    struct raft_status status = raft_status(core->raft);
    return !core->stopping && core->publish.ready && !status.hangs && !status.installing &&
           status.commit <= core->applied + CORE_MAX_UNAPPLIED && !has_corrupt_alarm(core);
}

/* A disk may be slow only under the leader's load. If its member reported the faster time that it has as a follower,
 * leadership would go round in circles. */
static uint32_t reported_sync_ms(const struct core *core)
{
    const struct priority *p = &core->priority;
    bool was_slower = core->now_ms < p->slow_until_ms && p->slow_sync_ms > p->syncs.mean_ms;
    return was_slower ? p->slow_sync_ms : p->syncs.mean_ms;
}

static void report_fitness(struct core *core)
{
    raft_set_fitness(core->raft,
                     (struct raft_fitness){.priority = own_priority(core),
                                           .sync_ms = reported_sync_ms(core),
                                           .unhealthy = !healthy(core),
                                           .holds_transfers = core->now_ms < core->priority.pause.until_ms});
}

/* --- the leader's view of the other voters ------------------------------------------------------------------------ */

static void forget_candidates(struct priority *p)
{
    free(p->candidates);
    p->candidates = NULL;
    p->candidate_count = 0;
}

static bool candidates_are_current(const struct core *core, const struct raft_ids *voters)
{
    const struct priority *p = &core->priority;
    bool same = p->term == core->term && p->candidate_count == voters->count;
    for (size_t i = 0; same && i < voters->count; i++) {
        same = p->candidates[i].id == voters->ids[i];
    }
    return same;
}

/* Observation starts again with each term and each change of voters. The leader has an entry too, which is never ready
 * because it sends itself no heartbeats. */
static void list_candidates(struct core *core)
{
    struct priority *p = &core->priority;
    const struct raft_ids *voters = &raft_conf(core->raft)->voters;
    if (candidates_are_current(core, voters)) {
        return;
    }
    forget_candidates(p);
    p->term = core->term;
    p->candidates = mem_zalloc(voters->count * sizeof *p->candidates);
    p->candidate_count = voters->count;
    for (size_t i = 0; i < voters->count; i++) {
        p->candidates[i] = (struct priority_candidate){
            .id = voters->ids[i], .fitness = raft_fitness_decode(0), .goal = core->commit, .goal_ms = core->now_ms};
    }
}

static bool connected(const struct core *core, uint64_t id)
{
    return members_active_since(core, id) != 0;
}

/* Under load no follower has the whole log. One is caught up if it has each committed entry within half an election
 * timeout, which leaves it enough time to complete a transfer. */
static void observe(struct core *core, struct priority_candidate *c)
{
    struct raft_progress progress;
    if (!raft_fitness_of(core->raft, c->id, &c->fitness) || !raft_progress(core->raft, c->id, &progress)) {
        return;
    }
    bool reached = progress.match >= c->goal;
    bool late = !reached && core->now_ms > c->goal_ms + core->config.election_ms / 2;
    if (late || c->fitness.unhealthy || !progress.active || progress.full || progress.state != RAFT_REPLICATE ||
        !connected(core, c->id)) {
        c->ready_since_ms = 0;
    } else if (reached && c->ready_since_ms == 0 && core->now_ms <= c->goal_ms + core->config.election_ms / 2) {
        c->ready_since_ms = core->now_ms;
    }
    if (reached) {
        c->goal = core->commit;
        c->goal_ms = core->now_ms;
    }
}

static void compare_disks(struct priority_candidate *c, uint32_t own_ms)
{
    bool faster = own_ms >= SLOW_MIN_MS && c->fitness.sync_ms != 0 && own_ms / SLOW_FACTOR >= c->fitness.sync_ms;
    c->faster_windows = faster ? c->faster_windows + 1 : 0;
}

/* --- transfers ---------------------------------------------------------------------------------------------------- */

/* Prefers the higher priority, and then the faster disk. */
static bool better(const struct priority_candidate *c, const struct priority_candidate *than)
{
    if (than == NULL || c->fitness.priority != than->fitness.priority) {
        return than == NULL || c->fitness.priority > than->fitness.priority;
    }
    return c->fitness.sync_ms != 0 && (than->fitness.sync_ms == 0 || c->fitness.sync_ms < than->fitness.sync_ms);
}

static bool paused(const struct core *core)
{
    const struct priority *p = &core->priority;
    bool held = core->now_ms < p->pause.until_ms;
    for (size_t i = 0; i < p->candidate_count; i++) {
        /* A member that has stopped cannot withdraw its report. */
        struct raft_progress progress;
        held |= p->candidates[i].fitness.holds_transfers && raft_progress(core->raft, p->candidates[i].id, &progress) &&
                progress.active;
    }
    return held;
}

/* Why leadership should move to this member now; PRIORITY_REASONS if it should not. */
static enum priority_reason reason_for(const struct core *core, const struct priority_candidate *c)
{
    unsigned own = own_priority(core);
    if (c->ready_since_ms == 0 || c->fitness.priority < own) {
        return PRIORITY_REASONS;
    }
    if (own == RAFT_PRIORITY_ARBITER && c->fitness.priority > own) {
        return core->now_ms < core->priority.arbiter_pause.until_ms ? PRIORITY_REASONS : PRIORITY_ARBITER;
    }
    if (core->now_ms < c->ready_since_ms + (uint64_t)CAUGHT_UP_ELECTIONS * core->config.election_ms || paused(core)) {
        return PRIORITY_REASONS;
    }
    if (c->fitness.priority > own) {
        return PRIORITY_HIGHER;
    }
    return c->faster_windows >= SLOW_WINDOWS ? PRIORITY_SLOW_DISK : PRIORITY_REASONS;
}

/* A transfer that is needed again soon after the pause did not help, so the pause doubles. */
static void begin_pause(struct transfer_pause *pause, uint64_t now_ms, uint64_t shortest_ms)
{
    bool again = pause->length_ms != 0 && now_ms < pause->until_ms + pause->length_ms;
    pause->length_ms = again ? earlier(2 * pause->length_ms, PAUSE_MAX_FACTOR * shortest_ms) : shortest_ms;
    pause->until_ms = now_ms + pause->length_ms;
}

static void transfer_ended(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    struct priority *p = &core->priority;
    p->status.ended++;
    p->status.last.error = error;
    if (error != 0) {
        p->status.failed++;
        return;
    }
    p->status.succeeded[p->status.last.reason]++;
    if (p->status.last.reason == PRIORITY_SLOW_DISK) {
        p->slow_sync_ms = p->status.last.sync_ms;
        p->slow_until_ms = core->now_ms + SLOW_MEMORY_MS;
    }
}

/* A failed transfer delays writes too, so the pause begins with the attempt. */
static void transfer(struct core *core, const struct priority_candidate *to, enum priority_reason reason)
{
    struct priority *p = &core->priority;
    if (reason == PRIORITY_ARBITER) {
        begin_pause(&p->arbiter_pause, core->now_ms, (uint64_t)ARBITER_PAUSE_ELECTIONS * core->config.election_ms);
    } else {
        begin_pause(&p->pause, core->now_ms, PAUSE_MS);
    }
    p->status.begun++;
    p->status.last = (struct priority_transfer){.reason = reason,
                                                .to = to->id,
                                                .to_priority = to->fitness.priority,
                                                .sync_ms = p->syncs.mean_ms,
                                                .to_sync_ms = to->fitness.sync_ms,
                                                .begun_ms = core->now_ms};
    p->request = (struct core_request){.done = transfer_ended, .owner = core};
    int error = core_transfer(core, &p->request, to->id);
    if (error != 0) {
        transfer_ended(&p->request, error, NULL);
    }
}

/* If a member with a still higher priority is about to qualify, a transfer now would only make it wait for the pause.
 * The wait is bounded, because that member may never stay caught up for long enough. */
static bool better_one_is_due(const struct core *core, const struct priority_candidate *best)
{
    const struct priority *p = &core->priority;
    bool due = false;
    for (size_t i = 0; i < p->candidate_count; i++) {
        due |= p->candidates[i].ready_since_ms != 0 && p->candidates[i].fitness.priority > best->fitness.priority;
    }
    return due && core->now_ms < best->ready_since_ms + (uint64_t)core->config.election_ms * CAUGHT_UP_ELECTIONS * 2;
}

static void consider_transfer(struct core *core)
{
    const struct priority *p = &core->priority;
    if (p->status.begun != p->status.ended || raft_status(core->raft).transferee != RAFT_NONE) {
        return;
    }
    const struct priority_candidate *best = NULL;
    for (size_t i = 0; i < p->candidate_count; i++) {
        if (reason_for(core, &p->candidates[i]) != PRIORITY_REASONS && better(&p->candidates[i], best)) {
            best = &p->candidates[i];
        }
    }
    if (best != NULL && !better_one_is_due(core, best)) {
        transfer(core, best, reason_for(core, best));
    }
}

/* --- the core's side ---------------------------------------------------------------------------------------------- */

void priority_slice(struct core *core)
{
    struct priority *p = &core->priority;
    time_sync(core);
    if (core->now_ms < p->due_ms || core->stopping) {
        return;
    }
    p->due_ms = core->now_ms + (core->config.heartbeat_ms + 1) / 2;
    p->status.priority = own_priority(core);
    bool new_window = close_window(&p->syncs, core->now_ms);
    report_fitness(core);
    if (!core->leading) {
        forget_candidates(p);
        return;
    }
    list_candidates(core);
    for (size_t i = 0; i < p->candidate_count; i++) {
        observe(core, &p->candidates[i]);
        if (new_window) {
            compare_disks(&p->candidates[i], p->syncs.mean_ms);
        }
    }
    consider_transfer(core);
}

/* Heartbeats wake every member often enough. Only an arbiter that leads needs a deadline, to hand over quickly. */
uint64_t priority_deadline(const struct core *core)
{
    bool hurried = core->priority.candidate_count > 1 && own_priority(core) == RAFT_PRIORITY_ARBITER;
    return hurried ? core->priority.due_ms : UINT64_MAX;
}

void priority_stop(struct core *core)
{
    report_fitness(core);
    forget_candidates(&core->priority);
}

const struct priority_status *priority_status(const struct core *core)
{
    return &core->priority.status;
}

const char *priority_reason_name(enum priority_reason reason)
{
    static const char *const names[] = {
        [PRIORITY_HIGHER] = "priority", [PRIORITY_ARBITER] = "arbiter", [PRIORITY_SLOW_DISK] = "slow-disk"};
    return names[reason];
}

uint64_t priority_successor(const struct core *core, uint64_t proposed)
{
    const struct priority *p = &core->priority;
    struct raft_fitness fitness = raft_fitness_decode(0);
    (void)raft_fitness_of(core->raft, proposed, &fitness);
    const struct priority_candidate *best = NULL;
    for (size_t i = 0; i < p->candidate_count; i++) {
        const struct priority_candidate *c = &p->candidates[i];
        if (c->ready_since_ms != 0 && c->fitness.priority > fitness.priority && better(c, best)) {
            best = c;
        }
    }
    return best == NULL ? proposed : best->id;
}
