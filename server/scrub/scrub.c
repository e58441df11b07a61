#include "server/scrub/scrub.h"

#include "base/log.h"
#include "base/os/dir.h"
#include "core/repair/repair.h"
#include "core/repair/wal_repair.h"
#include "server/process/restart.h"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define TICK_MS 1000

/* --- findings ----------------------------------------------------------------------------------------------------- */

static uint64_t finished_wal_repairs(const struct scrub *self)
{
    return self->repairs.summary.counts[REPAIR_WAL][REPAIR_FINISHED];
}

static struct restart_resources resources(void *arg)
{
    const struct scrub *self = arg;
    const int dir = open(self->member->snap_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const uint64_t free_bytes = dir < 0 ? UINT64_MAX : dir_free_bytes(dir);
    if (dir >= 0) {
        close(dir);
    }
    return (struct restart_resources){.allowed = repair_restart_allowed(REPAIR_DATABASE),
                                      .within_limit = self->repairs.summary.within_limit,
                                      .has_spare = self->member->config->etcd_readable,
                                      .free_bytes = free_bytes,
                                      .wal_segment_bytes = WAL_SEGMENT_BYTES};
}

static void report_corrupt_database(struct scrub *self, const char *reason)
{
    wal_hold_complete(self->member->wal, true);
    core_database_corrupt(self->member->core, reason, resources, self);
}

static void report_failed_read(struct scrub *self)
{
    char *reason = repair_restart_take_corruption();
    if (reason != NULL && core_restart_decision(self->member->core) == RESTART_NOT_NEEDED) {
        log_error("a read found a corrupt record", log_str("error", reason));
        vitals_add_event(self->vitals, "a read found corruption in the database");
        report_corrupt_database(self, reason);
        loop_again(self->member->loop);
    }
    free(reason);
}

static void follow_decision(struct scrub *self)
{
    const enum restart_decision decision = core_restart_decision(self->member->core);
    if (decision != self->decision && decision != RESTART_NOT_NEEDED) {
        struct arena arena = {0};
        const struct restart_report report = core_restart_report(self->member->core, &arena);
        log_warn("the database is corrupt", log_str("action", report.action), log_str("advice", report.advice));
        /* The operator is advised to restart the member. That start must repair it, even if the page cache hides the
         * corruption. */
        if (decision == RESTART_WAIT_QUORUM && !self->marked) {
            self->marked = repair_restart_record(CORE_DAMAGE_DATABASE, report.corruption);
        }
        arena_free(&arena);
    }
    self->decision = decision;
}

static const char *wal_action(const struct scrub *self)
{
    return self->member->config->self_heal == SELF_HEAL_OFF
               ? "the member does not repair itself, because of --self-heal=off"
               : "the member repairs its WAL while it runs";
}

static void handle_corruption(struct scrub *self)
{
    const char *file = self->pass.result == SCRUB_WAL_CORRUPT ? "WAL" : "database";
    log_error("a scrub found corruption", log_str("in", file), log_str("error", self->pass.reason));
    vitals_add_event(self->vitals, "a scrub found corruption in the %s", file);
    if (self->pass.result == SCRUB_WAL_CORRUPT) {
        self->wal_corrupt = true;
        self->wal_repairs = finished_wal_repairs(self);
        memcpy(self->wal_reason, self->pass.reason, sizeof self->wal_reason);
        log_warn("handling corruption that a scrub found", log_str("action", wal_action(self)));
        core_wal_damaged(self->member->core, self->wal_reason);
    } else {
        report_corrupt_database(self, self->pass.reason);
    }
    loop_again(self->member->loop);
}

/* --- a pass ------------------------------------------------------------------------------------------------------- */

static void handle_clean(struct scrub *self)
{
    log_info("finished a scrub without finding corruption", log_uint("checked-bytes", self->pass.checked_bytes),
             log_duration("took", self->ended_ns - self->started_ns));
    vitals_add_event(self->vitals, "a scrub found no corruption");
    self->schedule.scrubbed_ms = self->schedule.attempted_ms;
    self->schedule.attempted_ms = 0;
    self->last_clean_s = self->schedule.scrubbed_ms / 1000;
    self->wal_corrupt = false;
    core_database_intact(self->member->core);
    wal_hold_complete(self->member->wal, core_restart_decision(self->member->core) != RESTART_NOT_NEEDED);
    if (self->marked && core_restart_decision(self->member->core) == RESTART_NOT_NEEDED) {
        self->marked = marks_note(self->member->repairs, NULL, ON_DATABASE_VERIFIED) != 0;
    }
    core_compare_hash(self->member->core);
    loop_again(self->member->loop);
}

static void end_pass(struct scrub *self)
{
    self->running = false;
    self->ended_ns = clock_monotonic_ns();
    self->schedule.attempted_ms = member_wall_ms();
    self->results[self->pass.result]++;
    if (self->pass.cached) {
        log_warn("the file system refuses direct reads, so the scrub read mapped pages from memory");
    }
    if (self->pass.result == SCRUB_CLEAN) {
        handle_clean(self);
    } else if (self->pass.result == SCRUB_FAILED) {
        log_warn("failed to finish a scrub", log_str("error", self->pass.reason));
        vitals_add_event(self->vitals, "a scrub could not finish");
    } else {
        handle_corruption(self);
    }
}

static bool poll_pass(struct loop_hook *hook)
{
    struct scrub *self = container_of(hook, struct scrub, hook);
    if (scrub_pass_poll(&self->pass, kv_backend(core_kv(self->member->core)))) {
        loop_hook_remove(self->member->loop, hook);
        scrub_pass_stop(&self->pass);
        end_pass(self);
    }
    return false;
}

static void start_pass(struct scrub *self, const char *trigger)
{
    const struct kv_stats kv = kv_stats(core_kv(self->member->core));
    log_info("starting a scrub", log_str("trigger", trigger));
    self->pass =
        (struct scrub_pass){.loop = self->member->loop,
                            .wal = self->member->engine.log_jobs.wal,
                            .revision = kv.revision,
                            .database_bytes = backend_stats(kv_backend(core_kv(self->member->core))).size_in_use_bytes,
                            .scrubbed_path = self->scrubbed_path};
    self->started_ms = member_wall_ms();
    self->started_ns = clock_monotonic_ns();
    self->running = scrub_pass_start(&self->pass);
    if (self->running) {
        loop_hook_add(self->member->loop, &self->hook);
    } else {
        end_pass(self);
    }
}

static void start_on_request(struct vitals_integrity *integrity)
{
    struct scrub *self = container_of(integrity, struct scrub, integrity);
    if (!self->running) {
        start_pass(self, "request");
    }
}

static bool is_due(struct scrub *self)
{
    size_t count;
    const struct kv_member *members = kv_members(core_kv(self->member->core), &count);
    self->schedule.count = count > 0 ? (int64_t)count : 1;
    self->schedule.rank = 0;
    for (size_t i = 0; i < count; i++) {
        self->schedule.rank += members[i].id < self->member->id;
    }
    int64_t now_ms = member_wall_ms();
    return scrub_due_ms(&self->schedule, now_ms) <= now_ms;
}

static void tick(struct loop_timer *timer)
{
    struct scrub *self = container_of(timer, struct scrub, tick);
    repair_report_refresh(&self->repairs);
    self->wal_corrupt &= finished_wal_repairs(self) <= self->wal_repairs;
    follow_decision(self);
    report_failed_read(self);
    if (!self->running && core_ready(self->member->core) && !core_files_missing(self->member->core) && is_due(self)) {
        start_pass(self, "schedule");
    }
    loop_timer_set(self->member->loop, timer, loop_now_ms(self->member->loop) + TICK_MS);
}

/* --- reports ------------------------------------------------------------------------------------------------------ */

static uint64_t total_bytes(const struct scrub *self, uint64_t checked_bytes)
{
    uint64_t estimate = self->pass.total_bytes;
    return estimate > checked_bytes ? estimate : checked_bytes;
}

static Kedgepb__Scrub *report_pass(const struct scrub *self, struct arena *arena)
{
    Kedgepb__Scrub *scrub = vitals_new(arena, Scrub, scrub);
    scrub->started_ms = self->started_ms;
    scrub->took_ms = ((self->running ? clock_monotonic_ns() : self->ended_ns) - self->started_ns) / 1000000;
    scrub->checked_bytes = self->pass.checked_bytes;
    scrub->total_bytes = total_bytes(self, scrub->checked_bytes);
    if (self->running) {
        return scrub;
    }
    scrub->cached = self->pass.cached;
    if (self->pass.result == SCRUB_CLEAN) {
        scrub->state = KEDGEPB__SCRUB__STATE__CLEAN;
        return scrub;
    }
    scrub->reason = arena_printf(arena, "%s", self->pass.reason);
    if (self->pass.result == SCRUB_FAILED) {
        scrub->state = KEDGEPB__SCRUB__STATE__FAILED;
    } else {
        scrub->state = KEDGEPB__SCRUB__STATE__CORRUPT;
        scrub->action = arena_printf(arena, "%s",
                                     self->pass.result == SCRUB_WAL_CORRUPT
                                         ? wal_action(self)
                                         : core_restart_report(self->member->core, arena).action);
    }
    return scrub;
}

static Kedgepb__Integrity *report(struct vitals_integrity *integrity, struct arena *arena)
{
    const struct scrub *self = container_of(integrity, struct scrub, integrity);
    Kedgepb__Integrity *out = vitals_new(arena, Integrity, integrity);
    out->scrub = self->started_ms == 0 ? NULL : report_pass(self, arena);
    out->last_scrub = self->last_clean_s;
    out->corruption = arena_printf(arena, "%s", self->wal_corrupt ? self->wal_reason : "");
    out->repair = repair_report_last(&self->repairs, self->member->id, arena);
    out->damaged_bytes = self->repairs.summary.damaged_bytes;
    return out;
}

static void print_metrics(struct metrics_source *source, struct buffer *out)
{
    const struct scrub *self = container_of(source, struct scrub, metrics);
    uint64_t checked = self->running ? self->pass.checked_bytes : 0;
    metrics_head(out, "kedge_scrubs_total", "counter", "Scrubs that have ended, by result.");
    metrics_row(out, "kedge_scrubs_total", "result=\"clean\"", (double)self->results[SCRUB_CLEAN]);
    metrics_row(out, "kedge_scrubs_total", "result=\"corrupt\"",
                (double)(self->results[SCRUB_DATABASE_CORRUPT] + self->results[SCRUB_WAL_CORRUPT]));
    metrics_row(out, "kedge_scrubs_total", "result=\"failed\"", (double)self->results[SCRUB_FAILED]);
    metrics_gauge(out, "kedge_scrub_in_progress", "1 while a scrub is running.", self->running);
    metrics_gauge(out, "kedge_scrub_progress_ratio",
                  "The part of the running scrub that is done; 0 if none is running.",
                  checked == 0 ? 0 : (double)checked / (double)total_bytes(self, checked));
    metrics_gauge(out, "kedge_scrub_last_success_timestamp_seconds",
                  "When a scrub last found no corruption; 0 if none has.", (double)self->last_clean_s);
    metrics_gauge(out, "kedge_scrub_corruption_unrepaired",
                  "1 if a scrub or a read found corruption that is not repaired yet.",
                  self->wal_corrupt || core_restart_decision(self->member->core) != RESTART_NOT_NEEDED);
    repair_report_metrics(&self->repairs, out);
}

/* --- start and stop ----------------------------------------------------------------------------------------------- */

static int64_t modified_s(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 ? st.st_mtim.tv_sec : 0;
}

void scrub_start(struct scrub *self, struct member *member, struct services *services, struct metrics_endpoint *metrics)
{
    const struct config *config = member->config;
    *self = (struct scrub){.member = member,
                           .vitals = services->vitals,
                           .integrity = {.report = report, .start_scrub = start_on_request},
                           .metrics = {.print = print_metrics},
                           .tick = {.fire = tick},
                           .hook = {.run = poll_pass},
                           .scrubbed_path = arena_printf(&member->arena, "%s/last-scrub", member->member_dir)};
    self->last_clean_s = modified_s(self->scrubbed_path);
    /* Before the first scrub, use the modification time of member/, which ordinary restarts do not change. */
    int64_t since_s = self->last_clean_s != 0 ? self->last_clean_s : modified_s(member->member_dir);
    self->schedule = (struct scrub_schedule){.interval_ms = config->scrub_interval_ns / 1000000,
                                             .cluster_id = member->cluster_id,
                                             .scrubbed_ms = since_s * 1000,
                                             .started_ms = member_wall_ms()};
    repair_report_init(&self->repairs, member->loop, member->repairs);
    self->vitals->integrity = &self->integrity;
    metrics_endpoint_add(metrics, &self->metrics);
    loop_timer_set(member->loop, &self->tick, loop_now_ms(member->loop) + TICK_MS);
}

void scrub_stop(struct scrub *self)
{
    loop_timer_stop(self->member->loop, &self->tick);
    if (self->running) {
        loop_hook_remove(self->member->loop, &self->hook);
        scrub_pass_stop(&self->pass);
        self->running = false;
    }
    self->vitals->integrity = NULL;
}
