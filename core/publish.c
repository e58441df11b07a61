/* At each start a member publishes its name and client URLs through the log. It serves clients once that entry is
 * applied and the cluster's version is known (grpc.md, "Ports"). The same entry carries the lineage
 * (kv/cluster/lineage.h), so a member publishes again whenever it has new information about the lineage. */
#include "core/core_impl.h"
#include "kv/usage/volume.h"

#include "base/canary.h"
#include "base/check.h"
#include "base/failpoint.h"
#include "base/hash128.h"

#define VERSION_CHECK_MS 4000

/* --- the lineage -------------------------------------------------------------------------------------------------- */

void publish_init(struct core *core, uint64_t checkpoint_index)
{
    struct kv_lineage *lineage = &core->publish.lineage;
    *lineage = *kv_lineage(core->kv);
    /* Without a checkpoint, this log started from an empty backend, because a restore writes one. Its first entries can
     * equal those of a restored cluster, so it needs a fingerprint that keeps the two apart. */
    if (lineage->id == 0 && lineage->fingerprint == 0 && checkpoint_index == 0 &&
        raft_status(core->raft).last_index > 0) {
        lineage->fingerprint = KV_FINGERPRINT_EMPTY;
    }
    version_init(core);
}

void core_lineage_diverged(struct core *core)
{
    core->publish.diverged = core_lineage(core)->id;
}

static uint64_t new_lineage_id(const struct core *core)
{
    const uint64_t words[] = {core->config.lineage_seed, core->config.member_id, (uint64_t)core->wall_ms,
                              core->applied};
    uint64_t hash[2];
    hash128(bytes_of(words, sizeof words), hash);
    return CANARY(LINEAGE_IS_CLUSTER_ID) ? core->config.cluster_id : hash[0] | UINT64_C(1) << 63; /* never 0 */
}

static bool has_diverged(const struct core *core)
{
    return core->publish.diverged != 0 && core->publish.diverged == core_lineage(core)->id;
}

/* The lineage that this member knows, or its proposal for a new one. */
static struct kv_lineage lineage_to_publish(const struct core *core)
{
    struct kv_lineage lineage = *core_lineage(core);
    if (has_diverged(core)) {
        lineage = (struct kv_lineage){.origin = KV_LINEAGE_DIVERGED, .parent = lineage.id};
    } else if (lineage.id != 0) {
        return lineage;
    } else if (lineage.origin != KV_LINEAGE_RESTORE) {
        lineage = (struct kv_lineage){.origin = KV_LINEAGE_UPGRADE, .parent = core->config.cluster_id};
    }
    lineage.id = lineage.history != 0 ? core_history(core) : new_lineage_id(core); /* a restore may have chosen it */
    lineage.start_s = core->wall_ms / 1000;
    return lineage;
}

/* --- publishing --------------------------------------------------------------------------------------------------- */

static void proposal_ended(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_own *own = request->owner;
    own->in_flight = false;
    if (error == 0) {
        own->retry_ms = 0;
    }
}

static void published(struct core_request *request, int error, ProtobufCMessage *response)
{
    proposal_ended(request, error, response);
    if (error != 0) {
        return;
    }
    struct core *core = ((struct core_own *)request->owner)->core;
    core->publish.published_id = core->publish.proposed_id;
    if (!core->publish.done) {
        core->publish.done = true;
        join_quota_started(core);
        alarm_started(core);
        repair_hash_published(core);
    }
}

/* The first entry of a new cluster has no client URLs, and only settles the history. */
static void publish(struct core *core)
{
    const bool is_first = fence_is_new_cluster(core);
    struct kv_lineage known = lineage_to_publish(core);
    known.forced_from = known.history == core_history(core) ? known.forced_from : 0;
    known.history = core_history(core);
    core->publish.proposed_id = known.id;
    Kedgepb__Lineage lineage = kv_lineage_message(&known);
    Membershippb__Attributes attributes = MEMBERSHIPPB__ATTRIBUTES__INIT;
    attributes.name = (char *)core->config.name;
    if (!is_first) {
        attributes.client_urls = (char **)core->config.client_urls;
        attributes.n_client_urls = core->config.client_url_count;
    }
    Membershippb__ClusterMemberAttrSetRequest request = MEMBERSHIPPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    request.member_id = core->config.member_id;
    request.member_attributes = &attributes;
    request.lineage = &lineage;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.cluster_member_attr_set = &request;
    FAILPOINT(beforePublishing);
    own_propose(core, &core->publish.own, &internal, PROPOSE_OWN, is_first ? proposal_ended : published);
}

/* A member publishes its client URLs only when its files show that the bootstrap is over. If a peer knows them earlier, they
 * come from an earlier data directory, which is how core/repair/repair_lost_log.c detects a second bootstrap. */
static bool may_publish(const struct core *core)
{
    if (core->repair.log.founding || !fence_caught_up(core)) {
        return false;
    }
    if (fence_is_new_cluster(core)) {
        return core->leader == core->config.member_id;
    }
    return core->fence.filed != 0 || kv_stats(core->kv).stored_index >= core->publish.bootstrap_end;
}

/* Without a history file, only the database shows that. An etcd leader settles no history. */
static void note_bootstrap_end(struct core *core)
{
    if (fence_is_new_cluster(core)) {
        core->publish.bootstrap_end = UINT64_MAX;
    } else if (core->publish.bootstrap_end == UINT64_MAX) {
        core->publish.bootstrap_end = core->applied;
    }
}

static bool needs_publishing(const struct core *core)
{
    uint64_t id = kv_lineage(core->kv)->id;
    if (!core->publish.done || id == 0 || kv_lineage_disputed(core->kv) || has_diverged(core)) {
        return true;
    }
    /* The history is settled once all members have published the same lineage. */
    return core_history(core) != 0 ? kv_history_wanted(core->kv) : id != core->publish.published_id;
}

void publish_slice(struct core *core)
{
    if (core->publish.lineage.id != core_lineage(core)->id) {
        core->publish.lineage = *core_lineage(core);
    }
    note_bootstrap_end(core);
    if (core->stopping || core->leader == RAFT_NONE) {
        return;
    }
    if (needs_publishing(core) && may_publish(core) && !core->publish.own.in_flight &&
        core->now_ms >= core->publish.own.retry_ms) {
        publish(core);
    }
    version_slice(core);
    if (core->now_ms >= core->publish.version_check_ms) {
        core->publish.version_check_ms = core->now_ms + VERSION_CHECK_MS;
        kv_update_storage_version(core->kv);
    }
    if (!core->publish.ready && core->publish.done && kv_cluster_version(core->kv) != NULL &&
        corrupt_initial_over(core) && !repair_hash_holds_clients(core) && !fence_holds_clients(core) &&
        !join_quota_holds_clients(core)) {
        core->publish.ready = true;
        kv_forget_writes(core->kv); /* the WAL replay and the catch-up are not traffic */
        if (core->publish.on_ready != NULL) {
            core->publish.on_ready(core->publish.on_ready_arg);
        }
    }
}

uint64_t publish_deadline(const struct core *core)
{
    bool checking = core->publish.ready && core->leader != RAFT_NONE;
    uint64_t at = checking ? core->publish.version_check_ms : core->now_ms + core->config.heartbeat_ms;
    uint64_t version = version_deadline(core);
    return version < at ? version : at;
}

bool core_ready(const struct core *core)
{
    return core->publish.ready;
}

void core_on_ready(struct core *core, void (*ready)(void *arg), void *arg)
{
    core->publish.on_ready = ready;
    core->publish.on_ready_arg = arg;
}
