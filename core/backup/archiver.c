/* Decides when a member archives its WAL (--backup-log). snapshot/backup/backup_archive.h does the writing.
 *
 * The leader starts a round when it is elected, after each interval, and when much has been written. A round passes a
 * read barrier, writes what the archive lacks, and announces the new end to the other members. A follower starts a round
 * when one of its entries has waited for an interval and a quarter, so the archive stays within two intervals if the
 * leader cannot write. Every few intervals a round also inspects the destination. A follower then also adds what it had
 * at its previous inspection, in case each member has its own directory. A gap in the archive is counted, and closed with
 * a full backup. A member that stops archives what is left, because it cannot know whether another member will.
 *
 * Entries that the archive lacks stay in the member's WAL, up to --backup-log-hold and while the disk has space. */
#include "core/backup/agent_impl.h"

#include "base/budget.h"
#include "base/canary.h"
#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "core/backup/backlog.h"
#include "core/repair/wal_repair.h"
#include "snapshot/backup/backup_archive.h"
#include <stdio.h>
#include <stdlib.h>

#define SECOND_MS 1000
#define LOOK_INTERVALS 4
#define SOON_MS 250
#define BACKLOG_GRAINS 16 /* samples of the backlog in one interval */
/* Half a WAL segment. Under heavy load, one interval's writes can exceed what the WAL may keep for the archive. */
#define EARLY_BYTES (WAL_SEGMENT_BYTES / 2)

struct archiver {
    struct backup_agent *agent;
    uint64_t interval_ms;
    uint64_t due_ms, look_due_ms; /* of the leader's next round; of the next inspection */
    uint64_t paused_until_ms;
    uint64_t tried_overdue_ms; /* overdue_ms at the last round, if that had passed */
    uint64_t turn_ms;          /* what the last turn returned */
    uint64_t led_term;         /* the term of the last round, if this member led it; otherwise 0 */
    uint64_t round_bytes;      /* wal_written_bytes at the last round */
    bool has_space;
    enum { FLUSH_NONE, FLUSH_RUNNING, FLUSH_OVER } flush;

    struct core_request barrier;
    uint64_t barrier_until_ms;    /* 0 = no round waits for the barrier */
    int64_t barrier_s, current_s; /* the start of this barrier, and of the last one that passed */

    /* The job owns these while it runs. */
    struct backup_job job;
    struct backup_archive work;
    struct moments moments;

    bool job_out;
    bool inspects_next;      /* this round inspects the destination once it has written */
    uint64_t written_index;  /* how far it wrote before the inspection; UINT64_MAX = it inspected first */
    bool has_all;            /* the moments reach the last entry that was applied when the job was posted */
    uint64_t successes;      /* the agent's count of backups when the job was posted */
    uint64_t had_index;      /* the last archivable entry at the previous inspection */
    enum backup_need needed; /* what that inspection found */
    uint64_t needed_since_ms;
    uint64_t counted_gap; /* work.gap_after + 1 of the last gap that was counted */

    struct backup_now backup;
    bool backing_up;
    uint64_t backup_after_ms;

    uint64_t look_index;       /* the last archivable entry, copied for the inspection job */
    uint64_t archived_index;   /* the end of the archive in this member's destination */
    uint64_t restorable_index; /* how far a restore gets, in any member's destination */
    uint64_t unwritten_index;  /* the first entry of the last segment that could not be written */
    struct backlog backlog;
};

static struct raft_status raft_of(const struct archiver *a)
{
    return core_raft_status(a->agent->config.core);
}

static uint64_t applied_index(const struct archiver *a)
{
    return kv_applied_index(core_kv(a->agent->config.core));
}

/* Entries are archived from the WAL, so the archive does not wait for the backend's commits. */
static uint64_t archivable_index(const struct archiver *a)
{
    uint64_t durable = raft_of(a).durable_index;
    return durable < applied_index(a) ? durable : applied_index(a);
}

static bool is_stopping(const struct archiver *a)
{
    return atomic_load(&a->agent->stopping);
}

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static struct archiver *of_job(struct backup_job *job)
{
    return container_of(job, struct archiver, job);
}

/* Keeps the entries that are not archived yet in the WAL. While the end of the archive is unknown, that is all. */
static void hold_wal(struct archiver *a)
{
    const struct backup_agent_config *config = &a->agent->config;
    wal_hold(config->wal, a->has_space ? a->archived_index : UINT64_MAX, config->archive_hold_bytes);
}

void archiver_set_space(struct archiver *a, bool has_space)
{
    a->has_space = has_space;
    hold_wal(a);
}

/* --- lag ---------------------------------------------------------------------------------------------------------- */

static void note_restorable(struct archiver *a, uint64_t index)
{
    a->restorable_index = later(a->restorable_index, index);
    backlog_drop(&a->backlog, a->restorable_index);
}

void archiver_announced(struct archiver *a, uint64_t lineage, uint64_t index)
{
    uint64_t last_index = raft_of(a).last_index; /* so that a wrong announcement cannot hide later writes */
    if (lineage == core_lineage(a->agent->config.core)->id) {
        note_restorable(a, index < last_index ? index : last_index);
    }
}

uint64_t archiver_lag_ms(const struct archiver *a)
{
    uint64_t since_ms = backlog_since_ms(&a->backlog, a->restorable_index);
    return since_ms == UINT64_MAX ? 0 : agent_now_ms(a->agent) - since_ms;
}

/* When a follower stops waiting for the leader to archive its oldest entry. UINT64_MAX if none waits. */
static uint64_t overdue_ms(const struct archiver *a)
{
    uint64_t since_ms = backlog_since_ms(&a->backlog, later(a->archived_index, a->restorable_index));
    return since_ms == UINT64_MAX || CANARY(ARCHIVE_KEEPS_TIMER)
               ? UINT64_MAX
               : since_ms + a->agent->config.archive_interval_ms * 5 / 4;
}

/* --- full backups ------------------------------------------------------------------------------------------------- */

static void backup_ended(struct backup_now *now, const struct backup_manifest *manifest, const char *error,
                         bool started)
{
    struct archiver *a = container_of(now, struct archiver, backup);
    (void)manifest, (void)started;
    a->backing_up = false;
    a->backup_after_ms = agent_now_ms(a->agent) + a->interval_ms;
    if (error == NULL) { /* an inspection ends the lag that the missing backup caused */
        a->due_ms = a->look_due_ms = 0;
    }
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
    a->look_due_ms = a->led_term != 0 ? 0 : a->look_due_ms;
    if (a->work.need == BACKUP_NEED_GAP && a->counted_gap != a->work.gap_after + 1) {
        a->counted_gap = a->work.gap_after + 1;
        agent->stats.gaps++;
        log_warn("the WAL archive has a gap; taking a full backup", log_str("reason", a->work.why),
                 log_uint("after-index", a->work.gap_after));
    }
    if (agent->stats.successes == a->successes &&
        !is_stopping(a)) { /* otherwise the job may not have seen the newest backup */
        order_backup(a);
    }
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

static int inspect_job(struct backup_job *job)
{
    struct archiver *a = of_job(job);
    return backup_archive_find_end(&a->work, a->look_index);
}

static uint64_t goal_index(const struct archiver *a)
{
    return a->moments.count > 0 ? a->moments.items[a->moments.count - 1].index : 0;
}

static int write_job(struct backup_job *job)
{
    struct archiver *a = of_job(job);
    const uint64_t before = a->work.last.index, goal = goal_index(a);
    const int error = backup_archive_write(&a->work, a->moments.items, a->moments.count);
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
    backup_agent_post(a->agent, BACKUP_QUEUE_ARCHIVE, &a->job);
}

/* Handles a finished job. Returns false if it failed, or if its result no longer matters. */
static bool finish_job(struct archiver *a)
{
    struct backup_agent_stats *stats = &a->agent->stats;
    a->job_out = false;
    if ((is_stopping(a) && a->flush != FLUSH_RUNNING) || a->work.lineage != core_lineage(a->agent->config.core)->id) {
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
        a->paused_until_ms = agent_now_ms(a->agent) + a->interval_ms;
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

/* After a gap, the archive continues with entries that no restore can reach until there is a new backup. */
static bool is_restorable(const struct archiver *a)
{
    return a->needed == BACKUP_NEED_NONE && a->work.need == BACKUP_NEED_NONE;
}

static void written(struct backup_job *job);
static void inspected(struct backup_job *job);

static void start_inspection(struct archiver *a, bool has_written)
{
    a->look_index = archivable_index(a);
    a->written_index = has_written ? a->archived_index : UINT64_MAX;
    post(a, inspect_job, inspected);
}

static void write_segment(struct archiver *a)
{
    const struct moments_range range = {.end = {a->work.last.index, a->work.revision, a->work.time_s},
                                        .durable_index = raft_of(a).durable_index,
                                        .current_s = a->current_s,
                                        .now_s = agent_wall_s(a->agent)};
    a->has_all = moments_collect(&a->moments, core_kv(a->agent->config.core), &range);
    if (goal_index(a) > a->work.last.index) {
        CHECK(goal_index(a) <= archivable_index(a), "only durable, committed entries are archived");
        a->work.need = BACKUP_NEED_NONE;
        post(a, write_job, written);
    } else if (!a->has_all) {
        a->due_ms = earlier(a->due_ms, agent_now_ms(a->agent) + SOON_MS); /* the WAL has not synced the entries yet */
    }
}

static void written(struct backup_job *job)
{
    struct archiver *a = of_job(job);
    if (a->work.damage[0] != '\0' && !is_stopping(a)) {
        core_wal_damaged(a->agent->config.core, a->work.damage);
    }
    a->work.damage[0] = '\0';
    a->agent->stats.segments = a->work.written;
    agent_wake(a->agent);
    if (!finish_job(a)) {
        return;
    }
    if (is_restorable(a)) {
        note_restorable(a, a->archived_index);
    }
    if (is_restorable(a) && !is_stopping(a)) {
        orders_announce(a->agent, a->work.lineage, a->archived_index);
    }
    if (a->work.need != BACKUP_NEED_NONE) {
        request_needed_backup(a);
    } else if (a->work.last.index < goal_index(a) || !a->has_all) {
        write_segment(a);
    }
    if (a->inspects_next && !a->job_out && !is_stopping(a)) {
        a->inspects_next = false;
        start_inspection(a, true);
    }
}

/* A listing is not atomic, so two inspections must agree. The leader starts the first backup at once. A follower waits
 * longer, because the leader has probably ordered the backup already. */
static bool is_need_certain(const struct archiver *a, enum backup_need need, bool leads)
{
    return leads ? need == a->needed || need == BACKUP_NEED_FIRST
                 : need == a->needed && agent_now_ms(a->agent) >= a->needed_since_ms + LOOK_INTERVALS * a->interval_ms;
}

static void act_on_inspection(struct archiver *a)
{
    const uint64_t now_ms = agent_now_ms(a->agent);
    struct raft_status status = raft_of(a);
    bool leads = status.role == RAFT_LEADER, behind = a->work.last.index < a->had_index;
    /* A leader has every committed entry, so a longer archive suggests a diverged copy. The backup verifies that. */
    enum backup_need need = leads && a->work.last.index > status.last_index ? BACKUP_NEED_DIVERGED : a->work.need;
    bool certain = is_need_certain(a, need, leads);
    a->needed_since_ms = need == a->needed ? a->needed_since_ms : now_ms;
    a->needed = need;
    a->had_index = archivable_index(a);
    a->look_due_ms = need != BACKUP_NEED_NONE && leads ? 0 : now_ms + LOOK_INTERVALS * a->interval_ms;
    if (is_restorable(a)) {
        note_restorable(a, a->archived_index);
    } else if (certain) {
        request_needed_backup(a);
    }
    /* Without a backup there is nothing to take over, and a write would skip entries that the first backup may lack. */
    bool takes_over = need != BACKUP_NEED_FIRST && (behind || now_ms >= overdue_ms(a));
    bool has_written = a->written_index != UINT64_MAX && a->archived_index >= a->written_index;
    if ((leads && !has_written) || takes_over || a->flush == FLUSH_RUNNING) {
        write_segment(a);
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

/* --- rounds ------------------------------------------------------------------------------------------------------- */

static void follow_lineage(struct archiver *a, uint64_t lineage)
{
    struct backup_agent *agent = a->agent;
    const struct core *core = agent->config.core;
    CHECK(!a->job_out);
    backup_archive_free(&a->work);
    a->work = (struct backup_archive){.store = &agent->stores[BACKUP_QUEUE_ARCHIVE],
                                      .wal = agent->config.wal,
                                      .fork_revision = core_lineage(core)->fork_revision,
                                      .member_id = core_member_id(core),
                                      .cluster_id = core_cluster_id(core),
                                      .lineage = lineage,
                                      .written = a->work.written};
    a->look_due_ms = a->had_index = a->counted_gap = a->archived_index = a->restorable_index = 0;
    a->needed = BACKUP_NEED_NONE;
}

static void start_job(struct archiver *a)
{
    uint64_t lineage = core_lineage(a->agent->config.core)->id;
    if (lineage != a->work.lineage) {
        follow_lineage(a, lineage);
    }
    const bool inspects = agent_now_ms(a->agent) >= a->look_due_ms;
    /* A leader that knows where the archive ends writes first, so that no write waits for a routine inspection. */
    if (!inspects || (a->led_term != 0 && a->look_due_ms != 0)) {
        write_segment(a);
    }
    a->inspects_next = inspects && a->job_out;
    if (inspects && !a->job_out) {
        start_inspection(a, false);
    }
}

static void barrier_passed(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct archiver *a = request->owner;
    (void)response;
    a->current_s = error == 0 ? a->barrier_s : a->current_s;
    a->barrier_until_ms = agent_now_ms(a->agent);
    agent_wake(a->agent);
}

/* The barrier only lets the segment cover the seconds after its last write, so the round does not wait long for it. */
static void start_round(struct archiver *a)
{
    const uint64_t now_ms = agent_now_ms(a->agent);
    const struct raft_status status = raft_of(a);
    const uint64_t led_term = status.role == RAFT_LEADER ? status.term : 0;
    a->look_due_ms = led_term != 0 && led_term == a->led_term ? a->look_due_ms : 0;
    a->led_term = led_term;
    a->due_ms = now_ms + a->interval_ms;
    a->tried_overdue_ms = now_ms >= overdue_ms(a) ? overdue_ms(a) : 0;
    a->round_bytes = wal_written_bytes(a->agent->config.wal);
    a->barrier = (struct core_request){.done = barrier_passed, .owner = a};
    a->barrier_s = agent_wall_s(a->agent);
    bool waits = applied_index(a) > a->archived_index && core_barrier(a->agent->config.core, &a->barrier) == 0;
    a->barrier_until_ms = now_ms + (waits ? earlier(a->interval_ms / 8, SOON_MS) : 0);
}

static uint64_t next_round_ms(const struct archiver *a)
{
    const struct raft_status status = raft_of(a);
    const bool leads = status.role == RAFT_LEADER && !(CANARY(ARCHIVE_KEEPS_TIMER) && a->led_term == 0);
    const bool writes = leads || a->agent->sharing == SHARING_NO;
    const uint64_t overdue = overdue_ms(a);
    /* A takeover that has archived nothing is repeated after an interval. */
    const uint64_t takeover_ms = overdue == a->tried_overdue_ms ? a->due_ms : overdue;
    uint64_t at_ms = !leads ? earlier(a->look_due_ms, takeover_ms) : status.term == a->led_term ? a->due_ms : 0;
    if ((writes && wal_written_bytes(a->agent->config.wal) - a->round_bytes >= EARLY_BYTES) ||
        core_lineage(a->agent->config.core)->id != a->work.lineage) {
        at_ms = 0;
    }
    return later(at_ms, a->paused_until_ms);
}

/* When the next step is due; UINT64_MAX while it waits for a job or for the core. */
static uint64_t next_step_ms(const struct archiver *a)
{
    /* Until the member is ready, its backend may still hold the lineage from before --force-new-cluster. */
    if (a->job_out || !core_ready(a->agent->config.core)) {
        return UINT64_MAX;
    }
    return a->barrier_until_ms != 0 ? a->barrier_until_ms : next_round_ms(a);
}

uint64_t archiver_turn(struct archiver *a)
{
    const uint64_t now_ms = agent_now_ms(a->agent);
    if (core_ready(a->agent->config.core) && a->agent->wants_backup) {
        order_backup(a);
    }
    if (a->barrier_until_ms == 0 && now_ms >= next_step_ms(a)) {
        start_round(a);
    }
    if (a->barrier_until_ms != 0 && now_ms >= a->barrier_until_ms) {
        core_cancel(a->agent->config.core, &a->barrier);
        a->barrier_until_ms = 0;
        start_job(a);
    }
    a->turn_ms = next_step_ms(a);
    return a->turn_ms;
}

bool archiver_watch(struct archiver *a)
{
    backlog_add(&a->backlog, applied_index(a), agent_now_ms(a->agent), a->interval_ms / BACKLOG_GRAINS);
    backlog_drop(&a->backlog, a->restorable_index);
    return next_step_ms(a) < a->turn_ms;
}

/* --- startup and shutdown ----------------------------------------------------------------------------------------- */

void archiver_stop(struct archiver *a)
{
    core_cancel(a->agent->config.core, &a->barrier);
}

bool archiver_flush(struct archiver *a)
{
    if (a->job_out) {
        return false;
    }
    bool lacks = archivable_index(a) > a->archived_index || !is_restorable(a);
    if (a->flush == FLUSH_NONE && core_ready(a->agent->config.core) && lacks && !CANARY(STOP_WITHOUT_ARCHIVING)) {
        a->flush = FLUSH_RUNNING;
        a->look_due_ms = 0;
        start_job(a);
        return false;
    }
    if (a->flush == FLUSH_RUNNING && (a->job.error != 0 || !is_restorable(a))) {
        log_warn("stopping without archiving the last writes",
                 log_str("reason", a->job.error != 0 ? a->job.reason : "the WAL archive needs a full backup"),
                 log_str("advice", "keep the data directory, which has them"));
    }
    a->flush = FLUSH_OVER;
    return true;
}

struct archiver *archiver_new(struct backup_agent *agent)
{
    struct archiver *a = mem_zalloc(sizeof *a);
    uint64_t interval_ms = agent->config.archive_interval_ms;
    a->agent = agent;
    /* A round takes time too, so it starts a second early. */
    a->interval_ms = interval_ms > 2 * SECOND_MS ? interval_ms - SECOND_MS : interval_ms;
    a->paused_until_ms = agent_now_ms(agent) + SECOND_MS;
    archiver_set_space(a, true);
    return a;
}

void archiver_free(struct archiver *a)
{
    backup_archive_free(&a->work);
    free(a);
}
