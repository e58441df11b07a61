/* Learns and stores the identity of this member's history, and keeps its conflicts with other histories. */
#include "core/fence.h"

#include "base/canary.h"
#include "base/pb/pb.h"
#include "core/core_impl.h"
#include <inttypes.h>

#define FILE_RETRY_MS 5000
/* Limits that keep a description small, because it travels in an HTTP header. */
#define DESCRIBED_MEMBERS 16
#define NAME_BYTES 100
#define URL_BYTES 512

/* --- the identity ------------------------------------------------------------------------------------------------- */

void fence_init(struct core *core)
{
    struct fence *fence = &core->fence;
    fence->filed = core->config.filed_history;
    fence->history = kv_history_of(core->kv, fence->filed, core->config.member_id);
    fence->start_commit = raft_status(core->raft).commit;
}

bool fence_caught_up(const struct core *core)
{
    return core->applied >= core->fence.start_commit && kv_member(core->kv, core->config.member_id) != NULL;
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

static char *name_of(const char *name, uint64_t id, struct arena *arena)
{
    bool fits = name != NULL && name[0] != '\0' && strlen(name) <= NAME_BYTES;
    return fits ? arena_printf(arena, "%s", name) : arena_printf(arena, "%" PRIx64, id);
}

static void describe_self(const struct core *core, Kedgepb__History *out, struct arena *arena)
{
    const struct kv_member *self = kv_member(core->kv, core->config.member_id);
    out->member_id = core->config.member_id;
    out->name = name_of(core->config.name, out->member_id, arena);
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
    Kedgepb__History *out = arena_alloc(arena, sizeof *out);
    kedgepb__history__init(out);
    out->id = core_history(core);
    out->fingerprint = lineage->fingerprint;
    out->origin = lineage->origin;
    out->start = lineage->start_s;
    out->revision = kv_revision(core->kv);
    out->keys = kv_stats(core->kv).keys;
    out->has_leader = core->leader != RAFT_NONE;
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    out->members = arena_alloc(arena, DESCRIBED_MEMBERS * sizeof *out->members);
    for (size_t i = 0; i < count && i < DESCRIBED_MEMBERS; i++) {
        out->members[out->n_members++] = name_of(members[i].name, members[i].id, arena);
    }
    out->voters = (uint32_t)kv_voter_count(core->kv);
    describe_self(core, out, arena);
    return out;
}

/* --- conflicts ---------------------------------------------------------------------------------------------------- */

/* Whether this sole founder must yield to an older history. A database from a snapshot has no start time until a quorum
 * runs. But its history has had several members, so it is not one that a sole founder has just started. */
static bool yields_to(const Kedgepb__History *own, const Kedgepb__History *other)
{
    const bool is_older = other->start > 0 ? other->start < own->start : other->revision > 1;
    return own->origin == KV_LINEAGE_BOOTSTRAP && own->voters == 1 && own->id != 0 && other->id != 0 && is_older &&
           !CANARY(SECOND_CLUSTER_SERVES);
}

/* Whether two members were each restored as the only voter, and the other restore is the operator's later decision. Each
 * expects the other as a learner, so the one that yields joins at its next start. */
static bool is_superseded_restore(const Kedgepb__History *own, const Kedgepb__History *other)
{
    const bool is_earlier = own->start != other->start ? own->start < other->start : own->id < other->id;
    return own->origin == KV_LINEAGE_RESTORE && other->origin == KV_LINEAGE_RESTORE && own->voters == 1 &&
           other->voters == 1 && own->n_members > 1 && other->n_members > 1 && own->id != 0 && other->id != 0 &&
           is_earlier;
}

static void yield_if_younger(struct core *core, const Kedgepb__History *other)
{
    struct arena arena = {0};
    const Kedgepb__History *own = core_history_describe(core, &arena);
    const bool may_yield = core->env->damaged != NULL && raft_status(core->raft).voter;
    if (may_yield && is_superseded_restore(own, other) && !kv_member_removed(core->kv, other->member_id)) {
        repair_lost_log_report(
            core, CORE_DAMAGE_DIVERGED,
            arena_printf(
                &arena,
                "a later restore has replaced this member's, and lacks any write that this member has accepted "
                "since: member %s at %s is the only voter of that cluster",
                other->name, other->peer_urls));
    } else if (may_yield && yields_to(own, other)) {
        repair_lost_log_report(
            core, CORE_DAMAGE_DIVERGED,
            arena_printf(&arena,
                         "this member has bootstrapped a second cluster: member %s at %s has an older history of "
                         "the same cluster, with revision %" PRId64 " and %" PRIu64 " key%s",
                         other->name, other->peer_urls, other->revision, other->keys, other->keys == 1 ? "" : "s"));
    }
    arena_free(&arena);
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

bool core_history_conflict(struct core *core, const Kedgepb__History *other)
{
    struct fence_conflict *slot = slot_for(&core->fence, other->member_id);
    bool is_new = slot->until_ms <= core->now_ms;
    slot->member_id = other->member_id;
    slot->until_ms = core->now_ms + CORE_CONFLICT_MS;
    slot->description.len = 0;
    pb_append(&slot->description, &other->base);
    if (!core->stopping) {
        yield_if_younger(core, other);
    }
    return is_new;
}

Kedgepb__History **core_history_conflicts(const struct core *core, struct arena *arena, size_t *count)
{
    Kedgepb__History **out = arena_alloc(arena, FENCE_CONFLICTS * sizeof *out);
    *count = 0;
    for (size_t i = 0; i < FENCE_CONFLICTS; i++) {
        const struct fence_conflict *slot = &core->fence.conflicts[i];
        if (slot->until_ms > core->now_ms && !kv_member_removed(core->kv, slot->member_id)) {
            struct bytes encoded = arena_copy(arena, buffer_bytes(&slot->description));
            out[*count] = (Kedgepb__History *)pb_unpack(&kedgepb__history__descriptor, encoded, arena, NULL);
            *count += out[*count] != NULL;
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
