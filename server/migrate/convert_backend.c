/* Validates a converted database against the WAL. */
#include "server/migrate/convert_backend.h"

#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "base/version.h"
#include "kv/cluster/version.h"
#include "server/migrate/convert_members.h"
#include "server/migrate/convert_restored.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

__attribute__((format(printf, 3, 4))) static int refuse(char **reason, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    CHECK(vasprintf(reason, format, args) >= 0);
    va_end(args);
    return error;
}

static int open_backend(const struct convert_backend_config *config, struct backend **out, char **reason)
{
    const struct backend_lmdb_config settings = {.path = config->path};
    int error = backend_open_lmdb(&settings, out, reason);
    if (error != 0 && *reason == NULL) {
        *reason = mem_strdup(error_text(error));
    }
    return error;
}

static int commit(struct backend *backend, struct backend_op *ops, size_t count, char **reason)
{
    const struct backend_batch batch = {.ops = ops, .count = count, .bytes = 1024};
    int error = backend_commit(backend, &batch);
    return error == 0 ? 0 : refuse(reason, error, "cannot write to the new database: %s", error_text(error));
}

/* --- validation --------------------------------------------------------------------------------------------------- */

static int read_version(struct backend_read *read, struct convert_position *at, char **reason)
{
    struct bytes value;
    unsigned major = 3, minor = 5;
    if (backend_get(read, BACKEND_META, bytes_str("storageVersion"), &value) == 0) {
        snprintf(at->version, sizeof at->version, "%.*s", (int)value.len, (const char *)value.data);
        if (!version_parse(value, &major, &minor)) {
            return refuse(reason, ERR_CORRUPT_DATA, "its storage version is \"%s\"", at->version);
        }
    } else if (at->term == 0) {
        return refuse(reason, ERR_INVALID,
                      "it was written by etcd 3.4 or earlier. Upgrade this member to etcd 3.5 first, or restore a "
                      "snapshot of it with `kedgeutl snapshot restore`");
    } else {
        snprintf(at->version, sizeof at->version, "3.5.0");
    }
    if (major != 3 || minor < VERSION_OLDEST_MINOR || minor > 7) {
        return refuse(reason, ERR_INVALID, "its storage version is %s; this kedge reads 3.5, 3.6 and 3.7", at->version);
    }
    return 0;
}

/* A WAL's first entries only add members, so keys at that index come from a restore. */
static int check_log(const struct convert_position *at, const struct wal_contents *log, char **reason)
{
    if (at->rows > 0 && at->index <= at->members && log->snapshot.index < at->index) {
        return refuse(reason, ERR_INVALID,
                      "it was restored from a snapshot, but the write-ahead log is older: use the whole directory that "
                      "the restore created, including its WAL");
    }
    if (log->first_index > at->index + 1) {
        return refuse(reason, ERR_INVALID,
                      "the write-ahead log starts at entry %" PRIu64 ", but the etcd database ends at entry %" PRIu64
                      ": they belong to different members, or the database is an older copy",
                      log->first_index, at->index);
    }
    if (log->last_index < at->index) {
        return refuse(reason, ERR_INVALID,
                      "the write-ahead log ends at entry %" PRIu64 ", but the etcd database ends at entry %" PRIu64
                      ": they belong to different members, or the log is an older copy",
                      log->last_index, at->index);
    }
    return 0;
}

/* Whether etcd stopped before installing a snapshot from its leader. Startup installs it after the conversion. */
static bool has_later_snapshot(const struct convert_backend_config *config, const struct convert_position *at)
{
    if (config->log->snapshot.index <= at->index) {
        return false;
    }
    char *snapshot = mem_printf("%s/%016" PRIx64 ".snap.db", config->snap_dir, config->log->snapshot.index);
    bool there = access(snapshot, F_OK) == 0;
    free(snapshot);
    return there;
}

static int look(const struct convert_backend_config *config, struct backend_read *read, struct convert_position *at,
                char **reason)
{
    at->index = backend_get_number(read, BACKEND_META, "consistent_index");
    at->term = backend_get_number(read, BACKEND_META, "term");
    at->rows = backend_count(read, BACKEND_KEY);
    at->members = backend_count(read, BACKEND_MEMBERS);
    char self[20];
    struct bytes record;
    snprintf(self, sizeof self, "%" PRIx64, config->log->metadata.node_id);
    at->lists_self = backend_get(read, BACKEND_MEMBERS, bytes_str(self), &record) == 0;
    int error = read_version(read, at, reason);
    if (error != 0 || has_later_snapshot(config, at)) {
        return error;
    }
    error = check_log(at, config->log, reason);
    return error != 0 ? error : convert_members_check(read, at->index, config->log, config->wal_dir, reason);
}

/* --- public functions --------------------------------------------------------------------------------------------- */

int convert_backend_finish(const struct convert_backend_config *config, struct convert_position *out, char **reason)
{
    struct backend *backend;
    struct backend_read *read;
    *out = (struct convert_position){0};
    int error = open_backend(config, &backend, reason);
    if (error != 0) {
        return error;
    }
    error = convert_restored_complete(config, backend, reason);
    if (error == 0) {
        CHECK(backend_read_begin(backend, &read) == 0);
        error = look(config, read, out, reason);
        backend_read_end(read);
    }
    backend_close(backend);
    return error;
}

int convert_backend_make_empty(const struct convert_backend_config *config, struct backend_op *rows, size_t count,
                               char **reason)
{
    struct backend *backend;
    if (config->log->first_index > 1) {
        return refuse(reason, ERR_INVALID,
                      "the etcd database is empty, and the write-ahead log no longer starts at the first entry");
    }
    if (config->log->last_index == 0) {
        log_warn(
            "the etcd database and WAL have no entries: a joining member will receive them from the cluster; otherwise "
            "etcd exited before it finished bootstrapping and could not restart either: remove its data directory",
            log_str("path", config->path));
    }
    int error = open_backend(config, &backend, reason);
    if (error == 0) {
        error = commit(backend, rows, count, reason);
        backend_close(backend);
    }
    return error;
}
