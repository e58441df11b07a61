#include "core/join_quota.h"
#include "core/core_impl.h"

#include "base/check.h"
#include "base/pb/wire.h"
#include "base/text/human.h"
#include "core/quorum.h"
#include "kv/usage/storage_quota.h"
#include <inttypes.h>

#define ASK_ELECTIONS 5 /* election timeouts between two rounds that every voter responds to */

/* --- the decision ------------------------------------------------------------------------------------------------- */

static bool is_learner(const struct core *core)
{
    const struct kv_member *self = kv_member(core->kv, core->config.member_id);
    return self != NULL && self->learner;
}

static bool is_near(const struct kv_stats *stats, uint64_t bytes)
{
    /* A member that has just replayed the log may not have committed any of it. */
    return stats->quota_bytes != 0 && bytes + stats->pending_bytes >= stats->quota_bytes / 100 * NEAR_QUOTA_PERCENT;
}

/* Another voter's quota protects the cluster meanwhile. A leader that gets no responses enforces its own, so that the
 * members cannot all rely on each other. */
bool join_quota_suspended(const struct core *core)
{
    const struct join_quota *join = &core->join_quota;
    return join->is_new && (!join->asked || join->known.hidden || (join->known.largest == 0 && !core->leading));
}

void join_quota_enforce(struct core *core)
{
    kv_set_peer_quota(core->kv, core->join_quota.known.largest, join_quota_suspended(core));
}

static bool is_too_small(const struct core *core, const struct kv_stats *stats)
{
    if (core->join_quota.known.largest > stats->quota_bytes) {
        return is_near(stats, stats->size_in_use_bytes);
    }
    /* A voter with the same quota would have raised its alarm. */
    return join_quota_suspended(core) && stats->quota_bytes != 0 &&
           stats->size_in_use_bytes + stats->pending_bytes >= stats->quota_bytes &&
           !kv_alarm(core->kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
}

/* The backend's limit may keep a member from using the larger quota. A learner then goes on as if its disk filled up. */
bool join_quota_holds_alarm(const struct core *core)
{
    return is_learner(core) &&
           (join_quota_suspended(core) || core->join_quota.known.largest > kv_stats(core->kv).enforced_bytes);
}

bool join_quota_holds_clients(const struct core *core)
{
    return core->join_quota.calls != NULL && !core->join_quota.asked;
}

bool join_quota_holds_promotion(const struct core *core)
{
    const struct kv_stats stats = kv_stats(core->kv);
    const struct peer_quotas *known = &core->join_quota.known;
    return is_too_small(core, &stats) ||
           (known->largest == 0 && !known->hidden && is_near(&stats, stats.size_in_use_bytes));
}

const char *core_quota_error(const struct core *core, struct arena *arena)
{
    if (!core->join_quota.asked) {
        return NULL;
    }
    const struct kv_stats stats = kv_stats(core->kv);
    if (!is_too_small(core, &stats)) {
        return NULL;
    }
    const uint64_t largest = core->join_quota.known.largest;
    const char *theirs = largest <= stats.quota_bytes ? "the other members accept more"
                         : largest == UINT64_MAX
                             ? "another member has no quota"
                             : arena_printf(arena, "another member has --quota-backend-bytes=%" PRIu64 " (%s)", largest,
                                            human_bytes(arena, largest));
    const bool is_capped = stats.quota_bytes == backend_stats(kv_backend(core->kv)).limit_bytes;
    return arena_printf(arena, STORAGE_QUOTA_TOO_SMALL ": it is %s%s, the data takes %s, and %s",
                        human_bytes(arena, stats.quota_bytes),
                        is_capped ? " until you raise --backend-map-bytes or ulimit -v" : "",
                        human_bytes(arena, stats.size_in_use_bytes + stats.pending_bytes), theirs);
}

/* --- asking the voters -------------------------------------------------------------------------------------------- */

/* Reads the quota from a member's Vitals (core/health/vitals.proto). UINT64_MAX = none; 0 = the response is invalid. */
static uint64_t reported_quota(struct bytes vitals, uint64_t member)
{
    enum { FIELD_ID = 1, FIELD_QUOTA = 18 };
    uint64_t id = 0, quota = 0;
    struct wire_field field;
    int more;
    while ((more = wire_next(&vitals, &field)) > 0) {
        id = field.tag == WIRE_TAG(FIELD_ID, WIRE_VARINT) ? field.number : id;
        quota = field.tag == WIRE_TAG(FIELD_QUOTA, WIRE_VARINT) ? field.number : quota;
    }
    return more < 0 || id != member ? 0 : quota == 0 ? UINT64_MAX : quota;
}

static void responded(struct core_peer_call *call)
{
    struct core *core = call->owner;
    struct join_quota *join = &core->join_quota;
    const uint64_t quota = call->error == 0 && call->status == 200 ? reported_quota(call->response, call->to) : 0;
    const bool hidden = call->error == 0 && call->status == 404;
    join->round.largest = quota > join->round.largest ? quota : join->round.largest;
    join->round.no_larger += quota != 0 && quota <= kv_stats(core->kv).quota_bytes;
    join->round.hidden |= hidden;
    join->round.incomplete |= quota == 0 && !hidden;
    join->open_count--;
    call->path = NULL; /* marks the call as finished */
}

static void start_round(struct core *core)
{
    struct join_quota *join = &core->join_quota;
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    join->calls = mem_zalloc((count + 1) * sizeof *join->calls);
    join->round = (struct peer_quotas){0};
    for (size_t i = 0; i < count; i++) {
        if (members[i].id != core->config.member_id && !members[i].learner) {
            struct core_peer_call *call = &join->calls[join->call_count++];
            *call = (struct core_peer_call){.to = members[i].id,
                                            .method = "GET",
                                            .path = "/kedge/vitals",
                                            .timeout_ms = core->config.election_ms,
                                            .done = responded,
                                            .owner = core};
            join->open_count++;
            core->env->peer_call(core->env, call);
        }
    }
}

void join_quota_stop(struct core *core)
{
    struct join_quota *join = &core->join_quota;
    for (size_t i = 0; i < join->call_count; i++) {
        if (join->calls[i].path != NULL) {
            core->env->peer_call_cancel(core->env, &join->calls[i]);
        }
    }
    free(join->calls);
    join->calls = NULL;
    join->call_count = join->open_count = 0;
}

static void end_round(struct core *core)
{
    struct join_quota *join = &core->join_quota;
    if (join->round.incomplete && join->known.largest > join->round.largest) {
        join->round.largest = join->known.largest; /* the voter that had it may be the silent one */
    }
    /* Otherwise one member with too large a quota would lift everyone's. */
    const bool is_majority = quorum_is_met(join->round.no_larger + 1, join->call_count + 1);
    if (is_majority && !join->outgrown && !is_learner(core)) {
        join->round.largest = kv_stats(core->kv).quota_bytes;
    }
    join->known = join->round;
    join->asked = true;
    join->due_ms = core->now_ms + (uint64_t)core->config.election_ms * (join->round.incomplete ? 1 : ASK_ELECTIONS);
    join_quota_stop(core);
}

/* Heartbeats and writes cause enough turns, so this needs no deadline. */
void join_quota_slice(struct core *core)
{
    struct join_quota *join = &core->join_quota;
    if (!join->is_new || core->stopping) {
        return;
    }
    if (join->calls == NULL && core->now_ms >= join->due_ms) {
        const struct kv_stats stats = kv_stats(core->kv);
        join->due_ms = core->now_ms + core->config.heartbeat_ms;
        if (is_near(&stats, stats.size_bytes)) {
            start_round(core);
        }
    }
    if (join->calls != NULL && join->open_count == 0) {
        end_round(core);
    }
    join_quota_enforce(core);
}

void join_quota_init(struct core *core)
{
    core->join_quota.started_empty = raft_status(core->raft).last_index == 0;
}

void join_quota_started(struct core *core)
{
    const struct kv_stats stats = kv_stats(core->kv);
    const bool joins = core->join_quota.started_empty || core->config.hash_rebuilt || is_learner(core);
    core->join_quota.outgrown = stats.size_bytes + stats.pending_bytes >= stats.quota_bytes;
    core->join_quota.is_new = core->env->peer_call != NULL && (joins || is_near(&stats, stats.size_bytes));
    join_quota_enforce(core);
}
