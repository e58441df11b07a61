/* Builds the backup part of the health stats from the agent's statistics and a cached listing of the destination. */
#include "server/backup/backup_report.h"

#include "base/text/escape.h"
#include "base/text/redact.h"
#include "core/health/vitals.h"
#include "snapshot/backup/backup_choose.h"

#define MAX_STORED 50
#define HANG_MS 60000
#define OVERDUE_GRACE_S 600

/* How old a listing may get, with and without clients that request it. Requests to a bucket cost money. */
struct max_age {
    uint64_t watched_ms, idle_ms;
};

static struct max_age max_age_of(const struct backup *backup)
{
    bool is_bucket = strstr(backup->settings.destination, "://") != NULL;
    return is_bucket ? (struct max_age){30000, 300000} : (struct max_age){1000, 60000};
}

static char *printable(struct arena *arena, const char *text)
{
    char *out = arena_alloc(arena, BACKUP_REASON_BYTES);
    escape_text_into(out, BACKUP_REASON_BYTES, bytes_str(text));
    return out;
}

static void set_last_success(Kedgepb__Backups *out, const struct backup_manifest *manifest)
{
    out->last_success = manifest->time_s;
    out->last_verified = manifest->time_s; /* every backup is verified before it gets its final name */
}

/* --- the listing, on the read thread ------------------------------------------------------------------------------ */

static void summarize_backups(struct backup_summary *summary, const struct backup_lineage *lineage)
{
    Kedgepb__Backups *out = &summary->backups;
    const struct backup_manifest *newest = backup_lineage_newest_good(lineage);
    if (newest != NULL) {
        set_last_success(out, newest);
    }
    out->n_stored = lineage->backup_count < MAX_STORED ? lineage->backup_count : MAX_STORED;
    out->stored = arena_alloc(&summary->arena, (out->n_stored + 1) * sizeof *out->stored);
    for (size_t i = 0; i < out->n_stored; i++) {
        const struct backup_manifest *manifest = &lineage->backups[i];
        Kedgepb__StoredBackup *stored = out->stored[i] = vitals_new(&summary->arena, StoredBackup, stored_backup);
        stored->name = printable(&summary->arena, manifest->name);
        stored->time = manifest->time_s;
        stored->revision = manifest->revision;
        stored->stored_size = manifest->stored_size;
        stored->damage = printable(&summary->arena, manifest->damage);
    }
}

static void summarize_spans(struct backup_summary *summary, const struct backup_catalog *catalog,
                            const struct backup_lineage *lineage)
{
    Kedgepb__Backups *out = &summary->backups;
    struct backup_span *spans;
    size_t count = backup_archived_spans(&summary->arena, catalog, lineage, &spans);
    out->spans = arena_alloc(&summary->arena, (count + 1) * sizeof *out->spans);
    for (size_t i = count > MAX_STORED ? count - MAX_STORED : 0; i < count; i++) {
        Kedgepb__RestorableSpan *span = vitals_new(&summary->arena, RestorableSpan, restorable_span);
        span->from = spans[i].from_s;
        span->until = spans[i].to_s;
        out->spans[out->n_spans++] = span;
    }
}

static bool has_any_backup(const struct backup_catalog *catalog)
{
    for (size_t i = 0; i < catalog->count; i++) {
        if (catalog->lineages[i].backup_count > 0) {
            return true;
        }
    }
    return false;
}

static int list_job(struct backup_job *job)
{
    struct backup_summary *summary = &container_of(job, struct backup_report_cache, job)->next;
    struct backup_catalog catalog;
    const struct backup_shortcuts shortcuts = {
        .cached_manifests = true,
        .recent_names = true,
        .follower = {.cluster_id = summary->cluster_id, .lineage = summary->lineage.id}};
    int error = backup_catalog_skim(job->store, &shortcuts, &catalog);
    const struct backup_lineage *lineage = backup_agent_lineage_in(&catalog, &summary->lineage);
    if (error != 0) {
        summary->error = printable(&summary->arena, job->store->reason);
    } else if (summary->had_backup && !has_any_backup(&catalog)) {
        summary->error =
            "it shows none of the earlier backups; check that it is mounted, and that nothing deleted them";
    } else if (lineage != NULL) {
        summarize_backups(summary, lineage);
        summarize_spans(summary, &catalog, lineage);
    }
    if (catalog.unreadable_count > 0) {
        summary->backups.unreadable_manifest = printable(&summary->arena, catalog.unreadable[0]);
    }
    backup_catalog_free(&catalog);
    return error;
}

/* --- the cache ---------------------------------------------------------------------------------------------------- */

static void listed(struct backup_job *job)
{
    struct backup_report_cache *cache = container_of(job, struct backup_report_cache, job);
    arena_free(&cache->current.arena);
    cache->current = cache->next;
    cache->listing = false;
    cache->listed = true;
}

/* The first listing of an old destination takes minutes. It hangs only if it makes no progress. */
static void note_progress(struct backup_report_cache *cache)
{
    const unsigned moved = atomic_load(&cache->backup->settings.targets[BACKUP_QUEUE_READ]->moved);
    if (moved != cache->moved || !cache->listing) {
        cache->moved = moved;
        cache->moved_ms = loop_now_ms(cache->backup->member->loop);
    }
}

static void refresh(struct backup_report_cache *cache)
{
    struct backup *backup = cache->backup;
    struct loop *loop = backup->member->loop;
    const struct backup_agent_stats *stats = backup_agent_stats(backup->agent);
    loop_timer_set(loop, &cache->timer, loop_now_ms(loop) + max_age_of(backup).idle_ms);
    note_progress(cache);
    /* If queued after a long verification, the listing would make the destination appear to hang. */
    if (backup->threads[BACKUP_QUEUE_READ].waiting > 0) {
        return;
    }
    cache->next = (struct backup_summary){.backups = KEDGEPB__BACKUPS__INIT,
                                          .lineage = *core_lineage(backup->member->core),
                                          .cluster_id = core_cluster_id(backup->member->core),
                                          .successes = stats->successes,
                                          .had_backup = stats->last.name[0] != '\0'};
    cache->listing = true;
    cache->listing_ms = loop_now_ms(loop);
    cache->job = (struct backup_job){.run = list_job, .done = listed};
    backup_agent_post(backup->agent, BACKUP_QUEUE_READ, &cache->job);
}

static void refresh_due(struct loop_timer *timer)
{
    refresh(container_of(timer, struct backup_report_cache, timer));
}

void backup_report_start(struct backup_report_cache *cache, struct backup *backup)
{
    struct loop *loop = backup->member->loop;
    *cache = (struct backup_report_cache){.backup = backup,
                                          .timer.fire = refresh_due,
                                          .current.backups = KEDGEPB__BACKUPS__INIT,
                                          .started_s = member_wall_ms() / 1000};
    if (*backup->settings.destination != '\0') {
        loop_timer_set(loop, &cache->timer, loop_now_ms(loop) + max_age_of(backup).idle_ms);
    }
}

void backup_report_stop(struct backup_report_cache *cache)
{
    loop_timer_stop(cache->backup->member->loop, &cache->timer);
}

/* --- the report --------------------------------------------------------------------------------------------------- */

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Returns the scheduled time after the last backup if its grace period has passed, otherwise 0. The grace period counts
 * from startup at the earliest, because a cluster that was down catches up then. */
static int64_t overdue_since(const struct backup_report_cache *cache, int64_t last_s, int64_t now_s)
{
    const struct backup *backup = cache->backup;
    int64_t due_s = backup_schedule_next(&backup->settings.schedule, last_s != 0 ? last_s : cache->started_s);
    int64_t grace_s = OVERDUE_GRACE_S + 2 * (int64_t)(backup_agent_stats(backup->agent)->last.duration_ms / 1000);
    return due_s != 0 && now_s > later(due_s, cache->started_s) + grace_s ? due_s : 0;
}

/* Reports what the last listing found, unless this member has taken a backup since. */
static void report_destination(struct backup_report_cache *cache, Kedgepb__Backups *out, struct arena *arena)
{
    const struct backup_agent_stats *stats = backup_agent_stats(cache->backup->agent);
    uint64_t age_ms = loop_now_ms(cache->backup->member->loop) - cache->listing_ms;
    bool is_current = cache->listed && cache->current.successes == stats->successes;
    *out = cache->current.backups;
    if (!is_current || cache->current.error != NULL) {
        set_last_success(out, &stats->last);
    }
    note_progress(cache);
    if (cache->listing && loop_now_ms(cache->backup->member->loop) - cache->moved_ms >= HANG_MS) {
        out->destination_error = printable(arena, "the backup destination does not respond");
    } else if (is_current && cache->current.error != NULL) {
        out->destination_error = printable(arena, cache->current.error);
    } else if (!cache->listed && stats->failures > 0 && !stats->failing && stats->successes == 0) {
        out->destination_error = printable(arena, stats->last_error); /* from the agent's listing at startup */
    }
    if (!is_current || age_ms >= max_age_of(cache->backup).watched_ms) {
        refresh(cache);
    }
}

Kedgepb__Backups *backup_report(struct backup_report_cache *cache, struct arena *arena)
{
    const struct backup *backup = cache->backup;
    const struct backup_agent_config *settings = &backup->settings;
    const struct backup_agent_stats *stats = backup_agent_stats(backup->agent);
    if (*settings->destination == '\0') {
        return NULL;
    }
    Kedgepb__Backups *out = vitals_new(arena, Backups, backups);
    report_destination(cache, out, arena);
    /* Members that do not share a destination learn of each other's backups only from the leader. */
    int64_t last_s = later(out->last_success, backup_agent_last_slot_s(backup->agent));
    int64_t now_s = member_wall_ms() / 1000;
    out->destination = printable(arena, redact_url(arena, settings->destination));
    out->schedule = printable(arena, backup->member->config->backup_schedule);
    out->encrypted = *backup->member->config->backup_encrypt != '\0';
    out->last_failure = stats->last_failure_s;
    out->error = printable(arena, stats->failing && last_s <= stats->last_failure_s ? stats->last_error : "");
    if (stats->retention_failing && last_s <= stats->last_failure_s) {
        out->retention_error = printable(arena, stats->last_error);
    }
    out->overdue_since = overdue_since(cache, last_s, now_s);
    out->next = backup_schedule_next(&settings->schedule, now_s);
    out->archive_enabled = settings->archive_interval_ms > 0;
    out->archive_interval_ms = settings->archive_interval_ms;
    out->archive_lag_ms = backup_agent_archive_lag_ms(backup->agent);
    out->archive_error = printable(arena, stats->archive_error);
    return out;
}
