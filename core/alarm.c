/* Raises and clears this member's NOSPACE alarm through the Raft log. While any member's alarm is active, all
 * members reject writes that need space (kv/mvcc/op.c). Each member manages only its own alarm; writes resume when
 * the last one is cleared.
 *
 * There are two causes. A full disk (space.c) raises the alarm only if the members with free space are no quorum.
 * The other cause is the quota (op_within_quota). Compaction does not shrink the backend file, so the member then
 * defragments automatically. It also does so before the quota is reached, if the file is close to it and has much
 * free space.
 *
 * An alarm that a client raised for this member stays until it is disarmed. The origin of an alarm is not stored, so
 * a member treats one that is active at startup as its own. */
#include "core/core_impl.h"

#include "kv/cluster/inherited_alarms.h"
#include "kv/usage/storage_quota.h"

#define SETTLED_MS 1000           /* how long space must stay available before the alarm is cleared */
#define COPY_RETRY_MS (60 * 1000) /* after a defragmentation that failed or freed too little */
#define PARTS 16                  /* a file within 1/PARTS of the quota counts as near it */

void alarm_propose(struct core *core, struct core_own *own, Etcdserverpb__AlarmRequest__AlarmAction action,
                   Etcdserverpb__AlarmType type, uint64_t member,
                   void (*done)(struct core_request *request, int error, ProtobufCMessage *response))
{
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    alarm.action = action;
    alarm.alarm = type;
    alarm.memberid = member;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.alarm = &alarm;
    own_propose(core, own, &internal, PROPOSE_OWN, done);
}

bool alarm_is_raised(const struct core *core, Etcdserverpb__AlarmType type, uint64_t member)
{
    struct arena arena = {0};
    size_t count;
    bool found = false;
    Etcdserverpb__AlarmMember **alarms = kv_alarms(core->kv, type, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        found |= alarms[i]->memberid == member;
    }
    arena_free(&arena);
    return found;
}

static bool own_alarm(const struct core *core)
{
    return alarm_is_raised(core, ETCDSERVERPB__ALARM_TYPE__NOSPACE, core->config.member_id);
}

void alarm_started(struct core *core)
{
    if (!core->alarm.caught_up && own_alarm(core)) {
        core->alarm.ours = core->alarm.over_quota = true;
    }
    core->alarm.caught_up = true;
}

/* A proposal from before the restart can still commit after alarm_started. No other member would clear its alarm. */
void alarm_changed(struct core *core, uint64_t request_id)
{
    if (core->alarm.caught_up && propose_is_from_earlier_run(core, request_id) && own_alarm(core)) {
        core->alarm.ours = core->alarm.over_quota = true;
    }
}

/* --- raising the alarm -------------------------------------------------------------------------------------------- */

static void raised(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_own *own = request->owner;
    own->in_flight = false;
    own->core->alarm.raise_open = error != 0;
}

/* Raises this member's alarm. It waits while a proposal to clear it is in flight, whose result would be mistaken for
 * the new alarm's. A later slice then retries, because the trigger may not recur. */
static void raise_own(struct core *core)
{
    core->alarm.raise_waits = !core->alarm.raise.in_flight && !own_alarm(core);
    if (!core->alarm.raise_waits || core->alarm.clear.in_flight || core->stopping ||
        core->now_ms < core->alarm.raise.retry_ms) {
        return;
    }
    core->alarm.raise_waits = false;
    core->alarm.ours = true;
    alarm_propose(core, &core->alarm.raise, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE,
                  ETCDSERVERPB__ALARM_TYPE__NOSPACE, core->config.member_id, raised);
}

/* --- the quota ---------------------------------------------------------------------------------------------------- */

/* Until the backend is verified, its size is an estimate, which neither raises nor clears an alarm. */
static bool knows_size(const struct core *core)
{
    return !backend_stats(kv_backend(core->kv)).data_estimated;
}

static bool near_quota(const struct kv_stats *stats)
{
    return stats->enforced_bytes != 0 && stats->size_bytes >= stats->enforced_bytes / PARTS * (PARTS - 1);
}

/* Whether a defragmentation would bring the file well below the quota. */
static bool is_worth_defragmenting(const struct kv_stats *stats)
{
    return stats->size_in_use_bytes < stats->enforced_bytes / PARTS * (PARTS - 2);
}

/* If each defragmentation frees a quarter of the quota, they write at most three times as much as clients do. */
static bool has_much_free_space(const struct kv_stats *stats)
{
    return stats->enforced_bytes != 0 && stats->size_in_use_bytes + stats->enforced_bytes / 4 <= stats->size_bytes;
}

static bool should_shrink(const struct kv_stats *stats)
{
    return (near_quota(stats) && is_worth_defragmenting(stats)) ||
           (stats->size_bytes >= stats->enforced_bytes / 100 * NEAR_QUOTA_PERCENT && has_much_free_space(stats));
}

static void defragmented(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    struct kv_stats stats = kv_stats(core->kv);
    if (error == 0 && !near_quota(&stats) && !has_much_free_space(&stats)) {
        core->alarm.copy_retry_ms = 0;
    }
}

/* Starts a defragmentation, unless one failed recently. Returns true if one is in progress. */
static bool shrink(struct core *core)
{
    if (core->alarm.copy.state == REQUEST_NONE && core->now_ms >= core->alarm.copy_retry_ms) {
        core->alarm.copy_retry_ms = core->now_ms + COPY_RETRY_MS;
        core->alarm.copy = (struct core_request){.done = defragmented, .owner = core};
        (void)core_defragment(core, &core->alarm.copy);
    }
    return core->alarm.copy.state != REQUEST_NONE;
}

/* Defragments instead of raising the alarm if the file has free space, or may have some after the current compaction.
 * That is typical for a new member, which replays history that the others have compacted. But a refused write did not
 * fit even with that space, and its client expects an alarm, as in etcd. */
static void over_quota(struct core *core)
{
    struct kv_stats stats = kv_stats(core->kv);
    bool has_space = has_much_free_space(&stats) || (near_quota(&stats) && is_worth_defragmenting(&stats));
    bool may_fit = (has_space && !core->alarm.refused_write) || (near_quota(&stats) && !kv_compact_stored(core->kv));
    if ((may_fit && shrink(core)) || join_quota_holds_alarm(core)) {
        return;
    }
    core->alarm.over_quota = true;
    raise_own(core);
}

/* --- clearing the alarm ------------------------------------------------------------------------------------------- */

static void cleared(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_own *own = request->owner;
    own->in_flight = false;
    if (error == 0) {
        own->core->alarm.raise_open = false;
    }
}

static void deactivate(struct core *core, uint64_t member,
                       void (*done)(struct core_request *request, int error, ProtobufCMessage *response))
{
    alarm_propose(core, &core->alarm.clear, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE,
                  ETCDSERVERPB__ALARM_TYPE__NOSPACE, member, done);
}

static void clear_own(struct core *core)
{
    if (core->alarm.clear.in_flight || core->alarm.raise.in_flight) {
        return;
    }
    if (own_alarm(core) || core->alarm.raise_open) {
        deactivate(core, core->config.member_id, cleared);
    } else if (core->now_ms >= core->alarm.raise.request.expires_ms + core->config.request_timeout_ms) {
        core->alarm.ours = false; /* by now, no delayed proposal can raise the alarm again */
    }
}

static void cleared_other(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)error; /* a later slice retries */
    (void)response;
    ((struct core_own *)request->owner)->in_flight = false;
}

/* A member that needs a snapshot may not know of its alarm. It may also lack space without reporting a full disk. */
static bool needs_snapshot(const struct core *core, const struct raft_progress *progress)
{
    return progress->state == RAFT_SNAPSHOT || progress->next < raft_first_index(core->raft);
}

/* Whether the member cannot clear its alarm, although the cause is gone: it was removed, or it receives no entries
 * while a quorum has free space. The quota is not the cause, because all members store the same data. */
static bool is_left_over(const struct core *core, uint64_t member)
{
    struct raft_progress progress;
    if (kv_member_removed(core->kv, member)) {
        return true;
    }
    struct kv_stats stats = kv_stats(core->kv);
    return member != core->config.member_id && core->now_ms >= core->alarm.quorum_full_ms + SETTLED_MS &&
           !near_quota(&stats) && raft_progress(core->raft, member, &progress) &&
           (progress.full || !progress.active || needs_snapshot(core, &progress));
}

/* Whether the alarm came with a restore, names no member of the new cluster, and the data fits now. The leader may not
 * know where it came from, so any member clears it. */
static bool is_stale(const struct core *core, uint64_t member)
{
    struct kv_stats stats = kv_stats(core->kv);
    return kv_alarm_inherited(core->kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE, member) &&
           kv_member(core->kv, member) == NULL && core->leader != RAFT_NONE && !core->space.quorum_full &&
           !near_quota(&stats);
}

/* Clears the alarms that their members cannot clear. */
static void clear_left_over(struct core *core)
{
    size_t count;
    struct arena arena = {0};
    Etcdserverpb__AlarmMember **alarms = kv_alarms(core->kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        const uint64_t member = alarms[i]->memberid;
        if (!core->alarm.clear.in_flight && (is_stale(core, member) || (core->leading && is_left_over(core, member)))) {
            deactivate(core, member, cleared_other);
        }
    }
    arena_free(&arena);
}

static void check_quota(struct core *core)
{
    if (!knows_size(core)) {
        return;
    }
    struct kv_stats stats = kv_stats(core->kv);
    if (!near_quota(&stats)) {
        core->alarm.over_quota = false;
        return;
    }
    /* Another member raised its alarm first, but this member is over the quota too. */
    if (core->alarm.caught_up && !core->alarm.over_quota && stats.size_bytes >= stats.enforced_bytes &&
        !join_quota_suspended(core)) {
        over_quota(core);
    }
}

static void shrink_if_useful(struct core *core)
{
    struct kv_stats stats = kv_stats(core->kv);
    if (should_shrink(&stats) && knows_size(core)) {
        shrink(core);
    }
}

void alarm_slice(struct core *core, bool disk_lacks)
{
    if (core->space.quorum_full) {
        core->alarm.quorum_full_ms = core->now_ms;
    }
    if (core->alarm.raise_waits) {
        check_quota(core);
        core->alarm.raise_waits = disk_lacks || core->alarm.over_quota;
    }
    if (kv_alarm(core->kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE) && knows_size(core)) {
        check_quota(core);
        clear_left_over(core);
    }
    shrink_if_useful(core);
    if (core->alarm.met_quota) {
        over_quota(core);
        core->alarm.met_quota = core->alarm.refused_write = false;
    }
    if (disk_lacks || core->alarm.raise_waits) {
        raise_own(core);
    }
    if (disk_lacks || core->alarm.over_quota || !core->alarm.ours) {
        core->alarm.unneeded_since_ms = core->now_ms;
    } else if (core->now_ms >= core->alarm.unneeded_since_ms + SETTLED_MS) {
        clear_own(core);
    }
}

bool alarm_watches(const struct core *core)
{
    return core->alarm.ours || core->alarm.met_quota || core->alarm.raise_waits ||
           kv_alarm(core->kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
}
