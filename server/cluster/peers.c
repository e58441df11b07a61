/* Passes Raft messages between the core and the peer transport. */
#include "server/cluster/peers.h"

#include "base/check.h"
#include "base/error.h"
#include "base/pb/pb.h"
#include "base/version.h"
#include "core/fence.h"
#include "core/health/histories.h"
#include "core/health/vitals.h"
#include "grpc/service/services.h"
#include "server/cluster/advice.h"
#include "server/cluster/snapshot_receive.h"
#include "server/cluster/snapshot_send.h"
#include "server/process/fd_limits.h"
#include "server/process/restart.h"
#include "server/security/certificates.h"
#include <stdlib.h>

#define MIN_CLUSTER_VERSION "3.0.0"
/* etcd checks every 50 ms, for 5 s, whether two peers are connected (limits.tsv "initial tick advance"). */
#define ADVANCE_CHECK_MS 50
#define ADVANCE_TRIES 100
#define ADVANCE_PEERS 2
/* How long the connection to a removed member stays open to deliver queued messages. */
#define FAREWELL_MS 500

static struct peers *of_env(struct core_env *env)
{
    return container_of(env, struct engine, env)->peers;
}

/* --- keeping connections in sync with the membership -------------------------------------------------------------- */

static const char *joined(struct arena *arena, char *const *urls, size_t count)
{
    const char *text = "";
    for (size_t i = 0; i < count; i++) {
        text = i == 0 ? urls[0] : arena_printf(arena, "%s,%s", text, urls[i]);
    }
    return text;
}

static void remember(struct peers *peers, const struct kv_member *members, size_t count)
{
    peers->known = mem_realloc(peers->known, (count + 1) * sizeof *peers->known);
    peers->known_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (members[i].id != peers->member->id) {
            peers->known[peers->known_count++] = members[i].id;
        }
    }
}

static void log_removal(struct peers *peers)
{
    if (!peers->removal_logged) {
        peers->removal_logged = true;
        struct arena arena = {0};
        /* If a peer reported the removal and this member never applied it, --force-new-cluster may be the cause. */
        const char *otherwise =
            kv_member_removed(core_kv(peers->member->core), peers->member->id)
                ? ""
                : "; if you did not mean to remove it, another member was started with --force-new-cluster and may "
                  "lack writes that this one has: to keep them, stop that member and start the others again";
        log_warn(
            "the member has been permanently removed from the cluster", log_hex("local-member-id", peers->member->id),
            log_str("advice",
                    arena_printf(
                        &arena,
                        "move this member's data directory aside before it rejoins, and keep it "
                        "until you know that the cluster has its data; unless it has already been added again, %s%s",
                        advice_rejoin(&arena, peers->member->config, 0), otherwise)));
        arena_free(&arena);
        peers->removed(peers->owner);
    }
}

/* Delays disconnecting a removed member, so that it learns that its removal is committed. It needs that last message to
 * respond to a client that asked it to remove itself. */
static void delay_disconnect(struct peers *peers, uint64_t id)
{
    struct loop *loop = peers->member->loop;
    peers->leaving = mem_realloc(peers->leaving, (peers->leaving_count + 1) * sizeof *peers->leaving);
    peers->leaving[peers->leaving_count++] = id;
    loop_timer_set(loop, &peers->farewell, loop_now_ms(loop) + FAREWELL_MS);
}

static void farewell_over(struct loop_timer *timer)
{
    struct peers *peers = container_of(timer, struct peers, farewell);
    while (peers->leaving_count > 0) {
        peer_remove(peers->transport, peers->leaving[--peers->leaving_count]);
    }
}

static void align(struct peers *peers)
{
    const struct kv *kv = core_kv(peers->member->core);
    struct arena arena = {0};
    size_t count;
    const struct kv_member *members = kv_members(kv, &count);
    peer_set_identity(peers->transport, (struct peer_identity){core_history(peers->member->core),
                                                               core_lineage(peers->member->core)->fingerprint});
    for (size_t i = 0; i < peers->known_count; i++) {
        if (kv_member(kv, peers->known[i]) == NULL) {
            log_info("removed member", log_hex("local-member-id", peers->member->id),
                     log_hex("removed-remote-peer-id", peers->known[i]));
            delay_disconnect(peers, peers->known[i]);
        }
    }
    for (size_t i = 0; i < count; i++) {
        const char *urls = joined(&arena, members[i].peer_urls, members[i].peer_url_count);
        if (members[i].id == peers->member->id) {
            peer_set_urls(peers->transport, urls);
        } else {
            peer_add(peers->transport, members[i].id, urls);
        }
    }
    remember(peers, members, count);
    arena_free(&arena);
    if (kv_member_removed(kv, peers->member->id)) {
        log_removal(peers);
    }
}

static void members_changed(struct core_env *env)
{
    struct peers *peers = of_env(env);
    if (peers->transport != NULL) {
        align(peers);
    }
}

/* --- from the core ------------------------------------------------------------------------------------------------ */

static void send_messages(struct core_env *env, const struct raft_message *messages, size_t count)
{
    struct peers *peers = of_env(env);
    if (peers->transport != NULL) {
        peer_send(peers->transport, messages, count);
    }
}

static void send_snapshot(struct core_env *env, const struct raft_message *message, struct core_view *view)
{
    snapshot_send_start(of_env(env), message, view);
}

static uint64_t active_since_ms(struct core_env *env, uint64_t id)
{
    const struct peer_transport *transport = of_env(env)->transport;
    return transport == NULL ? 0
                             : peer_active_since_ms(transport, id); /* the core takes one more turn after peers_stop */
}

static bool clock_is_behind(struct core_env *env, uint64_t id)
{
    const struct peer_transport *transport = of_env(env)->transport;
    return transport != NULL && peer_clock_is_behind(transport, id);
}

struct asking {
    struct peer_call peer;
    struct core_peer_call *core_call;
    struct peers *peers;
};

static void call_done(struct peer_call *peer, int error)
{
    struct asking *call = container_of(peer, struct asking, peer);
    struct core_peer_call *core_call = call->core_call;
    core_call->error = error == 0 || error == ERR_TIMEOUT ? error : ERR_UNHEALTHY;
    core_call->status = peer->status;
    core_call->response = peer->answer;
    core_call->work = NULL;
    loop_again(call->peers->member->loop);
    core_call->done(core_call);
    free(call);
}

static void peer_call(struct core_env *env, struct core_peer_call *core_call)
{
    struct asking *call = mem_zalloc(sizeof *call);
    call->core_call = core_call;
    call->peers = of_env(env);
    call->peer = (struct peer_call){
        .to = core_call->to,
        .method = core_call->method,
        .path = core_call->path,
        .content_type = core_call->content_type,
        .token = core_call->token,
        .body = core_call->body,
        .timeout_ms = core_call->timeout_ms,
        .max_body_bytes = core_call->max_answer_bytes,
        .done = call_done,
    };
    core_call->work = call;
    peer_call_start(call->peers->transport, &call->peer);
}

static void peer_call_cancelled(struct core_env *env, struct core_peer_call *core_call)
{
    (void)env;
    struct asking *call = core_call->work;
    if (call != NULL) {
        peer_call_cancel(&call->peer);
        core_call->work = NULL;
        free(call);
    }
}

/* --- from peers --------------------------------------------------------------------------------------------------- */

static void message(void *owner, const struct raft_message *received)
{
    struct peers *peers = owner;
    core_step(peers->member->core, received);
}

static void report_unreachable(void *owner, uint64_t id)
{
    struct peers *peers = owner;
    core_unreachable(peers->member->core, id);
    loop_again(peers->member->loop);
}

static void gone(void *owner, uint64_t id)
{
    struct peers *peers = owner;
    core_peer_gone(peers->member->core, id);
    loop_again(peers->member->loop);
}

static void connected(void *owner)
{
    struct peers *peers = owner;
    core_peer_connected(peers->member->core);
    loop_again(peers->member->loop);
}

static void snapshot_reported(void *owner, uint64_t id, bool taken)
{
    struct peers *peers = owner;
    core_snapshot_reported(peers->member->core, id, taken);
    loop_again(peers->member->loop);
}

static void removed_elsewhere(void *owner)
{
    log_removal(owner);
}

static void stopping(void *owner, uint64_t id)
{
    const struct peers *peers = owner;
    if (peers->vitals != NULL) {
        vitals_peer_stopping(peers->vitals, id);
    }
}

static bool was_removed(void *owner, uint64_t id)
{
    const struct peers *peers = owner;
    return kv_member_removed(core_kv(peers->member->core), id);
}

/* --- peers with a different history ------------------------------------------------------------------------------- */

static void describe(void *owner, struct buffer *out)
{
    const struct peers *peers = owner;
    struct arena arena = {0};
    pb_append(out, &core_history_describe(peers->member->core, &arena)->base);
    arena_free(&arena);
}

static void log_conflict(const struct member *member, const Kedgepb__History *other, struct arena *arena)
{
    const Kedgepb__History *both[] = {core_history_describe(member->core, arena), other};
    const struct histories histories = histories_of(arena, both, 2);
    log_error("refused a member of a different cluster history", log_hex("local-member-id", member->id),
              log_hex("local-history", both[0]->id), log_hex("remote-peer-id", other->member_id),
              log_hex("remote-history", other->id), log_str("error", histories_describe(arena, histories)),
              log_str("advice", "run `kedgectl status`, which asks all members and prints the commands to keep either "
                                "cluster history; until then, do not remove or restore any member's data"));
}

static void react(struct member *member, const Kedgepb__History *other, struct arena *arena)
{
    const struct core_conflict conflict = core_history_conflict(member->core, other, arena);
    const struct takeover_verdict *verdict = &conflict.verdict;
    const struct log_field peer = log_hex("remote-peer-id", other->member_id);
    if (marks_note_conflict(member->repairs, conflict.flags, member->config->self_heal) &&
        repair_restart_allowed(REPAIR_REPLACE)) {
        if (verdict->outcome == TAKEOVER_OVERTAKEN) {
            log_error("the restore will not take effect", peer, log_str("error", takeover_explain(verdict, arena)));
        } else {
            log_info("restarting the member to decide whether it joins another member's cluster", peer);
        }
        repair_restart_exec();
    } else if ((conflict.flags & CORE_CONFLICT_NEW) == 0) {
        return;
    } else if (verdict->outcome == TAKEOVER_DECLINE) {
        log_error("not joining a restored cluster", peer, log_str("error", takeover_explain(verdict, arena)),
                  log_str("advice", "run `kedgectl status`, which prints the commands to keep either side"));
    } else if (!other->has_leader && takeover_place(core_history_describe(member->core, arena), other) ==
                                         KEDGEPB__STANDING__PLACE__EXPECTED) {
        log_info("a member still runs on its data from before the restore", peer);
    } else {
        log_conflict(member, other, arena);
    }
}

static void conflict(void *owner, struct bytes description)
{
    const struct peers *peers = owner;
    struct arena arena = {0};
    const Kedgepb__History *other =
        (const Kedgepb__History *)pb_unpack(&kedgepb__history__descriptor, description, &arena, NULL);
    if (other != NULL && peers->vitals != NULL) {
        const struct holders_cluster cluster = vitals_cluster(peers->vitals, &arena);
        holders_note_running(&peers->vitals->holders, &cluster, other);
    }
    if (other != NULL) {
        react(peers->member, other, &arena);
    }
    arena_free(&arena);
}

/* If the mark cannot be set, the member exits like any other that was removed. */
static void removed_by(void *owner, struct bytes description)
{
    const struct member *member = ((const struct peers *)owner)->member;
    struct arena arena = {0};
    const Kedgepb__History *other =
        (const Kedgepb__History *)pb_unpack(&kedgepb__history__descriptor, description, &arena, NULL);
    if (other != NULL && core_is_dismissed_by(member->core, other, &arena) &&
        marks_note(member->repairs, NULL, ON_DISMISSAL) == 0 && repair_restart_allowed(REPAIR_REPLACE)) {
        log_warn("the cluster was recovered without this member; restarting to decide whether it joins",
                 log_hex("remote-peer-id", other->member_id));
        repair_restart_exec();
    }
    arena_free(&arena);
}

static bool stops_other_history(void *owner, uint64_t id, uint64_t history)
{
    const struct peers *peers = owner;
    return core_stops_other_history(peers->member->core, id, history);
}

static bool expects(void *owner, uint64_t id)
{
    const struct peers *peers = owner;
    return core_expects(peers->member->core, id);
}

/* --- shortening the first election timeout after startup ---------------------------------------------------------- */

static size_t reached(const struct peers *peers)
{
    size_t count = 0;
    for (size_t i = 0; i < peers->known_count; i++) {
        count += peer_active_since_ms(peers->transport, peers->known[i]) != 0;
    }
    return count;
}

static void advance(struct loop_timer *timer)
{
    struct peers *peers = container_of(timer, struct peers, advance);
    const struct config *config = peers->member->config;
    if (reached(peers) < ADVANCE_PEERS) {
        if (++peers->advance_tries < ADVANCE_TRIES) {
            loop_timer_set(peers->member->loop, timer, loop_now_ms(peers->member->loop) + ADVANCE_CHECK_MS);
        }
        return;
    }
    uint64_t by_ms = config->election_timeout_ms - 2 * config->heartbeat_interval_ms;
    log_info("initialized peer connections; fast-forwarding election ticks",
             log_hex("local-member-id", peers->member->id),
             log_uint("forward-ticks", by_ms / config->heartbeat_interval_ms), log_uint("forward-ms", by_ms),
             log_uint("election-ticks", config->election_timeout_ms / config->heartbeat_interval_ms),
             log_uint("election-timeout-ms", config->election_timeout_ms),
             log_uint("active-remote-members", reached(peers)));
    core_advance_election(peers->member->core, by_ms);
    loop_again(peers->member->loop);
}

/* --- startup and shutdown ----------------------------------------------------------------------------------------- */

static const struct peer_events events = {
    .message = message,
    .report_unreachable = report_unreachable,
    .gone = gone,
    .connected = connected,
    .snapshot_reported = snapshot_reported,
    .removed = removed_elsewhere,
    .stopping = stopping,
    .was_removed = was_removed,
    .describe = describe,
    .conflict = conflict,
    .stops_other_history = stops_other_history,
    .removed_by = removed_by,
    .expects = expects,
    .snapshot_begin = snapshot_receive_begin,
    .snapshot_data = snapshot_receive_data,
    .snapshot_finish = snapshot_receive_finish,
    .snapshot_abort = snapshot_receive_abort,
};

static const char *own_urls(struct member *member, struct arena *arena)
{
    const struct kv_member *self = kv_member(core_kv(member->core), member->id);
    if (self != NULL) {
        return joined(arena, self->peer_urls, self->peer_url_count);
    }
    const char *text = "";
    const struct url_list *urls = &member->config->initial_advertise_peer_urls;
    for (size_t i = 0; i < urls->count; i++) {
        text = i == 0 ? urls->items[0].text : arena_printf(arena, "%s,%s", text, urls->items[i].text);
    }
    return text;
}

void peers_start(struct peers *peers, struct member *member, void (*removed)(void *owner), void *owner)
{
    *peers = (struct peers){.member = member, .removed = removed, .owner = owner};
    peers->tls = certificates_to_members(member->config);
    list_init(&peers->snapshots);
    peers->snapshot_syncs.scale = &HISTOGRAM_DISK;
    peers->snapshot_receives.scale = &HISTOGRAM_SNAPSHOT;
    struct arena arena = {0};
    const struct peer_config settings = {
        .loop = member->loop,
        .member_id = member->id,
        .cluster_id = member->cluster_id,
        .version = VERSION_ETCD,
        .min_version = MIN_CLUSTER_VERSION,
        .urls = own_urls(member, &arena),
        .election_ms = member->config->election_timeout_ms,
        .spare_calls = fd_limits_for_leases(),
        .tls = peers->tls,
        .events = &events,
        .owner = peers,
    };
    peers->transport = peer_transport_new(&settings);
    struct core_env *env = &member->engine.env;
    member->engine.peers = peers;
    env->send = send_messages;
    env->send_snapshot = send_snapshot;
    env->members_changed = members_changed;
    env->active_since_ms = active_since_ms;
    env->clock_is_behind = clock_is_behind;
    env->peer_call = peer_call;
    env->peer_call_cancel = peer_call_cancelled;
    for (size_t i = 0; i < member->remote_count; i++) {
        const struct kv_member *remote = &member->remotes[i];
        peer_add_remote(peers->transport, remote->id, joined(&arena, remote->peer_urls, remote->peer_url_count));
    }
    arena_free(&arena);
    peers->farewell.fire = farewell_over;
    align(peers);
    peers->advance.fire = advance;
    if (!member->config->initial_election_tick_advance) {
        return;
    }
    loop_timer_set(member->loop, &peers->advance, loop_now_ms(member->loop) + ADVANCE_CHECK_MS);
}

void peers_stop(struct peers *peers)
{
    loop_timer_stop(peers->member->loop, &peers->advance);
    loop_timer_stop(peers->member->loop, &peers->farewell);
    peer_transport_free(peers->transport);
    peers->transport = NULL;
    free(peers->known);
    free(peers->leaving);
}

uint64_t peers_longest_connected(const struct peers *peers)
{
    const struct kv *kv = core_kv(peers->member->core);
    uint64_t best = RAFT_NONE, since = UINT64_MAX;
    for (size_t i = 0; i < peers->known_count; i++) {
        const struct kv_member *other = kv_member(kv, peers->known[i]);
        uint64_t active = peer_active_since_ms(peers->transport, peers->known[i]);
        if (other != NULL && !other->learner && active != 0 && active < since) {
            best = other->id;
            since = active;
        }
    }
    return best;
}
