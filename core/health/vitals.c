/* Samples this member's health stats once per second, records events, and reports both. */
#include "core/health/vitals.h"

#include "base/rings.h"
#include "base/version.h"
#include "core/cluster_version.h"
#include "core/fence.h"
#include "core/health/diagnosis.h"
#include "core/join_quota.h"
#include "core/repair/repair.h"
#include "core/repair/restart.h"
#include "kv/usage/volume.h"
#include "raft/raft.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define RECENT_S 10  /* the window for current rates and averages */
#define BEFORE_S 30  /* samples older than this define what is normal */
#define GROWTH_S 120 /* the window for the database's growth rate */
#define GROWTH_LEAST_S 60
#define STEADY_S 15       /* live data grows steadily if it grew in each of three such periods */
#define RESTART_MS 300000 /* how long a member may take to return from a clean stop */
#define STOP_MS 10000     /* how long it may stay connected after it announced the stop */

/* --- samples ------------------------------------------------------------------------------------------------------ */

static struct vitals_second take_sample(const struct vitals *v)
{
    const struct core_stats stats = core_stats(v->core);
    const struct kv_stats kv = kv_stats(core_kv(v->core));
    const struct raft_status raft = core_raft_status(v->core);
    const struct backend_stats backend = backend_stats(kv_backend(core_kv(v->core)));
    return (struct vitals_second){
        .at_ms = core_now_ms(v->core),
        .writes = stats.writes,
        .syncs = stats.syncs,
        .applied = stats.applied_total,
        .keys = kv.keys,
        .live_bytes = kv_live_bytes(core_kv(v->core)),
        .size = backend.data_estimated ? backend.size_bytes : kv.size_bytes, /* a low estimate would look like growth */
        .leader = raft.leader,
        .leader_changes = stats.leader_changes_total,
        .leader_transfers = raft.transfers,
    };
}

#define SAMPLES RING_SIZE(VITALS_SECONDS, 70)

static uint64_t sample_count(const struct vitals *v)
{
    return v->count < SAMPLES ? v->count : SAMPLES;
}

/* The sample from `seconds` before the newest one, or else the oldest sample. NULL if there is none. */
static const struct vitals_second *sample_before(const struct vitals *v, uint64_t seconds)
{
    uint64_t back = seconds < sample_count(v) ? seconds : sample_count(v) - 1;
    return v->count == 0 ? NULL : &v->seconds[(v->count - 1 - back) % SAMPLES];
}

/* Like sample_before, but never from before the member caught up, because the data that it gained then was not new. */
static const struct vitals_second *caught_up_before(const struct vitals *v, uint64_t seconds)
{
    const uint64_t most = v->count > v->caught_up ? v->count - 1 - v->caught_up : 0;
    return sample_before(v, seconds < most ? seconds : most);
}

/* The time since a sample, but at least `least`. */
static double seconds_since(const struct vitals *v, const struct vitals_second *sample, double least)
{
    const double seconds = (double)(core_now_ms(v->core) - sample->at_ms) / 1000;
    return seconds > least ? seconds : least;
}

/* The mean latency between two samples, in milliseconds. */
static double mean(const struct core_pace *from, const struct core_pace *to)
{
    return to->count == from->count ? 0 : (double)(to->ns - from->ns) / 1e6 / (double)(to->count - from->count);
}

/* --- events ------------------------------------------------------------------------------------------------------- */

void vitals_add_event(struct vitals *v, const char *format, ...)
{
    RING_WRAPS_IF("health events", v->event_count >= VITALS_EVENTS);
    struct vitals_event *event = &v->events[v->event_count++ % VITALS_EVENTS];
    va_list args;
    va_start(args, format);
    event->time_s = core_wall_ms(v->core) / 1000;
    vsnprintf(event->text, sizeof event->text, format, args);
    va_end(args);
}

static const char *name_of(const struct vitals *v, uint64_t id)
{
    const struct kv_member *member = kv_member(core_kv(v->core), id);
    return member == NULL || *member->name == '\0' ? "an unnamed member" : member->name;
}

void vitals_peer_stopping(struct vitals *v, uint64_t id)
{
    struct vitals_stop *slot = &v->stops[0];
    for (size_t i = 1; i < VITALS_STOPS && slot->id != id; i++) {
        slot = v->stops[i].id == id || v->stops[i].at_ms < slot->at_ms ? &v->stops[i] : slot;
    }
    *slot = (struct vitals_stop){.id = id, .at_ms = core_now_ms(v->core)};
    vitals_add_event(v, "%s announced a clean stop", name_of(v, id));
}

struct holders_cluster vitals_cluster(const struct vitals *v, struct arena *arena)
{
    struct holders_cluster out = {.description = core_history_describe(v->core, arena), .now_ms = core_now_ms(v->core)};
    out.members = kv_members(core_kv(v->core), &out.member_count);
    return out;
}

/* 0 = it is not connected. */
static uint64_t connected_since_ms(const struct vitals *v, uint64_t id)
{
    return v->env->active_since_ms == NULL ? 0 : v->env->active_since_ms((struct core_env *)(uintptr_t)v->env, id);
}

static bool restart_is_over(const struct vitals *v, const struct vitals_stop *stop)
{
    uint64_t since_ms = connected_since_ms(v, stop->id);
    return since_ms > stop->at_ms || core_now_ms(v->core) - stop->at_ms >= (since_ms == 0 ? RESTART_MS : STOP_MS);
}

static bool is_restarting(const struct vitals *v, uint64_t id)
{
    for (size_t i = 0; i < VITALS_STOPS; i++) {
        if (v->stops[i].id == id) {
            return !restart_is_over(v, &v->stops[i]);
        }
    }
    return false;
}

/* Without this, a crash soon after a planned restart would look planned too. */
static void forget_finished_restarts(struct vitals *v)
{
    for (size_t i = 0; i < VITALS_STOPS; i++) {
        if (v->stops[i].id != 0 && restart_is_over(v, &v->stops[i])) {
            v->stops[i] = (struct vitals_stop){0};
        }
    }
}

static bool is_connected(const void *v, uint64_t id)
{
    return connected_since_ms(v, id) != 0;
}

static void forget_holders(struct vitals *v)
{
    struct holders_cluster cluster = {.now_ms = core_now_ms(v->core)};
    cluster.members = kv_members(core_kv(v->core), &cluster.member_count);
    holders_update(&v->holders, &cluster, is_connected, v);
}

static void notice_restore(struct vitals *v)
{
    if (core_is_newly_restored(v->core)) {
        vitals_add_event(v, "the cluster was restored to revision %" PRId64, core_lineage(v->core)->fork_revision);
    }
}

static void notice_leader(struct vitals *v, const struct raft_status *raft)
{
    if (v->count == 0) {
        v->leader_since_ms = core_now_ms(v->core);
        notice_restore(v);
    }
    if (raft->leader == v->reported.leader) {
        return;
    }
    v->leader_since_ms = core_now_ms(v->core);
    v->reported.leader = raft->leader;
    if (raft->leader == RAFT_NONE) {
        vitals_add_event(v, "there is no leader");
    } else {
        vitals_add_event(v, "%s became leader in term %" PRIu64, name_of(v, raft->leader), raft->term);
    }
}

static void notice_members(struct vitals *v)
{
    size_t count;
    uint64_t sum = 0;
    const struct kv_member *members = kv_members(core_kv(v->core), &count);
    for (size_t i = 0; i < count; i++) {
        sum += members[i].id * (2 + members[i].learner);
    }
    if (sum != v->reported.members && v->reported.members != 0) {
        vitals_add_event(v, "membership changed; the member count is now %zu", count);
    }
    v->reported.members = sum;
}

static void notice_alarms(struct vitals *v, const struct core_stats *stats)
{
    struct kv *kv = core_kv(v->core);
    if (stats->alarm_changes_total != v->reported.alarms) {
        bool space = kv_alarm(kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
        bool corrupt = kv_alarm(kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
        vitals_add_event(v, "%s%s%s", space ? "the NOSPACE alarm is active" : "", space && corrupt ? ", " : "",
                         corrupt ? "the CORRUPT alarm is active"
                         : space ? ""
                                 : "all alarms are cleared");
        v->reported.alarms = stats->alarm_changes_total;
    }
}

static void notice_disk(struct vitals *v, const struct raft_status *raft)
{
    const struct vitals_second *last = sample_before(v, 0), *before = sample_before(v, RECENT_S);
    uint64_t since_ms = last->syncs.since_ms;
    double ms = mean(&before->syncs, &last->syncs);
    double waits_ms = since_ms == 0 ? 0 : (double)(core_now_ms(v->core) - since_ms);
    bool slow = diagnosis_slow_disk(ms, waits_ms);
    if (slow && !v->reported.slow) {
        vitals_add_event(v, "the WAL disk is slow: a sync takes %.0f ms", ms > waits_ms ? ms : waits_ms);
    } else if (!slow && v->reported.slow) {
        vitals_add_event(v, "the WAL disk is no longer slow");
    }
    if (raft->full != v->reported.full) {
        vitals_add_event(v, raft->full ? "the disk is full" : "the disk has free space again");
    }
    v->reported.slow = slow;
    v->reported.full = raft->full;
}

static void notice_work(struct vitals *v, const struct core_stats *stats)
{
    int64_t compacted = kv_compact_revision(core_kv(v->core));
    if (compacted > v->reported.compact_revision && v->count > 0) {
        vitals_add_event(v, "the history was compacted up to revision %" PRId64, compacted);
    }
    if (stats->snapshots_installed_total > v->reported.snapshots) {
        vitals_add_event(v, "installed a snapshot from the leader because this member was far behind");
    }
    if (stats->defragments_total > v->reported.copies) {
        vitals_add_event(v, "the database was defragmented");
    }
    v->reported.compact_revision = compacted;
    v->reported.snapshots = stats->snapshots_installed_total;
    v->reported.copies = stats->defragments_total;
}

/* --- taking a sample ---------------------------------------------------------------------------------------------- */

static void keep_prefix(struct vitals_prefix *prefix, struct bytes name)
{
    prefix->len = name.len < sizeof prefix->name ? name.len : sizeof prefix->name;
    if (prefix->len > 0) {
        memcpy(prefix->name, name.data, prefix->len);
    }
}

static void find_busiest(struct vitals *v)
{
    uint64_t writes;
    keep_prefix(&v->busiest, kv_busiest(core_kv(v->core), &writes));
    keep_prefix(&v->heaviest, kv_heaviest(core_kv(v->core)));
    v->busiest_writes_per_s = (double)writes / seconds_since(v, sample_before(v, RECENT_S), 1);
}

void vitals_second(struct vitals *v)
{
    const struct raft_status raft = core_raft_status(v->core);
    const struct core_stats stats = core_stats(v->core);
    if (v->count == 0) {
        v->started_ms = core_now_ms(v->core);
        vitals_add_event(v, "the member started");
    }
    if (!core_ready(v->core) || stats.snapshots_installed_total != v->reported.snapshots) {
        v->caught_up = v->count + 1;
    }
    notice_leader(v, &raft);
    notice_members(v);
    notice_alarms(v, &stats);
    notice_work(v, &stats);
    RING_WRAPS_IF("health stats", v->count >= SAMPLES);
    v->seconds[v->count++ % SAMPLES] = take_sample(v);
    notice_disk(v, &raft);
    forget_finished_restarts(v);
    forget_holders(v);
    if (!backend_stats(kv_backend(core_kv(v->core))).data_estimated) {
        growth_sample(&v->growth, kv_stats(core_kv(v->core)).size_in_use_bytes);
    }
    if (v->count % RECENT_S == 0) {
        find_busiest(v);
    }
}

/* --- reporting ---------------------------------------------------------------------------------------------------- */

static Kedgepb__Pace *report_pace(const struct vitals *v, struct arena *arena, size_t field,
                                  const struct core_pace *last)
{
    Kedgepb__Pace *pace = vitals_new(arena, Pace, pace);
    pace->waiting_ms = last->since_ms == 0 ? 0 : core_now_ms(v->core) - last->since_ms;
    if (v->count > 0) {
        const struct core_pace *recent = (const void *)((const uint8_t *)sample_before(v, RECENT_S) + field);
        const struct core_pace *before = (const void *)((const uint8_t *)sample_before(v, BEFORE_S) + field);
        const struct core_pace *first = (const void *)((const uint8_t *)sample_before(v, VITALS_SECONDS) + field);
        pace->ms = mean(recent, last);
        pace->per_s = (double)(last->count - recent->count) / seconds_since(v, sample_before(v, RECENT_S), 1);
        pace->normal_ms = mean(first, before);
    }
    return pace;
}

static Kedgepb__Integrity *report_integrity(const struct vitals *v, struct arena *arena)
{
    Kedgepb__Integrity *out = v->integrity == NULL ? NULL : v->integrity->report(v->integrity, arena);
    if (core_restart_decision(v->core) != RESTART_NOT_NEEDED) {
        const struct restart_report restart = core_restart_report(v->core, arena);
        out = out != NULL ? out : vitals_new(arena, Integrity, integrity);
        out->corruption = arena_printf(arena, "%s", restart.corruption);
        out->action = arena_printf(arena, "%s", restart.action);
        out->advice = arena_printf(arena, "%s", restart.advice);
    }
    return out;
}

static void report_members(const struct vitals *v, struct arena *arena, Kedgepb__Vitals *out)
{
    kv_conf_state(core_kv(v->core), arena, &out->voters, &out->n_voters, &(uint64_t *){NULL}, &(size_t){0});
    out->voters_since = kv_stats(core_kv(v->core)).members_since;
    size_t count;
    const struct kv_member *members = kv_members(core_kv(v->core), &count);
    out->links = arena_alloc(arena, (count + 1) * sizeof *out->links);
    for (size_t i = 0; i < count && v->env->active_since_ms != NULL; i++) {
        if (members[i].id != out->id) {
            Kedgepb__Link *link = out->links[out->n_links++] = vitals_new(arena, Link, link);
            uint64_t since_ms = connected_since_ms(v, members[i].id);
            link->to = members[i].id;
            link->reached = since_ms != 0;
            link->for_ms = since_ms == 0 ? 0 : core_now_ms(v->core) - since_ms;
            link->restarting = is_restarting(v, link->to);
        }
    }
}

static void report_alarms(const struct vitals *v, struct arena *arena, Kedgepb__Vitals *out)
{
    size_t count;
    Etcdserverpb__AlarmMember **alarms = kv_alarms(core_kv(v->core), ETCDSERVERPB__ALARM_TYPE__NONE, arena, &count);
    out->alarms = arena_alloc(arena, (count + 1) * sizeof *out->alarms);
    for (; out->n_alarms < count; out->n_alarms++) {
        Kedgepb__Alarm *alarm = out->alarms[out->n_alarms] = vitals_new(arena, Alarm, alarm);
        alarm->member = alarms[out->n_alarms]->memberid;
        alarm->type = (int32_t)alarms[out->n_alarms]->alarm;
    }
}

/* A database that only regains the size it had before a compaction is not growing. */
static uint64_t earlier_peak_size(const struct vitals *v)
{
    uint64_t peak = caught_up_before(v, GROWTH_S)->size;
    for (uint64_t back = GROWTH_S; back < sample_count(v); back++) {
        peak = sample_before(v, back)->size > peak ? sample_before(v, back)->size : peak;
    }
    return peak;
}

static Kedgepb__Growth *report_growth(const struct vitals *v, struct arena *arena, uint64_t quota)
{
    const struct growth_forecast forecast = growth_forecast(&v->growth, quota);
    Kedgepb__Growth *growth = vitals_new(arena, Growth, growth);
    growth->bytes_per_hour = forecast.bytes_per_hour;
    growth->full_in_s = forecast.full_in_s;
    return growth;
}

/* The slowest of the last periods counts, so that a single import is no flood. */
static double new_bytes_per_s(const struct vitals *v)
{
    uint64_t least = UINT64_MAX;
    for (uint64_t back = 0; back < 3 * STEADY_S; back += STEADY_S) {
        uint64_t to = caught_up_before(v, back)->live_bytes, from = caught_up_before(v, back + STEADY_S)->live_bytes;
        uint64_t rise = to > from ? to - from : 0;
        least = rise < least ? rise : least;
    }
    return (double)least / STEADY_S;
}

Kedgepb__Flood *vitals_flood(const struct vitals *v, struct arena *arena)
{
    const struct kv_stats kv = kv_stats(core_kv(v->core));
    Kedgepb__Flood *flood = vitals_new(arena, Flood, flood);
    flood->group = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)v->busiest.name, .len = v->busiest.len};
    flood->heaviest_group =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)v->heaviest.name, .len = v->heaviest.len};
    flood->writes_per_s = v->busiest_writes_per_s;
    if (v->count > v->caught_up + RECENT_S && core_stats(v->core).snapshots_installed_total == v->reported.snapshots) {
        const uint64_t seconds = (uint64_t)seconds_since(v, caught_up_before(v, GROWTH_S), 1);
        const struct vitals_second *recent = sample_before(v, RECENT_S);
        uint64_t before = earlier_peak_size(v);
        flood->new_keys_per_s =
            kv.keys > recent->keys ? (double)(kv.keys - recent->keys) / seconds_since(v, recent, 1) : 0;
        flood->new_bytes_per_s = new_bytes_per_s(v);
        if (seconds >= GROWTH_LEAST_S && kv.size_bytes > before && kv.quota_bytes > kv.size_bytes) {
            flood->full_in_s = 1 + (kv.quota_bytes - kv.size_bytes) * seconds / (kv.size_bytes - before);
        }
    }
    return flood;
}

void vitals_set_largest(struct vitals *v, const struct kv_group *group)
{
    keep_prefix(&v->largest.prefix, group->name);
    v->largest.direct = group->direct;
    v->largest.live_bytes = group->bytes;
    v->largest.history_bytes = group->history_bytes;
}

static void report_events(const struct vitals *v, struct arena *arena, Kedgepb__Vitals *out)
{
    out->n_events = v->event_count < VITALS_EVENTS ? v->event_count : VITALS_EVENTS;
    out->events = arena_alloc(arena, (out->n_events + 1) * sizeof *out->events);
    for (size_t i = 0; i < out->n_events; i++) { /* the newest first */
        const struct vitals_event *event = &v->events[(v->event_count - 1 - i) % VITALS_EVENTS];
        out->events[i] = vitals_new(arena, Event, event);
        out->events[i]->time = event->time_s;
        out->events[i]->text = (char *)(uintptr_t)event->text;
    }
}

static uint32_t per_second(uint64_t count, uint64_t ms)
{
    return (uint32_t)((count * 1000 + ms / 2) / ms);
}

static uint32_t microseconds(double ms)
{
    return ms * 1000 < UINT32_MAX ? (uint32_t)(ms * 1000) : UINT32_MAX;
}

/* Samples that are further apart yield several equal seconds, so that a stall is no peak and shifts no chart. */
static void report_seconds(const struct vitals *v, struct arena *arena, Kedgepb__Vitals *out)
{
    Kedgepb__Second **seconds = arena_alloc(arena, VITALS_SECONDS * sizeof(Kedgepb__Second *));
    size_t first = VITALS_SECONDS;
    for (uint64_t back = 1; back < sample_count(v); back++) {
        const struct vitals_second *from = sample_before(v, back), *to = sample_before(v, back - 1);
        const uint64_t ms = to->at_ms - from->at_ms > 1000 ? to->at_ms - from->at_ms : 1000;
        Kedgepb__Second *second = vitals_new(arena, Second, second);
        second->writes = per_second(to->writes.count - from->writes.count, ms);
        second->write_ms = (uint32_t)mean(&from->writes, &to->writes);
        second->sync_ms = (uint32_t)mean(&from->syncs, &to->syncs);
        second->write_us = microseconds(mean(&from->writes, &to->writes));
        second->sync_us = microseconds(mean(&from->syncs, &to->syncs));
        second->applied = per_second(to->applied - from->applied, ms);
        second->leader = to->leader;
        for (uint64_t i = 0; i < (ms + 500) / 1000 && first > 0; i++) {
            seconds[--first] = second;
        }
    }
    out->seconds = seconds + first;
    out->n_seconds = VITALS_SECONDS - first;
}

static Kedgepb__HashDifference *hash_difference(const struct vitals *v, struct arena *arena)
{
    const struct core_hash_difference difference = core_hash_difference(v->core, arena);
    if (difference.count == 0) {
        return NULL;
    }
    Kedgepb__HashDifference *out = vitals_new(arena, HashDifference, hash_difference);
    out->members = difference.members;
    out->n_members = difference.count;
    out->revision = difference.revision;
    out->backed = difference.backed;
    return out;
}

static void report_database(const struct vitals *v, struct arena *arena, const struct kv_stats *kv,
                            Kedgepb__Vitals *out)
{
    out->size = kv->size_bytes;
    out->in_use = kv->size_in_use_bytes;
    out->quota = kv->quota_bytes;
    const char *quota_error = core_quota_error(v->core, arena);
    out->quota_error = quota_error != NULL ? (char *)quota_error : out->quota_error;
    out->keys = kv_live_keys(core_kv(v->core));
    out->revision = kv->revision;
    out->compact_revision = kv->compact_revision;
    out->growth = report_growth(v, arena, kv->quota_bytes);
    out->space = vitals_space(v, arena);
}

Kedgepb__Vitals *vitals_report(const struct vitals *v, struct arena *arena)
{
    Kedgepb__Vitals *out = vitals_new(arena, Vitals, vitals);
    const struct raft_status raft = core_raft_status(v->core);
    const struct kv_stats kv = kv_stats(core_kv(v->core));
    const struct vitals_second last = take_sample(v);
    const struct vitals_second *recent = v->count == 0 ? &last : sample_before(v, RECENT_S);
    out->id = core_member_id(v->core);
    out->name = (char *)(uintptr_t)name_of(v, out->id);
    out->version = (char *)(uintptr_t)VERSION_ETCD;
    if (core_version_held(v->core)) {
        out->held_version = arena_printf(arena, "%d.%u", VERSION_MAJOR, core_version_limit(v->core));
    }
    out->program = (char *)(uintptr_t)v->program;
    out->learner = raft.learner;
    out->leader = raft.leader;
    const struct vitals_second none = {0}, *oldest = v->count == 0 ? &none : sample_before(v, VITALS_SECONDS);
    /* Both times are at least 1, because 0 means unknown. The leader may have changed since the last sample. */
    out->leader_ms =
        1 + (v->count == 0 || raft.leader != v->reported.leader ? 0 : core_now_ms(v->core) - v->leader_since_ms);
    out->uptime_ms = 1 + (v->count == 0 ? 0 : core_now_ms(v->core) - v->started_ms);
    out->leader_changes = (uint32_t)(last.leader_changes - oldest->leader_changes);
    out->leader_transfers = (uint32_t)(last.leader_transfers - oldest->leader_transfers);
    out->cluster_id = core_cluster_id(v->core);
    out->term = raft.term;
    out->applied = kv.applied_index;
    out->committed = raft.commit;
    out->durable = raft.durable_index;
    out->writes = report_pace(v, arena, offsetof(struct vitals_second, writes), &last.writes);
    out->syncs = report_pace(v, arena, offsetof(struct vitals_second, syncs), &last.syncs);
    out->applied_per_s = (double)(last.applied - recent->applied) / seconds_since(v, recent, RECENT_S);
    out->starting = !core_ready(v->core);
    out->promoting = core_promotes_self(v->core);
    out->files_missing = core_files_missing(v->core);
    out->disk_full = core_disk_full(v->core);
    report_database(v, arena, &kv, out);
    out->flood = vitals_flood(v, arena);
    out->wall_ms = core_wall_ms(v->core);
    out->last_backup = v->last_backup_s == NULL ? 0 : *v->last_backup_s;
    out->integrity = report_integrity(v, arena);
    out->lineage = core_lineage(v->core)->id;
    out->history = core_history_describe(v->core, arena);
    out->conflicts = core_history_conflicts(v->core, arena, &out->n_conflicts);
    out->hash_difference = hash_difference(v, arena);
    report_members(v, arena, out);
    holders_report(&v->holders, out, arena);
    report_alarms(v, arena, out);
    report_events(v, arena, out);
    report_seconds(v, arena, out);
    if (v->host != NULL) {
        v->host->complete(v->host, out, arena);
    }
    return out;
}
