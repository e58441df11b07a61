#include "server/scrub/scrub.h"

#include "base/log.h"
#include "core/heal.h"
#include "core/wal_repair.h"
#include "server/heal/restart.h"
#include <stdio.h>
#include <sys/stat.h>

#define TICK_MS 1000
#define RESTART_DELAY_NS 500000000 /* so that `kedgectl scrub` learns the result first */

/* --- findings ----------------------------------------------------------------------------------------------------- */

static uint64_t finished_wal_repairs(const struct scrub *self)
{
    return self->repairs.summary.counts[REPAIR_WAL][REPAIR_FINISHED];
}

/* A member that still serves from memory is of more use than one that waits for a peer at startup. */
static bool waits_for_peer(const struct scrub *self)
{
    struct core_env *env = &self->member->engine.env;
    size_t count;
    const struct kv_member *members = kv_members(core_kv(self->member->core), &count);
    for (size_t i = 0; i < count; i++) {
        if (members[i].id != self->member->id && env->active_since_ms(env, members[i].id) != 0) {
            return false;
        }
    }
    return count > 1;
}

static void set_action(struct scrub *self, const char *action)
{
    if (self->action == NULL || strcmp(self->action, action) != 0) {
        log_warn("handling corruption that a scrub found", log_str("action", action));
    }
    self->action = action;
}

static void repair_database(struct scrub *self)
{
    if (waits_for_peer(self)) {
        set_action(self, "the member restarts to rebuild its database as soon as another member is reachable");
        return;
    }
    set_action(self, "the member restarts to rebuild its database");
    if (clock_monotonic_ns() < self->restart_ns) {
        return;
    }
    self->restart_wanted = false;
    if (!heal_restart_after_transfer(REPAIR_DATABASE, self->finding_reason)) {
        set_action(self, "the member cannot repair itself and keeps running; save a snapshot before you stop it");
    }
}

static void handle_corruption(struct scrub *self)
{
    const char *file = self->pass.result == SCRUB_WAL_CORRUPT ? "WAL" : "database";
    log_error("a scrub found corruption", log_str("in", file), log_str("error", self->pass.reason));
    vitals_add_event(self->vitals, "a scrub found corruption in the %s", file);
    self->finding = self->pass.result;
    self->action = NULL;
    self->wal_repairs = finished_wal_repairs(self);
    memcpy(self->finding_reason, self->pass.reason, sizeof self->finding_reason);
    if (self->member->config->self_heal == SELF_HEAL_OFF) {
        set_action(self, "the member does not repair itself, because of --self-heal=off");
    } else if (self->finding == SCRUB_WAL_CORRUPT) {
        set_action(self, "the member repairs its WAL while it runs");
        core_wal_damaged(self->member->core, self->finding_reason);
        loop_again(self->member->loop);
    } else {
        if (!self->restart_wanted) { /* repeated scrubs must not postpone it */
            self->restart_ns = self->ended_ns + RESTART_DELAY_NS;
        }
        self->restart_wanted = true;
        repair_database(self);
    }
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
    self->finding = SCRUB_CLEAN;
    self->restart_wanted = false;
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
    self->pass = (struct scrub_pass){.loop = self->member->loop,
                                     .wal = self->member->engine.log_jobs.wal,
                                     .revision = kv.revision,
                                     .database_bytes = kv.size_in_use_bytes,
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
    if (self->finding == SCRUB_WAL_CORRUPT && finished_wal_repairs(self) > self->wal_repairs) {
        self->finding = SCRUB_CLEAN;
    }
    if (self->restart_wanted) {
        repair_database(self);
    } else if (!self->running && core_ready(self->member->core) && is_due(self)) {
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
        scrub->action = arena_printf(arena, "%s", self->action);
    }
    return scrub;
}

static Kedgepb__Integrity *report(struct vitals_integrity *integrity, struct arena *arena)
{
    const struct scrub *self = container_of(integrity, struct scrub, integrity);
    Kedgepb__Integrity *out = vitals_new(arena, Integrity, integrity);
    out->scrub = self->started_ms == 0 ? NULL : report_pass(self, arena);
    out->last_scrub = self->last_clean_s;
    out->corruption = arena_printf(arena, "%s", self->finding == SCRUB_CLEAN ? "" : self->finding_reason);
    out->repair = repair_report_last(&self->repairs, arena);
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
    metrics_gauge(out, "kedge_scrub_corruption_unrepaired", "1 if a scrub found corruption that is not repaired yet.",
                  self->finding != SCRUB_CLEAN);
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
    /* Ordinary restarts do not change member/ itself, so its time tells how long a member has gone without a scrub. */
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
