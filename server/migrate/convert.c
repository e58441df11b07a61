/* Converts etcd's bbolt database to kedge's format. convert.h lists the steps. */
#include "server/migrate/convert.h"

#include "base/arena.h"
#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/net/loop.h"
#include "base/os/atomic_file.h"
#include "base/os/clock.h"
#include "base/os/dir.h"
#include "base/version.h"
#include "kv/cluster/version.h"
#include "server/migrate/convert_auth.h"
#include "server/migrate/convert_backend.h"
#include "server/migrate/convert_source.h"
#include "server/migrate/convert_v2.h"
#include "server/storage/generation.h"
#include "snapshot/install.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEW_NAME "db.tmp.etcd" /* the prefix db.tmp marks a leftover, which startup removes */
#define KEPT_NAME "db.etcd."
#define PROGRESS_NS 2000000000ll /* interval between progress messages */

struct convert {
    const struct convert_config *config;
    const struct wal_contents *log;
    struct arena arena;
    int lock;           /* descriptor that holds the lock on etcd's database */
    struct stat before; /* of etcd's database */
    const char *built;  /* path of the new database */
    const char *kept;   /* path where the original is kept */
    struct convert_source source;
    struct convert_position at;
    int64_t begun_ns, logged_ns;
    char **reason;
};

__attribute__((format(printf, 3, 4))) static int refuse(struct convert *c, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    CHECK(vasprintf(c->reason, format, args) >= 0);
    va_end(args);
    return error;
}

static int refuse_errno(struct convert *c, const char *what)
{
    int failed = errno;
    return refuse(c, failed == ENOSPC || failed == EDQUOT ? ERR_DISK_FULL : ERR_IO, "%s: %s", what, strerror(failed));
}

bool convert_is_needed(const char *db_path)
{
    return convert_source_is_etcd(db_path);
}

/* --- steps 1 and 2: lock, and remove leftovers -------------------------------------------------------------------- */

static int lock(struct convert *c)
{
    struct stat now;
    const char *path = c->config->db_path;
    c->lock = open(path, O_RDWR | O_CLOEXEC);
    if (c->lock < 0) {
        return refuse_errno(c, "cannot open");
    }
    if (flock(c->lock, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK ? refuse(c, ERR_LOCKED, "another process has it open: stop that etcd first")
                                    : refuse_errno(c, "cannot lock");
    }
    if (fstat(c->lock, &c->before) != 0 || stat(path, &now) != 0) {
        return refuse_errno(c, "cannot stat");
    }
    return now.st_ino == c->before.st_ino && now.st_dev == c->before.st_dev
               ? 0
               : refuse(c, ERR_LOCKED, "another process has just converted it");
}

static void remove_built(const struct convert *c)
{
    static const char *const endings[] = {"", "-lock"};
    for (size_t i = 0; i < 2; i++) {
        char *path = mem_printf("%s%s", c->built, endings[i]);
        unlink(path);
        free(path);
    }
}

/* Removes hard links to `db` left by an attempt that stopped between steps 6 and 7. etcd may have run since. */
static int remove_second_names(struct convert *c)
{
    struct stat st;
    DIR *stream = opendir(c->config->snap_dir);
    if (stream == NULL) {
        return refuse_errno(c, "cannot list its directory");
    }
    for (struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        if (strncmp(entry->d_name, KEPT_NAME, sizeof KEPT_NAME - 1) == 0 &&
            fstatat(dirfd(stream), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == c->before.st_ino &&
            st.st_dev == c->before.st_dev) {
            unlinkat(dirfd(stream), entry->d_name, 0);
        }
    }
    closedir(stream);
    return 0;
}

/* --- step 3: check the source ------------------------------------------------------------------------------------- */

static int look(struct convert *c)
{
    return convert_source_read(c->config->db_path, &c->source, c->reason);
}

/* --- step 4: build the new database ------------------------------------------------------------------------------- */

static void log_progress(struct convert *c, const struct snapshot_install *install)
{
    int64_t now = (int64_t)clock_monotonic_ns();
    uint64_t done, all;
    if (now - c->logged_ns < PROGRESS_NS) {
        return;
    }
    c->logged_ns = now;
    snapshot_install_progress(install, &done, &all);
    log_info("converting the etcd database", log_str("path", c->config->db_path), log_uint("bytes-read", done),
             log_uint("bytes", all), log_uint("percent", all == 0 ? 0 : done * 100 / all));
}

static int build(struct convert *c, const struct backend_op *ids, size_t id_count)
{
    enum { STEP_ROWS = 10000 };
    const struct snapshot_install_config settings = {
        .snapshot = c->config->db_path, .backend = c->built, .rows = ids, .row_count = id_count};
    struct snapshot_install *install = snapshot_install_new(&settings);
    int progress;
    while ((progress = snapshot_install_step(install, STEP_ROWS)) == SNAPSHOT_MORE) {
        log_progress(c, install);
    }
    if (progress != SNAPSHOT_DONE) {
        refuse(c, progress, "%s", snapshot_install_reason(install));
    }
    snapshot_install_free(install);
    return progress;
}

static struct convert_backend_config backend_settings(const struct convert *c)
{
    return (struct convert_backend_config){
        .path = c->built, .snap_dir = c->config->snap_dir, .wal_dir = c->config->wal_dir, .log = c->log};
}

/* Steps 4 and 5. */
static int make(struct convert *c)
{
    uint8_t id[8], cluster[8];
    put_be64(id, c->log->metadata.node_id);
    put_be64(cluster, c->log->metadata.cluster_id);
    struct backend_op ids[] = {
        {BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_MEMBER_ID), bytes_of(id, 8)},
        {BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_CLUSTER_ID), bytes_of(cluster, 8)},
    };
    const struct convert_backend_config settings = backend_settings(c);
    if (c->source.is_fresh) {
        return convert_backend_make_empty(&settings, ids, 2, c->reason);
    }
    int error = build(c, ids, 2);
    FAILPOINT(convertAfterBuild);
    return error != 0 ? error : convert_backend_finish(&settings, &c->at, c->reason);
}

/* A member of etcd 3.5 may still share its cluster with 3.4, whose members panic on kedge's entries. */
static int check_cluster_version(struct convert *c)
{
    unsigned major, minor;
    if (version_parse(bytes_str(c->source.cluster_version), &major, &minor) && major == 3 && minor > 0 &&
        minor < VERSION_OLDEST_MINOR) {
        return refuse(
            c, ERR_INVALID,
            "its cluster version is %s, and kedge cannot share a cluster with etcd 3.4 or earlier. Start etcd "
            "again, upgrade all members to 3.5, and wait until /version shows the cluster version 3.5",
            c->source.cluster_version);
    }
    return 0;
}

static int save_v2_keys(struct convert *c)
{
    const char *error = convert_v2_save(c->config->snap_dir, c->config->wal_dir, c->log->last_index, &c->arena);
    return error == NULL ? 0 : refuse(c, ERR_IO, "%s", error);
}

/* --- steps 6 to 8: link and rename -------------------------------------------------------------------------------- */

static int sync_directory(struct convert *c)
{
    return dir_sync(c->config->snap_dir) == 0 ? 0 : refuse_errno(c, "cannot sync its directory");
}

static int keep_original(struct convert *c)
{
    c->kept = arena_printf(&c->arena, "%s/" KEPT_NAME "%016" PRIx64, c->config->snap_dir, c->at.index);
    const char *first = c->kept;
    for (unsigned n = 2; link(c->config->db_path, c->kept) != 0; n++) {
        if (errno != EEXIST) {
            return refuse(c, ERR_IO,
                          "cannot create the hard link %s to the original: %s; copy the data directory to a file "
                          "system that supports hard links",
                          c->kept, strerror(errno));
        }
        c->kept = arena_printf(&c->arena, "%s.%u", first, n);
    }
    FAILPOINT(convertAfterLink);
    return sync_directory(c);
}

static bool disables_auth(const struct convert *c)
{
    return c->source.auth_enabled && c->config->disable_auth;
}

static int place(struct convert *c)
{
    int error = keep_original(c);
    error = error != 0 || !disables_auth(c) ? error : convert_auth_disable(c->config, c->reason);
    FAILPOINT(convertBeforeRename);
    if (error == 0 && atomic_file_commit(-1, c->built, c->config->backend_path, ATOMIC_FILE_REPLACE) != 0) {
        error = refuse_errno(c, "cannot rename the new database");
    }
    FAILPOINT(convertAfterRename);
    return error;
}

/* --- the whole conversion ----------------------------------------------------------------------------------------- */

static int run(struct convert *c)
{
    int error = lock(c);
    if (error != 0) {
        return error;
    }
    remove_built(c);
    error = remove_second_names(c);
    error = error != 0 ? error : look(c);
    if (error != 0) {
        return error;
    }
    log_info("converting the etcd database", log_str("path", c->config->db_path), log_uint("bytes", c->before.st_size),
             log_str("cluster-version", c->source.cluster_version));
    error = make(c);
    error = error != 0 ? error : check_cluster_version(c);
    error = error != 0 || !disables_auth(c) ? error : convert_auth_check(c->config, &c->at, c->reason);
    error = error != 0 ? error : save_v2_keys(c);
    error = error != 0 ? error : place(c);
    remove_built(c); /* after a success, only the lock file is left to remove */
    return error;
}

int convert_backend(const struct convert_config *config, const struct wal_contents *log, char **reason)
{
    struct convert c = {
        .config = config, .log = log, .lock = -1, .reason = reason, .begun_ns = (int64_t)clock_monotonic_ns()};
    c.logged_ns = c.begun_ns;
    c.built = arena_printf(&c.arena, "%s/" NEW_NAME, config->snap_dir);
    *reason = NULL;
    int error = run(&c);
    if (error == 0) {
        log_info("converted the etcd database", log_str("path", config->db_path), log_str("original", c.kept),
                 log_str("storage-version", c.at.version), log_uint("rows", c.at.rows),
                 log_uint("consistent-index", c.at.index),
                 log_duration("took", (int64_t)clock_monotonic_ns() - c.begun_ns));
    }
    if (c.lock >= 0) {
        close(c.lock);
    }
    arena_free(&c.arena);
    return error;
}
