/* Detects a log that is intact but lacks what this member once acknowledged: an old copy of the data directory, or a
 * second bootstrap after a lost disk. Such a member has also forgotten its votes, so it must not act under its ID. */
#include "core/core_impl.h"

#include "base/pb/pb.h"
#include "kv/cluster/members_json.h"
#include <inttypes.h>
#include <stdio.h>

/* A bootstrap and a restore write their entries in this term. The first leader has a later one. */
#define BOOTSTRAP_TERM 1

void repair_lost_log_report(struct core *core, enum core_damage damage, const char *reason)
{
    if (!core->repair.log.lost) {
        core->repair.log.lost = true;
        core->env->damaged(core->env, damage, reason);
    }
}

/* --- an old copy of the log --------------------------------------------------------------------------------------- */

/* An old leader's message proves nothing, and a snapshot that is being installed replaces the log. */
static bool is_current(const struct core *core, const struct raft_message *message)
{
    const struct raft_status status = raft_status(core->raft);
    return message->term >= status.term && !status.installing;
}

/* A heartbeat's commit index never exceeds what this member has acknowledged to that leader, and only a later leader
 * can truncate the log. One heartbeat is therefore proof. Waiting for more would be unsafe: the next leader knows of no
 * acknowledgement, and this member could help to elect it. (etcd panics here: "tocommit is out of range".) */
static void check_heartbeat(struct core *core, const struct raft_message *heartbeat)
{
    if (heartbeat->commit <= raft_last_index(core->raft) || core->env->damaged == NULL ||
        !is_current(core, heartbeat)) {
        return;
    }
    char reason[200];
    snprintf(reason, sizeof reason,
             "this member has lost entries that it had acknowledged: its log ends at index %" PRIu64
             ", but it acknowledged index %" PRIu64 " to the leader",
             raft_last_index(core->raft), heartbeat->commit);
    repair_lost_log_report(core, CORE_DAMAGE_LOST_ENTRIES, reason);
}

/* Raft ignores what a leader sends below the commit index, because it cannot differ. But it does if a member with an old
 * copy of its data has helped to elect that leader. This member may then have the only copy of acknowledged writes. */
static void check_append(struct core *core, const struct raft_message *append)
{
    if (append->index > core->commit || core->env->damaged == NULL) {
        return;
    }
    for (size_t i = 0; i <= append->entry_count && append->index + i <= core->commit; i++) {
        const uint64_t index = append->index + i, own = raft_term_at(core->raft, index);
        const uint64_t theirs = i == 0 ? append->log_term : append->entries[i - 1].term;
        if (own != 0 && theirs != 0 && own != theirs && is_current(core, append)) {
            char reason[300];
            snprintf(reason, sizeof reason,
                     "this member has committed entry %" PRIu64 " in term %" PRIu64 ", but the leader has an entry of "
                     "term %" PRIu64 " there: the other members have lost acknowledged writes, probably because one "
                     "was started on an old copy of its data",
                     index, own, theirs);
            repair_lost_log_report(core, CORE_DAMAGE_DIVERGED, reason);
            return;
        }
    }
}

/* --- a second bootstrap ------------------------------------------------------------------------------------------- */

/* A member publishes its client URLs only after its files show that the bootstrap is over (publish.c). If a peer knows them
 * earlier, they are from a data directory that is gone. This also covers a second restore from the same snapshot. */
static bool is_bootstrapping(const struct core *core)
{
    return core->repair.log.founding || (core->env->damaged != NULL && fence_is_new_cluster(core));
}

void repair_lost_log_init(struct core *core)
{
    core->repair.log.founding = core->env->damaged != NULL;
    repair_lost_log_slice(core);
}

void repair_lost_log_slice(struct core *core)
{
    struct repair_lost_log *log = &core->repair.log;
    if (log->founding && raft_term_at(core->raft, raft_status(core->raft).durable_index) != BOOTSTRAP_TERM) {
        log->founding = false;
    }
    if (log->asking && !is_bootstrapping(core)) {
        repair_lost_log_stop(core); /* a later response could already show the URLs that this run publishes */
    }
}

static uint64_t address_of(const struct kv_member *member)
{
    return takeover_address((const char *const *)member->peer_urls, member->peer_url_count);
}

/* After a replacement or `kedgeutl restore`, the cluster lists this host under another ID than its flags give. A restored
 * founder has data of its own, so only its ID counts. */
static bool is_self(const struct core *core, const struct kv_member *listed)
{
    if (listed->id == core->config.member_id) {
        return true;
    }
    const struct kv_member *self = kv_member(core->kv, core->config.member_id);
    return self != NULL && core_lineage(core)->fingerprint == KV_FINGERPRINT_EMPTY &&
           address_of(listed) == address_of(self);
}

/* Sets *started if the peer knows this member as started. Returns 0, or an error if the response is unusable. */
static int read_members(const struct core *core, const struct core_peer_call *call, bool *started)
{
    if (call->error != 0 || call->status != 200) {
        return call->error != 0 ? call->error : ERR_UNHEALTHY;
    }
    struct arena arena = {0};
    struct kv_member *members = NULL;
    size_t count = 0;
    int error = members_json_read_list(call->response, &arena, &members, &count);
    for (size_t i = 0; error == 0 && i < count; i++) {
        *started |= is_self(core, &members[i]) && members[i].client_url_count > 0;
    }
    arena_free(&arena);
    return error;
}

static void members_answered(struct core_peer_call *call)
{
    struct core *core = call->owner;
    struct repair_lost_log *log = &core->repair.log;
    bool started = false;
    int error = read_members(core, call, &started);
    log->asking = false;
    if (started && is_bootstrapping(core)) {
        char reason[200];
        snprintf(reason, sizeof reason,
                 "this member has already been bootstrapped: member %" PRIx64
                 " knows it as started, but it has never served from this data directory",
                 call->to);
        repair_lost_log_report(core, CORE_DAMAGE_LOST_ENTRIES, reason);
        return;
    }
    if (error == 0) {
        repair_peer_heard(core, call->to)->checked = true;
    }
    if (error == 0 || !log->failure_logged) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_FOUNDER_CHECKED, .member = call->to, .error = error});
    }
    log->failure_logged = error != 0;
}

static void ask_members(struct core *core, uint64_t id)
{
    struct repair_lost_log *log = &core->repair.log;
    if (log->asking || core->stopping) {
        return;
    }
    log->asking = true;
    log->call = (struct core_peer_call){.to = id,
                                        .method = "GET",
                                        .path = "/members",
                                        .timeout_ms = core->config.request_timeout_ms,
                                        .done = members_answered,
                                        .owner = core};
    core->env->peer_call(core->env, &log->call);
}

/* A bootstrap knows only the founders' IDs. A peer that has replaced a founder responds to calls for that founder. Returns
 * RAFT_NONE if the peer is in no founder's place. */
static uint64_t founder_id_of(const struct core *core, const Kedgepb__History *peer)
{
    if (kv_member(core->kv, peer->member_id) != NULL) {
        return peer->member_id;
    }
    size_t count;
    const struct kv_member *founders = kv_members(core->kv, &count);
    for (const struct kv_member *founder = founders; founder < founders + count; founder++) {
        if (founder->id != core->config.member_id &&
            (address_of(founder) == peer->standing->address || strcmp(founder->name, peer->name) == 0)) {
            return founder->id;
        }
    }
    return RAFT_NONE;
}

/* A cluster that was once restored has another fingerprint than a bootstrap, so the fence keeps its messages away. The list
 * of its members still passes. A restored founder has data of its own, and stays in conflict for the operator to decide. */
void repair_lost_log_refused(struct core *core, const Kedgepb__History *peer)
{
    if (!is_bootstrapping(core) || core_lineage(core)->fingerprint != KV_FINGERPRINT_EMPTY) {
        return;
    }
    const uint64_t id = founder_id_of(core, peer);
    if (id != RAFT_NONE && !repair_peer_heard(core, id)->checked) {
        ask_members(core, id);
    }
}

static bool acknowledges_beyond_log(const struct core *core, const struct raft_message *message)
{
    return message->type == RAFT_MSG_APPEND_RESPONSE && !message->reject &&
           message->index > raft_last_index(core->raft);
}

/* Does the message ask for or give a vote or an acknowledgement, on behalf of a log that may be past the bootstrap? In an
 * ordinary bootstrap it does not: the first leader campaigns with the bootstrap entries alone. */
static bool implies_history(const struct core *core, struct repair_peer *peer, const struct raft_message *message)
{
    switch (message->type) {
    case RAFT_MSG_VOTE:
        if (message->log_term <= BOOTSTRAP_TERM) {
            peer->bootstrap_term = message->term;
        }
        return message->log_term > BOOTSTRAP_TERM;
    case RAFT_MSG_PRE_VOTE:
        return message->log_term > BOOTSTRAP_TERM;
    case RAFT_MSG_PRE_VOTE_RESPONSE:
    case RAFT_MSG_VOTE_RESPONSE:
        return !message->reject && raft_term_at(core->raft, raft_last_index(core->raft)) > BOOTSTRAP_TERM &&
               raft_status(core->raft).role != RAFT_LEADER && core->leader == RAFT_NONE;
    case RAFT_MSG_APPEND_RESPONSE:
        return acknowledges_beyond_log(core, message);
    case RAFT_MSG_APPEND:
    case RAFT_MSG_HEARTBEAT:
    case RAFT_MSG_SNAPSHOT:
    case RAFT_MSG_TIMEOUT_NOW:
        return message->term != peer->bootstrap_term;
    default:
        return false;
    }
}

static bool publishes_history(const struct raft_message *proposal)
{
    struct arena arena = {0};
    bool found = false;
    for (size_t i = 0; i < proposal->entry_count && !found; i++) {
        const Etcdserverpb__InternalRaftRequest *request = (const Etcdserverpb__InternalRaftRequest *)pb_unpack(
            &etcdserverpb__internal_raft_request__descriptor, shared_bytes(proposal->entries[i].data), &arena, NULL);
        const Membershippb__ClusterMemberAttrSetRequest *set =
            request != NULL ? request->cluster_member_attr_set : NULL;
        found = set != NULL && set->lineage != NULL && set->lineage->history != 0;
    }
    arena_free(&arena);
    return found;
}

/* An older member acknowledges its own commit index, which would count as a copy of the leader's entries. And if it
 * published its history ID here, both histories would have that ID. A member of the new cluster that knows the ID
 * before its leader does publishes it again later. */
static bool comes_from_older_history(const struct core *core, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_PROPOSE) {
        return publishes_history(message);
    }
    return acknowledges_beyond_log(core, message);
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

bool repair_lost_log_admits(struct core *core, const struct raft_message *message)
{
    struct repair_lost_log *log = &core->repair.log;
    struct repair_peer *peer = repair_peer_heard(core, message->from);
    if (message->type == RAFT_MSG_HEARTBEAT) {
        check_heartbeat(core, message);
    } else if (message->type == RAFT_MSG_APPEND) {
        check_append(core, message);
    }
    if (log->lost) {
        return false;
    }
    if (is_bootstrapping(core) && !peer->checked && implies_history(core, peer, message)) {
        ask_members(core, message->from); /* drop the message for now; the peer sends it again */
        return false;
    }
    if (core->env->damaged != NULL && fence_may_be_new_cluster(core) && !peer->checked &&
        implies_history(core, peer, message)) {
        return false; /* asking is too early, because the rest of the log may have this member's client URLs */
    }
    const bool leads_new_cluster = core->leader == core->config.member_id && fence_is_new_cluster(core);
    return !leads_new_cluster || !comes_from_older_history(core, message);
}

void repair_lost_log_stop(struct core *core)
{
    struct repair_lost_log *log = &core->repair.log;
    if (log->asking) {
        log->asking = false;
        core->env->peer_call_cancel(core->env, &log->call);
    }
}
