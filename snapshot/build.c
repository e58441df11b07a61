/* Builds a new backend database from the records of a snapshot. */
#include "snapshot/build.h"

#include "base/arena.h"
#include "base/canary.h"
#include "base/error.h"
#include "snapshot/build_commit.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { REVISION = 17 };

#define SCHEDULED "scheduledCompactRev"

struct snapshot_build {
    struct snapshot_build_config config;
    struct backend *backend;
    bool counting;            /* the file was adopted, so it has the snapshot's records already */
    enum backend_table table; /* the current bucket's table; BACKEND_TABLES = the bucket is skipped */
    uint64_t rows[BACKEND_TABLES];
    uint64_t index, term;     /* the snapshot's consistent index and term */
    uint8_t latest[REVISION]; /* the last revision in table `key`, without any tombstone mark */

    struct build_commit commit;
    bool done;
    char reason[512];
};

__attribute__((format(printf, 3, 4))) static int fail(struct snapshot_build *b, int error, const char *format, ...)
{
    va_list args;
    if (b->reason[0] == '\0') {
        va_start(args, format);
        vsnprintf(b->reason, sizeof b->reason, format, args);
        va_end(args);
    }
    return error;
}

static int fail_snapshot(struct snapshot_build *b, const char *what)
{
    return fail(b, ERR_CORRUPT_DATA, "%s: bucket %s: %s", b->config.snapshot,
                b->table < BACKEND_TABLES ? backend_table_name(b->table) : "?", what);
}

static int fail_backend(struct snapshot_build *b, int error, const char *what)
{
    char *fault = b->backend == NULL ? NULL : backend_fault(b->backend);
    fail(b, error, "%s: %s: %s", b->config.backend, what, fault != NULL ? fault : error_text(error));
    free(fault);
    return error;
}

static int fail_write(struct snapshot_build *b, int error)
{
    return fail_backend(b, error, error == ERR_DISK_FULL ? "no space left" : "cannot write");
}

/* --- commits ------------------------------------------------------------------------------------------------------ */

static int commit(struct snapshot_build *b, uint64_t index, uint64_t term)
{
    int error = build_commit_batch(&b->commit, index, term);
    return error == 0 ? 0 : fail_write(b, error);
}

static int settle(struct snapshot_build *b)
{
    int error = build_commit_wait(&b->commit);
    return error == 0 ? 0 : fail_write(b, error);
}

static int add(struct snapshot_build *b, enum backend_table table, struct bytes key, struct bytes value)
{
    b->rows[table]++;
    if (b->counting) {
        return 0;
    }
    build_commit_add(&b->commit, table, key, value);
    return build_commit_is_full(&b->commit) ? commit(b, 0, 0) : 0;
}

/* --- the snapshot's records --------------------------------------------------------------------------------------- */

static bool left_out(const struct snapshot_build *b, enum backend_table table)
{
    return b->config.new_cluster && (table == BACKEND_MEMBERS || table == BACKEND_MEMBERS_REMOVED);
}

int snapshot_build_bucket(struct snapshot_build *b, struct bytes name)
{
    b->table = BACKEND_TABLES;
    for (unsigned k = 0; k < SNAPSHOT_TABLES; k++) {
        if (bytes_equal(name, bytes_str(backend_table_name(snapshot_tables[k]))) && !left_out(b, snapshot_tables[k])) {
            b->table = snapshot_tables[k];
        }
    }
    return 0;
}

/* Parses the consistent index or term. They are written with the last batch, not as ordinary records. */
static int take_position(struct snapshot_build *b, struct bytes value, uint64_t *number)
{
    if (value.len != 8) {
        return fail_snapshot(b, "consistent_index or term is not a valid number");
    }
    *number = get_be64(value.data);
    return 0;
}

static int take_meta(struct snapshot_build *b, struct bytes key, struct bytes value)
{
    if (bytes_equal(key, bytes_str("consistent_index"))) {
        return take_position(b, value, &b->index);
    }
    if (bytes_equal(key, bytes_str("term"))) {
        return take_position(b, value, &b->term);
    }
    bool replaced = b->config.bump_revision > 0 && bytes_equal(key, bytes_str(SCHEDULED));
    return replaced ? 0 : add(b, BACKEND_META, key, value);
}

int snapshot_build_row(struct snapshot_build *b, struct bytes key, struct bytes value)
{
    bool names = b->table == BACKEND_AUTH_USERS || b->table == BACKEND_AUTH_ROLES;
    if (b->table == BACKEND_TABLES) {
        return 0;
    }
    if (key.len > (size_t)(names ? BACKEND_NAME_MAX : BACKEND_KEY_MAX)) {
        return fail_snapshot(b, "a key exceeds the backend's maximum key length");
    }
    if (b->table == BACKEND_META) {
        return take_meta(b, key, value);
    }
    if (b->table == BACKEND_AUTH && b->config.disable_auth && bytes_equal(key, bytes_str("authEnabled"))) {
        return add(b, BACKEND_AUTH, key, bytes_of("", 1));
    }
    if (b->table == BACKEND_KEY && key.len >= REVISION) {
        memcpy(b->latest, key.data, REVISION);
    }
    return add(b, b->table, key, value);
}

int snapshot_build_add(struct snapshot_build *b, const struct backend_op *row)
{
    return add(b, (enum backend_table)row->table, row->key, row->value);
}

/* --- the new database --------------------------------------------------------------------------------------------- */

static void remove_backend(const struct snapshot_build *b)
{
    static const char *const endings[] = {"", "-lock", ".new", ".new-lock"};
    for (size_t k = 0; k < sizeof endings / sizeof endings[0]; k++) {
        char *path = mem_printf("%s%s", b->config.backend, endings[k]);
        unlink(path);
        free(path);
    }
}

static int open_backend(struct snapshot_build *b)
{
    /* The file is synced only once, at the end, because nothing uses it before then. */
    const struct backend_lmdb_config config = {.path = b->config.backend, .unsafe_no_sync = true, .unchecked = true};
    char *reason = NULL;
    int error = backend_open_lmdb(&config, &b->backend, &reason);
    if (error != 0) {
        fail(b, error, "%s", reason != NULL ? reason : error_text(error));
    } else {
        build_commit_begin(&b->commit, b->backend, b->config.backend, b->config.threaded);
    }
    free(reason);
    return error;
}

int snapshot_build_begin(struct snapshot_build *b)
{
    if (b->config.into != NULL) {
        b->backend = b->config.into;
        build_commit_begin(&b->commit, b->backend, NULL, false);
        return 0;
    }
    remove_backend(b);
    return open_backend(b);
}

bool snapshot_build_adopt(struct snapshot_build *b, const char *path)
{
    b->counting = b->config.into == NULL && !b->config.disable_auth && rename(path, b->config.backend) == 0;
    return b->counting;
}

/* The deletes that empty tables of an adopted database. */
struct removal {
    enum backend_table table;
    struct arena keys;
    struct backend_batch batch;
};

static bool remove_row(void *arg, struct bytes key, struct bytes value)
{
    struct removal *r = arg;
    (void)value;
    if (r->table != BACKEND_KEDGE || !bytes_equal(key, bytes_str("format"))) { /* a new backend has that one too */
        uint8_t *copy = memcpy(arena_alloc(&r->keys, key.len), key.data, key.len);
        r->batch.ops = mem_realloc(r->batch.ops, (r->batch.count + 1) * sizeof *r->batch.ops);
        r->batch.ops[r->batch.count++] =
            (struct backend_op){.kind = BACKEND_DELETE, .table = (uint8_t)r->table, .key = bytes_of(copy, key.len)};
    }
    return true;
}

static int find_removals(struct snapshot_build *b, struct removal *r)
{
    struct backend_read *read;
    int error = backend_read_begin(b->backend, &read);
    if (error != 0) {
        return error;
    }
    for (r->table = 0; r->table < BACKEND_TABLES && error == 0; r->table++) {
        if (r->table == BACKEND_KEDGE || left_out(b, r->table)) {
            error = backend_scan(read, r->table, (struct bytes){0}, remove_row, r);
        }
    }
    backend_read_end(read);
    return error;
}

int snapshot_build_reopen(struct snapshot_build *b)
{
    struct removal removal = {0};
    int error = open_backend(b);
    if (error != 0) {
        return error;
    }
    b->counting = false;
    error = find_removals(b, &removal);
    error = error != 0 ? error : backend_commit(b->backend, &removal.batch);
    free(removal.batch.ops);
    arena_free(&removal.keys);
    return error == 0 ? 0 : fail_write(b, error);
}

static int check_counts(struct snapshot_build *b)
{
    struct backend_read *read;
    int error = backend_read_begin(b->backend, &read);
    if (error != 0) {
        return fail_backend(b, error, "cannot read");
    }
    for (unsigned k = 0; k < SNAPSHOT_TABLES && error == 0; k++) {
        enum backend_table table = snapshot_tables[k];
        uint64_t extra = table == BACKEND_META ? 1 + (b->term != 0) : 0; /* the consistent index and term */
        if (backend_count(read, table) != b->rows[table] + extra) {
            error = fail_backend(b, ERR_CORRUPT_DATA, "the new database is missing records of the snapshot");
        }
    }
    backend_read_end(read);
    return error;
}

static int sync_backend(struct snapshot_build *b)
{
    int fd = open(b->config.backend, O_RDWR | O_CLOEXEC);
    int failed = fd < 0 || fsync(fd) != 0 ? errno : 0;
    if (fd >= 0) {
        close(fd);
    }
    return failed == 0 ? 0
                       : fail(b, failed == ENOSPC || failed == EDQUOT ? ERR_DISK_FULL : ERR_IO, "%s: %s",
                              b->config.backend, strerror(failed));
}

static int set_position(struct snapshot_build *b, uint64_t index, uint64_t term)
{
    if (index == 0) {
        return b->index > 0 ? 0
                            : fail(b, ERR_CORRUPT_DATA, "%s: the snapshot has no consistent index", b->config.snapshot);
    }
    if (b->index > index && !b->config.new_cluster) {
        return fail(b, ERR_CORRUPT_DATA,
                    "%s: the snapshot's consistent index %" PRIu64 " is higher than the expected %" PRIu64,
                    b->config.snapshot, b->index, index);
    }
    b->index = index;
    b->term = term;
    return 0;
}

/* Bumps the revision as etcdutl does: adds an empty record at the new revision, and schedules a compaction up to it,
 * which the first start runs. */
static int bump(struct snapshot_build *b)
{
    uint64_t main = get_be64(b->latest), by = b->config.bump_revision;
    if (by == 0) {
        return 0;
    }
    if (by > (uint64_t)INT64_MAX - main) {
        return fail(b, ERR_INVALID, "%s: bumping revision %" PRIu64 " by %" PRIu64 " would exceed the maximum revision",
                    b->config.snapshot, main, by);
    }
    uint8_t revision[REVISION] = {[8] = '_'};
    put_be64(revision, (int64_t)main >= b->config.bump_to ? main + by : (uint64_t)b->config.bump_to);
    int error = add(b, BACKEND_KEY, bytes_of(revision, sizeof revision), (struct bytes){0});
    return error != 0 ? error : add(b, BACKEND_META, bytes_str(SCHEDULED), bytes_of(revision, sizeof revision));
}

int snapshot_build_end(struct snapshot_build *b, uint64_t index, uint64_t term)
{
    int error = bump(b);
    error = error != 0 ? error : set_position(b, index, term);
    error = error != 0 ? error : commit(b, CANARY(SNAPSHOT_RESETS_APPLIED) ? b->index / 2 : b->index, b->term);
    error = error != 0 ? error : settle(b);
    error = error != 0 ? error : check_counts(b);
    if (error == 0 && b->config.into == NULL) {
        backend_close(b->backend);
        b->backend = NULL;
        error = sync_backend(b);
    }
    b->done = error == 0;
    return error;
}

/* --- public functions --------------------------------------------------------------------------------------------- */

struct snapshot_build *snapshot_build_new(const struct snapshot_build_config *config)
{
    struct snapshot_build *b = mem_zalloc(sizeof *b);
    b->config = *config;
    b->table = BACKEND_TABLES;
    return b;
}

const char *snapshot_build_reason(const struct snapshot_build *b)
{
    return b->reason;
}

void snapshot_build_free(struct snapshot_build *b)
{
    if (b == NULL) {
        return;
    }
    build_commit_free(&b->commit);
    if (b->backend != NULL && b->config.into == NULL) {
        backend_close(b->backend);
    }
    if (!b->done && b->config.into == NULL) {
        remove_backend(b);
    }
    free(b);
}
