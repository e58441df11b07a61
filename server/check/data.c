/* Checks the data directory without writing to it. */
#include "base/error.h"
#include "base/os/dir.h"
#include "raft/ids.h"
#include "server/check/steps.h"
#include "server/startup/bootstrap.h"
#include "server/startup/data_dir.h"
#include "server/startup/host.h"
#include "server/startup/verdict.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

static struct member *member_of(struct config *c)
{
    struct member *member = arena_zalloc(&c->arena, sizeof *member);
    member->config = c;
    data_dir_set_paths(member);
    return member;
}

bool check_member_is_running(struct config *c)
{
    return dir_has_locked_file(member_of(c)->wal_dir);
}

static void check_user(struct config *c)
{
    struct stat info;
    if (getuid() == 0 && stat(c->data_dir, &info) == 0 && info.st_uid != 0) {
        log_warn(
            "the directory belongs to another user, but this check runs as root, who can access every file",
            log_str("path", c->data_dir),
            log_str("advice", arena_printf(&c->arena,
                                           "run the check as the member's user: sudo -u '#%u' kedge --check-config ...",
                                           info.st_uid)));
    }
}

/* --- a host that only reads --------------------------------------------------------------------------------------- */

struct checking {
    struct start start;
    struct member *member;
    struct wal_fs fs;
};

/* The WAL is inspected as at a start, but its files are neither opened for writing nor locked. */
static int open_for_reading(const struct wal_fs *fs, const char *path, unsigned flags, struct wal_file **out)
{
    (void)fs;
    return (flags & (WAL_FS_CREATE | WAL_FS_TRUNCATE)) != 0 ? -EROFS
                                                            : wal_fs_posix()->open(wal_fs_posix(), path, 0, out);
}

static int skip_lock(struct wal_file *file)
{
    (void)file;
    return 0;
}

static struct member *member_in(struct start *start)
{
    return container_of(start, struct checking, start)->member;
}

/* The database logs corruption as an error, but here that need not stop the start. */
static int open_backend(struct start *start, bool create, struct kv **kv, char **reason)
{
    (void)create;
    struct member *member = member_in(start);
    const struct backend_lmdb_config settings = {
        .path = member->backend_path, .map_bytes = member->config->backend_map_bytes, .read_only = true};
    if (data_dir_needs_conversion(member)) {
        return ERR_NOT_CAPABLE;
    }
    member->id = start->facts.files.self.node_id;
    log_configure(LOG_FATAL, LOG_JSON);
    int error = backend_open_lmdb(&settings, &member->backend, reason);
    error = error != 0 ? error : kv_open(&(struct kv_config){.member_id = member->id}, member->backend, kv, reason);
    log_configure(LOG_WARN, LOG_JSON);
    return error;
}

/* Nothing to free: each step of the check runs in its own process. */
static void close_backend(struct start *start)
{
    (void)start;
}

static bool has_spare(struct start *start)
{
    return data_dir_has_spare(member_in(start));
}

static int64_t wall_ms(struct start *start)
{
    (void)start;
    return member_wall_ms();
}

/* --- the decision ------------------------------------------------------------------------------------------------- */

/* Detects another member's data directory. The database cannot be read now, so the IDs are computed from the flags. */
static void check_initial_identity(struct member *member)
{
    struct config *c = member->config;
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct config_member *other = &c->initial_members[i];
        const char **urls = bootstrap_url_texts(&c->arena, &other->peer_urls);
        if (other != config_self(c) &&
            ids_member(urls, other->peer_urls.count, c->initial_cluster_token) == member->id) {
            log_warn("the data belongs to another member of --initial-cluster", log_str("path", c->data_dir),
                     log_str("member", other->name), log_str("advice", "correct --name or --data-dir"));
        }
    }
}

static void note_ids(struct member *member, struct wal_metadata ids)
{
    member->id = ids.node_id;
    report_note(arena_printf(&member->arena, "%s holds member %" PRIx64 " of cluster %" PRIx64,
                             member->config->data_dir, ids.node_id, ids.cluster_id));
}

/* A running member may change the WAL while it is read, so read errors are ignored. */
static void check_running(struct member *member)
{
    const struct wal_config settings = member_wal_settings(member);
    report_note("a running member uses it; its database was not read, and a second member could not start on it");
    if (wal_verify(&settings, &member->contents, NULL) == 0) {
        note_ids(member, member->contents.metadata);
        check_initial_identity(member);
    }
}

static void report_decision(struct member *member, const struct start *start)
{
    const struct start_files *files = &start->facts.files;
    if (files->damage == START_EMPTY) {
        const bool waits = start->settings.must_not_found && !start->settings.joins;
        report_note(arena_printf(&member->arena, "%s has no data, so %s", member->config->data_dir,
                                 waits ? "the member would wait for its cluster, because the bootstrap file is gone"
                                       : "this would be the member's first start"));
    } else if (start->decision.action == START_CONVERT) {
        report_note("the database is etcd's and would be converted; the conversion was not tried");
        check_initial_identity(member);
    } else if (files->damage != START_INTACT && files->damage != START_OUTCAST && !files->snapshot_pending) {
        log_warn(
            verdict_problem(start), log_str("path", verdict_path(member, start)), log_str("error", start->cause),
            log_str("advice", files->damage >= START_WAL_END
                                  ? "the member would rejoin under a new ID, if its peers have a quorum"
                                  : "the member will try to repair this when it starts, which may need its peers"));
    }
}

/* Returns whether a start would waive --force-new-cluster. */
static bool check_stopped(struct member *member)
{
    static const struct start_host host = {
        .open_backend = open_backend, .close_backend = close_backend, .has_spare = has_spare, .wall_ms = wall_ms};
    struct checking checking = {
        .start = {.host = &host, .settings = host_settings(member)}, .member = member, .fs = *wal_fs_posix()};
    struct start *start = &checking.start;
    checking.fs.open = open_for_reading;
    checking.fs.lock = skip_lock;
    start->settings.wal.fs = &checking.fs;
    const enum start_result result = start_preview(start);
    if (start->facts.files.has_wal) {
        note_ids(member, start->facts.files.self);
    }
    if (result == START_REFUSED || result == START_FAILED) {
        verdict_refuse(member, start, result);
    }
    report_decision(member, start);
    start->settings.force_new_cluster = member->config->force_new_cluster;
    return start_force_is_waived(start);
}

static void check_forcing(struct member *member, bool is_waived)
{
    struct marks marks;
    if (!member->config->force_new_cluster || !check_member_has_log(member->config) ||
        marks_read(member->repairs, &marks) != 0) {
        return;
    }
    if (is_waived) {
        log_warn("--force-new-cluster would be ignored, because the restore has not served yet",
                 log_str("advice", "remove it"));
    } else if (marks_say(marks, MEMBER_WAS_FORCED) && !member->config->repeat_force_new_cluster) {
        log_warn("--force-new-cluster has taken effect already, and would be ignored", log_str("advice", "remove it"));
    } else {
        log_warn("--force-new-cluster would remove all other members from the cluster",
                 log_str("advice", "remove the flag, unless the cluster has permanently lost its quorum"));
    }
}

void check_data_dir(struct config *c)
{
    struct member *member = member_of(c);
    check_user(c);
    data_dir_inspect(member);
    if (check_member_is_running(c)) {
        check_forcing(member, false);
        check_running(member);
    } else {
        check_forcing(member, check_stopped(member));
    }
}

bool check_member_has_log(struct config *c)
{
    bool have_log = false;
    return wal_exists(wal_fs_posix(), member_of(c)->wal_dir, &have_log, NULL) != 0 || have_log;
}

/* A member that has a WAL ignores the initial cluster. */
void check_bootstrap(struct config *c)
{
    const bool discovers = *c->discovery.srv != '\0' || c->discovery.endpoints.count > 0;
    const bool unparsed = c->initial_member_count == 0 && *c->initial_cluster != '\0';
    if (unparsed || check_member_has_log(c)) {
        return;
    }
    const char *error = bootstrap_check(c);
    if (error != NULL) {
        log_error(error);
    } else if (discovers || c->initial_member_count > 1 || strcmp(c->initial_cluster_state, "new") != 0) {
        report_note("the other members were not contacted, and they can still refuse this one");
    }
}
