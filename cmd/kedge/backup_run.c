/* One backup. Three parties take turns: the core's worker makes pieces of an image (core/member/image_feed.h), the
 * backup thread writes them, the loop carries them from one to the other. */
#include "cmd/kedge/backup.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "core/member/image_feed.h"
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define PIECE_BLOBS 8 /* nobody waits for it, so a job of the worker is short */
#define BYTES_PER_SECOND ((uint64_t)128 << 20)
#define HANG_MS 30000          /* a write, a sync, a rename that takes longer */
#define VERIFY_HANG_MS 3600000 /* reading it all back */

enum { MOMENTS = 100 };

enum phase {
    PHASE_COPY,   /* a view is opened, and its image written */
    PHASE_VERIFY, /* synced and read back */
    PHASE_PERMIT, /* waits for the leader */
    PHASE_COMMIT, /* named, noted */
    PHASE_RETAIN, /* older ones go */
    PHASE_CLEAN,  /* it failed: what was written goes */
};

struct backup_run {
    struct backup *backup;
    uint64_t number;
    int64_t since_s, slot_s; /* the writer's note is the thread's */
    enum phase phase;
    struct backup_writer writer;
    struct backup_job job;
    bool job_out;
    uint64_t job_since_ms, begun_ms, permit_until_ms;
    unsigned moved; /* the target's, when it was looked at last */
    atomic_bool cancel;

    struct image_feed feed;
    bool feeding, closing;    /* the feed is not closed yet; it is about to be */
    struct image_piece piece; /* the thread writes this one */
    uint64_t next_ns;         /* the thread's: when it may write the next one */
    bool begun;               /* the target is ready to be written */
    bool taken;               /* somebody has taken this slot's already */

    bool ended; /* success or failure was told */
    bool committed;
    size_t removed;
    void (*on_end)(void *owner, const struct backup_note *note, const char *error);
    void *owner;
};

int64_t backup_wall_s(void)
{
    return member_wall_ms() / 1000;
}

void backup_slot_known(struct backup *backup, int64_t slot_s)
{
    backup->last_slot_s = backup_lead_later_s(backup->last_slot_s, slot_s, backup_wall_s());
}

static uint64_t now_ms(const struct backup_run *run)
{
    return loop_now_ms(run->backup->loop);
}

/* --- jobs for the thread ------------------------------------------------------------------------------------------ */

static struct backup_run *of_job(struct backup_job *job)
{
    return container_of(job, struct backup_run, job);
}

static void post(struct backup_run *run, void (*work)(struct backup_job *job), void (*done)(struct backup_job *job))
{
    CHECK(!run->job_out);
    run->job_out = true;
    run->job_since_ms = now_ms(run);
    run->job.run = work;
    run->job.done = done;
    backup_thread_post(&run->backup->writer, &run->job);
}

static void keep_reason(struct backup_run *run, int error)
{
    run->job.error = error;
    if (error != 0) {
        snprintf(run->job.reason, sizeof run->job.reason, "%s", run->backup->writing.reason);
    }
}

static void begin_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    int error = backup_store_find_slot(run->writer.store, run->slot_s, &run->writer.note);
    run->taken = error == 1;
    if (error == 0) {
        error = backup_writer_begin(&run->writer);
    }
    keep_reason(run, error < 0 ? error : 0);
}

/* Nobody waits for a scheduled backup, but clients wait for the disk: no more than so much a second. */
static void pace(struct backup_run *run, size_t bytes)
{
    uint64_t now_ns = clock_monotonic_ns();
    uint64_t rest_ns = run->next_ns > now_ns ? run->next_ns - now_ns : 0;
    clock_rest_ns(rest_ns);
    run->next_ns = now_ns + rest_ns + bytes * UINT64_C(1000000000) / BYTES_PER_SECOND;
}

static void write_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    struct image_piece *piece = &run->piece;
    int error = 0;
    FAILPOINT(backupWrite);
    pace(run, piece->count * IMAGE_BLOB_BYTES);
    for (size_t i = 0; i < piece->count && error == 0; i++) {
        error = backup_writer_write(&run->writer, shared_bytes(piece->blobs[i]));
    }
    if (error == 0 && piece->last) {
        error = backup_writer_write(&run->writer, bytes_of(piece->checksum, sizeof piece->checksum));
    }
    keep_reason(run, error);
}

static void verify_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    FAILPOINT(backupBeforeVerify);
    keep_reason(run, backup_writer_finish(&run->writer, &run->cancel));
}

static void commit_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    FAILPOINT(backupBeforeCommit);
    keep_reason(run, atomic_load(&run->cancel) ? ERR_STOPPED : backup_writer_commit(&run->writer));
}

static void retain_job(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    FAILPOINT(backupBeforeRetain);
    keep_reason(run, backup_store_retain(&run->backup->writing, run->writer.note.time_s, &run->removed));
}

static void clean_job(struct backup_job *job)
{
    backup_writer_abort(&of_job(job)->writer);
}

/* --- the end ------------------------------------------------------------------------------------------------------ */

/* When neither the thread nor the worker has anything of it any more. */
static void settle(struct backup_run *run)
{
    struct backup *backup = run->backup;
    if (run->job_out || run->feeding || !run->ended) {
        return;
    }
    backup->run = NULL;
    backup_run_free(run);
    backup_turn(backup);
}

void backup_run_free(struct backup_run *run)
{
    image_piece_free(&run->piece);
    free(run);
}

static void tell(struct backup_run *run, const char *error)
{
    run->ended = true;
    run->backup->finished = run->number;
    run->backup->finished_well = error == NULL;
    if (run->on_end != NULL) {
        run->on_end(run->owner, &run->writer.note, error);
    }
}

static void close_feed(struct backup_run *run)
{
    if (run->feeding && !run->closing) {
        run->closing = true;
        image_feed_close(&run->feed);
    }
}

static void cleaned(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    run->job_out = false;
    settle(run);
}

static void clean(struct backup_run *run)
{
    if (run->job_out) {
        atomic_store(&run->backup->writing.target->stop, true);
    } else if (run->phase != PHASE_CLEAN) {
        atomic_store(&run->backup->writing.target->stop, false);
        run->phase = PHASE_CLEAN;
        post(run, clean_job, cleaned);
    }
}

static void fail(struct backup_run *run, const char *why)
{
    struct backup *backup = run->backup;
    if (run->ended) {
        return;
    }
    atomic_store(&run->cancel, true);
    backup->failures++;
    backup->last_failure_s = backup_wall_s();
    snprintf(backup->last_error, sizeof backup->last_error, "%s", why);
    log_error("backup failed", log_str("target", backup->config->backup_dir), log_str("error", why));
    tell(run, why);
    clean(run);
    close_feed(run);
    backup_turn(backup);
}

/* What the thread gave back: false if it is not to go on. */
static bool take_back(struct backup_run *run)
{
    run->job_out = false;
    if (run->ended) {
        clean(run);
        return false;
    }
    if (run->job.error != 0) {
        char why[512];
        snprintf(why, sizeof why, "%s", run->job.reason);
        fail(run, why);
        return false;
    }
    return true;
}

static void retained(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    struct backup *backup = run->backup;
    run->job_out = false;
    if (job->error == ERR_PERMISSION_DENIED) {
        if (!backup->told_kept) {
            log_warn("the target keeps backups that are not needed any more", log_str("error", job->reason));
        }
        backup->told_kept = true;
    } else if (job->error != 0) {
        backup->failures++;
        backup->last_failure_s = backup_wall_s();
        snprintf(backup->last_error, sizeof backup->last_error, "%s", job->reason);
        log_error("failed to remove old backups", log_str("error", job->reason));
    } else if (run->removed > 0) {
        log_info("removed old backups", log_uint("count", run->removed));
    }
    if (!run->ended) {
        tell(run, NULL);
    }
    settle(run);
}

static void committed(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    struct backup *backup = run->backup;
    if (!take_back(run)) {
        return;
    }
    const struct backup_note *note = &run->writer.note;
    run->committed = true;
    backup->last = *note;
    backup->successes++;
    backup_slot_known(backup, note->slot_s);
    log_info("took a backup", log_str("name", note->name), log_int("revision", note->revision),
             log_uint("size", note->size), log_uint("stored-size", note->stored_size), log_uint("hash", note->hash),
             log_duration("took", note->duration_ms * 1000000));
    run->phase = PHASE_RETAIN;
    post(run, retain_job, retained);
}

static void verified(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    if (take_back(run)) {
        run->phase = PHASE_PERMIT;
    }
}

/* --- the copy ----------------------------------------------------------------------------------------------------- */

static void write_next(struct backup_run *run);

static void written(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    if (!take_back(run)) {
        return;
    }
    if (run->piece.last) {
        run->phase = PHASE_VERIFY;
        close_feed(run);
        post(run, verify_job, verified);
    } else {
        write_next(run);
    }
}

static void write_next(struct backup_run *run)
{
    image_piece_free(&run->piece);
    if (image_feed_take(&run->feed, &run->piece)) {
        post(run, write_job, written);
    }
}

/* By a member that died before anybody learned of it. */
static void already_taken(struct backup_run *run)
{
    struct backup *backup = run->backup;
    const struct backup_note *note = &run->writer.note;
    log_info("this slot's backup is there already", log_str("name", note->name));
    backup->last = *note;
    backup_slot_known(backup, note->slot_s);
    tell(run, NULL);
    close_feed(run);
    backup_turn(backup);
}

static void ready_to_write(struct backup_job *job)
{
    struct backup_run *run = of_job(job);
    if (!take_back(run)) {
        return;
    }
    if (run->taken) {
        already_taken(run);
    } else {
        run->begun = true;
        write_next(run);
    }
}

static struct backup_run *of_feed(struct image_feed *feed)
{
    return container_of(feed, struct backup_run, feed);
}

/* When was what in the history that the image has: a hundred moments at most, or a few more. */
static void note_moments(struct backup_run *run, const struct core_view *view)
{
    struct backup_note *note = &run->writer.note;
    struct kv *kv = core_kv(run->backup->member->core);
    int64_t least = view->compact_revision > 0 ? view->compact_revision : 1;
    int64_t since_s = kv_time_of(kv, least + 1), step_s = 1 + (note->state_s - since_s) / MOMENTS;
    for (int64_t at_s = note->state_s - 1; since_s > 0 && at_s >= since_s; at_s -= step_s) {
        struct moment m;
        if (kv_moment_at(kv, at_s, &m) != 0 || (m.index != UINT64_MAX && m.revision < least) ||
            !backup_note_add_moment(note, at_s, m.revision < note->revision ? m.revision : note->revision)) {
            break;
        }
    }
}

static void opened(struct image_feed *feed)
{
    struct backup_run *run = of_feed(feed);
    run->writer.note.revision = feed->view->revision;
    run->writer.note.index = feed->view->at.index;
    run->writer.note.state_s = backup_wall_s() + 1;
    note_moments(run, feed->view);
    post(run, begin_job, ready_to_write);
}

static void ready(struct image_feed *feed)
{
    struct backup_run *run = of_feed(feed);
    if (run->begun) {
        write_next(run);
    }
}

static void failed(struct image_feed *feed, int error)
{
    fail(of_feed(feed), error == ERR_STOPPED   ? "the member stops"
                        : error == ERR_TIMEOUT ? "the target has taken nothing for 30 s"
                                               : error_text(error));
}

static void closed(struct image_feed *feed)
{
    struct backup_run *run = of_feed(feed);
    run->feeding = false;
    settle(run);
}

void backup_run_start(struct backup *backup, uint64_t number, int64_t slot_s,
                      void (*on_end)(void *owner, const struct backup_note *note, const char *error), void *owner)
{
    static const struct image_target target = {.opened = opened, .ready = ready, .failed = failed, .closed = closed};
    struct backup_run *run = mem_zalloc(sizeof *run);
    CHECK(backup->run == NULL && backup->writing.target != NULL);
    run->backup = backup;
    run->number = number;
    run->on_end = on_end;
    run->owner = owner;
    run->begun_ms = loop_now_ms(backup->loop);
    run->since_s = backup_wall_s();
    run->slot_s = slot_s;
    run->writer = (struct backup_writer){
        .store = &backup->writing,
        .note = {.time_s = run->since_s,
                 .slot_s = slot_s,
                 .zstd = strcmp(backup->config->backup_compress, "zstd") == 0,
                 .member_id = backup->member->id,
                 .cluster_id = backup->member->cluster_id},
    };
    snprintf(run->writer.note.member, sizeof run->writer.note.member, "%s", backup->config->name);
    run->feed = (struct image_feed){.target = &target, .piece_blobs = PIECE_BLOBS, .checksum = true};
    backup->run = run;
    atomic_store(&backup->writing.target->stop, false);
    run->permit_until_ms = run->begun_ms + BACKUP_PERMIT_MS;
    log_info("taking a backup", log_str("target", backup->config->backup_dir), log_int("slot", slot_s));
    run->feeding = image_feed_open(&run->feed, backup->member->core) == 0;
    if (!run->feeding) {
        fail(run, "the member stops");
    }
}

/* --- from outside ------------------------------------------------------------------------------------------------- */

void backup_run_permit(struct backup_run *run)
{
    if (run->ended) {
        return;
    }
    run->permit_until_ms = now_ms(run) + BACKUP_PERMIT_MS;
    if (run->phase == PHASE_PERMIT) {
        run->phase = PHASE_COMMIT;
        run->writer.note.duration_ms = now_ms(run) - run->begun_ms;
        post(run, commit_job, committed);
    }
}

/* A far away target takes a piece little by little. While it does the view of the store stays. */
static void see_progress(struct backup_run *run)
{
    unsigned moved = atomic_load(&run->backup->writing.target->moved);
    if (moved == run->moved) {
        return;
    }
    run->moved = moved;
    run->job_since_ms = now_ms(run);
    if (run->feeding && !run->closing) {
        image_feed_progress(&run->feed);
    }
}

void backup_run_tick(struct backup_run *run)
{
    bool patient = run->phase == PHASE_VERIFY || (run->phase != PHASE_COPY && run->backup->writing.target->patient);
    uint64_t hang_ms = patient ? VERIFY_HANG_MS : HANG_MS;
    if (run->ended) {
        return;
    }
    see_progress(run);
    if (run->committed) {
        if (run->job_out && now_ms(run) >= run->job_since_ms + hang_ms) {
            tell(run, NULL); /* the backup is there, only the old ones are still too */
        }
        return;
    }
    if (run->job_out && now_ms(run) >= run->job_since_ms + hang_ms) {
        fail(run, "the target hangs");
    } else if (now_ms(run) >= run->permit_until_ms) {
        fail(run, "no leader has asked for it for 5 s");
    }
}

void backup_run_give_up(struct backup_run *run, const char *why)
{
    if (!run->committed) {
        fail(run, why);
    }
}

void backup_run_forget_owner(struct backup *backup, void *owner)
{
    if (backup->run != NULL && backup->run->owner == owner) {
        backup->run->on_end = NULL;
    }
}

uint64_t backup_run_number(const struct backup_run *run)
{
    return run->number;
}

int64_t backup_run_slot_s(const struct backup_run *run)
{
    return run->slot_s;
}

int64_t backup_run_since_s(const struct backup_run *run)
{
    return run->since_s;
}

bool backup_run_ended(const struct backup_run *run)
{
    return run->ended;
}

bool backup_run_hangs(const struct backup_run *run)
{
    return run->ended && run->job_out && now_ms(run) >= run->job_since_ms + HANG_MS;
}
