/* Learns and stores the identity of this member's history, and keeps its conflicts with other histories. */
#include "core/fence.h"

#include "base/law.h"
#include "base/pb/pb.h"
#include "core/core_impl.h"
#include "core/quorum.h"
#include "kv/auth/auth.h"
#include "kv/lease/lease.h"
#include "kv/usage/volume.h"
#include <inttypes.h>

#define FILE_RETRY_MS 5000
#define URL_BYTES 512 /* keeps a description small, because it travels in an HTTP header */
/* A restart for a restore may change nothing, for example because a third member objects. The next one waits this many
 * election timeouts, so that the old cluster can elect a leader. */
#define RECONSIDER_ELECTIONS 10
#define DELIVERY_MS 1000 /* with an election timeout: how long a description may have been on its way */

/* A member that cannot campaign, such as a learner, keeps naming a leader that has stepped down. So only messages count. A
 * voter's longest wait for one is two election timeouts. */
static bool follows_leader(const struct core *core)
{
    if (core->leader == RAFT_NONE || members_active_since(core, core->leader) == 0 || propose_is_held(core)) {
        return false;
    }
    const uint64_t heard_ms = raft_status(core->raft).leader_heard_ms;
    return heard_ms > core->fence.stale_ms &&
           core_clock_ns(core) / 1000000 < heard_ms + 2 * (uint64_t)core->config.election_ms;
}

/* A member that resumes reads heartbeats from a leader that may be long gone. A learner has no deadline that it could miss,
 * so any long gap between its turns counts as a pause. */
static void note_pause(struct core *core)
{
    struct fence *fence = &core->fence;
    const bool has_gap = core->now_ms > fence->turn_ms + core->config.election_ms;
    if (core->now_ms < core->proposals.held_until_ms) {
        fence->stale_ms = core->proposals.held_until_ms;
    } else if (has_gap && !raft_status(core->raft).voter) {
        fence->stale_ms = core->now_ms + 2 * (uint64_t)core->config.heartbeat_ms;
    }
    fence->turn_ms = core->now_ms;
}

/* A leader keeps its role for a while after it has lost its followers, and so does one that was paused. */
static bool has_quorum(const struct core *core)
{
    size_t count, connected = 0;
    const struct kv_member *members = kv_members(core->kv, &count);
    if (core->leader != core->config.member_id) {
        return follows_leader(core);
    }
    for (size_t i = 0; i < count; i++) {
        connected +=
            !members[i].learner && (members[i].id == core->leader ||
                                    (members_active_since(core, members[i].id) != 0 && !propose_is_held(core)));
    }
    return quorum_is_met(connected, kv_voter_count(core->kv));
}

/* --- the identity ------------------------------------------------------------------------------------------------- */

void fence_init(struct core *core)
{
    struct fence *fence = &core->fence;
    fence->filed = core->config.filed_history;
    fence->history = kv_history_of(core->kv, fence->filed, core->config.member_id);
    fence->start_commit = raft_status(core->raft).commit;
    fence->start_last = raft_last_index(core->raft);
    fence->turn_ms = core->now_ms;
    fence->takeover = core->config.takeover;
    fence->clock_base_ms = core->wall_ms - (int64_t)core->now_ms;
    if (fence->takeover.reconsidered) {
        fence->reconsider_ms = core->now_ms + RECONSIDER_ELECTIONS * (uint64_t)core->config.election_ms;
    }
}

int64_t fence_note_write(struct core *core)
{
    struct takeover_state *state = &core->fence.takeover;
    state->write_ms = core->wall_ms + (core->wall_ms == state->command_ms); /* equal times would mean no write */
    return state->write_ms;
}

bool core_is_newly_restored(const struct core *core)
{
    return core->config.takeover.command_ms != 0 && core->config.takeover.write_ms == core->config.takeover.command_ms;
}

bool core_awaits_majority(const struct core *core)
{
    return takeover_awaits_majority(&core->fence.takeover, core->kv);
}

bool core_expects(const struct core *core, uint64_t id)
{
    const struct kv_member *member = kv_member(core->kv, id);
    return member != NULL && id != core->config.member_id &&
           takeover_place_of(member, core->fence.takeover.command_ms != 0) == KEDGEPB__STANDING__PLACE__EXPECTED;
}

bool fence_caught_up(const struct core *core)
{
    return core->applied >= core->fence.start_commit && kv_member(core->kv, core->config.member_id) != NULL;
}

/* No member has published anything, so there is no history ID yet that would keep the members of an older cluster away. A
 * database from etcd 3.5 may lack the client URLs too, but it has a cluster version. */
static bool looks_new(const struct core *core)
{
    const struct kv_lineage *lineage = kv_lineage(core->kv);
    return core->fence.history == 0 && lineage->id == 0 && kv_has_never_served(core->kv) &&
           (kv_cluster_version(core->kv) == NULL || lineage->origin == KV_LINEAGE_RESTORE);
}

bool fence_is_new_cluster(const struct core *core)
{
    return looks_new(core) && fence_caught_up(core);
}

bool fence_may_be_new_cluster(const struct core *core)
{
    return core->applied < core->fence.start_commit && looks_new(core);
}

static void filed(struct core_job *job)
{
    struct core *core = job->owner;
    struct fence *fence = &core->fence;
    if (job->error == 0 || fence->retry_ms == 0) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_HISTORY_FILED, .error = job->error});
    }
    fence->out = false;
    fence->filed = job->error == 0 ? job->history : fence->filed;
    fence->retry_ms = job->error == 0 ? 0 : core->now_ms + FILE_RETRY_MS;
}

void fence_slice(struct core *core)
{
    struct fence *fence = &core->fence;
    if (core->stopping) {
        return;
    }
    note_pause(core);
    if (core->now_ms >= fence->quorum_ms + core->config.heartbeat_ms && has_quorum(core)) {
        fence->quorum_ms = core->now_ms;
    }
    uint64_t history = kv_history_of(core->kv, fence->history, core->config.member_id);
    if (history != fence->history && fence_caught_up(core)) {
        fence->history = history;
        if (core->env->members_changed != NULL) {
            core->env->members_changed(core->env);
        }
    }
    if (fence->filed != fence->history && !fence->out && core->now_ms >= fence->retry_ms) {
        fence->out = true;
        fence->job = (struct core_job){.kind = CORE_HISTORY, .history = fence->history, .done = filed, .owner = core};
        list_init(&fence->job.node);
        core_job_start(core, &fence->job);
    }
}

/* Clients wait only for the first attempt to write the history file, so that a member with a full disk still serves. */
bool fence_holds_clients(const struct core *core)
{
    return core->fence.out && core->fence.retry_ms == 0;
}

/* --- describing the history --------------------------------------------------------------------------------------- */

static void describe_self(const struct core *core, Kedgepb__History *out, struct arena *arena)
{
    const struct kv_member *self = kv_member(core->kv, core->config.member_id);
    out->name = takeover_name(core->config.name, out->member_id, arena);
    if (core->config.client_url_count > 0 && strlen(core->config.client_urls[0]) < URL_BYTES) {
        out->client_url = arena_printf(arena, "%s", core->config.client_urls[0]);
    }
    for (size_t i = 0; self != NULL && i < self->peer_url_count; i++) {
        if (strlen(out->peer_urls) + strlen(self->peer_urls[i]) < URL_BYTES) {
            out->peer_urls =
                arena_printf(arena, "%s%s%s", out->peer_urls, out->peer_urls[0] != '\0' ? "," : "", self->peer_urls[i]);
        }
    }
}

Kedgepb__History *core_history_describe(const struct core *core, struct arena *arena)
{
    const struct kv_lineage *lineage = core_lineage(core);
    struct takeover_state state = core->fence.takeover;
    state.set_back_ms += takeover_set_back_ms(core->fence.clock_base_ms, core->wall_ms - (int64_t)core->now_ms);
    Kedgepb__History *out = takeover_describe(&state, core->kv, core->config.member_id, core->config.cluster_id,
                                              propose_wall_now_ms(core), arena);
    out->id = core_history(core);
    out->fingerprint = lineage->fingerprint;
    out->origin = lineage->origin;
    out->start = lineage->start_s;
    out->keys = kv_live_keys(core->kv);
    out->has_leader = core->leader != RAFT_NONE;
    out->standing->corrupt = core->restart != NULL && core->cannot_rebuild;
    out->standing->has_quorum = has_quorum(core);
    out->has_leader &= raft_status(core->raft).voter || has_quorum(core); /* only a voter times out on its leader */
    if (core->fence.quorum_ms != 0) {
        out->standing->quorum_age_ms =
            (int64_t)(core->now_ms - core->fence.quorum_ms) + (propose_wall_now_ms(core) - core->wall_ms) + 1;
    }
    out->standing->list_may_lag = !raft_status(core->raft).conf_is_current;
    out->standing->empty =
        !out->standing->pending && out->revision <= 1 && raft_term_at(core->raft, raft_last_index(core->raft)) <= 1;
    describe_self(core, out, arena);
    return out;
}

/* --- conflicts ---------------------------------------------------------------------------------------------------- */

/* Whether this sole founder must yield to an older history. A database from a snapshot has no start time until a quorum
 * runs. But its history has had several members, so it is not one that a sole founder has just started. */
static bool yields_to(const Kedgepb__History *own, const Kedgepb__History *other)
{
    const bool is_older = other->start > 0 ? other->start < own->start : other->revision > 1;
    /* The start times come from two clocks. A quorum that lists this member needs none. */
    const bool outvotes = other->standing->has_quorum && other->voters > 1 &&
                          takeover_place(other, own) != KEDGEPB__STANDING__PLACE__UNLISTED;
    return own->origin == KV_LINEAGE_BOOTSTRAP && own->voters == 1 && own->id != 0 && other->id != 0 &&
           (is_older || outvotes) && !other->standing->pending && !CANARY(SECOND_CLUSTER_SERVES);
}

/* `snapshot restore` with the flags of a cluster's first member makes a cluster of one, under the same ID. It stands once
 * it has a write. Only its first run knows that it has none. */
static bool was_restored_alone(const struct core *core, const Kedgepb__History *own, const Kedgepb__History *other)
{
    const struct fence *fence = &core->fence;
    return own->origin == KV_LINEAGE_RESTORE && fence->takeover.command_ms == 0 && fence->start_last == 1 &&
           fence->takeover.write_ms == core->config.takeover.write_ms && other->standing->has_quorum &&
           other->voters > 1 && takeover_place(other, own) == KEDGEPB__STANDING__PLACE__VOTER;
}

/* After a crash, acknowledged writes can be in the log alone. Users, roles and leases do not change the revision. */
static bool may_have_writes(struct core *core)
{
    return core->applied < core->fence.start_last || kv_revision(core->kv) > 1 || kv_auth(core->kv)->revision > 1 ||
           lease_count(kv_leases(core->kv)) > 0;
}

static void yield_if_younger(struct core *core, const Kedgepb__History *own, const Kedgepb__History *other)
{
    struct arena arena = {0};
    const bool may_yield = core->env->damaged != NULL && raft_status(core->raft).voter &&
                           other->standing->cluster_id == core->config.cluster_id;
    if (may_yield) {
        repair_lost_log_refused(core, other);
    }
    if (may_yield && was_restored_alone(core, own, other)) {
        repair_lost_log_report(
            core, CORE_DAMAGE_DIVERGED,
            arena_printf(&arena,
                         "this member was restored as a cluster of one, but member %s at %s serves in "
                         "a cluster that lists it",
                         other->name, other->peer_urls));
    } else if (may_yield && yields_to(own, other)) {
        repair_lost_log_report(
            core, may_have_writes(core) ? CORE_DAMAGE_UNSEEN_WRITES : CORE_DAMAGE_DIVERGED,
            arena_printf(&arena,
                         "this member has bootstrapped a second cluster: member %s at %s has an older cluster history "
                         "with revision %" PRId64 " and %" PRIu64 " key%s",
                         other->name, other->peer_urls, other->revision, other->keys, other->keys == 1 ? "" : "s"));
    }
    arena_free(&arena);
}

/* 0.2.0 describes no standing, but its leader overtakes a restore like any other. */
static const Kedgepb__History *with_standing(const Kedgepb__History *other, const Kedgepb__History *own,
                                             struct arena *arena)
{
    if (other->standing != NULL) {
        return other;
    }
    Kedgepb__History *copy = takeover_describe_members(NULL, 0, false, arena);
    Kedgepb__Standing *standing = copy->standing;
    *copy = *other;
    copy->standing = standing;
    standing->cluster_id = own->standing->cluster_id;
    standing->has_quorum = other->has_leader;
    return copy;
}

static void noted(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)error;
    (void)response;
    ((struct core_own *)request->owner)->in_flight = false;
}

/* An idle cluster that serves beside a restore would join it at its next election. An empty transaction changes nothing,
 * but gives every member a write from after the command. */
static void note_service(struct core *core)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.txn = &txn;
    if (!core->fence.own.in_flight && core->now_ms >= core->fence.own.retry_ms) {
        own_propose(core, &core->fence.own, &internal, PROPOSE_OWN, noted);
    }
}

/* A learner is the operator's answer to a conflict only if it appears in the history that lacked one, and after this
 * member has stopped serving. */
static unsigned note_learner(struct fence *fence, const struct takeover_party *self, const struct takeover_party *peer)
{
    const Kedgepb__History *own = self->description, *other = peer->description;
    const bool is_added = takeover_place(other, own) == KEDGEPB__STANDING__PLACE__ADDED;
    if (fence->has_early_learner) {
        return 0;
    }
    if (is_added && (own->standing->has_quorum || fence->warned_by != other->id)) {
        fence->has_early_learner = true;
        return CORE_CONFLICT_UNWARNED;
    }
    if (fence->warned_by != 0 || other->id == 0 || !takeover_has_own_writes(self, peer) ||
        !takeover_has_no_learner(other, own)) {
        return 0;
    }
    fence->warned_by = other->id;
    return CORE_CONFLICT_WARNED;
}

static unsigned react(struct core *core, const Kedgepb__History *own, const Kedgepb__History *other,
                      struct takeover_verdict *verdict, struct arena *arena)
{
    struct fence *fence = &core->fence;
    const int64_t now_ms = propose_wall_now_ms(core);
    struct takeover_party *peer = arena_alloc(arena, sizeof *peer);
    *peer = takeover_party_of(other, now_ms - DELIVERY_MS - core->config.election_ms, now_ms);
    peer->is_removed = kv_member_removed(core->kv, other->member_id);
    const struct takeover_party self = takeover_party_of(own, now_ms, now_ms);
    const bool alone = fence->takeover.command_ms != 0 && own->voters == 1 && raft_status(core->raft).voter;
    const bool may_restart = core->config.self_heal != SELF_HEAL_OFF && core->now_ms >= fence->reconsider_ms;
    *verdict = takeover_decide(&(struct takeover_facts){.own = self,
                                                        .running = true,
                                                        .alone = alone && fence_caught_up(core),
                                                        .cannot_join = !may_restart,
                                                        .peers = peer,
                                                        .peer_count = 1});
    if (verdict->outcome == TAKEOVER_DECLINE && verdict->objection == OBJECTION_LEADER && own->standing->has_quorum &&
        !other->standing->recovered && takeover_command_ms(peer) != 0 && !other->standing->pending) {
        note_service(core);
    }
    const unsigned reaction = note_learner(fence, &self, peer);
    if (verdict->outcome == TAKEOVER_OVERTAKEN) {
        return reaction | CORE_CONFLICT_OVERTAKEN | CORE_CONFLICT_RESTART;
    }
    const bool is_added = takeover_place(other, own) == KEDGEPB__STANDING__PLACE__ADDED;
    const bool may_leave = (verdict->outcome != TAKEOVER_NONE && verdict->outcome != TAKEOVER_DECLINE) ||
                           (is_added && other->standing->has_quorum && !own->has_leader);
    CHECK_LAW(12, !may_leave || !own->has_leader || own->standing->pending, "no restore stops a member that serves");
    return may_leave && may_restart ? reaction | CORE_CONFLICT_RESTART : reaction;
}

/* The member's own slot, or else the one that has been unused for the longest time. */
static struct fence_conflict *slot_for(struct fence *fence, uint64_t member_id)
{
    struct fence_conflict *oldest = &fence->conflicts[0];
    for (size_t i = 0; i < FENCE_CONFLICTS; i++) {
        if (fence->conflicts[i].member_id == member_id) {
            return &fence->conflicts[i];
        }
        oldest = fence->conflicts[i].until_ms < oldest->until_ms ? &fence->conflicts[i] : oldest;
    }
    return oldest;
}

struct core_conflict core_history_conflict(struct core *core, const Kedgepb__History *other, struct arena *arena)
{
    struct fence_conflict *slot = slot_for(&core->fence, other->member_id);
    struct core_conflict conflict = {.flags = slot->until_ms <= core->now_ms ? CORE_CONFLICT_NEW : 0};
    slot->member_id = other->member_id;
    slot->until_ms = core->now_ms + CORE_CONFLICT_MS;
    slot->description.len = 0;
    pb_append(&slot->description, &other->base);
    if (core->stopping) {
        return conflict;
    }
    const Kedgepb__History *own = core_history_describe(core, arena);
    other = with_standing(other, own, arena);
    if (!core_files_missing(core)) { /* a restart would lose the open files */
        yield_if_younger(core, own, other);
        conflict.flags |= react(core, own, other, &conflict.verdict, arena);
    }
    return conflict;
}

static Kedgepb__History *described(const struct core *core, const struct fence_conflict *slot, struct arena *arena)
{
    if (slot->until_ms <= core->now_ms) {
        return NULL;
    }
    const struct bytes encoded = arena_copy(arena, buffer_bytes(&slot->description));
    return (Kedgepb__History *)pb_unpack(&kedgepb__history__descriptor, encoded, arena, NULL);
}

/* A restore of 0.2.0 lists all earlier members as removed, but stops none of them. A recovery also lists the cluster ID. */
static bool stops(const struct core *core, uint64_t id, const Kedgepb__History *other, struct arena *arena)
{
    const enum kv_lineage_origin origin = core_lineage(core)->origin;
    if (!kv_member_removed(core->kv, id)) {
        return false;
    }
    if (origin == KV_LINEAGE_FORCE_NEW || !kv_member_removed(core->kv, core->config.cluster_id)) {
        return origin != KV_LINEAGE_RESTORE && origin != KV_LINEAGE_DIVERGED && origin != KV_LINEAGE_LEGACY;
    }
    const Kedgepb__History *own = core_history_describe(core, arena);
    return other != NULL && takeover_dismisses(own, with_standing(other, own, arena), true);
}

bool core_stops_other_history(const struct core *core, uint64_t id, uint64_t history)
{
    static const Kedgepb__History unknown = KEDGEPB__HISTORY__INIT;
    struct arena arena = {0};
    const Kedgepb__History *other = history == 0 ? &unknown : NULL;
    for (size_t i = 0; i < FENCE_CONFLICTS && other == NULL; i++) {
        other = core->fence.conflicts[i].member_id == id ? described(core, &core->fence.conflicts[i], &arena) : NULL;
    }
    const bool result = stops(core, id, other != NULL && other->id == history ? other : NULL, &arena);
    arena_free(&arena);
    return result;
}

bool core_is_dismissed_by(const struct core *core, const Kedgepb__History *other, struct arena *arena)
{
    return other->standing != NULL && !core_files_missing(core) &&
           takeover_dismisses(other, core_history_describe(core, arena), true);
}

Kedgepb__History **core_history_conflicts(const struct core *core, struct arena *arena, size_t *count)
{
    Kedgepb__History **out = arena_alloc(arena, FENCE_CONFLICTS * sizeof *out);
    *count = 0;
    for (size_t i = 0; i < FENCE_CONFLICTS; i++) {
        Kedgepb__History *other = described(core, &core->fence.conflicts[i], arena);
        if (other != NULL && !stops(core, other->member_id, other, arena)) {
            out[(*count)++] = other;
        }
    }
    return out;
}

void fence_free(struct core *core)
{
    for (size_t i = 0; i < FENCE_CONFLICTS; i++) {
        buffer_free(&core->fence.conflicts[i].description);
    }
}
