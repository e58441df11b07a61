/* Runs one backup, from the order to retention. The phases are listed below.
 *
 * The barrier ensures that the backup has everything that was committed when it was ordered. It also shows whether this
 * cluster wrote the destination's files: they were listed before the barrier, so this member must then have all their
 * entries. If not, a copy of the cluster wrote them, and the cluster starts a new lineage. */
#include "core/backup/agent_impl.h"

#include "base/canary.h"
#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "core/member/snapshot_stream.h"
#include "snapshot/backup/backup_proof.h"
#include "snapshot/backup/backup_retain.h"
#include <stdio.h>
#include <stdlib.h>

#define CHUNK_BLOBS 8 /* per chunk; small, so that a backup never occupies the worker for long */
#define TICK_MS 500
#define HANG_MS 30000          /* the timeout for a write, a sync or a rename, and for a new lineage */
#define VERIFY_HANG_MS 3600000 /* the timeout for reading the backup back */

enum phase {
    PHASE_SURVEY,  /* list this lineage's files in the destination */
    PHASE_BARRIER, /* catch up with the cluster, then compare the WAL with those files */
    PHASE_FORK,    /* the histories differ: wait for a new lineage, then start over */
    PHASE_COPY,    /* the core's worker produces snapshot chunks, and jobs write them */
    PHASE_VERIFY,  /* the snapshot is synced and read back */
    PHASE_PERMIT,  /* wait for the leader to renew the permit */
    PHASE_COMMIT,  /* the snapshot gets its name and its manifest */
    PHASE_RETAIN,  /* old backups are removed */
    PHASE_CLEAN,   /* after a failure, what was written is removed */
};

struct backup_run {
    struct backup_agent *agent;
    uint64_t number;
    int64_t since_s, slot_s;
    enum phase phase;
    struct backup_now *now;
    bool ended; /* success or failure has been reported */
    uint64_t started_ms, permit_until_ms;

    /* A job owns these while it runs. */
    struct backup_job job;
    struct backup_writer writer;
    struct snapshot_chunk chunk;
    bool slot_taken;    /* the slot's backup exists; its member died before reporting it */
    uint64_t end_index; /* the last index that the destination has for this lineage */
    struct backup_tips tips;
    uint64_t applied_index; /* a new leader may replace later entries, so the tips are compared only up to here */
    bool diverged;
    struct backup_removal removal;

    bool job_out;
    uint64_t job_since_ms;
    unsigned moved; /* the target's progress counter, as last seen */
    atomic_bool cancel;

    struct core_request barrier;
    struct backup_point at_barrier; /* the time and revision when it started */
    struct snapshot_stream feed;
    bool feeding, closing; /* the snapshot stream is open; its close was requested */
    bool writable;         /* the writer is ready for the first chunk */
};

static struct backup_target *target_of(const struct backup_run *run)
{
    return run->agent->stores[BACKUP_QUEUE_WRITE].target;
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

static struct backup_run *of_job(struct backup_job *job)
{
    return container_of(job, struct backup_run, job);
}

static void post(struct backup_run *run, int (*work)(struct backup_job *job), void (*done)(struct backup_job *job))
{
    CHECK(!run->job_out && (!run->ended || run->phase == PHASE_CLEAN));
    run->job_out = true;
    run->applied_index = kv_applied_index(core_kv(run->agent->config.core));
    run->job_since_ms = agent_now_ms(run->agent);
    run->job = (struct backup_job){.run = work, .done = done};
    backup_agent_post(run->agent, BACKUP_QUEUE_WRITE, &run->job);
}

static void read_lineage(struct backup_run *run, const struct backup_catalog *catalog)
{
    struct backup_manifest *manifest = &run->writer.manifest;
    const struct backup_lineage *own = backup_catalog_lineage(catalog, manifest->lineage.id);
    const struct backup_lineage *parent = backup_catalog_lineage(catalog, manifest->lineage.parent);
    run->end_index = own != NULL ? own->end.index : 0;
    run->tips = backup_tips_of(own);
    manifest->parent_end = own != NULL && own->backup_count > 0 ? own->backups[0].parent_end
                           : parent != NULL                     ? parent->end
                                                                : (struct backup_point){0};
    for (size_t i = 0; own != NULL && i < own->backup_count && run->slot_s != 0; i++) {
        if (own->backups[i].slot_s == run->slot_s && backup_manifest_is_good(&own->backups[i])) {
            *manifest = own->backups[i];
            run->slot_taken = true;
        }
    }
}

static int survey_job(struct backup_job *job)
{
    struct backup_catalog catalog;
    const struct backup_shortcuts shortcuts = {.cached_manifests = true};
    int error = backup_catalog_skim(job->store, &shortcuts, &catalog);
    if (error == 0 && catalog.unreadable_count > 0) {
        /* An outage that begins after the listing hides manifests, and every later backup would inherit a wrong
         * parent_end. The second listing fails in that case. A manifest that stays unreadable must not stop backups. */
        backup_catalog_free(&catalog);
        error = backup_catalog_skim(job->store, &shortcuts, &catalog);
    }
    if (error == 0) {
        read_lineage(of_job(job), &catalog);
    }
    backup_catalog_free(&catalog);
    return error;
}

static int compare_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    run->diverged = backup_tips_differ(&run->tips, run->agent->config.wal, run->applied_index);
    return 0;
}

static int begin_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    run->writer.manifest.proof = backup_proof_at(run->agent->config.wal, run->writer.manifest.index);
    return backup_writer_begin(&run->writer);
}

static int write_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    struct backup_host *host = run->agent->config.host;
    struct snapshot_chunk *chunk = &run->chunk;
    int error = 0;
    FAILPOINT(backupWrite);
    if (host->pace != NULL) {
        host->pace(host, chunk->count * SNAPSHOT_BLOB_BYTES);
    }
    for (size_t i = 0; i < chunk->count && error == 0; i++) {
        error = backup_writer_write(&run->writer, shared_bytes(chunk->blobs[i]));
    }
    if (error == 0 && chunk->last) {
        error = backup_writer_write(&run->writer, bytes_of(chunk->checksum, sizeof chunk->checksum));
    }
    return error;
}

static int verify_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    FAILPOINT(backupBeforeVerify);
    return backup_writer_finish(&run->writer, &run->cancel);
}

static int commit_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    FAILPOINT(backupBeforeCommit);
    return atomic_load(&run->cancel) ? ERR_STOPPED : backup_writer_commit(&run->writer);
}

static int retain_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    const struct backup_manifest *manifest = &run->writer.manifest;
    struct backup_catalog catalog;
    FAILPOINT(backupBeforeRetain);
    int error = backup_catalog_skim(job->store, &(struct backup_shortcuts){.cached_manifests = true}, &catalog);
    const struct backup_lineage *own = backup_catalog_lineage(&catalog, manifest->lineage.id);
    run->tips = backup_tips_of(own);
    /* A copy of this cluster may have written since the survey. The next backup then starts a new lineage. */
    if (error == 0 && own != NULL && (own->backup_count == 0 || own->backups[0].index <= manifest->index) &&
        !backup_tips_differ(&run->tips, run->agent->config.wal, run->applied_index)) {
        error = backup_retain(job->store, &catalog, own, &run->agent->config.keep, manifest->time_s, &run->removal);
    }
    backup_catalog_free(&catalog);
    return error;
}

static int clean_job(struct backup_job *job)
{
    backup_writer_abort(&of_job(job)->writer);
    return 0;
}

/* --- finishing ---------------------------------------------------------------------------------------------------- */

void run_free(struct backup_run *run)
{
    backup_writer_abort(&run->writer);
    snapshot_chunk_free(&run->chunk);
    free(run);
}

/* Frees the run once neither a job nor the worker uses it. */
static void free_if_unused(struct backup_run *run)
{
    struct backup_agent *agent = run->agent;
    if (!run->job_out && !run->feeding && run->ended) {
        agent->run = NULL;
        run_free(run);
        agent_wake(agent);
    }
}

static void report_end(struct backup_run *run, const char *error)
{
    CHECK(!run->ended && (error != NULL || run->phase == PHASE_RETAIN || run->slot_taken));
    run->ended = true;
    run->agent->finished = run->number;
    run->agent->finished_well = error == NULL;
    if (run->now != NULL) {
        run->now->done(run->now, error == NULL ? &run->writer.manifest : NULL, error, true);
    }
}

static void close_feed(struct backup_run *run)
{
    if (run->feeding && !run->closing) {
        run->closing = true;
        snapshot_stream_close(&run->feed);
    }
}

static void cleaned(struct backup_job *job)
{
    of_job(job)->job_out = false;
    free_if_unused(of_job(job));
}

/* Removes the partial backup, or first interrupts the running job. Either way, a job keeps the run allocated. */
static void clean(struct backup_run *run)
{
    atomic_store(&target_of(run)->stop, run->job_out);
    if (!run->job_out) {
        run->phase = PHASE_CLEAN;
        post(run, clean_job, cleaned);
    }
}

static void fail(struct backup_run *run, const char *why)
{
    if (run->ended) {
        return;
    }
    CHECK(run->phase != PHASE_RETAIN, "a committed backup must not be aborted");
    atomic_store(&run->cancel, true);
    core_cancel(run->agent->config.core, &run->barrier);
    agent_failed(run->agent, "backup failed", why);
    report_end(run, why);
    clean(run);
    close_feed(run);
    agent_wake(run->agent);
}

/* Handles a finished job. Returns false if the backup does not continue. */
static bool finish_job(struct backup_run *run)
{
    run->job_out = false;
    if (run->ended) {
        clean(run);
    } else if (run->job.error != 0) {
        fail(run, run->job.reason);
    }
    return !run->ended;
}

static void retained(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    run->job_out = false;
    agent_report_retention(run->agent, job, run->removal.backups);
    if (!run->ended) {
        report_end(run, NULL);
    }
    free_if_unused(run);
}

static void note_success(struct backup_run *run)
{
    struct backup_agent *agent = run->agent;
    agent->stats.last = run->writer.manifest;
    agent->stats.failing = false;
    agent->wants_backup = false;
    agent_slot_taken(agent, run->slot_s);
    agent->checked_slot_s = run->slot_s != 0 ? agent->last_slot_s : agent->checked_slot_s;
}

static void committed(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    const struct backup_manifest *manifest = &run->writer.manifest;
    if (!finish_job(run)) {
        return;
    }
    CHECK(run->phase == PHASE_COMMIT && !run->writer.begun, "retention needs a committed backup");
    note_success(run);
    run->agent->stats.successes++;
    CANARY_LEAK(BACKUP_LEAKS, 1000);
    log_info("took a backup", log_str("name", manifest->name), log_int("revision", manifest->revision),
             log_uint("size", manifest->size), log_uint("stored-size", manifest->stored_size),
             log_uint("hash", manifest->hash), log_duration("took", manifest->duration_ms * 1000000),
             log_hex("lineage", manifest->lineage.id));
    run->phase = PHASE_RETAIN;
    post(run, retain_job, retained);
}

static void verified(struct backup_job *job)
{
    if (finish_job(of_job(job))) {
        CHECK(of_job(job)->phase == PHASE_VERIFY && of_job(job)->chunk.last, "only a whole backup may be committed");
        of_job(job)->phase = PHASE_PERMIT;
    }
}

/* --- the copy ----------------------------------------------------------------------------------------------------- */

static void write_next(struct backup_run *run);

static void written(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    if (!finish_job(run)) {
        return;
    }
    if (run->chunk.last) {
        run->phase = PHASE_VERIFY;
        close_feed(run);
        post(run, verify_job, verified);
    } else {
        run->writable = true;
        write_next(run);
    }
}

static void write_next(struct backup_run *run)
{
    snapshot_chunk_free(&run->chunk);
    if (snapshot_stream_take(&run->feed, &run->chunk)) {
        post(run, write_job, written);
    }
}

static struct backup_run *of_feed(struct snapshot_stream *feed)
{
    return container_of(feed, struct backup_run, feed);
}

static void feed_opened(struct snapshot_stream *feed)
{
    struct backup_run *run = of_feed(feed);
    CHECK(feed->view->at.index >= run->applied_index, "the backup lacks entries from before its barrier");
    describe_view(&run->writer.manifest, core_kv(run->agent->config.core), feed->view, run->at_barrier,
                  agent_wall_s(run->agent));
    post(run, begin_job, written);
}

static void feed_ready(struct snapshot_stream *feed)
{
    if (of_feed(feed)->writable) {
        write_next(of_feed(feed));
    }
}

static void feed_failed(struct snapshot_stream *feed, int error)
{
    fail(of_feed(feed), error == ERR_STOPPED   ? "the member is stopping"
                        : error == ERR_TIMEOUT ? "the backup has made no progress for 30 s"
                                               : error_text(error));
}

static void feed_closed(struct snapshot_stream *feed)
{
    of_feed(feed)->feeding = false;
    free_if_unused(of_feed(feed));
}

static void start_copy(struct backup_run *run)
{
    static const struct snapshot_consumer target = {
        .opened = feed_opened, .ready = feed_ready, .failed = feed_failed, .closed = feed_closed};
    CHECK(!run->diverged && !run->slot_taken);
    run->phase = PHASE_COPY;
    run->feed = (struct snapshot_stream){.target = &target, .chunk_blobs = CHUNK_BLOBS, .checksum = true};
    run->feeding = snapshot_stream_open(&run->feed, run->agent->config.core) == 0;
    if (!run->feeding) {
        fail(run, "the member is stopping");
    }
    agent_wake(run->agent);
}

/* --- before the copy ---------------------------------------------------------------------------------------------- */

static void start_survey(struct backup_run *run);

static void start_fork(struct backup_run *run)
{
    log_warn("the destination holds other writes under this cluster's lineage; starting a new lineage",
             log_hex("lineage", run->writer.manifest.lineage.id),
             log_str("cause", "the data directory was copied, or rolled back to an earlier state"));
    run->phase = PHASE_FORK;
    core_lineage_diverged(run->agent->config.core);
    agent_wake(run->agent);
}

static void compared(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    if (!finish_job(run)) {
        return;
    }
    if (core_lineage(run->agent->config.core)->id != run->writer.manifest.lineage.id) {
        start_survey(run);
    } else if (run->diverged) {
        start_fork(run);
    } else {
        start_copy(run);
    }
}

static void barrier_passed(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct backup_run *run = request->owner;
    char why[256];
    (void)response;
    if (error != 0) {
        snprintf(why, sizeof why, "this member cannot confirm that its data is current (%s)", error_text(error));
        fail(run, why);
    } else if (kv_applied_index(core_kv(run->agent->config.core)) < run->end_index && !CANARY(LINEAGE_IS_CLUSTER_ID)) {
        start_fork(run);
    } else {
        post(run, compare_job, compared);
    }
}

static void start_barrier(struct backup_run *run)
{
    run->phase = PHASE_BARRIER;
    run->at_barrier.time_s = agent_wall_s(run->agent);
    run->at_barrier.revision = kv_revision(core_kv(run->agent->config.core));
    run->barrier = (struct core_request){.done = barrier_passed, .owner = run};
    int error = core_barrier(run->agent->config.core, &run->barrier);
    if (error != 0) {
        fail(run, error_text(error));
    }
    agent_wake(run->agent);
}

static void surveyed(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    if (!finish_job(run)) {
        return;
    }
    if (run->slot_taken) {
        log_info("the backup for this slot already exists", log_str("name", run->writer.manifest.name));
        note_success(run);
        report_end(run, NULL);
        free_if_unused(run);
    } else if (CANARY(BACKUP_WITHOUT_BARRIER)) {
        start_copy(run);
    } else {
        start_barrier(run);
    }
}

static void start_survey(struct backup_run *run)
{
    run->phase = PHASE_SURVEY;
    run->writer.manifest.lineage = *core_lineage(run->agent->config.core);
    post(run, survey_job, surveyed);
}

void run_start(struct backup_agent *agent, uint64_t number, int64_t slot_s, struct backup_now *now)
{
    const struct backup_agent_config *config = &agent->config;
    struct backup_run *run = mem_alloc(sizeof *run);
    CHECK(agent->run == NULL);
    *run = (struct backup_run){.agent = agent,
                               .number = number,
                               .since_s = agent_wall_s(agent),
                               .slot_s = slot_s,
                               .now = now,
                               .started_ms = agent_now_ms(agent),
                               .permit_until_ms = agent_now_ms(agent) + BACKUP_PERMIT_MS,
                               .writer = {.store = &agent->stores[BACKUP_QUEUE_WRITE]}};
    run->writer.manifest = (struct backup_manifest){.time_s = run->since_s,
                                                    .slot_s = slot_s,
                                                    .zstd = config->zstd,
                                                    .member_id = core_member_id(config->core),
                                                    .cluster_id = core_cluster_id(config->core)};
    snprintf(run->writer.manifest.member, sizeof run->writer.manifest.member, "%s", config->name);
    agent->run = run;
    atomic_store(&target_of(run)->stop, false);
    log_info("taking a backup", log_str("target", config->destination), log_int("slot", slot_s));
    start_survey(run);
}

/* --- calls from the agent ----------------------------------------------------------------------------------------- */

void run_permit(struct backup_run *run, uint64_t number)
{
    uint64_t now_ms = agent_now_ms(run->agent);
    if (run->ended || run->number != number) {
        return;
    }
    run->permit_until_ms = now_ms + BACKUP_PERMIT_MS;
    if (run->phase == PHASE_PERMIT) {
        run->phase = PHASE_COMMIT;
        run->writer.manifest.duration_ms = now_ms - run->started_ms;
        post(run, commit_job, committed);
    }
}

/* A slow destination takes long for one chunk. While it makes progress, neither the job nor the view times out. */
static void note_progress(struct backup_run *run)
{
    unsigned moved = atomic_load(&target_of(run)->moved);
    if (moved != run->moved) {
        run->moved = moved;
        run->job_since_ms = agent_now_ms(run->agent);
        if (run->feeding && !run->closing) {
            snapshot_stream_progress(&run->feed);
        }
    }
}

static bool is_overdue(const struct backup_run *run)
{
    bool patient = run->phase == PHASE_VERIFY || (run->phase > PHASE_VERIFY && target_of(run)->patient);
    bool waits = run->job_out || run->phase == PHASE_FORK;
    return waits && agent_now_ms(run->agent) >= run->job_since_ms + (patient ? VERIFY_HANG_MS : HANG_MS);
}

uint64_t run_turn(struct backup_run *run)
{
    uint64_t now_ms = agent_now_ms(run->agent);
    if (run->ended) {
        return UINT64_MAX;
    }
    note_progress(run);
    if (run->phase == PHASE_RETAIN) {
        if (is_overdue(run)) {
            report_end(run, NULL); /* the backup succeeded; only the removal of old ones hangs */
        }
    } else if (run->phase == PHASE_FORK &&
               core_lineage(run->agent->config.core)->id != run->writer.manifest.lineage.id) {
        start_survey(run);
    } else if (is_overdue(run)) {
        fail(run, run->job_out ? "the backup destination does not respond" : "the cluster did not start a new lineage");
    } else if (now_ms >= run->permit_until_ms) {
        fail(run, "no leader has renewed the permit for this backup for 5 s");
    }
    return now_ms + TICK_MS;
}

void run_abort(struct backup_run *run, const char *why)
{
    if (run->phase != PHASE_RETAIN) {
        fail(run, why);
    }
}

void run_report(const struct backup_run *run, struct backup_report *report)
{
    report->running = run->ended ? 0 : run->number;
    report->running_slot_s = run->ended ? 0 : run->slot_s;
}

void run_forget(struct backup_run *run, const struct backup_now *now)
{
    run->now = run->now == now ? NULL : run->now;
}

int64_t run_since_s(const struct backup_run *run)
{
    return run->ended ? 0 : run->since_s;
}

bool run_hangs(const struct backup_run *run)
{
    return run->ended && run->job_out && agent_now_ms(run->agent) >= run->job_since_ms + HANG_MS;
}
