/* Decides when a member archives its WAL (--backup-log). snapshot/backup/backup_archive.h does the writing.
 *
 * The leader writes one segment for each interval with writes. Every few intervals each member inspects the
 * destination. A follower takes over if the archive lacks entries that the follower had at its previous inspection.
 * That happens if the leader cannot reach the destination, or if each member has its own directory. A gap in the
 * archive is counted, and closed with a full backup.
 *
 * Entries that the archive lacks stay in the member's WAL, up to --backup-log-hold and while the disk has space. */
#include "core/backup/agent_impl.h"

#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "core/wal_repair.h"
#include "snapshot/backup/backup_archive.h"
#include <stdio.h>
#include <stdlib.h>

#define SECOND_MS 1000
#define LOOK_INTERVALS 4
enum { MOMENTS = 300 }; /* the most moments (time, index and revision) in one segment */

struct archiver {
    struct backup_agent *agent;
    uint64_t interval_ms, due_ms, look_due_ms;
    bool has_room, led;

    /* The lane owns these while the job runs. */
    struct backup_job job;
    struct backup_archive work;
    struct backup_moment moments[MOMENTS];
    size_t count;

    bool job_out;
    uint64_t successes;      /* the agent's count of backups when the job was posted */
    uint64_t had_index;      /* the backend's committed index at the previous inspection */
    enum backup_need needed; /* what that inspection found */
    uint64_t counted_gap;    /* work.gap_after + 1 of the last gap that was counted */

    struct backup_now backup;
    bool backing_up;
    uint64_t backup_after_ms;

    uint64_t look_index; /* the backend's committed index, copied for the inspection job */
    uint64_t archived_index;
    uint64_t unwritten_index;         /* the first entry of the last segment that could not be written */
    uint64_t lag_index, lag_since_ms; /* lag_index was already applied at lag_since_ms */
};

static struct raft_status raft_of(const struct archiver *a)
{
    return core_raft_status(a->agent->config.core);
}

static uint64_t stored_index(const struct archiver *a)
{
    return kv_stats(core_kv(a->agent->config.core)).stored_index;
}

static struct archiver *of_job(struct backup_job *job)
{
    return container_of(job, struct archiver, job);
}

static void wait_for(struct archiver *a, uint64_t ms)
{
    a->due_ms = agent_now_ms(a->agent) + ms;
}

/* Keeps the entries that are not archived yet in the WAL. While the end of the archive is unknown, that is all. */
static void hold_wal(struct archiver *a)
{
    const struct backup_agent_config *config = &a->agent->config;
    wal_hold(config->wal, a->has_room ? a->archived_index : UINT64_MAX, config->archive_hold_bytes);
}

void archiver_set_room(struct archiver *a, bool has_room)
{
    a->has_room = has_room;
    hold_wal(a);
}

/* --- lag ---------------------------------------------------------------------------------------------------------- */

static void track_lag(struct archiver *a)
{
    if (a->archived_index >= a->lag_index) {
        a->lag_index = kv_applied_index(core_kv(a->agent->config.core));
        a->lag_since_ms = agent_now_ms(a->agent);
    }
}

uint64_t archiver_lag_ms(const struct archiver *a)
{
    return a->archived_index >= a->lag_index ? 0 : agent_now_ms(a->agent) - a->lag_since_ms;
}

/* --- moments ------------------------------------------------------------------------------------------------------ */

/* The first recorded moment at or after from_s, or the current state if there is none. */
static struct backup_moment moment_from(struct kv *kv, int64_t from_s, int64_t now_s)
{
    struct moment m = {0};
    int error = kv_moment_at(kv, from_s, &m);
    bool known =
        (error == 0 || (error == ERR_ABSENT && m.time_s > from_s)) && m.index != UINT64_MAX && m.time_s <= now_s;
    return known ? (struct backup_moment){.time_s = m.time_s, .index = m.index, .revision = m.revision}
                 : (struct backup_moment){.time_s = now_s, .index = kv_applied_index(kv), .revision = kv_revision(kv)};
}

/* Collects the index and revision for each second since the end of the archive, up to the backend's last commit. */
static void find_moments(struct archiver *a)
{
    struct kv *kv = core_kv(a->agent->config.core);
    uint64_t stored = stored_index(a);
    int64_t now_s = agent_wall_s(a->agent), next_s = a->work.time_s + 1;
    next_s = a->work.time_s == 0 || next_s > now_s ? now_s : next_s;
    for (a->count = 0; a->count < MOMENTS && next_s <= now_s; a->count++) {
        a->moments[a->count] = moment_from(kv, next_s, now_s);
        if (a->moments[a->count].index > stored) {
            break;
        }
        next_s = a->moments[a->count].time_s + 1;
    }
}

/* --- full backups ------------------------------------------------------------------------------------------------- */

static void backup_ended(struct backup_now *now, const struct backup_manifest *manifest, const char *error,
                         bool started)
{
    struct archiver *a = container_of(now, struct archiver, backup);
    (void)manifest, (void)started;
    a->backing_up = false;
    a->backup_after_ms = error != NULL ? agent_now_ms(a->agent) + a->interval_ms : 0;
}

static void order_backup(struct archiver *a)
{
    if (!a->backing_up && agent_now_ms(a->agent) >= a->backup_after_ms) {
        a->backup.done = backup_ended;
        a->backing_up = backup_now_start(a->agent, &a->backup) == NULL;
    }
}

/* Requests the full backup that the archive needs. If the backup fails, the next inspection finds the need again. */
static void request_needed_backup(struct archiver *a)
{
    struct backup_agent *agent = a->agent;
    a->look_due_ms = 0;
    if (a->work.need == BACKUP_NEED_GAP && a->counted_gap != a->work.gap_after + 1) {
        a->counted_gap = a->work.gap_after + 1;
        agent->stats.gaps++;
        log_warn("the WAL archive has a gap; taking a full backup", log_str("reason", a->work.why),
                 log_uint("after-index", a->work.gap_after));
    }
    if (agent->stats.successes == a->successes) { /* otherwise the job may not have seen the newest backup */
        order_backup(a);
    }
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

static int inspect_job(struct backup_job *job)
{
    struct archiver *a = of_job(job);
    return backup_archive_find_end(&a->work, a->look_index);
}

static int write_job(struct backup_job *job)
{
    struct archiver *a = of_job(job);
    const uint64_t before = a->work.last.index, goal = a->moments[a->count - 1].index;
    const int error = backup_archive_write(&a->work, a->moments, a->count);
    /* The WAL is released up to this position, so a failed write must not move it. */
    CHECK(error != 0 ? a->work.last.index == before : a->work.last.index >= before && a->work.last.index <= goal);
    return error;
}

static void post(struct archiver *a, int (*run)(struct backup_job *job), void (*done)(struct backup_job *job))
{
    CHECK(!a->job_out);
    a->job_out = true;
    a->job = (struct backup_job){.run = run, .done = done};
    a->successes = a->agent->stats.successes;
    backup_agent_post(a->agent, BACKUP_LANE_ARCHIVE, &a->job);
}

/* Handles a finished job. Returns false if it failed, or if its result no longer matters. */
static bool finish_job(struct archiver *a)
{
    struct backup_agent_stats *stats = &a->agent->stats;
    a->job_out = false;
    wait_for(a, a->interval_ms);
    if (atomic_load(&a->agent->stopping) || a->work.lineage != core_lineage(a->agent->config.core)->id) {
        return false;
    }
    if (a->job.error != 0) {
        if (stats->archive_failures == 0 || stats->archived_s != 0) { /* log only the first failure in a row */
            log_error("cannot archive the WAL", log_str("error", a->job.reason));
        }
        snprintf(stats->archive_error, sizeof stats->archive_error, "%s", a->job.reason);
        a->unwritten_index = a->job.run == write_job ? a->work.last.index + 1 : a->unwritten_index;
        stats->archive_failures++;
        stats->archived_s = 0;
        a->look_due_ms = 0;
        return false;
    }
    /* A listing also succeeds on a destination that is full or read-only. */
    if (a->job.run == write_job || a->work.last.index >= a->unwritten_index) {
        stats->archive_error[0] = '\0';
        a->unwritten_index = 0;
    }
    stats->archived_s = a->work.time_s;
    stats->archived_revision = a->work.revision;
    a->archived_index = a->work.last.index;
    hold_wal(a);
    return true;
}

static void written(struct backup_job *job);

static void write_segment(struct archiver *a)
{
    find_moments(a);
    if (a->count > 0 && a->moments[a->count - 1].index > a->work.last.index) {
        CHECK(a->moments[a->count - 1].index <= stored_index(a), "only durable, committed entries are archived");
        a->work.need = BACKUP_NEED_NONE;
        post(a, write_job, written);
    } else if (a->count == 0) {
        wait_for(a, SECOND_MS); /* the backend has not committed the entries yet */
    }
}

static void written(struct backup_job *job)
{
    struct archiver *a = of_job(job);
    if (a->work.damage[0] != '\0') {
        core_wal_damaged(a->agent->config.core, a->work.damage);
        a->work.damage[0] = '\0';
    }
    if (!finish_job(a)) {
        /* try again after an interval */
    } else if (a->work.need != BACKUP_NEED_NONE) {
        request_needed_backup(a);
    } else if (a->work.last.index < a->moments[a->count - 1].index || a->count == MOMENTS) {
        write_segment(a);
    }
    a->agent->stats.segments = a->work.written;
    agent_wake(a->agent);
}

static void act_on_inspection(struct archiver *a)
{
    struct raft_status status = raft_of(a);
    bool leads = status.role == RAFT_LEADER, behind = a->work.last.index < a->had_index;
    /* A leader has every committed entry, so a longer archive suggests a diverged copy. The backup verifies that. */
    enum backup_need need = leads && a->work.last.index > status.last_index ? BACKUP_NEED_DIVERGED : a->work.need;
    /* A listing is not atomic, so act only if two inspections agree. The leader starts the first backup at once. */
    bool certain = need == a->needed || (leads && need == BACKUP_NEED_FIRST);
    a->needed = need;
    a->had_index = stored_index(a);
    a->look_due_ms = need != BACKUP_NEED_NONE ? 0 : agent_now_ms(a->agent) + LOOK_INTERVALS * a->interval_ms;
    if (need != BACKUP_NEED_NONE && certain) {
        request_needed_backup(a);
    }
    if (leads || behind) {
        write_segment(a);
    } else {
        wait_for(a, LOOK_INTERVALS * a->interval_ms);
    }
}

static void inspected(struct backup_job *job)
{
    struct archiver *a = of_job(job);
    if (finish_job(a)) {
        act_on_inspection(a);
    }
    agent_wake(a->agent);
}

/* --- the turn ----------------------------------------------------------------------------------------------------- */

static void follow_lineage(struct archiver *a, uint64_t lineage)
{
    struct backup_agent *agent = a->agent;
    const struct core *core = agent->config.core;
    CHECK(!a->job_out);
    backup_archive_free(&a->work);
    a->work = (struct backup_archive){.store = &agent->stores[BACKUP_LANE_ARCHIVE],
                                      .wal = agent->config.wal,
                                      .member_id = core_member_id(core),
                                      .cluster_id = core_cluster_id(core),
                                      .lineage = lineage,
                                      .written = a->work.written};
    a->look_due_ms = a->had_index = a->counted_gap = a->archived_index = 0;
    a->needed = BACKUP_NEED_NONE;
}

static void start_job(struct archiver *a)
{
    uint64_t lineage = core_lineage(a->agent->config.core)->id;
    bool led = a->led;
    if (lineage != a->work.lineage) {
        follow_lineage(a, lineage);
    }
    a->led = raft_of(a).role == RAFT_LEADER;
    if (led && a->led && agent_now_ms(a->agent) < a->look_due_ms) {
        write_segment(a);
    } else {
        a->look_index = stored_index(a);
        post(a, inspect_job, inspected);
    }
}

uint64_t archiver_turn(struct archiver *a)
{
    /* Until the member is ready, its backend may still hold the lineage from before --force-new-cluster. */
    bool ready = core_ready(a->agent->config.core);
    track_lag(a);
    if (ready && a->agent->wants_backup) {
        order_backup(a);
    }
    if (agent_now_ms(a->agent) >= a->due_ms) {
        wait_for(a, ready ? a->interval_ms : SECOND_MS / 4);
        if (ready && !a->job_out) {
            start_job(a);
        }
    }
    return a->due_ms;
}

struct archiver *archiver_new(struct backup_agent *agent)
{
    struct archiver *a = mem_zalloc(sizeof *a);
    uint64_t interval_ms = agent->config.archive_interval_ms;
    a->agent = agent;
    /* A segment omits the writes of the current second, so the interval is a second shorter. */
    a->interval_ms = interval_ms > 2 * SECOND_MS ? interval_ms - SECOND_MS : interval_ms;
    archiver_set_room(a, true);
    wait_for(a, SECOND_MS);
    return a;
}

void archiver_free(struct archiver *a)
{
    backup_archive_free(&a->work);
    free(a);
}
