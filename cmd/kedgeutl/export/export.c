/* kedgeutl export: converts a kedge member's data directory to etcd's format. The database becomes a bbolt file. The
 * WAL and the .snap files are already in etcd's format and are copied. The result is the same member of the same
 * cluster at the same Raft index, so etcd continues where kedge stopped. If the cluster version is below 3.7, the copy
 * also gets the checkpoint that the older etcd needs (core/member/etcd_version.h). */
#include "snapshot/export.h"
#include "base/error.h"
#include "base/text/shell.h"
#include "base/version.h"
#include "cmd/files/data.h"
#include "cmd/kedgeutl/export/commands.h"
#include "cmd/kedgeutl/export/export_files.h"
#include "core/member/etcd_version.h"
#include "core/member/history_file.h"
#include "core/member/marks.h"
#include "raft/wal/wal.h"
#include "server/storage/generation.h"
#include "snapshot/input.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

struct export
{
    struct cli_call *call;
    const char *snap_dir, *wal_dir, *db; /* in kedge's data directory */
    struct export_files files;
    struct backend *backend;
    struct backend_read *read;
    struct wal_contents log;
    struct etcd_version version;
    uint64_t index;
    const char *received; /* the path of a snapshot that the WAL records but the database lacks; or NULL */
};

static int fail(struct export *e, const char *path, char *reason)
{
    const char *text = reason == NULL ? "?" : arena_printf(&e->call->arena, "%s", reason);
    free(reason);
    return strncmp(text, path, strlen(path)) == 0 ? cli_fail(CLI_ERROR, "%s", text)
                                                  : cli_fail(CLI_ERROR, "%s: %s", path, text);
}

/* --- reading the source ------------------------------------------------------------------------------------------- */

/* Refuses a member whose data is known to be wrong: etcd ignores repair marks, and would let it vote and serve. */
static int check_marks(struct export *e)
{
    const struct repair_log log = {.fs = wal_fs_posix(), .data_dir = e->call->args[0]};
    struct marks marks;
    int error = marks_read(&log, &marks);
    if (error != 0) {
        return cli_fail(CLI_ERROR, "cannot read %s/member: %s", log.data_dir, error_text(error));
    }
    if (!marks_say(marks, MEMBER_IS_UNFIT_FOR_ETCD)) {
        return CLI_OK;
    }
    const struct mark_text mark = marks_explain(&marks, MEMBER_IS_UNFIT_FOR_ETCD);
    return cli_fail(CLI_ERROR,
                    "this member %s (%s/member/%s). Run `kedgectl member replace NAME` against another member, "
                    "and start etcd with an empty data directory. If no other member is left, make a new "
                    "cluster from this directory with `kedgeutl snapshot restore`, and export that",
                    mark.meaning, log.data_dir, mark.file);
}

/* Opening verifies the whole database. Waits up to --timeout if a running member holds its lock. */
static int open_backend(struct export *e)
{
    const struct backend_lmdb_config config = {.path = e->db, .read_only = true};
    int64_t wait_ns = cli_number(e->call, "timeout");
    char *reason = NULL;
    int error;
    if (data_is_bbolt(e->db)) {
        return cli_fail(CLI_ERROR, "%s: the database is already in etcd's format", e->db);
    }
    while ((error = backend_open_lmdb(&config, &e->backend, &reason)) == ERR_LOCKED && wait_ns > 0) {
        free(reason);
        nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
        wait_ns -= 100000000;
    }
    if (error == ERR_LOCKED) {
        free(reason);
        return cli_fail(CLI_BAD_CONNECTION, "%s is in use: stop the member first", e->db);
    }
    if (error != 0) {
        return fail(e, e->db, reason != NULL ? reason : mem_strdup(error_text(error)));
    }
    error = backend_read_begin(e->backend, &e->read);
    return error == 0 ? CLI_OK : fail(e, e->db, mem_strdup(error_text(error)));
}

static int read_log(struct export *e)
{
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = e->wal_dir};
    char *reason = NULL;
    int error = etcd_version_find(e->read, &config, &e->log, &e->version, &reason);
    if (error == ERR_ABSENT) {
        free(reason);
        return cli_fail(CLI_ERROR, "%s: no write-ahead log found; if it is in another directory, pass --wal-dir",
                        e->wal_dir);
    }
    return error == 0 ? CLI_OK : fail(e, e->wal_dir, reason != NULL ? reason : mem_strdup(error_text(error)));
}

/* Checks that the database and the WAL match, as startup does (core/start/identity.c). The WAL may start after the
 * database if a received snapshot fills the gap; etcd installs it as kedge would. */
static int check_fit(struct export *e)
{
    uint64_t id = backend_get_number(e->read, BACKEND_KEDGE, MARK_MEMBER_ID);
    e->index = backend_get_number(e->read, BACKEND_META, "consistent_index");
    if (id != 0 && (id != e->log.metadata.node_id ||
                    backend_get_number(e->read, BACKEND_KEDGE, MARK_CLUSTER_ID) != e->log.metadata.cluster_id)) {
        return cli_fail(CLI_ERROR, "%s is the database of member %" PRIx64 ", but %s is the WAL of member %" PRIx64,
                        e->db, id, e->wal_dir, e->log.metadata.node_id);
    }
    const char *snapshot =
        arena_printf(&e->call->arena, "%s/%016" PRIx64 ".snap.db", e->snap_dir, e->log.snapshot.index);
    e->received = e->log.snapshot.index > e->index && access(snapshot, F_OK) == 0 ? snapshot : NULL;
    if ((e->log.first_index > e->index + 1 && e->received == NULL) || e->log.last_index < e->index) {
        return cli_fail(CLI_ERROR,
                        "%s has entries up to %" PRIu64 ", but %s has %" PRIu64 " to %" PRIu64
                        ": the database and the WAL do not match",
                        e->db, e->index, e->wal_dir, e->log.first_index, e->log.last_index);
    }
    return CLI_OK;
}

/* --- writing the output ------------------------------------------------------------------------------------------- */

/* A kedge database to convert. */
struct database {
    const char *path;
    struct backend *backend;
    struct backend_read *read;
};

static int write_pages(struct export *e, const struct database *from, struct snapshot_export *pages, int fd,
                       const char *path)
{
    enum { PLAN_ROWS = 100000, CHUNK_BYTES = 1 << 18 };
    static uint8_t chunk[CHUNK_BYTES];
    int progress;
    size_t len;
    while ((progress = snapshot_export_plan(pages, PLAN_ROWS)) == SNAPSHOT_MORE) {
    }
    do {
        progress = progress < 0 ? progress : snapshot_export_read(pages, chunk, sizeof chunk, &len);
        if (progress >= 0 && !export_files_write(&e->files, fd, path, chunk, len)) {
            return cli_fail(CLI_ERROR, "%s", e->files.reason);
        }
    } while (progress == SNAPSHOT_MORE);
    if (progress != SNAPSHOT_DONE) {
        char *fault = backend_fault(from->backend);
        return fail(e, from->path, fault != NULL ? fault : mem_strdup(error_text(progress)));
    }
    return CLI_OK;
}

static int write_db(struct export *e, const struct database *from, const char *name)
{
    const char *path = arena_printf(&e->call->arena, "%s/member/snap/%s", e->files.part, name);
    int fd = export_files_create(&e->files, path);
    if (fd < 0) {
        return cli_fail(CLI_ERROR, "%s", e->files.reason);
    }
    struct snapshot_export *pages = snapshot_export_new(from->read, false);
    int status = write_pages(e, from, pages, fd, path);
    snapshot_export_free(pages);
    if (!export_files_close(&e->files, fd, path) && status == CLI_OK) {
        status = cli_fail(CLI_ERROR, "%s", e->files.reason);
    }
    return status;
}

static int write_received(struct export *e)
{
    const char *name = strrchr(e->received, '/') + 1;
    if (!snapshot_input_file_is_lmdb(e->received)) {
        return export_files_copy(&e->files, e->snap_dir, name, "member/snap")
                   ? CLI_OK
                   : cli_fail(CLI_ERROR, "%s", e->files.reason);
    }
    const struct backend_lmdb_config config = {.path = e->received, .read_only = true};
    struct database from = {.path = e->received};
    char *reason = NULL;
    int error = backend_open_lmdb(&config, &from.backend, &reason);
    error = error != 0 ? error : backend_read_begin(from.backend, &from.read);
    int status = error == 0 ? write_db(e, &from, name)
                            : fail(e, from.path, reason != NULL ? reason : mem_strdup(error_text(error)));
    if (error == 0) {
        backend_read_end(from.read);
    }
    backend_close(from.backend);
    return status;
}

/* etcd ignores a checkpoint above the WAL's commit index, which can lag behind the database after a crash. */
static int save_checkpoint(struct export *e, struct wal *wal, const struct wal_contents *log, char **reason)
{
    const char *snap_dir = arena_printf(&e->call->arena, "%s/member/snap", e->files.part);
    struct raft_hard_state state = log->hard_state;
    state.commit = state.commit > e->index ? state.commit : e->index;
    int error = wal_save(wal, NULL, 0, &state);
    if (error != 0) {
        *reason = mem_strdup(wal_reason(wal));
        return error;
    }
    return etcd_version_checkpoint(e->read, wal, log->snapshot.index, wal_fs_posix(), snap_dir, reason);
}

/* Opening the copy removes a torn write at its end, so that etcd has nothing to repair. */
static int prepare_log(struct export *e)
{
    struct wal *wal;
    struct wal_contents contents;
    char *reason = NULL;
    const char *dir = arena_printf(&e->call->arena, "%s/member/wal", e->files.part);
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = dir};
    const bool older = e->version.minor < VERSION_MINOR;
    if (!e->log.repaired && !older) {
        return CLI_OK;
    }
    int error = wal_open(&config, &wal, &contents, &reason);
    if (error != 0) {
        return fail(e, dir, reason != NULL ? reason : mem_strdup(error_text(error)));
    }
    error = older ? save_checkpoint(e, wal, &contents, &reason) : 0;
    wal_close(wal);
    wal_contents_free(&contents);
    return error == 0 ? CLI_OK : fail(e, e->files.part, reason);
}

/* etcd ignores the file, so a member that returns to kedge still knows its history. */
static int copy_history(struct export *e)
{
    uint64_t history;
    const char *to = arena_printf(&e->call->arena, "%s/member/wal", e->files.part);
    int error = history_file_read(wal_fs_posix(), e->wal_dir, &history);
    error = error != 0 ? error : history_file_write(wal_fs_posix(), to, history);
    return error == 0 ? CLI_OK
                      : cli_fail(CLI_ERROR, "%s: cannot copy the history-* file: %s", e->wal_dir, error_text(error));
}

static int make(struct export *e)
{
    if (!export_files_begin(&e->files, &e->call->arena, e->call->args[1])) {
        return cli_fail(CLI_ERROR, "%s", e->files.reason);
    }
    int status = write_db(e, &(struct database){e->db, e->backend, e->read}, "db");
    status = status != CLI_OK || e->received == NULL ? status : write_received(e);
    if (status == CLI_OK && !(export_files_copy(&e->files, e->wal_dir, ".wal", "member/wal") &&
                              export_files_copy(&e->files, e->snap_dir, ".snap", "member/snap"))) {
        status = cli_fail(CLI_ERROR, "%s", e->files.reason);
    }
    status = status != CLI_OK ? status : copy_history(e);
    status = status != CLI_OK ? status : prepare_log(e);
    if (status == CLI_OK && !export_files_end(&e->files, e->snap_dir)) {
        status = cli_fail(CLI_ERROR, "%s", e->files.reason);
    }
    if (status != CLI_OK) {
        export_files_abort(&e->files);
    }
    return status;
}

/* --- the command -------------------------------------------------------------------------------------------------- */

static void print_version(const struct etcd_version *version)
{
    printf("Written for etcd 3.%u.", version->minor);
    if (version->minor < VERSION_MINOR) {
        printf("\n");
        return;
    }
    printf(" Older etcd versions cannot start on it.\n");
    if (version->unapplied) {
        printf("The database has not applied a version change or a snapshot in the WAL. If the cluster version is "
               "below 3.%u, start the member, wait until it is healthy, stop it, and export again.\n",
               version->minor);
    } else if (version->downgrading) {
        printf("A downgrade is enabled, but this member's cluster version is still 3.%u. Start all members, wait until "
               "`etcdctl endpoint status` shows storage version 3.%u, and export again.\n",
               version->minor, version->minor - 1);
    } else {
        printf("To go back to etcd 3.%u, start the member, run `etcdctl downgrade enable 3.%u`, wait until `etcdctl "
               "endpoint status` shows that storage version, and export again.\n",
               version->minor - 1, version->minor - 1);
    }
}

/* Packages run kedge and etcd as different users. */
static void print_owner(const struct export *e)
{
    struct stat st;
    if (geteuid() == 0 && stat(e->files.out, &st) == 0) {
        fflush(stdout);
        fprintf(stderr,
                "The directory's owner has the user ID %u. If etcd runs as another user, run: chown -R USER: %s\n",
                (unsigned)st.st_uid, shell_quote(&e->call->arena, e->files.out));
    }
}

static int run(struct export *e)
{
    int status = open_backend(e);
    status = status != CLI_OK ? status : check_marks(e);
    status = status != CLI_OK ? status : read_log(e);
    status = status != CLI_OK ? status : check_fit(e);
    status = status != CLI_OK ? status : make(e);
    if (status == CLI_OK) {
        printf("Exported to %s: member %" PRIx64 " of cluster %" PRIx64 ", %" PRIu64 " records, entries up to %" PRIu64
               "\n",
               e->files.out, e->log.metadata.node_id, e->log.metadata.cluster_id, backend_count(e->read, BACKEND_KEY),
               e->log.last_index);
        print_version(&e->version);
        print_owner(e);
    }
    return status;
}

int commands_export(struct cli_call *call)
{
    struct export e = {.call = call};
    if (call->arg_count != 2) {
        return cli_fail(CLI_BAD_ARGS,
                        "export command requires the kedge data directory and the output directory as arguments");
    }
    const char *wal_dir = cli_string(call, "wal-dir");
    e.snap_dir = arena_printf(&call->arena, "%s/member/snap", call->args[0]);
    e.db = data_backend_in_use(call, call->args[0]);
    e.wal_dir = wal_dir[0] != '\0' ? wal_dir : arena_printf(&call->arena, "%s/member/wal", call->args[0]);
    int status = run(&e);
    if (e.read != NULL) {
        backend_read_end(e.read);
    }
    backend_close(e.backend);
    wal_contents_free(&e.log);
    return status;
}
