/* Reads a stopped member's database together with its WAL. */
#include "cmd/files/member_files.h"

#include "base/error.h"
#include "base/os/write_all.h"
#include "base/text/shell.h"
#include "cmd/files/data.h"
#include "cmd/files/received.h"
#include "core/member/replay.h"
#include "core/member/wal_match.h"
#include "kv/recovery/backend_meta.h"
#include "raft/wal/wal_salvage.h"
#include "server/migrate/etcd_readable_file.h"
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct reading {
    struct arena *arena;
    const struct member_files *files;
    struct backend *db; /* read-only; its lock keeps the member from starting */
    bool db_is_corrupt;
    uint64_t index, member_id, cluster_id;
    struct received received; /* if it has a path, it replaces the database, and `index` is its index */
    struct wal_salvage wal;   /* the run of entries that follows `index`, if there is one */
    uint64_t wal_end;         /* the last index that the WAL mentions */
};

static bool has_wal(const char *directory)
{
    bool exists = false;
    return wal_exists(wal_fs_posix(), directory, &exists, NULL) == 0 && exists;
}

/* The WAL that belongs to DATA_DIR/damaged/NAME stays on its file system, in WAL_DIR/damaged/NAME. Returns that
 * directory, or NULL. */
static const char *wal_set_aside(struct arena *arena, const char *where, const char *wal_dir)
{
    char absolute[PATH_MAX];
    if (realpath(where, absolute) == NULL) {
        return NULL;
    }
    const char *name = basename(absolute);
    name = strcmp(name, "member") == 0 ? basename(dirname(absolute)) : name;
    const char *path = arena_printf(arena, "%s/damaged/%s", wal_dir, name);
    return has_wal(path) ? path : NULL;
}

/* A repair or a join puts the database and the segments side by side. */
static void find_set_aside(struct arena *arena, const char *where, struct member_files *out)
{
    const char *db = data_own_backend(arena, arena_printf(arena, "%s/db", where));
    const char *own = arena_printf(arena, "%s/" READABLE_BACKEND, where);
    const char *usual = arena_printf(arena, "%s/../../member/wal", where), *apart = wal_set_aside(arena, where, usual);
    db = access(db, F_OK) != 0 && access(own, F_OK) == 0 ? own : db;
    if (access(db, F_OK) == 0 || has_wal(where) || apart != NULL) {
        *out = (struct member_files){.db = db, .wal_dir = where, .is_set_aside = true};
        if (!has_wal(where)) {
            out->wal_dir = apart != NULL ? apart : has_wal(usual) ? "" : where;
        }
    }
}

bool member_files_find(struct arena *arena, const char *where, const char *wal_dir, struct member_files *out)
{
    const char *member = arena_printf(arena, "%s/member", where);
    member = access(member, F_OK) == 0 ? member : where;
    *out = (struct member_files){.db = data_own_backend(arena, arena_printf(arena, "%s/snap/db", member)),
                                 .wal_dir = arena_printf(arena, "%s/wal", member)};
    if (member == where && access(out->db, F_OK) != 0) {
        find_set_aside(arena, where, out);
    }
    if (*wal_dir != '\0' && !(out->is_set_aside && has_wal(where))) {
        const char *apart = wal_set_aside(arena, where, wal_dir);
        out->wal_dir = apart != NULL ? apart : wal_dir;
        out->is_set_aside |= apart != NULL;
    }
    /* A restore moves the directory `member` as it is, even without a database. */
    out->is_set_aside |= fnmatch("*damaged/*-restore*", where, 0) == 0 && has_wal(out->wal_dir);
    return access(out->db, F_OK) == 0;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* Frees the reason. */
static const char *failure(struct arena *arena, int error, char *reason)
{
    const char *text = error == 0 ? NULL : arena_printf(arena, "%s", reason != NULL ? reason : error_text(error));
    free(reason);
    return text;
}

static const char *open_database(struct reading *r)
{
    const struct backend_lmdb_config config = {.path = r->files->db, .read_only = true};
    struct backend_read *read;
    char *reason = NULL;
    if (data_is_bbolt(config.path)) {
        return arena_printf(r->arena,
                            "%s is an etcd database, and only the WAL of a kedge member can be applied. Name that file "
                            "to use it without the WAL",
                            config.path);
    }
    int error = backend_open_lmdb(&config, &r->db, &reason);
    if (error == ERR_LOCKED) {
        free(reason);
        return arena_printf(r->arena, "%s is in use: stop the member first", config.path);
    }
    r->db_is_corrupt = error == ERR_CORRUPT_DATA;
    error = error != 0 ? error : backend_read_begin(r->db, &read);
    if (error == 0) {
        r->index = backend_get_number(read, BACKEND_META, "consistent_index");
        r->member_id = backend_get_number(read, BACKEND_KEDGE, MARK_MEMBER_ID);
        r->cluster_id = backend_get_number(read, BACKEND_KEDGE, MARK_CLUSTER_ID);
        backend_read_end(read);
    }
    return failure(r->arena, error, reason);
}

static const char *without_wal(const struct reading *r, const char *problem)
{
    return arena_printf(r->arena, "%s. To use the database without the WAL, name the file %s", problem, r->files->db);
}

static const char *open_wal(struct reading *r)
{
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = r->files->wal_dir};
    char *reason = NULL;
    int error = wal_salvage_after(&config, r->index, &r->wal, &r->wal_end, &reason);
    const char *problem = failure(r->arena, error, reason);
    if (error == ERR_ABSENT) {
        problem =
            arena_printf(r->arena, "%s has no WAL; if it is in another directory, pass --source-wal-dir", config.dir);
    } else if (error == 0 && r->member_id != 0 && r->wal.has_metadata &&
               (r->member_id != r->wal.metadata.node_id || r->cluster_id != r->wal.metadata.cluster_id)) {
        problem = arena_printf(r->arena, "the WAL in %s belongs to another member than the database", config.dir);
    }
    return problem == NULL ? NULL : without_wal(r, problem);
}

static void close_both(struct reading *r)
{
    wal_salvage_free(&r->wal);
    backend_close(r->db);
}

/* The index that the database reaches with the WAL. */
static uint64_t reach(const struct reading *r)
{
    return r->wal.first_index <= r->index + 1 && r->wal.last_index > r->index ? r->wal.last_index : r->index;
}

/* --- combining ---------------------------------------------------------------------------------------------------- */

/* Returns 0 or an errno. */
static int copy_content(int from, int to)
{
    uint8_t chunk[1 << 16];
    for (ssize_t len; (len = read(from, chunk, sizeof chunk)) != 0;) {
        int error = len < 0 ? errno : write_all(to, bytes_of(chunk, (size_t)len));
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

static const char *copy_database(const struct reading *r, const char *path)
{
    int from = open(r->files->db, O_RDONLY | O_CLOEXEC);
    int to = from < 0 ? -1 : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error = to < 0 ? errno : copy_content(from, to);
    if (to >= 0 && close(to) != 0 && error == 0) {
        error = errno;
    }
    if (from >= 0) {
        close(from);
    }
    return error == 0 ? NULL : arena_printf(r->arena, "cannot copy %s to %s: %s", r->files->db, path, strerror(error));
}

static const char *copy_converted(const struct reading *r, const char *path)
{
    struct reading snapshot = {.arena = r->arena, .files = &(struct member_files){.db = r->received.path}};
    const char *error = open_database(&snapshot);
    if (error == NULL && snapshot.index != r->index) {
        error = arena_printf(r->arena, "it is at index %" PRIu64 ", not %" PRIu64, snapshot.index, r->index);
    }
    error = error != NULL ? error : copy_database(&snapshot, path);
    close_both(&snapshot);
    return error;
}

static const char *copy_received(const struct reading *r, const char *path)
{
    const char *from = r->received.path;
    const char *error = data_is_bbolt(from) ? received_convert(r->arena, &r->received, path) : copy_converted(r, path);
    if (error != NULL) {
        return arena_printf(r->arena,
                            "cannot use the snapshot that the member was installing: %s. To use the member's older "
                            "data without the writes in that snapshot, move %s elsewhere",
                            error, from);
    }
    fprintf(stderr, "Using %s as the database, because the member stopped while it installed that snapshot.\n", from);
    return NULL;
}

/* Whether the database and the WAL share one history. Equal IDs do not prove it: a restore can reuse the IDs. */
static bool is_one_history(const struct reading *r, const struct replay *replay)
{
    const struct wal_contents contents = {
        .snapshot = r->wal.snapshot, .first_index = r->wal.first_index, .last_index = r->wal.last_index};
    enum wal_match match = wal_match_check(replay_kv(replay), &contents, r->wal.log);
    bool term_is_lost = wal_salvage_term(&r->wal, r->index) == 0;
    return match == WAL_MATCH_OK || (match == WAL_MATCH_OTHER_TERM && term_is_lost);
}

static int apply_entry(void *replay, const struct raft_entry *entry)
{
    return replay_entry(replay, entry);
}

static const char *apply_entries(const struct reading *r, const char *path)
{
    /* No syncs: the caller reads the result once and removes it. */
    const struct backend_lmdb_config config = {.path = path, .unsafe_no_sync = true};
    struct backend *copy = NULL;
    struct replay *replay = NULL;
    char *reason = NULL;
    int error = backend_open_lmdb(&config, &copy, &reason);
    error = error != 0 ? error : replay_open(copy, &replay, &reason);
    const bool mixed = error == 0 && r->db != NULL && !is_one_history(r, replay);
    if (error == 0 && !mixed) {
        error = wal_salvage_replay(&r->wal, r->index + 1, apply_entry, replay, &reason);
        error = error != 0 ? error : replay_end(replay);
    }
    replay_free(replay);
    backend_close(copy);
    const char *problem = failure(r->arena, error, reason);
    return mixed ? without_wal(r, "the database and the WAL come from different Raft logs of this member") : problem;
}

static void report(const struct reading *r)
{
    const uint64_t last = reach(r), count = last - r->index, commit = r->wal.hard_state.commit;
    const uint64_t known = commit > r->index ? commit : r->index;
    fprintf(stderr, "Applied %" PRIu64 " WAL %s to the database, which ended at index %" PRIu64 ".", count,
            count == 1 ? "entry" : "entries", r->index);
    if (last > known) {
        fprintf(stderr, " The member did not know the last %" PRIu64 " to be committed.", last - known);
    }
    fprintf(stderr, "\n");
    if (r->wal.damage != NULL) {
        fprintf(stderr, "Warning: the WAL is corrupt: %s\n", r->wal.damage);
    }
    if (r->wal_end > last) {
        fprintf(stderr,
                "Warning: entry %" PRIu64 " is missing or unreadable, so the writes from there to index %" PRIu64
                " are left out.\n",
                last + 1, r->wal_end);
    } else if (!r->wal.end_intact) {
        fprintf(stderr,
                "Warning: the end of the WAL is unreadable, so any writes after index %" PRIu64 " are left out.\n",
                last);
    }
}

/* A WAL that still has its first entry needs no database, unless a restore created it. Corruption that has cost no entry
 * may have hit the checkpoint that shows this. */
static bool has_every_write(const struct reading *r)
{
    return reach(r) > 0 && !r->wal.has_first_term_checkpoint && (r->wal.damage == NULL || !r->wal.end_intact);
}

static const char *rebuild_from_wal(struct reading *r, const char *problem, const char *path)
{
    if (*r->files->wal_dir == '\0' || open_wal(r) != NULL || !has_every_write(r)) {
        return arena_printf(r->arena,
                            "%s, and no WAL there reaches back to the first write. If the member has a --wal-dir, name "
                            "the directory under its data directory, and pass --source-wal-dir. "
                            "Otherwise use its current data directory or a backup",
                            problem);
    }
    fprintf(stderr, "Warning: %s. Rebuilding the database from the WAL.\n", problem);
    return apply_entries(r, path);
}

static const char *combine(struct reading *r, const char *path)
{
    const struct member_files *files = r->files;
    if (files->is_set_aside && access(files->db, F_OK) != 0) {
        return rebuild_from_wal(r, "no database was set aside in that directory", path);
    }
    const char *error = open_database(r);
    if (error != NULL) {
        return files->is_set_aside && r->db_is_corrupt ? rebuild_from_wal(r, error, path) : error;
    }
    if (*files->wal_dir == '\0') {
        fprintf(stderr, "Warning: no WAL was set aside with this database, so it may lack the last writes.\n");
        return copy_database(r, path);
    }
    r->received = received_find(r->arena, files->db, files->wal_dir, r->index);
    r->index = r->received.path != NULL ? r->received.at.index : r->index;
    error = open_wal(r);
    if (error == NULL) {
        error = r->received.path != NULL ? copy_received(r, path) : copy_database(r, path);
    }
    return error != NULL || reach(r) == r->index ? error : apply_entries(r, path);
}

const char *member_files_combine(struct arena *arena, const struct member_files *files, const char *path)
{
    struct reading r = {.arena = arena, .files = files};
    const char *error = combine(&r, path);
    if (error == NULL && r.received.newest_index > reach(&r)) {
        fprintf(stderr,
                "Warning: %s is left out. It is a snapshot with later writes, up to index %" PRIu64
                ", which the member had received but not yet accepted. To use it instead, pass it to "
                "`kedgeutl snapshot restore --skip-hash-check`.\n",
                r.received.newest, r.received.newest_index);
    }
    if (error == NULL && reach(&r) == 0) {
        error = "that member has no data, because it had not finished joining. Use another member's data directory or "
                "a backup";
    }
    if (error == NULL && *files->wal_dir != '\0') {
        report(&r);
    }
    close_both(&r);
    return error;
}

/* --- a database that is used alone -------------------------------------------------------------------------------- */

/* Returns the data directory that contains DIR/member/snap/db, or the directory of a database that was set aside, or NULL. */
static const char *directory_of(struct arena *arena, const char *path)
{
    char *absolute = realpath(path, NULL);
    if (absolute == NULL) {
        return NULL;
    }
    char *snap = dirname(arena_printf(arena, "%s", absolute));
    free(absolute);
    const char *name = strrchr(snap, '/');
    if (name == NULL || strcmp(name, "/snap") != 0) {
        return fnmatch("*/damaged/*", snap, 0) == 0 ? snap : NULL;
    }
    char *member = dirname(snap);
    name = strrchr(member, '/');
    return name != NULL && strcmp(name, "/member") == 0 ? dirname(member) : member;
}

bool member_files_warn_if_lagging(struct arena *arena, const char *path)
{
    struct member_files files;
    const char *directory = directory_of(arena, path);
    if (directory == NULL || !member_files_find(arena, directory, "", &files) || access(files.wal_dir, F_OK) != 0) {
        return false;
    }
    files.db = path;
    struct reading r = {.arena = arena, .files = &files};
    const bool lags = open_database(&r) == NULL && open_wal(&r) == NULL && r.wal_end > r.index;
    if (lags) {
        fprintf(stderr,
                "Warning: %s ends at index %" PRIu64 ", but the member's WAL continues to index %" PRIu64
                ". To include those writes, name the data directory: kedgeutl snapshot restore %s, or the same with "
                "open or diff.\n",
                path, r.index, r.wal_end, shell_quote(arena, directory));
    }
    close_both(&r);
    return lags;
}
