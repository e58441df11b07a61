/* Log messages for alarms and other changes in the database and the cluster. */
#include "server/log/log_events.h"

#include "base/error.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/text/human.h"
#include "core/cluster_version.h"
#include "core/join_quota.h"
#include "kv/cluster/alarm_name.h"
#include "kv/usage/storage_quota.h"
#include "server/log/log_auth.h"
#include <stdio.h>
#include <stdlib.h>

/* The minimum interval between repeats of a message that could occur many times a second. */
#define QUIET_MS 5000

/* --- alarms ------------------------------------------------------------------------------------------------------- */

/* Allows a margin, because the alarm is raised by a request that would exceed the quota, before it is reached. */
static bool at_quota(const struct log_events *events, const struct kv_stats *stats)
{
    return stats->quota_bytes != 0 &&
           stats->size_bytes + 2 * events->member->config->max_request_bytes >= stats->quota_bytes;
}

static const char *cause(const struct log_events *events, const struct log_events_alarm *alarm,
                         const struct kv_stats *stats)
{
    if (alarm->type != ETCDSERVERPB__ALARM_TYPE__NOSPACE) {
        return "that member's data differs from the other members'";
    }
    if (alarm->member_id != events->member->id) {
        return "see that member's log";
    }
    return at_quota(events, stats) ? "the database has reached its quota (--quota-backend-bytes)"
                                   : "the disk of this member is full";
}

static void log_alarm(const struct log_events *events, const char *message, const struct log_events_alarm *alarm)
{
    struct arena arena = {0};
    struct kv_stats stats = kv_stats(events->kv);
    log_warn(message, log_str("alarm", alarm_name((int)alarm->type)), log_hex("from", alarm->member_id),
             log_str("cause", cause(events, alarm, &stats)),
             log_str("current-db-size", human_bytes(&arena, stats.size_bytes)));
    arena_free(&arena);
}

static void log_disarmed(const struct log_events_alarm *alarm)
{
    log_warn("alarm disarmed", log_str("alarm", alarm_name((int)alarm->type)), log_hex("from", alarm->member_id));
}

/* `error` may be NULL. */
static void log_quota(const struct log_events *events, enum log_level level, const char *message, const char *error)
{
    struct arena arena = {0};
    struct kv_stats stats = kv_stats(events->kv);
    const struct log_field fields[] = {log_uint("quota-size-bytes", stats.quota_bytes),
                                       log_str("quota-size", human_bytes(&arena, stats.quota_bytes)),
                                       log_str("error", error)};
    if (log_enabled(level)) {
        log_write(level, __FILE__, __LINE__, message, fields, error == NULL ? 2 : 3);
    }
    arena_free(&arena);
}

static bool has(const struct log_events_alarm *alarms, size_t count, const struct log_events_alarm *alarm)
{
    for (size_t i = 0; i < count; i++) {
        if (alarms[i].member_id == alarm->member_id && alarms[i].type == alarm->type) {
            return true;
        }
    }
    return false;
}

static struct log_events_alarm *list_alarms(const struct kv *kv, size_t *count)
{
    struct arena arena = {0};
    Etcdserverpb__AlarmMember **found = kv_alarms(kv, ETCDSERVERPB__ALARM_TYPE__NONE, &arena, count);
    struct log_events_alarm *alarms = mem_zalloc((*count + 1) * sizeof *alarms);
    for (size_t i = 0; i < *count; i++) {
        alarms[i] = (struct log_events_alarm){found[i]->memberid, found[i]->alarm};
    }
    arena_free(&arena);
    return alarms;
}

static bool is_for_quota(const struct log_events *events, const struct log_events_alarm *alarm)
{
    struct kv_stats stats = kv_stats(events->kv);
    return alarm->type == ETCDSERVERPB__ALARM_TYPE__NOSPACE && alarm->member_id == events->member->id &&
           at_quota(events, &stats);
}

static void log_alarms(struct log_events *events, bool at_start)
{
    size_t count;
    struct log_events_alarm *alarms = list_alarms(events->kv, &count);
    for (size_t i = 0; i < count; i++) {
        if (has(events->alarms, events->alarm_count, &alarms[i])) {
            continue;
        }
        if (!at_start && is_for_quota(events, &alarms[i])) {
            log_quota(events, LOG_WARN, "message exceeded backend quota; raising alarm", "etcdserver: no space");
        }
        log_alarm(events, at_start ? "alarm is active" : "alarm raised", &alarms[i]);
    }
    for (size_t i = 0; i < events->alarm_count; i++) {
        if (!has(alarms, count, &events->alarms[i])) {
            log_disarmed(&events->alarms[i]);
        }
    }
    free(events->alarms);
    events->alarms = alarms;
    events->alarm_count = count;
}

/* --- compactions -------------------------------------------------------------------------------------------------- */

static void log_compacted(const struct log_events *events, uint64_t took_ns)
{
    struct arena arena = {0};
    struct kv_stats stats = kv_stats(events->kv);
    struct kv_hash_result hash = {0};
    (void)kv_hash_cached(events->kv, events->compacting, &hash);
    log_info("finished scheduled compaction", log_int("compact-revision", events->compacting),
             log_duration("took", took_ns), log_uint("number-of-keys-compacted", kv_compact_rows(events->kv)),
             log_uint("hash", hash.hash), log_uint("current-db-size-bytes", stats.size_bytes),
             log_str("current-db-size", human_bytes(&arena, stats.size_bytes)),
             log_uint("current-db-size-in-use-bytes", stats.size_in_use_bytes),
             log_str("current-db-size-in-use", human_bytes(&arena, stats.size_in_use_bytes)));
    arena_free(&arena);
}

/* If several compactions are pending, only the last is logged, because it also covers the earlier ones. */
static void look_at_compaction(struct log_events *events)
{
    int64_t revision = kv_compact_revision(events->kv);
    if (revision != events->compacting) {
        events->compacting = revision;
        events->compacting_since_ns = clock_monotonic_ns();
    }
    if (events->compacting != events->compacted && kv_compact_finished(events->kv, events->compacting)) {
        events->compacted = events->compacting;
        events->keys_compacted += kv_compact_rows(events->kv);
        events->compacted_at_s = member_wall_ms() / 1000;
        uint64_t took_ns = clock_monotonic_ns() - events->compacting_since_ns;
        histogram_observe(&events->compactions, took_ns);
        log_compacted(events, took_ns);
    }
}

/* --- the cluster's version ---------------------------------------------------------------------------------------- */

static void look_at_version(struct log_events *events)
{
    const char *version = kv_cluster_version(events->kv);
    if (version == NULL || strcmp(version, events->cluster_version) == 0) {
        return;
    }
    if (events->cluster_version[0] == '\0') {
        log_info("set initial cluster version", log_hex("cluster-id", events->member->cluster_id),
                 log_hex("local-member-id", events->member->id), log_str("cluster-version", version));
    } else {
        log_info("updated cluster version", log_hex("cluster-id", events->member->cluster_id),
                 log_hex("local-member-id", events->member->id), log_str("from", events->cluster_version),
                 log_str("to", version));
    }
    snprintf(events->cluster_version, sizeof events->cluster_version, "%s", version);
}

/* A member that is catching up passes through the cluster's earlier versions, so this waits until it is ready. */
static void look_at_hold(struct log_events *events, const struct core *core)
{
    bool held = core_ready(core) && core_version_held(core);
    if (held && !events->version_held) {
        log_info("holding the cluster version, so that the previous etcd can return",
                 log_str("cluster-version", kv_cluster_version(events->kv)),
                 log_str("advice", "run \"kedgectl migrate finish\" when you no longer need the way back"));
    }
    events->version_held = held;
}

/* --- descriptors -------------------------------------------------------------------------------------------------- */

/* etcd warns every ten minutes. kedge warns once, and again only after usage has dropped below half. */
static void look_at_descriptors(struct log_events *events)
{
    const struct loop *loop = events->member->loop;
    size_t most = loop->max_connections / 5 * 4;
    if (!events->crowded && loop->connections >= most) {
        log_warn("80% of file descriptors are used", log_uint("used", loop->connections),
                 log_uint("limit", loop->max_connections));
    }
    events->crowded = loop->connections >= most || (events->crowded && loop->connections >= loop->max_connections / 2);
}

/* --- late heartbeats ---------------------------------------------------------------------------------------------- */

static void look_at_reads(struct log_events *events, const struct core_stats *stats, uint64_t now_ms)
{
    if (stats->reads_repeated_total != events->reads_repeated && now_ms >= events->reads_logged_ms + QUIET_MS) {
        log_warn("waiting for ReadIndex response took too long, retrying",
                 log_duration("retry-timeout", CORE_READ_RETRY_MS * (uint64_t)1000000),
                 log_uint("retries", stats->reads_repeated_total - events->reads_repeated),
                 log_uint("waiting-reads", stats->reads_pending));
        events->reads_logged_ms = now_ms;
        events->reads_repeated = stats->reads_repeated_total;
    }
}

/* A leader sends heartbeats from the event loop, so an iteration that is over one interval late delays them. The cause
 * may be CPU starvation, a suspended process, or a page fault in the backend. */
void log_events_late(struct log_events *events, uint64_t now_ms)
{
    uint64_t interval = events->member->config->heartbeat_interval_ms;
    if (events->due_ms == 0 || now_ms <= interval || now_ms - interval <= events->due_ms) {
        return;
    }
    size_t members;
    kv_members(core_kv(events->member->core), &members);
    if (core_raft_status(events->member->core).role != RAFT_LEADER || members == 1) {
        return;
    }
    events->late_heartbeats++;
    if (now_ms >= events->late_logged_ms + QUIET_MS) {
        events->late_logged_ms = now_ms;
        log_warn(
            "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
            log_str("to", "all members"), log_duration("heartbeat-interval", interval * 1000000),
            log_duration("expected-duration", 2 * interval * 1000000),
            log_duration("exceeded-duration", (now_ms - events->due_ms - interval) * 1000000));
    }
}

static void look_at_quota(struct log_events *events, const struct core *core, uint64_t now_ms)
{
    enum { CHECK_MS = 200, REPEAT_MS = 60 * 1000 };
    if (now_ms < events->quota_due_ms) {
        return;
    }
    struct arena arena = {0};
    const char *error = core_quota_error(core, &arena);
    events->quota_due_ms = now_ms + (error == NULL ? CHECK_MS : REPEAT_MS);
    if (error != NULL) {
        const struct kv_member *self = kv_member(events->kv, events->member->id);
        log_error(self != NULL && self->learner ? "this member refuses to join, and stays a learner"
                                                : "this member relies on the other members' quota",
                  log_str("reason", error), log_str("advice", STORAGE_QUOTA_ADVICE));
    }
    arena_free(&arena);
}

/* --- each iteration ----------------------------------------------------------------------------------------------- */

void log_events_init(struct log_events *events, const struct member *member)
{
    static const struct histogram_scale compaction_scale = {.first = 100000000, .count = 14, .one = 1000000};
    *events =
        (struct log_events){.member = member, .kv = core_kv(member->core), .compactions = {.scale = &compaction_scale}};
    events->compacting = kv_compact_revision(events->kv);
    events->compacting_since_ns = clock_monotonic_ns();
    events->compacted = kv_compact_finished(events->kv, events->compacting) ? events->compacting : -1;
    const char *version = kv_cluster_version(events->kv);
    snprintf(events->cluster_version, sizeof events->cluster_version, "%s", version == NULL ? "" : version);
    log_quota(events, LOG_INFO,
              kv_stats(events->kv).quota_bytes == 0 ? "disabled backend quota" : "enabled backend quota", NULL);
    log_alarms(events, true);
}

void log_events_write(struct log_events *events, uint64_t now_ms, uint64_t due_ms)
{
    struct core *core = events->member->core;
    struct core_stats stats = core_stats(core);
    if (events->kv != core_kv(core) || events->alarm_changes != stats.alarm_changes_total) {
        events->kv = core_kv(core);
        events->alarm_changes = stats.alarm_changes_total;
        log_alarms(events, false);
    }
    log_auth_change(kv_auth(core_kv(core)));
    look_at_compaction(events);
    look_at_version(events);
    look_at_hold(events, core);
    look_at_descriptors(events);
    look_at_quota(events, core, now_ms);
    look_at_reads(events, &stats, now_ms);
    events->due_ms = due_ms;
}
