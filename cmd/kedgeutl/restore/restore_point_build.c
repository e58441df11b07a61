/* Carries out the plan of a restore. If the plan has WAL segments, its backup is restored to a temporary database, and
 * the segments are applied to that. */
#include "base/error.h"
#include "cmd/common/output/progress.h"
#include "cmd/kedgeutl/restore/restore_point.h"
#include "core/backup/rebuild.h"
#include "snapshot/install.h"
#include "snapshot/stream/wrapping.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define STEP_ROWS 100000

struct building {
    struct backup_rebuild rebuild; /* must be the first field */
    struct arena *arena;
    const struct restore_point *past;
    struct progress progress;
    bool blameless; /* the error is not the backup's, so an older one would not help */
};

static bool is_stopped(const struct building *b)
{
    return b->past->stop != NULL && *b->past->stop != 0;
}

static const char *install(struct building *b, struct snapshot_source *source)
{
    const struct snapshot_install_config config = {.snapshot = b->past->backup->name,
                                                   .backend = b->past->file,
                                                   .source = source,
                                                   .verify = true,
                                                   .threaded = true};
    struct snapshot_install *install = snapshot_install_new(&config);
    int result = SNAPSHOT_MORE;
    while (result == SNAPSHOT_MORE && !is_stopped(b)) {
        uint64_t done, all;
        result = snapshot_install_step(install, STEP_ROWS);
        snapshot_install_progress(install, &done, &all);
        progress_set(&b->progress, done, all);
    }
    progress_clear(&b->progress);
    b->blameless = result == SNAPSHOT_MORE || result == ERR_DISK_FULL;
    const char *error = result == SNAPSHOT_DONE   ? NULL
                        : result == SNAPSHOT_MORE ? "interrupted"
                                                  : arena_printf(b->arena, "%s", snapshot_install_reason(install));
    snapshot_install_free(install);
    return error;
}

static const char *make_backend(struct building *b)
{
    struct backup_target *target = b->rebuild.store->target;
    const char *name = b->past->backup->name;
    struct snapshot_source *stored;
    struct snapshot_wrapping wrapping;
    if (target->ops->open(target, name, &stored) != 0) {
        return arena_printf(b->arena, "%s", target->reason);
    }
    const int opened = snapshot_wrapping_open(&wrapping, stored, b->past->keys);
    b->blameless = opened != 0 && restore_point_lacks_key(b->past);
    const char *error =
        opened != 0 ? arena_printf(b->arena, "%s: %s", name, wrapping.reason) : install(b, wrapping.inside);
    snapshot_wrapping_close(&wrapping);
    target->ops->close(target, stored);
    return error;
}

static bool show_progress(struct backup_rebuild *rebuild, size_t segments_done)
{
    struct building *b = (struct building *)rebuild;
    if (progress_is_shown(&b->progress)) {
        fprintf(stderr, "\rApplying WAL segment %zu of %zu\033[K", segments_done + 1, rebuild->plan->segment_count);
    }
    return !is_stopped(b);
}

/* A replay leaves free and half-empty pages, which count toward the member's quota. A copy of the records has none. */
static bool is_compact(struct backend_stats before, struct backend_stats after)
{
    enum { SPARE_PART = 8, SPARE_BYTES = 256 << 10 };
    uint64_t least = before.size_bytes < after.size_in_use_bytes ? before.size_bytes : after.size_in_use_bytes;
    return after.size_bytes <= least + least / SPARE_PART + SPARE_BYTES;
}

static const char *apply_segments(struct building *b, bool *compact)
{
    /* No syncs, because a restore syncs the database if it keeps it. The replay verifies the records as it loads them. */
    const struct backend_lmdb_config config = {.path = b->past->file, .unsafe_no_sync = true, .check_later_above = 1};
    struct backend *backend = NULL;
    char *reason = NULL;
    const char *error;
    int opened = backend_open_lmdb(&config, &backend, &reason);
    if (opened == 0) {
        const struct backend_stats before = backend_stats(backend);
        error = backup_rebuild(&b->rebuild, backend, b->arena);
        *compact = is_compact(before, backend_stats(backend));
    } else {
        error = arena_printf(b->arena, "%s", reason != NULL ? reason : error_text(opened));
    }
    if (progress_is_shown(&b->progress)) {
        fprintf(stderr, "\r\033[K");
    }
    free(reason);
    backend_close(backend);
    return error;
}

static const char *build_backend(struct building *b, const char *backend, struct restore_point *past)
{
    const struct backup_lineage *lineage = past->plan.lineage;
    past->scratch = (struct scratch){.arena = b->arena, .parent = backend};
    const char *error = scratch_make(&past->scratch);
    if (error != NULL) {
        return error;
    }
    past->file = arena_printf(b->arena, "%s/db", past->scratch.path);
    progress_begin(&b->progress, STDERR_FILENO);
    error = make_backend(b);
    if (error != NULL && !b->blameless && past->backup + 1 < lineage->backups + lineage->backup_count) {
        return arena_printf(b->arena, "%s" RESTORE_POINT_OLDER_BACKUP_HINT, error, past->backup[1].name);
    }
    return error != NULL ? error : apply_segments(b, &past->may_take_file);
}

/* A segment from an older release can be checked against the history only at its recorded points in time, and a replay
 * to a revision stops before the next one. So a trial first replays to the end of that segment. */
static const char *prove_legacy_segment(const struct building *b, const char *backend, struct restore_point *past)
{
    struct backup_plan plan = past->plan;
    size_t last = 0;
    while (last + 1 < plan.segment_count && plan.segments[last]->revision < plan.aim.revision) {
        last++;
    }
    if (plan.aim.revision == 0 || plan.segment_count == 0 || !plan.segments[last]->legacy) {
        return NULL;
    }
    struct building trial = *b;
    plan.aim = (struct backup_restore_goal){.index = plan.segments[last]->last.index};
    plan.segment_count = last + 1;
    trial.rebuild.plan = &plan;
    const char *error = build_backend(&trial, backend, past);
    return error != NULL ? error : scratch_remove(&past->scratch);
}

static void warn(const char *warning)
{
    if (warning != NULL) {
        fprintf(stderr, "Warning: %s\n", warning);
    }
}

const char *restore_point_build(struct arena *arena, const char *where, const char *backend, struct restore_point *past)
{
    struct building b = {.rebuild = {.store = &past->destination.store,
                                     .plan = &past->plan,
                                     .keys = past->keys,
                                     .progress = show_progress},
                         .arena = arena,
                         .past = past};
    past->backup = past->plan.backup;
    past->file = destination_path(arena, where, past->backup->name);
    past->at_revision = past->plan.cut_revision;
    const char *error = prove_legacy_segment(&b, backend, past);
    if (error == NULL) {
        error =
            past->plan.segment_count > 0 ? build_backend(&b, backend, past) : backup_rebuild(&b.rebuild, NULL, arena);
    }
    past->reached = b.rebuild.reached;
    if (error == NULL) {
        warn(past->plan.warning);
        warn(past->plan.time_warning);
        warn(b.rebuild.warning);
    }
    return error;
}
