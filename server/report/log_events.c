/* Log messages for alarms and other changes in the database and the cluster. */
#include "server/report/log_events.h"

#include "base/error.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/text/human.h"
#include "core/cluster_version.h"
#include "kv/cluster/alarm_name.h"
#include "server/report/log_auth.h"
#include <stdio.h>
#include <stdlib.h>

/* The minimum interval between repeats of a message that could occur many times a second. */
#define QUIET_MS 5000

/* --- alarms ------------------------------------------------------------------------------------------------------- */

/* Allows a margin, because the alarm is raised by a request that would exceed the quota, before it is reached. */
static bool at_quota(const struct log_events *news, const struct kv_stats *stats)
{
    return stats->quota_bytes != 0 &&
           stats->size_bytes + 2 * news->member->config->max_request_bytes >= stats->quota_bytes;
}

static const char *cause(const struct log_events *news, const struct log_events_alarm *alarm,
                         const struct kv_stats *stats)
{
    if (alarm->type != ETCDSERVERPB__ALARM_TYPE__NOSPACE) {
        return "that member's data differs from the other members'";
    }
    if (alarm->member_id != news->member->id) {
        return "see that member's log";
    }
    return at_quota(news, stats) ? "the database has reached its quota (--quota-backend-bytes)"
                                 : "the disk of this member is full";
}

static void tell_alarm(const struct log_events *news, const char *message, const struct log_events_alarm *alarm)
{
    struct arena arena = {0};
    struct kv_stats stats = kv_stats(news->kv);
    log_warn(message, log_str("alarm", alarm_name((int)alarm->type)), log_hex("from", alarm->member_id),
             log_str("cause", cause(news, alarm, &stats)),
             log_str("current-db-size", human_bytes(&arena, stats.size_bytes)));
    arena_free(&arena);
}

static void tell_disarmed(const struct log_events_alarm *alarm)
{
    log_warn("alarm disarmed", log_str("alarm", alarm_name((int)alarm->type)), log_hex("from", alarm->member_id));
}

/* `error` may be NULL. */
static void tell_quota(const struct log_events *news, enum log_level level, const char *message, const char *error)
{
    struct arena arena = {0};
    struct kv_stats stats = kv_stats(news->kv);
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

static bool is_for_quota(const struct log_events *news, const struct log_events_alarm *alarm)
{
    struct kv_stats stats = kv_stats(news->kv);
    return alarm->type == ETCDSERVERPB__ALARM_TYPE__NOSPACE && alarm->member_id == news->member->id &&
           at_quota(news, &stats);
}

static void tell_alarms(struct log_events *news, bool at_start)
{
    size_t count;
    struct log_events_alarm *alarms = list_alarms(news->kv, &count);
    for (size_t i = 0; i < count; i++) {
        if (has(news->alarms, news->alarm_count, &alarms[i])) {
            continue;
        }
        if (!at_start && is_for_quota(news, &alarms[i])) {
            tell_quota(news, LOG_WARN, "message exceeded backend quota; raising alarm", "etcdserver: no space");
        }
        tell_alarm(news, at_start ? "alarm is active" : "alarm raised", &alarms[i]);
    }
    for (size_t i = 0; i < news->alarm_count; i++) {
        if (!has(alarms, count, &news->alarms[i])) {
            tell_disarmed(&news->alarms[i]);
        }
    }
    free(news->alarms);
    news->alarms = alarms;
    news->alarm_count = count;
}

/* --- compactions -------------------------------------------------------------------------------------------------- */

static void tell_compacted(const struct log_events *news, uint64_t took_ns)
{
    struct arena arena = {0};
    struct kv_stats stats = kv_stats(news->kv);
    struct kv_hash_result hash = {0};
    (void)kv_hash_cached(news->kv, news->compacting, &hash);
    log_info("finished scheduled compaction", log_int("compact-revision", news->compacting),
             log_duration("took", took_ns), log_uint("number-of-keys-compacted", kv_compact_rows(news->kv)),
             log_uint("hash", hash.hash), log_uint("current-db-size-bytes", stats.size_bytes),
             log_str("current-db-size", human_bytes(&arena, stats.size_bytes)),
             log_uint("current-db-size-in-use-bytes", stats.size_in_use_bytes),
             log_str("current-db-size-in-use", human_bytes(&arena, stats.size_in_use_bytes)));
    arena_free(&arena);
}

/* If several compactions are pending, only the last is logged, because it also covers the earlier ones. */
static void look_at_compaction(struct log_events *news)
{
    int64_t revision = kv_compact_revision(news->kv);
    if (revision != news->compacting) {
        news->compacting = revision;
        news->compacting_since_ns = clock_monotonic_ns();
    }
    if (news->compacting != news->compacted && kv_compact_finished(news->kv, news->compacting)) {
        news->compacted = news->compacting;
        news->keys_compacted += kv_compact_rows(news->kv);
        news->compacted_at_s = member_wall_ms() / 1000;
        uint64_t took_ns = clock_monotonic_ns() - news->compacting_since_ns;
        histogram_observe(&news->compactions, took_ns);
        tell_compacted(news, took_ns);
    }
}

/* --- the cluster's version ---------------------------------------------------------------------------------------- */

static void look_at_version(struct log_events *news)
{
    const char *version = kv_cluster_version(news->kv);
    if (version == NULL || strcmp(version, news->cluster_version) == 0) {
        return;
    }
    if (news->cluster_version[0] == '\0') {
        log_info("set initial cluster version", log_hex("cluster-id", news->member->cluster_id),
                 log_hex("local-member-id", news->member->id), log_str("cluster-version", version));
    } else {
        log_info("updated cluster version", log_hex("cluster-id", news->member->cluster_id),
                 log_hex("local-member-id", news->member->id), log_str("from", news->cluster_version),
                 log_str("to", version));
    }
    snprintf(news->cluster_version, sizeof news->cluster_version, "%s", version);
}

/* A member that is catching up passes through the cluster's earlier versions, so this waits until it is ready. */
static void look_at_hold(struct log_events *news, const struct core *core)
{
    bool held = core_ready(core) && core_version_held(core);
    if (held && !news->version_held) {
        log_info("holding the cluster version, so that the previous etcd can return",
                 log_str("cluster-version", kv_cluster_version(news->kv)),
                 log_str("advice", "run \"kedgectl migrate finish\" when you no longer need the way back"));
    }
    news->version_held = held;
}

/* --- descriptors -------------------------------------------------------------------------------------------------- */

/* etcd warns every ten minutes. kedge warns once, and again only after usage has dropped below half. */
static void look_at_descriptors(struct log_events *news)
{
    const struct loop *loop = news->member->loop;
    size_t most = loop->max_connections / 5 * 4;
    if (!news->crowded && loop->connections >= most) {
        log_warn("80% of file descriptors are used", log_uint("used", loop->connections),
                 log_uint("limit", loop->max_connections));
    }
    news->crowded = loop->connections >= most || (news->crowded && loop->connections >= loop->max_connections / 2);
}

/* --- late heartbeats ---------------------------------------------------------------------------------------------- */

static void look_at_reads(struct log_events *news, const struct core_stats *stats, uint64_t now_ms)
{
    if (stats->reads_repeated_total != news->reads_repeated && now_ms >= news->reads_told_ms + QUIET_MS) {
        log_warn("waiting for ReadIndex response took too long, retrying",
                 log_duration("retry-timeout", CORE_READ_RETRY_MS * (uint64_t)1000000),
                 log_uint("retries", stats->reads_repeated_total - news->reads_repeated),
                 log_uint("waiting-reads", stats->reads_pending));
        news->reads_told_ms = now_ms;
        news->reads_repeated = stats->reads_repeated_total;
    }
}

/* A leader sends heartbeats from the event loop, so an iteration that is over one interval late delays them. The cause
 * may be CPU starvation, a suspended process, or a page fault in the backend. */
void log_events_late(struct log_events *news, uint64_t now_ms)
{
    uint64_t interval = news->member->config->heartbeat_interval_ms;
    if (news->due_ms == 0 || now_ms <= interval || now_ms - interval <= news->due_ms) {
        return;
    }
    size_t members;
    kv_members(core_kv(news->member->core), &members);
    if (core_raft_status(news->member->core).role != RAFT_LEADER || members == 1) {
        return;
    }
    news->late_heartbeats++;
    if (now_ms >= news->late_told_ms + QUIET_MS) {
        news->late_told_ms = now_ms;
        log_warn(
            "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
            log_str("to", "all members"), log_duration("heartbeat-interval", interval * 1000000),
            log_duration("expected-duration", 2 * interval * 1000000),
            log_duration("exceeded-duration", (now_ms - news->due_ms - interval) * 1000000));
    }
}

/* --- each iteration ----------------------------------------------------------------------------------------------- */

void log_events_init(struct log_events *news, const struct member *member)
{
    static const struct histogram_scale compaction_scale = {.first = 100000000, .count = 14, .one = 1000000};
    *news =
        (struct log_events){.member = member, .kv = core_kv(member->core), .compactions = {.scale = &compaction_scale}};
    news->compacting = kv_compact_revision(news->kv);
    news->compacting_since_ns = clock_monotonic_ns();
    news->compacted = kv_compact_finished(news->kv, news->compacting) ? news->compacting : -1;
    const char *version = kv_cluster_version(news->kv);
    snprintf(news->cluster_version, sizeof news->cluster_version, "%s", version == NULL ? "" : version);
    tell_quota(news, LOG_INFO, kv_stats(news->kv).quota_bytes == 0 ? "disabled backend quota" : "enabled backend quota",
               NULL);
    tell_alarms(news, true);
}

void log_events_write(struct log_events *news, uint64_t now_ms, uint64_t due_ms)
{
    struct core *core = news->member->core;
    struct core_stats stats = core_stats(core);
    if (news->kv != core_kv(core) || news->alarm_changes != stats.alarm_changes_total) {
        news->kv = core_kv(core);
        news->alarm_changes = stats.alarm_changes_total;
        tell_alarms(news, false);
    }
    log_auth_change(kv_auth(core_kv(core)));
    look_at_compaction(news);
    look_at_version(news);
    look_at_hold(news, core);
    look_at_descriptors(news);
    look_at_reads(news, &stats, now_ms);
    news->due_ms = due_ms;
}
