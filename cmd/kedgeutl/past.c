#include "cmd/kedgeutl/past.h"

#include "base/error.h"
#include "base/gotext.h"
#include "base/rfc3339.h"
#include "cmd/kedgeutl/identity.h"
#include "snapshot/object/object_credentials.h"
#include "snapshot/object/object_url.h"
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* --- what is asked for -------------------------------------------------------------------------------------------- */

bool past_time(const char *text, int64_t *time_s)
{
    int64_t ignored;
    const char *rest = rfc3339_parse(text, time_s, &ignored);
    return rest != NULL && *rest == '\0' && *time_s > 0;
}

static int find_aim(struct cli_call *call, struct backup_aim *aim)
{
    const char *at = cli_string(call, "at");
    *aim = (struct backup_aim){.revision = cli_number(call, "revision")};
    if (aim->revision < 0) {
        return cli_fail(CLI_BAD_ARGS, "--revision is a revision of the backup, or 0");
    }
    if (*at == '\0') {
        return CLI_OK;
    }
    if (aim->revision != 0) {
        return cli_fail(CLI_BAD_ARGS, "--revision and --at name two moments: only one of them can be had");
    }
    return past_time(at, &aim->time_s)
               ? CLI_OK
               : cli_fail(CLI_BAD_ARGS, "--at takes a time with its zone, such as 2026-11-23T03:14:05Z, not %s",
                          gotext_quoted(&call->arena, at));
}

/* --- places: "/backups", "s3://BUCKET/FOLDER?region=…" ------------------------------------------------------------- */

static const char *inside(struct arena *arena, const char *place, const char *name)
{
    return object_url_is_one(place) ? object_url_inside(arena, place, name) : arena_printf(arena, "%s/%s", place, name);
}

static const char *folder_of(struct arena *arena, const char *path, const char **name)
{
    if (object_url_is_one(path)) {
        return object_url_folder(arena, path, name);
    }
    const char *slash = strrchr(path, '/');
    *name = slash == NULL ? path : slash + 1;
    return slash == NULL ? "." : arena_printf(arena, "%.*s", slash == path ? 1 : (int)(slash - path), path);
}

/* NULL, or what is wrong with the URL. */
static const char *open_target(struct arena *arena, const char *place, struct backup_target **out)
{
    const char *credentials = "", *wrong = NULL;
    struct object_url url;
    if (object_url_is_one(place)) {
        wrong = object_url_parse(arena, place, &url);
        wrong = wrong != NULL        ? wrong
                : url.bucket == NULL ? "only a folder or a bucket (s3://) says when was what: name a --revision"
                                     : object_credentials_chosen(arena, &credentials);
    }
    *out = wrong == NULL ? backup_target_new(place, credentials) : NULL;
    return wrong;
}

/* --- a folder of backups ------------------------------------------------------------------------------------------ */

struct folder {
    struct backup_store store;
    struct backup_note *notes;
    struct backup_piece *pieces;
    struct backup_stock stock;
    bool bare; /* no backup is to be seen in it */
};

static void folder_close(struct folder *f)
{
    free(f->notes);
    free(f->pieces);
    if (f->store.target != NULL) {
        f->store.target->ops->free(f->store.target);
    }
}

/* Of several clusters, as after a restore, the one that the newest backup is of. */
static const char *folder_open(struct arena *arena, const char *path, struct folder *f)
{
    *f = (struct folder){0};
    const char *wrong = open_target(arena, path, &f->store.target);
    if (wrong != NULL) {
        return wrong;
    }
    int error = backup_store_list(&f->store, &f->notes, &f->stock.note_count);
    f->bare = error == ERR_PERMISSION_DENIED || (error == 0 && f->stock.note_count == 0);
    if (error == 0 && f->stock.note_count > 0) {
        size_t kept = 0;
        f->store.cluster_id = f->notes[0].cluster_id;
        for (size_t i = 0; i < f->stock.note_count; i++) {
            if (f->notes[i].cluster_id == f->store.cluster_id) {
                f->notes[kept++] = f->notes[i];
            }
        }
        f->stock.note_count = kept;
        error = backup_log_list(&f->store, &f->pieces, &f->stock.piece_count);
    }
    f->stock.notes = f->notes;
    f->stock.pieces = f->pieces;
    return error == 0 ? NULL : arena_printf(arena, "%s", f->store.reason);
}

static const char *cut(struct arena *arena, const struct folder *f, const char *path, const struct backup_note *note,
                       struct backup_aim aim, struct past *out)
{
    out->file = inside(arena, path, note->name);
    out->at_revision = aim.time_s != 0 ? backup_note_revision_at(note, aim.time_s) : aim.revision;
    return out->at_revision != 0 ? NULL : backup_plan_refuse(arena, &f->stock, aim);
}

static const char *find_in_folder(struct arena *arena, struct folder *f, const char *path, const char *parent,
                                  struct past *out)
{
    struct backup_plan plan = {0};
    if (f->stock.note_count == 0) {
        return arena_printf(arena, "%s has no good backup: name a file, or the folder of --backup-dir", path);
    }
    const char *error = backup_plan_make(arena, &f->stock, out->aim, &plan);
    if (error != NULL) {
        return error;
    }
    if (plan.cut) {
        return cut(arena, f, path, plan.full, out->aim, out);
    }
    if (plan.piece_count == 0) {
        out->file = inside(arena, path, plan.full->name);
        return NULL;
    }
    out->scratch = (struct scratch){.arena = arena, .parent = parent};
    error = scratch_make(&out->scratch);
    if (error != NULL) {
        return error;
    }
    out->file = arena_printf(arena, "%s/db", out->scratch.path);
    return past_build(arena, &f->store, &plan, out->aim, out);
}

/* --- a file ------------------------------------------------------------------------------------------------------- */

const char *past_note(struct arena *arena, const char *path, struct backup_note *out)
{
    const char *name, *place = folder_of(arena, path, &name);
    struct buffer text = {0};
    char beside[BACKUP_NAME_BYTES];
    struct backup_target *target;
    const char *wrong =
        backup_note_beside(name, beside)
            ? open_target(arena, place, &target)
            : arena_printf(arena, "%s has no note beside it that says when was what: name a --revision", path);
    if (wrong != NULL) {
        return wrong;
    }
    if (target->ops->get(target, beside, BACKUP_NOTE_MAX_BYTES, &text) != 0) {
        wrong = arena_printf(arena, "%s", target->reason);
    } else if (!backup_note_parse(buffer_bytes(&text), out) || out->state_s == 0) {
        wrong = arena_printf(arena, "the note beside %s does not say when was what: name a --revision", path);
    }
    target->ops->free(target);
    buffer_free(&text);
    return wrong;
}

/* The time is known by the note beside it. */
static const char *find_in_file(struct arena *arena, const char *path, struct backup_aim aim, struct past *out)
{
    struct backup_note note = {0};
    out->file = path;
    out->at_revision = aim.revision;
    const char *wrong = aim.time_s == 0 ? NULL : past_note(arena, path, &note);
    if (aim.time_s == 0 || wrong != NULL) {
        return wrong;
    }
    out->at_revision = backup_note_revision_at(&note, aim.time_s);
    char from[BACKUP_TIME_BYTES], to[BACKUP_TIME_BYTES];
    backup_time_rfc3339(backup_note_since_s(&note), from);
    backup_time_rfc3339(note.state_s, to);
    return out->at_revision != 0 ? NULL : arena_printf(arena, "%s reaches from %s to %s", path, from, to);
}

const char *past_hint(struct cli_call *call, const struct past *past)
{
    struct folder f;
    struct backup_plan plan;
    const struct backup_aim aim = past->aim;
    const char *name, *place = folder_of(&call->arena, past->file, &name), *hint = "";
    if ((aim.revision == 0 && aim.time_s == 0) || past->scratch.path != NULL) {
        return "";
    }
    if (folder_open(&call->arena, place, &f) == NULL && backup_plan_make(&call->arena, &f.stock, aim, &plan) == NULL &&
        strcmp(plan.full->name, name) != 0) {
        hint =
            plan.piece_count > 0 && !plan.cut
                ? arena_printf(&call->arena, "; the log behind %s has it: name the folder, %s", plan.full->name, place)
                : arena_printf(&call->arena, "; %s may have it", plan.full->name);
    }
    folder_close(&f);
    return hint;
}

/* --- the face ----------------------------------------------------------------------------------------------------- */

/* In a bucket only its name tells. */
static bool looks_like_folder(struct arena *arena, const char *where)
{
    struct stat about;
    const char *name;
    if (!object_url_is_one(where)) {
        return stat(where, &about) == 0 && S_ISDIR(about.st_mode);
    }
    folder_of(arena, where, &name);
    return strncmp(where, "s3://", 5) == 0 && strstr(name, ".db") == NULL;
}

/* A backup that was saved by hand may have any name. */
static bool is_object(struct arena *arena, const char *path)
{
    const char *name, *place = folder_of(arena, path, &name);
    struct backup_target *target;
    struct snapshot_source *source;
    if (!object_url_is_one(path) || *name == '\0' || open_target(arena, place, &target) != NULL) {
        return false;
    }
    bool there = target->ops->open(target, name, &source) == 0;
    if (there) {
        target->ops->close(target, source);
    }
    target->ops->free(target);
    return there;
}

int past_reach(struct cli_call *call, const char *where, const char *store, struct past *past)
{
    int status = identity_find(call, &past->keys);
    if (status != CLI_OK) {
        return status;
    }
    struct arena *arena = &call->arena;
    struct folder f = {0};
    bool folder = looks_like_folder(arena, where);
    const char *error = folder ? folder_open(arena, where, &f) : NULL;
    folder = folder && !(f.bare && is_object(arena, where));
    if (!folder) {
        error = find_in_file(arena, where, past->aim, past);
    } else if (error == NULL) {
        error = find_in_folder(arena, &f, where, store, past);
    }
    folder_close(&f);
    return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s%s", error, folder ? "" : past_hint(call, past));
}

int past_find(struct cli_call *call, const char *store, const volatile sig_atomic_t *stop, struct past *out)
{
    *out = (struct past){.stop = stop};
    int status = find_aim(call, &out->aim);
    return status != CLI_OK ? status : past_reach(call, call->args[0], store, out);
}

void past_end(struct past *past)
{
    const char *error = scratch_remove(&past->scratch);
    if (error != NULL) {
        fprintf(stderr, "%s\n", error);
    }
}
