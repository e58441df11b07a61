/* Checks the data directory without writing to it. */
#include "base/check.h"
#include "base/error.h"
#include "raft/ids.h"
#include "server/check/steps.h"
#include "server/startup/advice.h"
#include "server/startup/bootstrap.h"
#include "server/startup/data_dir.h"
#include "server/startup/data_dir_check.h"
#include "server/startup/identity_check.h"
#include "server/startup/refuse.h"
#include <dirent.h>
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

/* F_OFD_GETLK takes no lock, so it cannot disturb a member that is starting. */
bool check_member_is_running(struct config *c)
{
    DIR *stream = opendir(member_of(c)->wal_dir);
    bool locked = false;
    for (const struct dirent *entry; stream != NULL && !locked && (entry = readdir(stream)) != NULL;) {
        struct flock lock = {.l_type = F_WRLCK};
        const int fd = openat(dirfd(stream), entry->d_name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd >= 0) {
            locked = fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
            close(fd);
        }
    }
    if (stream != NULL) {
        closedir(stream);
    }
    return locked;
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

/* Whether a repair succeeds depends on the peers. */
static void report_damage(struct member *member, int error, const char *what, const char *path, const char *reason)
{
    reason = reason != NULL ? reason : error_text(error);
    if (error != ERR_CORRUPT_DATA && error != ERR_ABSENT) {
        refuse_start(what, path, reason, NULL);
    }
    if (member->config->self_heal == SELF_HEAL_OFF || member->config->force_new_cluster) {
        refuse_start(what, path, reason,
                     "start the member to get the recovery commands, or let it repair itself with --self-heal=repair");
    }
    log_warn(what, log_str("path", path), log_str("error", reason),
             log_str("advice", "the member will try to repair this when it starts, which may need its peers"));
}

/* Returns 0 or the error. The database logs corruption as an error, but here that need not stop the start. */
static int open_store(struct member *member, char **reason)
{
    const struct backend_lmdb_config settings = {
        .path = member->store_path, .map_bytes = member->config->backend_map_bytes, .read_only = true};
    log_configure(LOG_FATAL, LOG_JSON);
    const int error = backend_open_lmdb(&settings, &member->backend, reason);
    log_configure(LOG_WARN, LOG_JSON);
    return error;
}

static void check_without_log(struct member *member)
{
    char *reason = NULL;
    if (member_needs_conversion(member)) {
        data_dir_refuse_etcds_store(member);
    }
    const int error = open_store(member, &reason);
    if (error == ERR_ABSENT) {
        report_note(arena_printf(&member->arena, "%s has no data, so this would be the member's first start",
                                 member->config->data_dir));
    } else if (error != 0) {
        report_damage(member, error, "failed to open the database", member->store_path, reason);
    } else if (member->config->self_heal == SELF_HEAL_REPLACE && data_dir_unused_log(member) == NULL) {
        log_warn("there is a database but no write-ahead log, so the member would rejoin under a new ID",
                 log_str("path", member->wal_dir), log_str("advice", data_dir_where_log_may_be(member)));
    } else {
        data_dir_check_unused(member);
    }
}

/* The member list is in the database, which cannot be read now. The ID of an initial member also follows from the flags. */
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

/* Only peers can give a member the entries that its WAL has lost. */
static void check_log_end(struct member *member)
{
    struct backend_read *read;
    struct bytes value;
    CHECK(backend_read_begin(member->backend, &read) == 0);
    const bool found = backend_get(read, BACKEND_META, bytes_str("consistent_index"), &value) == 0 && value.len == 8;
    const uint64_t applied = found ? get_be64(value.data) : 0, members = backend_count(read, BACKEND_MEMBERS);
    backend_read_end(read);
    if (applied <= member->contents.last_index) {
        return;
    }
    const char *what = "the write-ahead log ends before the database's last applied entry";
    const char *reason =
        arena_printf(&member->arena, "the WAL ends at index %" PRIu64 ", but the database has applied index %" PRIu64,
                     member->contents.last_index, applied);
    if (members <= 1) {
        refuse_start(what, member->wal_dir, reason,
                     advice_lost(&member->arena, member->config, member->id, false, member->store_path));
    }
    report_damage(member, ERR_CORRUPT_DATA, what, member->wal_dir, reason);
}

static void check_store(struct member *member)
{
    char *reason = NULL;
    const int error = open_store(member, &reason);
    if (error == 0) {
        data_dir_check_ids(member);
        identity_check(member);
        check_log_end(member);
    } else if (error != ERR_ABSENT || member->contents.first_index > 1) {
        report_damage(member, error, "failed to open the database", member->store_path, reason);
    }
}

static void check_with_log(struct member *member)
{
    const bool running = check_member_is_running(member->config);
    const struct wal_config settings = member_wal_settings(member);
    char *reason = NULL;
    if (member->config->force_new_cluster) {
        log_warn("--force-new-cluster would remove all other members from the cluster",
                 log_str("advice", "remove the flag, unless the cluster has permanently lost its quorum"));
    }
    if (running) {
        report_note("a running member uses it; its database was not read, and a second member could not start on it");
    }
    const int error = wal_verify(&settings, &member->contents, &reason);
    if (error != 0) {
        if (!running) { /* a running member may have changed the WAL while it was read */
            report_damage(member, error, "failed to read the write-ahead log", member->wal_dir, reason);
        }
        return;
    }
    member->id = member->contents.metadata.node_id;
    member->cluster_id = member->contents.metadata.cluster_id;
    report_note(arena_printf(&member->arena, "%s holds member %" PRIx64 " of cluster %" PRIx64,
                             member->config->data_dir, member->id, member->cluster_id));
    if (running) {
        check_initial_identity(member);
    } else if (member_needs_conversion(member)) {
        report_note("the database is etcd's and would be converted; the conversion was not tried");
        check_initial_identity(member);
    } else {
        check_store(member);
    }
}

void check_data_dir(struct config *c)
{
    struct member *member = member_of(c);
    bool have_log = false;
    char *reason = NULL;
    check_user(c);
    data_dir_inspect(member);
    if (wal_exists(wal_fs_posix(), member->wal_dir, &have_log, &reason) != 0) {
        refuse_start("cannot read directory", member->wal_dir, reason, NULL);
    }
    if (have_log) {
        check_with_log(member);
    } else {
        check_without_log(member);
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
