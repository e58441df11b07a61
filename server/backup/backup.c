/* Runs the backup agent inside the server: its timer, its peer endpoints and its metrics. */
#include "server/backup/backup.h"

#include "base/log.h"
#include "base/os/clock.h"
#include "base/text/size.h"
#include <sys/statvfs.h>

#define BYTES_PER_SECOND ((uint64_t)128 << 20)
#define FLUSH_NS UINT64_C(5000000000)
#define FLUSH_POLL_NS 1000000
#define FREE_PERCENT 20 /* below this share of free space on its disk, the WAL is not kept for the archive */

static struct backup *of_host(struct backup_host *host)
{
    return container_of(host, struct backup, host);
}

/* --- the host ----------------------------------------------------------------------------------------------------- */

static void post_job(struct backup_host *host, enum backup_queue queue, struct backup_job *job)
{
    backup_thread_post(&of_host(host)->threads[queue], job);
}

static uint64_t host_now_ms(struct backup_host *host)
{
    return loop_now_ms(of_host(host)->member->loop);
}

static int64_t host_wall_ms(struct backup_host *host)
{
    (void)host;
    return member_wall_ms();
}

static void wake_at(struct backup_host *host, uint64_t at_ms)
{
    struct backup *backup = of_host(host);
    struct loop *loop = backup->member->loop;
    if (at_ms == UINT64_MAX) {
        loop_timer_stop(loop, &backup->timer);
    } else {
        loop_timer_set(loop, &backup->timer, at_ms);
    }
    loop_wake(loop);
}

/* Limits the write rate. No client waits for a scheduled backup, but clients do wait for the disk. */
static void pace(struct backup_host *host, size_t bytes)
{
    struct backup *backup = of_host(host);
    uint64_t now_ns = clock_monotonic_ns();
    uint64_t rest_ns = backup->next_write_ns > now_ns ? backup->next_write_ns - now_ns : 0;
    clock_rest_ns(rest_ns);
    backup->next_write_ns = now_ns + rest_ns + bytes * UINT64_C(1000000000) / BYTES_PER_SECOND;
}

static void timer_fired(struct loop_timer *timer)
{
    backup_agent_turn(container_of(timer, struct backup, timer)->agent);
}

static bool watch_core(struct loop_hook *hook)
{
    backup_agent_watch(container_of(hook, struct backup, hook)->agent);
    return false;
}

/* --- free space on the WAL's disk --------------------------------------------------------------------------------- */

static void measure_space(struct loop_work *work)
{
    struct backup *backup = container_of(work, struct backup, space_work);
    struct statvfs disk;
    backup->has_space = statvfs(backup->member->wal_dir, &disk) != 0 ||
                        (uint64_t)disk.f_bavail * 100 >= (uint64_t)disk.f_blocks * FREE_PERCENT;
}

static void space_measured(struct loop_work *work)
{
    struct backup *backup = container_of(work, struct backup, space_work);
    struct loop *loop = backup->member->loop;
    if (backup->space_timer.fire != NULL) {
        backup_agent_set_space(backup->agent, backup->has_space);
        loop_timer_set(loop, &backup->space_timer, loop_now_ms(loop) + backup->settings.archive_interval_ms);
    }
}

static void space_check_due(struct loop_timer *timer)
{
    struct backup *backup = container_of(timer, struct backup, space_timer);
    loop_work_start(backup->member->loop, &backup->space_work);
}

/* --- the peer port ------------------------------------------------------------------------------------------------ */

bool backup_handle_peer_request(void *owner, struct http1_request *request)
{
    struct backup *backup = owner;
    struct bytes response;
    bool is_order = bytes_equal(request->path, bytes_str(BACKUP_ORDER_PATH));
    if (!is_order && !bytes_equal(request->path, bytes_str(BACKUP_REQUEST_PATH))) {
        return false;
    }
    int status = backup_agent_serve(backup->agent, is_order, request->body, &request->arena, &response);
    if (status == 200) {
        http1_respond(request, 200, "application/protobuf", response);
    } else {
        http1_error(request, status, status == 409 ? "the request is not from this member's leader" : "bad request");
    }
    return true;
}

/* --- metrics ------------------------------------------------------------------------------------------------------ */

static void print_archive_metrics(const struct backup *backup, struct buffer *out)
{
    const struct backup_agent_stats *stats = backup_agent_stats(backup->agent);
    metrics_gauge(out, "kedge_backup_log_timestamp_seconds",
                  "Time up to which the WAL is archived, as far as this member knows; 0 if archiving fails.",
                  (double)stats->archived_s);
    metrics_gauge(out, "kedge_backup_log_revision", "Revision up to which the WAL is archived.",
                  (double)stats->archived_revision);
    metrics_gauge(out, "kedge_backup_log_lag_seconds",
                  "Age of the oldest entry that this member does not know to be restorable.",
                  (double)backup_agent_archive_lag_ms(backup->agent) / 1000);
    metrics_gauge(out, "kedge_backup_log_interval_seconds", "The value of --backup-log.",
                  (double)backup->settings.archive_interval_ms / 1000);
    metrics_counter(out, "kedge_backup_log_pieces_total", "WAL segments that this member archived.", stats->segments);
    metrics_counter(out, "kedge_backup_log_failures_total", "Failed attempts to archive the WAL.",
                    stats->archive_failures);
    metrics_counter(out, "kedge_backup_log_holes_total", "Gaps that this member found in the WAL archive.",
                    stats->gaps);
}

/* Counts from the last slot too, which every member learns, so the value survives the member that took the backup. */
static int64_t next_due_s(const struct backup *backup)
{
    int64_t taken_s = backup_agent_stats(backup->agent)->last.time_s;
    int64_t slot_s = backup_agent_last_slot_s(backup->agent);
    int64_t last_s = taken_s > slot_s ? taken_s : slot_s;
    return last_s == 0 ? 0 : backup_schedule_next(&backup->settings.schedule, last_s);
}

static void print_metrics(struct metrics_source *source, struct buffer *out)
{
    const struct backup *backup = container_of(source, struct backup, metrics);
    const struct backup_agent_stats *stats = backup_agent_stats(backup->agent);
    const struct backup_manifest *last = &stats->last;
    metrics_gauge(out, "kedge_backup_configured", "1 if this member has a --backup-dir.",
                  *backup->settings.destination != '\0');
    metrics_gauge(out, "kedge_backup_last_success_timestamp_seconds",
                  "Start time of the newest good backup that this member knows of; 0 if there is none.",
                  (double)last->time_s);
    metrics_gauge(out, "kedge_backup_last_success_revision", "Revision of that backup.", (double)last->revision);
    metrics_gauge(out, "kedge_backup_last_success_size_bytes", "Size of that backup in the destination.",
                  (double)last->stored_size);
    metrics_gauge(out, "kedge_backup_last_success_duration_seconds", "Duration of that backup, including verification.",
                  (double)last->duration_ms / 1000);
    metrics_gauge(out, "kedge_backup_last_failure_timestamp_seconds",
                  "Time of this member's last failed backup; 0 if none has failed since it started.",
                  (double)stats->last_failure_s);
    metrics_gauge(out, "kedge_backup_next_due_timestamp_seconds",
                  "First scheduled time after the newest good backup; 0 without a schedule or a backup.",
                  (double)next_due_s(backup));
    metrics_gauge(out, "kedge_backup_running", "1 while this member takes a backup.",
                  backup_agent_running_since_s(backup->agent) != 0);
    metrics_counter(out, "kedge_backup_successes_total", "Backups that this member took and verified.",
                    stats->successes);
    metrics_counter(out, "kedge_backup_failures_total",
                    "Backups by this member that failed, and failures to read or prune the destination.",
                    stats->failures);
    if (backup->settings.archive_interval_ms > 0) {
        print_archive_metrics(backup, out);
    }
}

/* --- startup and shutdown ----------------------------------------------------------------------------------------- */

/* Parse errors are ignored, because config_validate.c has checked every value. */
static void read_settings(struct backup *backup, const struct config *config)
{
    struct member *member = backup->member;
    struct backup_agent_config *settings = &backup->settings;
    struct arena arena = {0};
    *settings = (struct backup_agent_config){.host = &backup->host,
                                             .core = member->core,
                                             .env = &member->engine.env,
                                             .wal = member->engine.log_jobs.wal,
                                             .name = config->name,
                                             .destination = config->backup_dir,
                                             .zstd = strcmp(config->backup_compress, "zstd") == 0,
                                             .archive_interval_ms = (uint64_t)(config->backup_log_ns / 1000000)};
    backup_schedule_parse(&arena, config->backup_schedule, &settings->schedule);
    backup_policy_parse(&arena, config->backup_keep, &settings->keep);
    size_parse(config->backup_log_hold, &settings->archive_hold_bytes);
    if (*config->backup_encrypt != '\0') {
        age_recipients_parse(&arena, config->backup_encrypt, &settings->recipients);
    }
    arena_free(&arena);
}

void backup_start(struct backup *backup, struct member *member, struct services *services)
{
    const struct config *config = member->config;
    *backup = (struct backup){
        .host = {.post = post_job, .now_ms = host_now_ms, .wall_ms = host_wall_ms, .wake_at = wake_at, .pace = pace},
        .member = member,
        .hook = {.run = watch_core},
        .timer = {.fire = timer_fired},
        .space_timer = {.fire = space_check_due},
        .space_work = {.run = measure_space, .done = space_measured},
        .metrics = {.print = print_metrics}};
    read_settings(backup, config);
    size_t queues = *config->backup_dir == '\0' ? 0 : config->backup_log_ns > 0 ? BACKUP_QUEUES : BACKUP_QUEUE_ARCHIVE;
    for (size_t queue = 0; queue < queues; queue++) {
        backup->settings.targets[queue] = backup_target_new(config->backup_dir, config->backup_credentials);
        backup_thread_start(&backup->threads[queue], member->loop);
    }
    backup->agent = backup_agent_new(&backup->settings);
    loop_hook_add(member->loop, &backup->hook);
    backup_calls_register(backup, services);
    if (config->backup_log_ns > 0) {
        space_check_due(&backup->space_timer);
    }
    backup_agent_turn(backup->agent);
}

void backup_abort(struct backup *backup)
{
    backup_agent_stop(backup->agent);
    loop_timer_stop(backup->member->loop, &backup->space_timer);
    backup->space_timer.fire = NULL;
}

/* The member has left the cluster by now, so a slow destination delays only the exit. */
static void flush_archive(struct backup *backup)
{
    const uint64_t until_ns = clock_monotonic_ns() + FLUSH_NS;
    while (!backup_agent_flush(backup->agent)) {
        if (clock_monotonic_ns() >= until_ns) {
            log_warn("stopping without archiving the last writes",
                     log_str("reason", "the backup destination is too slow or does not respond"),
                     log_str("advice", "keep the data directory, which has them"));
            return;
        }
        clock_rest_ns(FLUSH_POLL_NS);
        backup_thread_deliver(&backup->threads[BACKUP_QUEUE_ARCHIVE]);
    }
}

void backup_stop(struct backup *backup)
{
    struct backup_target **targets = backup->settings.targets;
    bool all_stopped = true;
    loop_hook_remove(backup->member->loop, &backup->hook);
    flush_archive(backup);
    for (size_t queue = 0; queue < BACKUP_QUEUES && targets[queue] != NULL; queue++) {
        atomic_store(&targets[queue]->stop, true);
    }
    for (size_t queue = 0; queue < BACKUP_QUEUES; queue++) {
        all_stopped &= backup_thread_stop(&backup->threads[queue]);
    }
    if (!all_stopped) {
        return; /* a thread that hangs still uses the agent */
    }
    backup_agent_free(backup->agent);
    for (size_t queue = 0; queue < BACKUP_QUEUES && targets[queue] != NULL; queue++) {
        targets[queue]->ops->free(targets[queue]);
    }
}
