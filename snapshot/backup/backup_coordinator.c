/* The state machine that assigns scheduled backups to members. backup_coordinator.h describes the protocol. */
#include "snapshot/backup/backup_coordinator.h"

_Static_assert(BACKUP_SILENT_MS > BACKUP_TRUST_MS + BACKUP_ANSWER_MS + BACKUP_PERMIT_MS,
               "a permit must expire before the leader assigns another member");

#define FIRST_POLL_MS 100
#define SURVEY_MS 5000 /* how long a survey waits for reachable members that do not respond */

static struct backup_peer *peer_of(struct backup_coordinator *lead, uint64_t id)
{
    for (size_t i = 0; i < lead->count; i++) {
        if (lead->peers[i].id == id) {
            return &lead->peers[i];
        }
    }
    return NULL;
}

/* --- the clock ---------------------------------------------------------------------------------------------------- */

int64_t backup_coordinator_later_s(int64_t a_s, int64_t b_s, int64_t wall_s)
{
    a_s = a_s >= wall_s + BACKUP_AHEAD_S ? 0 : a_s;
    b_s = b_s >= wall_s + BACKUP_AHEAD_S ? 0 : b_s;
    return a_s > b_s ? a_s : b_s;
}

/* If the clock was set back, forgets the times that are now far in the future, so that no backup waits for them. */
static void follow_clock(struct backup_coordinator *lead, int64_t wall_s)
{
    lead->wall_s = wall_s;
    lead->last_s = backup_coordinator_later_s(lead->last_s, 0, wall_s);
    lead->tried_s = backup_coordinator_later_s(lead->tried_s, 0, wall_s);
    lead->since_s = lead->since_s > wall_s ? wall_s : lead->since_s;
}

/* --- the members -------------------------------------------------------------------------------------------------- */

/* Updates the peer list to the current membership, keeping the state of the members that stay. */
static void align(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts)
{
    struct backup_peer now[BACKUP_PEERS];
    size_t count = facts->count < BACKUP_PEERS ? facts->count : BACKUP_PEERS;
    for (size_t i = 0; i < count; i++) {
        const struct backup_peer *known = peer_of(lead, facts->peers[i].id);
        now[i] = known != NULL ? *known : (struct backup_peer){.at_ms = facts->now_ms};
        now[i].id = facts->peers[i].id;
        now[i].self = facts->peers[i].self;
        now[i].voter = facts->peers[i].voter;
        now[i].reached = facts->peers[i].reached;
    }
    memcpy(lead->peers, now, count * sizeof *now);
    lead->count = count;
}

static void survey(struct backup_coordinator *lead, int64_t slot_s, uint64_t now_ms)
{
    lead->state = BACKUP_SURVEY;
    lead->slot_s = slot_s;
    lead->survey_ms = now_ms;
    for (size_t i = 0; i < lead->count; i++) {
        lead->peers[i].heard = lead->peers[i].tried = false;
    }
}

static void become_leader(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts)
{
    int64_t last_s = lead->last_s;
    *lead = (struct backup_coordinator){.schedule = lead->schedule,
                                        .leads = true,
                                        .idle_only = lead->schedule->kind == BACKUP_NEVER,
                                        .term = facts->term,
                                        .since_ms = facts->now_ms,
                                        .since_s = facts->wall_s,
                                        .last_s = last_s};
    align(lead, facts);
    if (!lead->idle_only) {
        survey(lead, 0, facts->now_ms);
    }
}

/* True if the member cannot be running a backup other than one that this leader ordered. */
static bool is_safe(const struct backup_coordinator *lead, const struct backup_peer *peer, uint64_t now_ms)
{
    uint64_t at_ms = peer->at_ms > lead->since_ms ? peer->at_ms : lead->since_ms;
    return peer->clear || now_ms >= at_ms + BACKUP_SILENT_MS;
}

static bool all_safe(const struct backup_coordinator *lead, uint64_t now_ms)
{
    for (size_t i = 0; i < lead->count; i++) {
        if (!is_safe(lead, &lead->peers[i], now_ms)) {
            return false;
        }
    }
    return true;
}

/* --- orders ------------------------------------------------------------------------------------------------------- */

static struct backup_order order_to(struct backup_coordinator *lead, struct backup_peer *peer,
                                    enum backup_order_kind kind)
{
    peer->asked = true;
    peer->notify = false;
    return (struct backup_order){.kind = kind,
                                 .to = peer->id,
                                 .term = lead->term,
                                 .number = ++lead->orders,
                                 .run = peer->id == lead->runner ? lead->run : 0,
                                 .slot_s = kind == BACKUP_BEGIN ? lead->slot_s : 0,
                                 .last_s = lead->last_s};
}

/* A run's number includes the term, so no other leader can issue the same one. */
static uint64_t new_run(struct backup_coordinator *lead)
{
    lead->runs++;
    return lead->term << 20 | (lead->runs & 0xfffff);
}

/* --- the survey: polling all members before a backup is assigned -------------------------------------------------- */

static size_t ask_all(struct backup_coordinator *lead, uint64_t now_ms, struct backup_order *orders)
{
    size_t n = 0;
    for (size_t i = 0; i < lead->count; i++) {
        struct backup_peer *peer = &lead->peers[i];
        if (!peer->heard && !peer->asked && now_ms >= peer->retry_ms && (peer->reached || peer->self)) {
            orders[n++] = order_to(lead, peer, BACKUP_ASK);
        }
    }
    return n;
}

static bool is_surveyed(const struct backup_coordinator *lead, uint64_t now_ms)
{
    bool waits = false;
    for (size_t i = 0; i < lead->count; i++) {
        const struct backup_peer *peer = &lead->peers[i];
        waits |= !peer->heard && (peer->reached || peer->self);
    }
    return all_safe(lead, now_ms) && (!waits || now_ms >= lead->survey_ms + SURVEY_MS);
}

/* --- choosing a member -------------------------------------------------------------------------------------------- */

static bool may_take(const struct backup_peer *peer)
{
    return peer->able && peer->heard && !peer->tried && (peer->self || (peer->voter && peer->reached));
}

static struct backup_peer *choose(struct backup_coordinator *lead)
{
    struct backup_peer *best = NULL;
    for (size_t i = 0; i < lead->count; i++) {
        struct backup_peer *peer = &lead->peers[i];
        if (may_take(peer) &&
            (best == NULL || (best->self && !peer->self) || (best->self == peer->self && peer->id < best->id))) {
            best = peer;
        }
    }
    return best;
}

static void be_idle(struct backup_coordinator *lead)
{
    lead->state = BACKUP_IDLE;
    lead->runner = lead->run = 0;
    lead->tried_s = lead->slot_s > lead->tried_s ? lead->slot_s : lead->tried_s;
    lead->slot_s = 0;
}

/* Assigns the slot to the next eligible member. If there is none, the slot is missed. */
static size_t order_next(struct backup_coordinator *lead, uint64_t now_ms, struct backup_order *orders)
{
    struct backup_peer *peer = choose(lead);
    if (peer == NULL || lead->slot_s <= lead->last_s) {
        lead->missed_s = lead->slot_s > lead->last_s ? lead->slot_s : lead->missed_s;
        be_idle(lead);
        return 0;
    }
    peer->tried = true;
    peer->clear = false;
    peer->at_ms = now_ms;
    lead->runner = peer->id;
    lead->run = new_run(lead);
    lead->state = BACKUP_BEGUN;
    lead->poll_ms = lead->begun_ms = now_ms;
    orders[0] = order_to(lead, peer, BACKUP_BEGIN);
    return 1;
}

static size_t survey_turn(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts,
                          struct backup_order *orders)
{
    if (!is_surveyed(lead, facts->now_ms)) {
        return ask_all(lead, facts->now_ms, orders);
    }
    lead->surveyed = true;
    if (lead->slot_s == 0) {
        be_idle(lead);
        return 0;
    }
    return order_next(lead, facts->now_ms, orders);
}

/* --- while a backup runs ------------------------------------------------------------------------------------------ */

static void adopt(struct backup_coordinator *lead, struct backup_peer *peer, const struct backup_report *report,
                  uint64_t now_ms)
{
    lead->state = BACKUP_WATCH;
    lead->runner = peer->id;
    lead->run = report->running;
    lead->slot_s = report->running_slot_s;
    lead->poll_ms = lead->begun_ms = now_ms;
    lead->surveyed = true;
    peer->clear = false;
    peer->tried = true;
}

/* The backup failed, or its member stopped responding. Once no permit can be valid, the next member is tried. */
static size_t runner_lost(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts,
                          struct backup_order *orders)
{
    if (!all_safe(lead, facts->now_ms)) {
        return 0;
    }
    if (lead->slot_s == 0) {
        be_idle(lead);
        return 0;
    }
    return order_next(lead, facts->now_ms, orders);
}

/* Polls often at first and then backs off, because polling once a second would delay a small backup. */
static uint64_t poll_after_ms(uint64_t at_it_ms)
{
    uint64_t ms = at_it_ms / 4 > FIRST_POLL_MS ? at_it_ms / 4 : FIRST_POLL_MS;
    return ms < BACKUP_POLL_MS ? ms : BACKUP_POLL_MS;
}

static size_t watch_turn(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts,
                         struct backup_order *orders)
{
    struct backup_peer *runner = peer_of(lead, lead->runner);
    if (runner == NULL || is_safe(lead, runner, facts->now_ms)) {
        return runner_lost(lead, facts, orders);
    }
    bool trusted = facts->now_ms < runner->at_ms + BACKUP_TRUST_MS;
    if (!runner->asked && trusted && facts->now_ms >= lead->poll_ms) {
        lead->poll_ms = facts->now_ms + poll_after_ms(facts->now_ms - lead->begun_ms);
        orders[0] = order_to(lead, runner, BACKUP_ASK);
        return 1;
    }
    return 0;
}

/* --- while idle --------------------------------------------------------------------------------------------------- */

/* The newest slot that is due, or 0 if it was already completed or attempted. */
static int64_t due_s(const struct backup_coordinator *lead, int64_t wall_s)
{
    int64_t newest_s = backup_schedule_last(lead->schedule, wall_s);
    int64_t next_s = backup_schedule_next(lead->schedule, lead->last_s > 0 ? lead->last_s : lead->since_s);
    return next_s > 0 && next_s <= newest_s && newest_s > lead->tried_s ? newest_s : 0;
}

static bool needs_notice(const struct backup_peer *peer)
{
    return peer->notify && peer->reached && !peer->asked;
}

static size_t idle_turn(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts,
                        struct backup_order *orders)
{
    int64_t slot_s = due_s(lead, facts->wall_s);
    if (slot_s > 0) {
        survey(lead, slot_s, facts->now_ms);
        return ask_all(lead, facts->now_ms, orders);
    }
    size_t n = 0;
    for (size_t i = 0; i < lead->count; i++) {
        struct backup_peer *peer = &lead->peers[i];
        if (needs_notice(peer)) {
            orders[n++] = order_to(lead, peer, BACKUP_ASK);
        }
    }
    return n;
}

size_t backup_coordinator_tick(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts,
                               struct backup_order *orders)
{
    if (!facts->leads) {
        lead->leads = false;
        return 0;
    }
    if (!lead->leads || lead->term != facts->term) {
        become_leader(lead, facts);
    } else {
        align(lead, facts);
    }
    follow_clock(lead, facts->wall_s);
    switch (lead->state) {
    case BACKUP_SURVEY:
        return survey_turn(lead, facts, orders);
    case BACKUP_BEGUN:
    case BACKUP_WATCH:
        return watch_turn(lead, facts, orders);
    default:
        return idle_turn(lead, facts, orders);
    }
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

static void taken(struct backup_coordinator *lead)
{
    lead->last_s = lead->slot_s > lead->last_s ? lead->slot_s : lead->last_s;
    for (size_t i = 0; i < lead->count; i++) {
        lead->peers[i].notify = !lead->peers[i].self && lead->peers[i].id != lead->runner;
    }
    be_idle(lead);
}

/* Handles a response from the member that was assigned the backup. */
static void runner_answered(struct backup_coordinator *lead, struct backup_peer *peer,
                            const struct backup_report *report, uint64_t now_ms)
{
    if (report->running == lead->run) {
        lead->state = BACKUP_WATCH;
        peer->at_ms = now_ms;
        return;
    }
    if (report->finished == lead->run && report->finished_well) {
        taken(lead);
        return;
    }
    /* The backup failed, or the member declined it or has restarted. */
    lead->runner = 0;
    if (lead->slot_s == 0) {
        be_idle(lead);
    }
}

void backup_coordinator_learn(struct backup_coordinator *lead, int64_t last_s, int64_t wall_s)
{
    lead->last_s = backup_coordinator_later_s(lead->last_s, last_s, wall_s);
}

void backup_coordinator_on_response(struct backup_coordinator *lead, uint64_t from, uint64_t term,
                                    const struct backup_report *report, uint64_t now_ms)
{
    struct backup_peer *peer = peer_of(lead, from);
    if (peer == NULL || !lead->leads || term != lead->term) {
        return;
    }
    peer->asked = false;
    if (!report->known) {
        peer->retry_ms = now_ms + FIRST_POLL_MS; /* an etcd member refuses every poll at once */
        return;
    }
    peer->heard = true;
    peer->able = report->able;
    backup_coordinator_learn(lead, report->last_s, lead->wall_s);
    if (report->running == 0) {
        peer->clear = true;
    }
    bool watches = lead->state == BACKUP_BEGUN || lead->state == BACKUP_WATCH;
    if (watches && from == lead->runner) {
        runner_answered(lead, peer, report, now_ms);
    } else if (report->running != 0) {
        peer->at_ms = now_ms;
        if (!watches) {
            adopt(lead, peer, report, now_ms);
        }
    }
}

uint64_t backup_coordinator_request(struct backup_coordinator *lead, uint64_t from, uint64_t now_ms, uint64_t *busy)
{
    struct backup_peer *peer = peer_of(lead, from);
    *busy = 0;
    if (!lead->leads || peer == NULL || peer->asked) {
        return 0;
    }
    if (lead->state == BACKUP_BEGUN || lead->state == BACKUP_WATCH) {
        lead->poll_ms = now_ms; /* poll at once: the backup may have finished */
        *busy = from != lead->runner ? lead->runner : 0;
        return 0;
    }
    if (lead->state == BACKUP_IDLE && !lead->surveyed) {
        survey(lead, 0, now_ms);
    }
    if (lead->state != BACKUP_IDLE) {
        return 0;
    }
    lead->slot_s = 0;
    lead->runner = from;
    lead->run = new_run(lead);
    lead->state = BACKUP_WATCH;
    lead->begun_ms = now_ms;
    lead->poll_ms = now_ms + FIRST_POLL_MS;
    peer->clear = false;
    peer->at_ms = now_ms;
    return lead->run;
}

uint64_t backup_coordinator_wait_ms(const struct backup_coordinator *lead, int64_t wall_s)
{
    if (!lead->leads) {
        return UINT64_MAX;
    }
    if (lead->state != BACKUP_IDLE) {
        return FIRST_POLL_MS;
    }
    bool notifies = false;
    for (size_t i = 0; i < lead->count; i++) {
        notifies |= needs_notice(&lead->peers[i]);
    }
    int64_t next_s = backup_schedule_next(lead->schedule, wall_s > lead->tried_s ? wall_s : lead->tried_s);
    if (notifies || due_s(lead, wall_s) > 0) {
        return 0;
    }
    /* Wait a minute at most, because the wall clock may be changed. */
    if (next_s == 0 || next_s - wall_s > 60) {
        return next_s == 0 ? UINT64_MAX : 60000;
    }
    return (uint64_t)(next_s - wall_s) * 1000;
}
