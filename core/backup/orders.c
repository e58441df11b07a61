/* Backup coordination between members: the leader's orders, the members' reports, and requests for a permit to take
 * an unscheduled backup. All are POSTs to the peer port (orders.proto). backup_coordinator.h makes the decisions. */
#include "core/backup/agent_impl.h"

#include "base/error.h"
#include "base/pb/pb.h"
#include "core/backup/orders.pb-c.h"
#include "core/fence.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define BODY_MAX 1024
#define REQUEST_MS 45000 /* how long a request waits for a leader that can decide */
#define REQUEST_AGAIN_MS 250
#define BUSY_MS 2000 /* how long to retry while another backup runs; the leader learns of its end late */
#define LEAST_WAIT_MS 20

/* An order that awaits its response. */
struct sent_order {
    struct list node;
    struct backup_agent *agent;
    struct core_peer_call call;
    struct arena arena;
    uint64_t term;
};

static uint64_t own_id(const struct backup_agent *agent)
{
    return core_member_id(agent->config.core);
}

static void call_peer(struct backup_agent *agent, struct core_peer_call *call, const Kedgepb__BackupOrder *message,
                      struct arena *arena)
{
    call->method = "POST";
    call->content_type = "application/protobuf";
    call->body = pb_pack(&message->base, arena);
    call->timeout_ms = BACKUP_ANSWER_MS;
    agent->config.env->peer_call(agent->config.env, call);
}

static const void *response_of(const struct core_peer_call *call, const ProtobufCMessageDescriptor *type,
                               struct arena *arena)
{
    return call->error == 0 && call->status == 200 ? pb_unpack(type, call->response, arena, NULL) : NULL;
}

/* --- following orders --------------------------------------------------------------------------------------------- */

/* NULL, or why this member cannot start a backup now. */
static const char *why_unable(const struct backup_agent *agent)
{
    const struct core *core = agent->config.core;
    if (!agent_has_destination(agent) || atomic_load(&agent->stopping)) {
        return agent_has_destination(agent) ? "the member is stopping" : "this member has no --backup-dir";
    }
    if (agent->run != NULL) {
        return run_hangs(agent->run)          ? "the backup destination does not respond"
               : run_since_s(agent->run) == 0 ? "this member is still cleaning up after its last backup"
                                              : "this member is already taking a backup";
    }
    return core_degraded(core) ? "this member's disk is full, so its data is behind: use another member"
           : core_refusal(core) == ERR_MEMBER_FILES_MISSING
               ? "this member's files are missing, so its data is behind: use another member"
           : core_disk_hangs(core) ? "this member's disk does not respond, so its data is behind: use another member"
                                   : NULL;
}

static struct backup_report report_of(const struct backup_agent *agent)
{
    const struct core *core = agent->config.core;
    struct backup_report report = {
        .known = true,
        .able = why_unable(agent) == NULL && core_ready(core) && agent->surveyed_lineage == core_lineage(core)->id,
        .finished = agent->finished,
        .finished_well = agent->finished_well,
        .last_s = agent->last_slot_s,
    };
    if (agent->run != NULL) {
        run_report(agent->run, &report);
    }
    return report;
}

/* True if the order comes from the leader of this member's term, and after all earlier orders. An order from a later
 * term is refused until Raft confirms that term: if it were remembered, one wrong order would block all real ones. */
static bool is_valid(struct backup_agent *agent, const struct backup_order *order, uint64_t from)
{
    struct raft_status status = core_raft_status(agent->config.core);
    bool newer =
        order->term > agent->seen_term || (order->term == agent->seen_term && order->number > agent->seen_number);
    if (!newer || order->term != status.term || (status.leader != RAFT_NONE && status.leader != from)) {
        return false;
    }
    agent->seen_term = order->term;
    agent->seen_number = order->number;
    return true;
}

static struct backup_report follow_order(struct backup_agent *agent, const struct backup_order *order, uint64_t from)
{
    if (!is_valid(agent, order, from)) {
        return (struct backup_report){0};
    }
    agent_slot_taken(agent, order->last_s);
    if (order->kind == BACKUP_BEGIN && report_of(agent).able) {
        run_start(agent, order->run, order->slot_s, NULL);
    } else if (agent->run != NULL) {
        run_permit(agent->run, order->run);
    }
    return report_of(agent);
}

static int serve_order(struct backup_agent *agent, const Kedgepb__BackupOrder *received, struct arena *arena,
                       struct bytes *response)
{
    const struct backup_order order = {.kind = received->begin ? BACKUP_BEGIN : BACKUP_ASK,
                                       .term = received->term,
                                       .number = received->number,
                                       .run = received->run,
                                       .slot_s = received->slot,
                                       .last_s = received->last};
    struct backup_report report = follow_order(agent, &order, received->from);
    Kedgepb__BackupReport message = KEDGEPB__BACKUP_REPORT__INIT;
    message.able = report.able;
    message.running = report.running;
    message.running_slot = report.running_slot_s;
    message.finished = report.finished;
    message.finished_well = report.finished_well;
    message.last = report.last_s;
    *response = pb_pack(&message.base, arena);
    return report.known ? 200 : 409;
}

int backup_agent_serve(struct backup_agent *agent, bool is_order, struct bytes body, struct arena *arena,
                       struct bytes *response)
{
    const Kedgepb__BackupOrder *received =
        body.len > BODY_MAX ? NULL : (const void *)pb_unpack(&kedgepb__backup_order__descriptor, body, arena, NULL);
    int status = 200;
    if (received == NULL) {
        return 400;
    }
    if (is_order && received->archived_index != 0) {
        *response = (struct bytes){0};
        if (agent->archiver != NULL) {
            archiver_announced(agent->archiver, received->archived_lineage, received->archived_index);
        }
    } else if (is_order) {
        status = serve_order(agent, received, arena, response);
    } else {
        Kedgepb__BackupGrant grant = KEDGEPB__BACKUP_GRANT__INIT;
        grant.run = backup_coordinator_request(&agent->lead, received->from, agent_now_ms(agent), &grant.busy);
        *response = pb_pack(&grant.base, arena);
    }
    agent_wake(agent);
    return status;
}

/* --- leading ------------------------------------------------------------------------------------------------------ */

static void free_order(struct sent_order *sent)
{
    list_remove(&sent->node);
    arena_free(&sent->arena);
    free(sent);
}

static void order_answered(struct core_peer_call *call)
{
    struct sent_order *sent = call->owner;
    struct backup_agent *agent = sent->agent;
    struct backup_report report = {0};
    const Kedgepb__BackupReport *received = response_of(call, &kedgepb__backup_report__descriptor, &sent->arena);
    if (received != NULL) {
        report = (struct backup_report){.known = true,
                                        .able = received->able,
                                        .running = received->running,
                                        .running_slot_s = received->running_slot,
                                        .finished = received->finished,
                                        .finished_well = received->finished_well,
                                        .last_s = received->last};
        agent_slot_taken(agent, report.last_s);
    }
    backup_coordinator_on_response(&agent->lead, call->to, sent->term, &report, agent_now_ms(agent));
    free_order(sent);
    agent_wake(agent);
}

static void send_message(struct backup_agent *agent, uint64_t to, const Kedgepb__BackupOrder *message,
                         void (*done)(struct core_peer_call *call))
{
    struct sent_order *sent = mem_zalloc(sizeof *sent);
    sent->agent = agent;
    sent->term = message->term;
    sent->call = (struct core_peer_call){.to = to, .path = BACKUP_ORDER_PATH, .done = done, .owner = sent};
    list_push_back(&agent->orders, &sent->node);
    call_peer(agent, &sent->call, message, &sent->arena);
}

static void send_order(struct backup_agent *agent, const struct backup_order *order)
{
    Kedgepb__BackupOrder message = KEDGEPB__BACKUP_ORDER__INIT;
    message.begin = order->kind == BACKUP_BEGIN;
    message.from = own_id(agent);
    message.term = order->term;
    message.number = order->number;
    message.run = order->run;
    message.slot = order->slot_s;
    message.last = order->last_s;
    send_message(agent, order->to, &message, order_answered);
}

static size_t list_peers(struct backup_agent *agent, struct backup_peer *peers)
{
    struct core_env *env = agent->config.env;
    size_t count, n = 0;
    const struct kv_member *members = kv_members(core_kv(agent->config.core), &count);
    for (size_t i = 0; i < count && n < BACKUP_PEERS; i++) {
        bool self = members[i].id == own_id(agent);
        if (core_expects(agent->config.core, members[i].id)) {
            continue; /* it has never run, so the first backup after a restore need not wait for its permit to expire */
        }
        peers[n++] = (struct backup_peer){.id = members[i].id,
                                          .self = self,
                                          .voter = !members[i].learner,
                                          .reached = !self && env->active_since_ms(env, members[i].id) != 0};
    }
    return n;
}

/* A member that misses the announcement inspects the destination instead. */
static void announced(struct core_peer_call *call)
{
    free_order(call->owner);
}

void orders_announce(struct backup_agent *agent, uint64_t lineage, uint64_t index)
{
    struct backup_peer peers[BACKUP_PEERS];
    Kedgepb__BackupOrder message = KEDGEPB__BACKUP_ORDER__INIT;
    message.from = own_id(agent);
    message.archived_lineage = lineage;
    message.archived_index = index;
    for (size_t i = list_peers(agent, peers); i-- > 0;) {
        if (peers[i].reached) {
            send_message(agent, peers[i].id, &message, announced);
        }
    }
}

static void give_orders(struct backup_agent *agent)
{
    struct backup_peer peers[BACKUP_PEERS];
    struct backup_order orders[BACKUP_PEERS];
    struct raft_status status = core_raft_status(agent->config.core);
    const struct backup_coordinator_facts facts = {.now_ms = agent_now_ms(agent),
                                                   .wall_s = agent_wall_s(agent),
                                                   .leads = status.role == RAFT_LEADER,
                                                   .term = status.term,
                                                   .peers = peers,
                                                   .count = list_peers(agent, peers)};
    backup_coordinator_learn(&agent->lead, agent->last_slot_s, facts.wall_s);
    size_t count = backup_coordinator_tick(&agent->lead, &facts, orders);
    for (size_t i = 0; i < count; i++) {
        if (orders[i].to == own_id(agent)) {
            struct backup_report report = follow_order(agent, &orders[i], own_id(agent));
            backup_coordinator_on_response(&agent->lead, orders[i].to, orders[i].term, &report, facts.now_ms);
        } else {
            send_order(agent, &orders[i]);
        }
    }
}

/* A member that tried has logged why it failed. If no member could try, only the leader can report it. */
static void report_missed(struct backup_agent *agent)
{
    if (agent->lead.missed_s == 0 || agent->lead.missed_s == agent->missed_s) {
        return;
    }
    agent->missed_s = agent->lead.missed_s;
    if (agent->stats.last_failure_s < agent->missed_s) {
        agent_failed(agent, "backup failed", "no member could take the backup that was due");
    }
}

static uint64_t lead_deadline(const struct backup_agent *agent)
{
    int64_t wall_ms = agent->config.host->wall_ms(agent->config.host);
    uint64_t wait_ms = backup_coordinator_wait_ms(&agent->lead, wall_ms / 1000);
    if (wait_ms == UINT64_MAX) {
        return UINT64_MAX;
    }
    wait_ms -= wait_ms >= 1000 ? (uint64_t)(wall_ms % 1000) : 0; /* the wait is relative to the start of this second */
    return agent_now_ms(agent) + (wait_ms < LEAST_WAIT_MS ? LEAST_WAIT_MS : wait_ms);
}

/* --- requests for a permit ---------------------------------------------------------------------------------------- */

static void stop_waiting(struct backup_now *now)
{
    if (now->calling) {
        now->agent->config.env->peer_call_cancel(now->agent->config.env, &now->call);
    }
    now->waiting = now->calling = false;
    list_remove(&now->node);
    arena_free(&now->arena);
}

static void refuse(struct backup_now *now, const char *error)
{
    stop_waiting(now);
    now->done(now, NULL, error, false);
}

static bool queues_behind_own_backup(const struct backup_agent *agent, const struct backup_now *now)
{
    return now->queue && agent->run != NULL && !run_hangs(agent->run) && !atomic_load(&agent->stopping);
}

static void handle_grant(struct backup_now *now, uint64_t run, uint64_t busy)
{
    struct backup_agent *agent = now->agent;
    uint64_t now_ms = agent_now_ms(agent);
    char text[128];
    arena_reset(&now->arena);
    now->busy_since_ms = busy != 0 && now->busy_since_ms != 0 ? now->busy_since_ms : now_ms;
    now->ask_ms = now_ms + REQUEST_AGAIN_MS;
    if (queues_behind_own_backup(agent, now) || (now->queue && busy != 0)) {
        now->until_ms = now_ms + REQUEST_MS;
    } else if (run != 0 && why_unable(agent) != NULL) {
        refuse(now, why_unable(agent));
    } else if (run != 0) {
        stop_waiting(now);
        run_start(agent, run, 0, now);
    } else if (busy != 0 && now_ms >= now->busy_since_ms + BUSY_MS) {
        snprintf(text, sizeof text, "member %" PRIx64 " is taking a backup", busy);
        refuse(now, text);
    } else if (now_ms >= now->until_ms) {
        refuse(now, "no leader has permitted the backup within 45 s; `snapshot save` works without a leader");
    }
}

static void request_answered(struct core_peer_call *call)
{
    struct backup_now *now = call->owner;
    struct backup_agent *agent = now->agent;
    const Kedgepb__BackupGrant *grant = response_of(call, &kedgepb__backup_grant__descriptor, &now->arena);
    /* If an order has overtaken the permit, this member has reported no backup, and another one may have started. */
    const bool overtaken = now->seen_term != agent->seen_term || now->seen_number != agent->seen_number;
    now->calling = false;
    handle_grant(now, grant != NULL && !overtaken ? grant->run : 0, grant != NULL ? grant->busy : 0);
    agent_wake(agent);
}

static void ask_leader(struct backup_now *now)
{
    struct backup_agent *agent = now->agent;
    struct raft_status status = core_raft_status(agent->config.core);
    uint64_t busy = 0;
    if (queues_behind_own_backup(agent, now)) {
        handle_grant(now, 0, own_id(agent));
        return;
    }
    if (status.leader == own_id(agent) || status.leader == RAFT_NONE) {
        uint64_t run = backup_coordinator_request(&agent->lead, own_id(agent), agent_now_ms(agent), &busy);
        handle_grant(now, run, busy);
        return;
    }
    Kedgepb__BackupOrder message = KEDGEPB__BACKUP_ORDER__INIT;
    message.from = own_id(agent);
    message.term = status.term;
    now->call = (struct core_peer_call){
        .to = status.leader, .path = BACKUP_REQUEST_PATH, .done = request_answered, .owner = now};
    now->calling = true;
    now->seen_term = agent->seen_term;
    now->seen_number = agent->seen_number;
    call_peer(agent, &now->call, &message, &now->arena);
}

const char *backup_now_start(struct backup_agent *agent, struct backup_now *now)
{
    const char *unable = why_unable(agent);
    if (unable != NULL && !queues_behind_own_backup(agent, now)) {
        return unable;
    }
    uint64_t now_ms = agent_now_ms(agent);
    *now = (struct backup_now){.done = now->done,
                               .queue = now->queue,
                               .agent = agent,
                               .ask_ms = now_ms,
                               .until_ms = now_ms + REQUEST_MS,
                               .waiting = true};
    list_push_back(&agent->requests, &now->node);
    agent_wake(agent);
    return NULL;
}

void backup_now_cancel(struct backup_now *now)
{
    if (now->waiting) {
        stop_waiting(now);
    } else if (now->agent->run != NULL) {
        run_forget(now->agent->run, now);
    }
}

/* --- the turn ----------------------------------------------------------------------------------------------------- */

uint64_t orders_turn(struct backup_agent *agent)
{
    list_each(node, &agent->requests)
    {
        struct backup_now *now = container_of(node, struct backup_now, node);
        if (!now->calling && now->ask_ms <= agent_now_ms(agent)) {
            ask_leader(now);
        }
    }
    give_orders(agent);
    report_missed(agent);
    uint64_t at_ms = lead_deadline(agent);
    list_each(node, &agent->requests)
    {
        const struct backup_now *now = container_of(node, struct backup_now, node);
        at_ms = !now->calling && now->ask_ms < at_ms ? now->ask_ms : at_ms;
    }
    return at_ms;
}

void orders_stop(struct backup_agent *agent)
{
    list_each(node, &agent->orders)
    {
        struct sent_order *sent = container_of(node, struct sent_order, node);
        agent->config.env->peer_call_cancel(agent->config.env, &sent->call);
        free_order(sent);
    }
    list_each(node, &agent->requests)
    {
        refuse(container_of(node, struct backup_now, node), "the member is stopping");
    }
}
