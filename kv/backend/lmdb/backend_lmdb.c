/* The LMDB backend: creating, opening, locking and closing its file.
 *
 * A new file is built under a temporary name and renamed once it is complete and synced. So an incomplete file at
 * the final path is corrupt, and is rejected before LMDB sees it (LMDB would silently initialize an empty file). The
 * lock is flock on the file itself: it follows the inode through the rename, and the kernel releases it when the
 * process exits. */
#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "base/os/atomic_file.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include "base/os/owner.h"
#include "base/os/pinned_dir.h"
#include "base/os/read_error.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "kv/backend/lmdb/lmdb_version.h"
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* The version of kedge's file format, stored as the record "format" in table `kedge`. */
#define FORMAT_KEY "format"
#define FORMAT "1"

static struct backend_stats lmdb_stats(const struct backend *b)
{
    const struct lmdb *l = (const struct lmdb *)b;
    const bool counted = atomic_load(&l->data_counted); /* first, so that an estimate never passes for a count */
    return (struct backend_stats){.size_bytes = atomic_load(&l->size),
                                  .size_in_use_bytes = atomic_load(&l->size_in_use),
                                  .limit_bytes = lmdb_env_limit(l),
                                  .largest_bytes = atomic_load(&l->largest),
                                  .data_bytes = atomic_load(&l->data),
                                  .data_estimated = !counted};
}

static char *lmdb_fault(const struct backend *b)
{
    struct lmdb *l = (struct lmdb *)(uintptr_t)b;
    pthread_mutex_lock(&l->lock);
    char *text = l->fault == NULL ? NULL : mem_strdup(l->fault);
    pthread_mutex_unlock(&l->lock);
    return text;
}

/* --- closing ------------------------------------------------------------------------------------------------------ */

static void release(struct lmdb *l)
{
    lmdb_reads_close(l);
    lmdb_guard_remove(l->guard);
    if (l->env != NULL) {
        if (l->map != NULL) {
            lmdb_forget_pages(l->map, atomic_load(&l->size));
        }
        mdb_env_close(l->env);
    }
    if (l->lock_fd >= 0) {
        deferred_unlink_close(l->lock_fd, l->path);
    }
    pthread_mutex_destroy(&l->lock);
    free(l->fault);
    free(l->path);
    free(l);
}

static void lmdb_close(struct backend *b)
{
    release((struct lmdb *)b);
}

static const struct backend_driver driver = {
    .commit = lmdb_commit,
    .read_begin = lmdb_read_begin,
    .read_end = lmdb_read_end,
    .get = lmdb_get,
    .missing = lmdb_missing,
    .try_get = lmdb_try_get,
    .try_scan = lmdb_try_scan,
    .fetch = lmdb_fetch,
    .scan = lmdb_scan,
    .scan_lengths = lmdb_scan_lengths,
    .check = lmdb_lazy_verify_check,
    .count = lmdb_count,
    .stats = lmdb_stats,
    .repack = lmdb_repack,
    .fault = lmdb_fault,
    .close = lmdb_close,
};

static struct lmdb *lmdb_new(const char *path, bool read_only)
{
    struct lmdb *l = mem_zalloc(sizeof *l);
    l->base.driver = &driver;
    l->path = mem_strdup(path);
    l->read_only = read_only;
    l->lock_fd = -1;
    pthread_mutex_init(&l->lock, NULL);
    return l;
}

static int tables_open(struct lmdb *l, MDB_txn *txn, unsigned flags)
{
    int rc = 0;
    for (int i = 0; i < BACKEND_TABLES && rc == 0; i++) {
        rc = mdb_dbi_open(txn, backend_table_name((enum backend_table)i), flags, &l->tables[i]);
    }
    return rc;
}

/* --- creating ----------------------------------------------------------------------------------------------------- */

static int fill_new(struct lmdb *l)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(l->env, NULL, 0, &txn);
    if (rc != 0) {
        return rc;
    }
    struct bytes key = bytes_str(FORMAT_KEY), value = bytes_str(FORMAT);
    MDB_val k = lmdb_val(key), v = {.mv_size = value.len + LMDB_ROW_CRC};
    if ((rc = tables_open(l, txn, MDB_CREATE)) != 0 ||
        (rc = mdb_put(txn, l->tables[BACKEND_KEDGE], &k, &v, MDB_RESERVE)) != 0) {
        mdb_txn_abort(txn);
        return rc;
    }
    lmdb_row_seal(BACKEND_KEDGE, key, value, v.mv_data);
    return mdb_txn_commit(txn);
}

/* Writes an empty backend to the locked, empty file at `path`. */
static int build_new(const char *path, const struct backend_lmdb_config *config)
{
    struct lmdb *l = lmdb_new(path, false);
    int rc = lmdb_env_open(l, config);
    if (rc == 0) {
        rc = fill_new(l);
    }
    release(l);
    char *lock_path = mem_printf("%s-lock", path);
    unlink(lock_path);
    free(lock_path);
    return rc;
}

/* On success, *fd is the locked file at config->path. ERR_AGAIN: another process has created it meanwhile. */
static int create(const struct backend_lmdb_config *config, const char *path_new, int *fd, char **reason)
{
    *fd = pinned_dir_open(path_new, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (*fd < 0) {
        return lmdb_refuse(reason, lmdb_error(errno), "%s: cannot create: %s", path_new, strerror(errno));
    }
    if (flock(*fd, LOCK_EX | LOCK_NB) != 0) {
        return lmdb_refuse(reason, ERR_LOCKED, "%s: in use by another process", path_new);
    }
    if (access(config->path, F_OK) == 0) {
        return ERR_AGAIN;
    }
    int rc = ftruncate(*fd, 0) == 0 ? 0 : errno; /* discard what an earlier attempt left */
    rc = rc != 0 ? rc : build_new(path_new, config);
    rc = rc != 0 ? rc : atomic_file_commit(*fd, path_new, config->path, ATOMIC_FILE_REPLACE) == 0 ? 0 : errno;
    if (rc != 0) {
        return lmdb_refuse(reason, lmdb_error(rc), "%s: cannot create: %s", config->path, mdb_strerror(rc));
    }
    return 0;
}

/* --- locking ------------------------------------------------------------------------------------------------------ */

static bool is_at(int fd, const char *path)
{
    struct stat a, b;
    return fstat(fd, &a) == 0 && stat(path, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static int lock_existing(const struct backend_lmdb_config *config, int *fd, char **reason)
{
    *fd = open(config->path, (config->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC);
    if (*fd < 0) {
        int error = errno;
        return error == ENOENT
                   ? ERR_ABSENT
                   : lmdb_refuse(reason, read_error_code(error), "%s: cannot open: %s", config->path, strerror(error));
    }
    if (flock(*fd, (config->read_only ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0) {
        return lmdb_refuse(reason, ERR_LOCKED, "%s: in use by another process", config->path);
    }
    return is_at(*fd, config->path) ? 0 : ERR_AGAIN;
}

/* Opens or creates the file and locks it. Retries if another process renames or creates the file meanwhile. */
static int open_locked(const struct backend_lmdb_config *config, int *fd, char **reason)
{
    char *path_new = mem_printf("%s.new", config->path);
    int error = ERR_AGAIN;
    *fd = -1;
    for (int tries = 0; tries < 10 && error == ERR_AGAIN; tries++) {
        error = lock_existing(config, fd, reason);
        if (error == ERR_ABSENT && !config->read_only) {
            error = create(config, path_new, fd, reason);
        }
        if (error != 0 && *fd >= 0) {
            close(*fd);
            *fd = -1;
        }
    }
    free(path_new);
    if (error == ERR_ABSENT) {
        return lmdb_refuse(reason, error, "%s: no such file", config->path);
    }
    return error;
}

/* --- opening ------------------------------------------------------------------------------------------------------ */

static int read_format(struct lmdb *l, MDB_txn *txn, char **reason)
{
    struct bytes key = bytes_str(FORMAT_KEY), value;
    MDB_val k = lmdb_val(key), v;
    int rc = tables_open(l, txn, 0);
    rc = rc != 0 ? rc : mdb_get(txn, l->tables[BACKEND_KEDGE], &k, &v);
    rc = rc != 0 ? rc : lmdb_env_find_map(l, txn);
    if (rc != 0) {
        return lmdb_refuse(reason, ERR_CORRUPT_DATA, "%s: offset 0: not a kedge store: %s", l->path, mdb_strerror(rc));
    }
    if (!lmdb_row_open(BACKEND_KEDGE, key, lmdb_bytes(v), &value)) {
        return lmdb_refuse(reason, ERR_CORRUPT_DATA, "%s: offset %zu: record checksum mismatch", l->path,
                           (size_t)((const uint8_t *)v.mv_data - l->map));
    }
    if (!bytes_equal(value, bytes_str(FORMAT))) {
        return lmdb_refuse(reason, ERR_INVALID, "%s: unsupported format %.*s, expected " FORMAT, l->path,
                           (int)value.len, (const char *)value.data);
    }
    return 0;
}

static int open_tables(struct lmdb *l, char **reason)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(l->env, NULL, MDB_RDONLY, &txn);
    if (rc != 0) {
        return lmdb_refuse(reason, lmdb_error(rc), "%s: %s", l->path, mdb_strerror(rc));
    }
    int error = read_format(l, txn, reason);
    /* LMDB keeps table handles only if the transaction that opened them commits. */
    rc = mdb_txn_commit(txn);
    CHECK(rc == 0, "%s", mdb_strerror(rc));
    return error != 0 ? error : lmdb_measure(l);
}

int backend_open_lmdb(const struct backend_lmdb_config *config, struct backend **out, char **reason)
{
    if (reason != NULL) {
        *reason = NULL;
    }
    if (lmdb_version_refusal() != NULL) {
        return lmdb_refuse(reason, ERR_INVALID, "%s: %s", config->path, lmdb_version_refusal());
    }
    struct lmdb *l = lmdb_new(config->path, config->read_only);
    struct lmdb_check check;
    int error = open_locked(config, &l->lock_fd, reason);
    if (error == 0) {
        error = lmdb_check_file(l->lock_fd, config, &check);
        if (error != 0 && error != ERR_STOPPED) {
            lmdb_refuse(reason, error, "%s: offset %llu: %s", config->path, (unsigned long long)check.offset,
                        check.reason);
        }
    }
    if (error == 0) {
        l->record_bytes = check.record_bytes;
        l->records_counted = !config->unchecked && check.left.depth == 0;
        l->left = check.left;
        l->left_bytes = (size_t)check.file_bytes;
        atomic_store(&l->unchecked, check.left.depth > 0);
        int rc = config->read_only ? 0 : lmdb_erase_failed_commit(l->lock_fd, &check);
        rc = rc != 0 ? rc : lmdb_env_open(l, config);
        error = rc == 0 ? open_tables(l, reason)
                        : lmdb_refuse(reason, read_error_is_corruption(rc) ? ERR_CORRUPT_DATA : lmdb_error(rc),
                                      "%s: cannot open: %s", config->path, mdb_strerror(rc));
    }
    if (error != 0) {
        release(l);
        return error;
    }
    l->on_fault = config->fault;
    l->on_corrupt_record = config->corrupt_record;
    *out = &l->base;
    return 0;
}

/* --- renaming ----------------------------------------------------------------------------------------------------- */

static int rename_durably(struct lmdb *l, const char *path)
{
    char *lock_from = mem_printf("%s-lock", l->path), *lock_to = mem_printf("%s-lock", path);
    /* The lock file is usually in memory, so ENOENT is expected for it. */
    bool owned = owner_copy(path, l->path) == 0 && (owner_copy(path, lock_from) == 0 || errno == ENOENT);
    int rc = owned && rename(l->path, path) == 0 ? 0 : errno;
    if (rc == 0 && rename(lock_from, lock_to) != 0 && errno != ENOENT) {
        rc = errno;
    }
    free(lock_from);
    free(lock_to);
    return rc != 0 ? rc : dir_sync_of(path) == 0 ? 0 : errno;
}

char *backend_lmdb_missing_path(struct backend *b)
{
    const struct lmdb *l = (const struct lmdb *)b;
    return b->driver == &driver && dir_lacks(l->lock_fd, l->path) ? mem_strdup(l->path) : NULL;
}

int backend_lmdb_rename(struct backend *b, const char *path)
{
    struct lmdb *l = (struct lmdb *)b;
    CHECK(b->driver == &driver);
    CHECK(!l->read_only && !backend_has_readers(b), "a backend is renamed while it is read-only or being read");
    int rc = rename_durably(l, path);
    if (rc != 0) {
        return lmdb_error(rc) == ERR_DISK_FULL ? ERR_DISK_FULL : lmdb_write_failed(l, rc, "rename");
    }
    pthread_mutex_lock(&l->lock);
    char *before = l->path;
    l->path = mem_strdup(path);
    pthread_mutex_unlock(&l->lock);
    free(before);
    /* Memory faults must report the new path. Replacing the guard is safe, because no read is open. */
    lmdb_guard_remove(l->guard);
    l->guard = lmdb_guard_add(path, l->map, l->map_bytes);
    return 0;
}
