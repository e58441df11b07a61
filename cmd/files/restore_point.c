/* Resolves --revision, --at and related flags to a restore point in a snapshot file or a backup destination. */
#include "cmd/files/restore_point.h"

#include "base/error.h"
#include "base/text/gotext.h"
#include "base/text/redact.h"
#include "base/text/rfc3339.h"
#include "cmd/common/output/progress.h"
#include "cmd/files/identity.h"
#include "cmd/files/member_files.h"
#include "cmd/files/restore_advice.h"
#include "core/backup/rebuild.h"
#include "snapshot/install.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/stream/wrapping.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- arguments ---------------------------------------------------------------------------------------------------- */

#define STEP_ROWS 100000
#define OLDER_BACKUP_HINT "; if this backup is corrupt, start from the one before it with --backup %s"

/* Whether the backup is encrypted, and no key was given. */
static bool lacks_key(const struct restore_point *past)
{
    return past->keys == NULL && past->backup != NULL && strstr(past->backup->name, ".age") != NULL;
}

/* --- building the file -------------------------------------------------------------------------------------------- */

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
    b->blameless = opened != 0 && lacks_key(b->past);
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
        return arena_printf(b->arena, "%s" OLDER_BACKUP_HINT, error, past->backup[1].name);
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

/* Carries out past->plan. If it has WAL segments, its backup is restored to a temporary database, and the segments are
 * applied to that. Returns NULL or the error. */
static const char *carry_out(struct arena *arena, const char *where, const char *backend, struct restore_point *past)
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

/* --- finding the point -------------------------------------------------------------------------------------------- */

int restore_point_parse_at(struct cli_call *call, int64_t *time_s)
{
    const char *at = cli_string(call, "at");
    if (*at == '\0') {
        return cli_fail(CLI_BAD_ARGS, "--at is empty. Pass a time, or omit the flag");
    }
    return rfc3339_parse_seconds(at, time_s)
               ? CLI_OK
               : cli_fail(CLI_BAD_ARGS,
                          "--at takes a time with its zone, such as 2026-11-23T03:14:05Z, "
                          "not %s. Check that the date exists",
                          gotext_quoted(&call->arena, at));
}

int restore_point_parse_goal(struct cli_call *call, struct backup_restore_goal *aim)
{
    *aim = (struct backup_restore_goal){.revision = cli_number(call, "revision")};
    if (aim->revision < 0) {
        return cli_fail(CLI_BAD_ARGS, "--revision must be a revision of the backup, or 0 for the latest");
    }
    if (!cli_given(call, "at")) {
        return CLI_OK;
    }
    if (aim->revision != 0) {
        return cli_fail(CLI_BAD_ARGS, "--revision and --at cannot be used together");
    }
    return restore_point_parse_at(call, &aim->time_s);
}

static int read_request(struct cli_call *call, struct backup_restore_goal aim, struct backup_request *request)
{
    *request = (struct backup_request){.aim = aim,
                                       .backup = cli_given(call, "backup") ? cli_string(call, "backup") : NULL,
                                       .allow_incomplete = cli_bool(call, "allow-incomplete")};
    if (request->backup != NULL && *request->backup == '\0') {
        return cli_fail(CLI_BAD_ARGS, "--backup is empty. Pass a name from `kedgeutl backup list`, or omit the flag");
    }
    return destination_lineage_flag(call, &request->lineage);
}

/* --- a file ------------------------------------------------------------------------------------------------------- */

/* Returns NULL, or the reason why the file has no usable manifest. */
static const char *read_manifest(struct arena *arena, const char *path, struct backup_manifest *out)
{
    const char *name, *where = destination_of(arena, path, &name);
    char manifest[BACKUP_NAME_BYTES];
    struct destination destination;
    struct buffer text = {0};
    if (!backup_manifest_name_of(name, manifest)) {
        return arena_printf(arena, "%s has no manifest", redact_url(arena, path));
    }
    const char *wrong = destination_connect(arena, where, &destination);
    struct backup_target *target = destination.store.target;
    if (wrong == NULL && target->ops->get(target, manifest, BACKUP_MANIFEST_MAX_BYTES, &text) != 0) {
        wrong = arena_printf(arena, "%s", target->reason);
    } else if (wrong == NULL && !backup_manifest_parse(buffer_bytes(&text), out)) {
        wrong = arena_printf(arena, "the manifest of %s is corrupt", redact_url(arena, path));
    }
    destination_close(&destination);
    buffer_free(&text);
    return wrong;
}

static const char *cut_at_time(struct arena *arena, struct restore_point *past)
{
    const struct backup_manifest *backup = past->backup;
    if (backup->state_s == 0) {
        return arena_printf(arena, "the manifest of %s has no times, so --at cannot be used: pass --revision",
                            redact_url(arena, past->file));
    }
    past->at_revision = backup_manifest_revision_at(backup, past->aim.time_s, &past->reached.time_s);
    const char *warning = backup_time_warning(arena, past->aim.time_s, backup_cut_complete_s(backup, past->aim.time_s));
    if (past->at_revision != 0 && warning != NULL) {
        fprintf(stderr, "Warning: %s\n", warning);
    }
    return past->at_revision != 0 ? NULL
                                  : arena_printf(arena, "%s covers only %s to %s", redact_url(arena, past->file),
                                                 backup_time_text(arena, backup_manifest_since_s(backup)),
                                                 backup_time_text(arena, backup->state_s));
}

static const char *find_in_file(struct arena *arena, const char *path, const struct backup_request *request,
                                struct restore_point *past)
{
    struct backup_manifest *manifest = arena_zalloc(arena, sizeof *manifest);
    const char *unknown = read_manifest(arena, path, manifest);
    past->file = path;
    past->at_revision = past->aim.revision;
    if (unknown == NULL) {
        manifest->lineage.id = manifest->lineage.id != 0 ? manifest->lineage.id : manifest->cluster_id;
        past->backup = manifest;
        past->reached.time_s = past->aim.revision != 0 && past->aim.revision < manifest->revision
                                   ? backup_manifest_time_of(manifest, past->aim.revision)
                                   : backup_manifest_state_s(manifest);
    }
    const bool selects_lineage = request->lineage != 0 && !past->beside_destination;
    if (request->backup != NULL || selects_lineage || past->aim.index != 0) {
        return arena_printf(arena,
                            "%s is a single file: --lineage, --backup and --raft-index need a directory or a bucket",
                            redact_url(arena, path));
    }
    return past->aim.time_s == 0 ? NULL
           : unknown != NULL     ? arena_printf(arena, "%s, so --at cannot be used: pass --revision", unknown)
                                 : cut_at_time(arena, past);
}

/* Another backup in the file's destination may have what the file lacks. */
static const char *hint_for_file(struct arena *arena, const struct restore_point *past)
{
    struct destination destination;
    struct backup_plan plan;
    const struct backup_lineage *lineage;
    const char *name, *where = destination_of(arena, past->file, &name), *hint = "";
    if (destination_open(arena, where, &destination) == NULL &&
        backup_catalog_backup(&destination.catalog, name, &lineage) != NULL &&
        backup_plan_make(arena, lineage, NULL, past->aim, false, &plan) == NULL &&
        (strcmp(plan.backup->name, name) != 0 || plan.segment_count > 0)) {
        hint = plan.segment_count > 0
                   ? arena_printf(arena, "; the WAL archive after %s has it: name the destination, %s",
                                  plan.backup->name, where)
                   : arena_printf(arena, "; %s may have it", plan.backup->name);
    }
    destination_close(&destination);
    return hint;
}

const char *restore_point_hint(struct cli_call *call, const struct restore_point *past)
{
    const struct backup_lineage *lineage = past->plan.lineage;
    if (lineage == NULL) {
        return backup_restore_goal_is_latest(past->aim) || past->backup == NULL ? ""
                                                                                : hint_for_file(&call->arena, past);
    }
    bool has_older = !lacks_key(past) && past->plan.cut_revision == 0 && past->plan.segment_count == 0 &&
                     past->backup + 1 < lineage->backups + lineage->backup_count;
    return !has_older ? "" : arena_printf(&call->arena, OLDER_BACKUP_HINT, past->backup[1].name);
}

/* --- a data directory --------------------------------------------------------------------------------------------- */

static const char *find_in_data_dir(struct arena *arena, const struct member_files *files, const char *backend,
                                    const struct backup_request *request, struct restore_point *past)
{
    const bool selects_backup = (request->backup != NULL || request->lineage != 0) && !past->shares_flags;
    if (selects_backup || past->aim.index != 0 || past->aim.time_s != 0) {
        return "the source is a data directory: --at, --lineage, --backup and --raft-index need backups";
    }
    past->is_data_dir = true;
    past->at_revision = past->aim.revision;
    past->scratch = (struct scratch){.arena = arena, .parent = backend};
    const char *error = scratch_make(&past->scratch);
    if (error != NULL) {
        return error;
    }
    past->file = arena_printf(arena, "%s/db", past->scratch.path);
    return member_files_combine(arena, files, past->file);
}

/* --- any source --------------------------------------------------------------------------------------------------- */

/* A bucket has no directories, so guess from the name. */
bool restore_point_looks_like_destination(struct arena *arena, const char *where)
{
    struct stat about;
    const char *name;
    if (!object_url_is_remote(where)) {
        return stat(where, &about) == 0 && S_ISDIR(about.st_mode);
    }
    destination_of(arena, where, &name);
    return strncmp(where, "s3://", 5) == 0 && strstr(name, ".db") == NULL;
}

/* Checks whether the object exists, because a manually saved snapshot can have any name. */
static bool is_object(struct arena *arena, const char *path)
{
    const char *name, *where = destination_of(arena, path, &name);
    struct destination destination;
    struct snapshot_source *source;
    if (!object_url_is_remote(path) || *name == '\0' || destination_connect(arena, where, &destination) != NULL) {
        return false;
    }
    struct backup_target *target = destination.store.target;
    bool there = target->ops->open(target, name, &source) == 0;
    if (there) {
        target->ops->close(target, source);
    }
    destination_close(&destination);
    return there;
}

static bool seems_empty(const struct destination *destination)
{
    const struct backup_catalog *catalog = &destination->catalog;
    return destination->error == ERR_PERMISSION_DENIED ||
           (destination->error == 0 && catalog->count == 0 && catalog->unreadable_count == 0);
}

int restore_point_reach(struct cli_call *call, const char *where, const char *backend, struct restore_point *past)
{
    struct arena *arena = &call->arena;
    struct backup_request request;
    if (*where == '\0') {
        return cli_fail(CLI_ERROR,
                        "the source is empty. Name a snapshot file, a backup destination or a data directory");
    }
    int status = read_request(call, past->aim, &request);
    status = status != CLI_OK ? status : identity_find(call, &past->keys);
    if (status != CLI_OK) {
        return status;
    }
    bool is_destination = restore_point_looks_like_destination(arena, where);
    const char *error = is_destination ? destination_open(arena, where, &past->destination) : NULL;
    struct member_files files;
    if (past->wal_dir == NULL || cli_given(call, "source-wal-dir")) {
        past->wal_dir = cli_string(call, "source-wal-dir");
    }
    const bool has_member = member_files_find(arena, where, past->wal_dir, &files) || files.is_set_aside;
    if (has_member && past->destination.catalog.count == 0) {
        error = find_in_data_dir(arena, &files, backend, &request, past);
        return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s", error);
    }
    if (cli_given(call, "source-wal-dir") && !past->shares_flags) {
        return cli_fail(CLI_ERROR, "--source-wal-dir needs a member's data directory as the source, not %s",
                        redact_url(arena, where));
    }
    if (has_member && !files.is_set_aside) {
        fprintf(stderr, "Warning: using the backups in %s. For the member's own data, name %s/member.\n", where, where);
    }
    if (!is_destination || (seems_empty(&past->destination) && is_object(arena, where))) {
        error = find_in_file(arena, where, &request, past);
        past->lags = error == NULL && member_files_warn_if_lagging(arena, where);
        return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s%s", error, restore_point_hint(call, past));
    }
    request.read_only = past->read_only;
    error = error != NULL ? error : backup_choose(arena, &past->destination.catalog, &request, &past->plan);
    if (past->plan.needs_lineage) {
        return cli_fail(CLI_ERROR, "%s%s", error, restore_advice(call, past));
    }
    error = error != NULL ? error : carry_out(arena, where, backend, past);
    return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s", error);
}

int restore_point_find(struct cli_call *call, const char *backend, const volatile sig_atomic_t *stop,
                       struct restore_point *out)
{
    *out = (struct restore_point){.stop = stop, .read_only = true};
    int status = restore_point_parse_goal(call, &out->aim);
    return status != CLI_OK ? status : restore_point_reach(call, call->args[0], backend, out);
}

const char *restore_point_describe(struct arena *arena, const struct restore_point *past, int64_t revision)
{
    const struct backup_manifest *backup = past->backup;
    if (backup == NULL) {
        return arena_printf(arena, "revision %" PRId64 " of %s", revision,
                            past->is_data_dir ? "a member's data directory" : "a snapshot file without a manifest");
    }
    return arena_printf(
        arena, "revision %" PRId64 " (%s) of cluster %" PRIx64 ", lineage %" PRIx64 ", from backup %s%s", revision,
        past->reached.time_s != 0 ? backup_time_text(arena, past->reached.time_s) : "time unknown", backup->cluster_id,
        backup->lineage.id, backup->name, past->plan.segment_count > 0 ? " and the WAL archive" : "");
}

void restore_point_end(struct restore_point *past)
{
    const char *error = scratch_remove(&past->scratch);
    if (error != NULL) {
        fprintf(stderr, "%s\n", error);
    }
    destination_close(&past->destination);
}
