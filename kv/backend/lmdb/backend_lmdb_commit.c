/* Commits a batch to LMDB. LMDB writes the changed pages, syncs, and then writes one meta page synchronously. That
 * order makes a commit atomic, so MDB_NOSYNC is for tests only.
 *
 * Only a commit that failed for lack of space may be retried: nothing refers to the pages that it wrote. LMDB
 * reports a short write as EIO, which errno tells apart from a real I/O error. Any other failure is permanent
 * (architecture.md, law 6), because a sync cannot be trusted after one has failed. So is a failed write of the meta
 * page, even for lack of space, because LMDB accepts no transaction after it. A failed write is not corruption: the
 * file still holds the previous commit. */
#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/os/dir.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "kv/backend/lmdb/lmdb_file.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define MOST_CUT_SHORT 3 /* consecutive short writes to retry although the disk seems to have space */

/* Is the disk too full for the file to grow? Probes with fallocate, which does not change the file's size. A file
 * system allocates in steps of up to several megabytes, and cuts a write short if a whole step does not fit. */
static bool no_space(const struct lmdb *l)
{
    enum { MIN_FREE = 1 << 20, LARGE_STEP = 16 << 20 };
    struct stat st;
    struct rlimit limit;
    if (fstat(l->lock_fd, &st) != 0) {
        return false;
    }
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY &&
        (uint64_t)st.st_size + l->page_bytes > limit.rlim_cur) {
        return true;
    }
    if (dir_free_bytes(l->lock_fd) < LARGE_STEP) {
        return true;
    }
    if (fallocate(l->lock_fd, FALLOC_FL_KEEP_SIZE, st.st_size, MIN_FREE) == 0) {
        return false;
    }
    return errno == ENOSPC || errno == EDQUOT || errno == EFBIG;
}

/* LMDB refuses all transactions after the write of a meta page has failed. */
static bool refuses_transactions(const struct lmdb *l)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(l->env, NULL, 0, &txn);
    if (rc == 0) {
        mdb_txn_abort(txn);
    }
    return rc != 0;
}

/* Call right after the failure, while errno is still the system call's. A short write leaves errno alone. It counts as a
 * lack of space a few times even if there is space now, because another process may have freed some since. */
static bool may_retry(struct lmdb *l, int rc)
{
    bool short_write = rc == EIO && errno != EIO;
    if ((!short_write && lmdb_error(rc) != ERR_DISK_FULL) || refuses_transactions(l)) {
        return false;
    }
    return !short_write || no_space(l) || ++l->cut_short <= MOST_CUT_SHORT;
}

static void warn_map_full(struct lmdb *l)
{
    if (!l->map_full) {
        log_warn(
            "the database has used up its address space; restart the member to map more, up to the configured limits",
            log_str("path", l->path), log_uint("map-bytes", l->map_bytes),
            log_str("limits", "--backend-map-bytes, ulimit -v"));
    }
    l->map_full = true;
}

int lmdb_commit_failed(struct lmdb *l, int rc, const char *what)
{
    if (rc == MDB_MAP_FULL) {
        warn_map_full(l);
    }
    if (may_retry(l, rc)) {
        return ERR_DISK_FULL; /* the caller logs it once; this may happen every 100 ms */
    }
    l->failed = true;
    return lmdb_error(rc) == ERR_CORRUPT_DATA ? lmdb_fail(l, rc, what) : lmdb_write_failed(l, rc, what);
}

int lmdb_erase_failed_commit(int fd, const struct lmdb_check *check)
{
    enum { RECORDS_AT = 40, TXN_AT = 144, BYTES = LMDB_FILE_META_END - RECORDS_AT };
    uint8_t meta[LMDB_FILE_META_END];
    if (!check->failed_write) {
        return 0;
    }
    off_t newest = (check->txn & 1) != 0 ? (off_t)check->page_bytes : 0, older = (off_t)check->page_bytes - newest;
    uint64_t older_txn = check->txn - 1;
    errno = EIO; /* a short read or write does not set errno */
    if (pread(fd, meta, sizeof meta, newest) != sizeof meta) {
        return errno;
    }
    memcpy(meta + TXN_AT, &older_txn, sizeof older_txn);
    return pwrite(fd, meta + RECORDS_AT, BYTES, older + RECORDS_AT) == BYTES && fdatasync(fd) == 0 ? 0 : errno;
}

int lmdb_txn_begin(struct lmdb *l, MDB_txn **txn, const char *what)
{
    FAILPOINT(beforeStartDBTxn);
    errno = 0;
    int rc = mdb_txn_begin(l->env, NULL, 0, txn);
    FAILPOINT_IF(rc == 0, afterStartDBTxn);
    return rc == 0 ? 0 : lmdb_commit_failed(l, rc, what);
}

int lmdb_txn_finish(struct lmdb *l, MDB_txn *txn, uint64_t record_bytes)
{
    FAILPOINT(beforeCommit);
    int rc = mdb_txn_commit(txn);
    if (rc != 0) {
        return lmdb_commit_failed(l, rc, "commit");
    }
    FAILPOINT(afterCommit);
    l->cut_short = 0;
    l->record_bytes = record_bytes;
    return lmdb_measure(l);
}

/* An open write transaction. */
struct writer {
    struct lmdb *l;
    const struct backend_batch *batch;
    MDB_txn *txn;
    MDB_cursor *append;    /* at the end of table `key`, or NULL */
    uint64_t record_bytes; /* l->record_bytes with this transaction's changes */
};

/* Call it before any other change to table `key`, which would invalidate the append cursor's position. */
static void append_stop(struct writer *w)
{
    if (w->append != NULL) {
        mdb_cursor_close(w->append);
        w->append = NULL;
    }
}

/* New revisions are the largest keys of table `key`, so they are appended without a search, which also fills the
 * leaves. Returns MDB_KEYEXIST for a key that cannot be appended. */
static int put_last(struct writer *w, MDB_val *key, MDB_val *value)
{
    int rc = w->append != NULL ? 0 : mdb_cursor_open(w->txn, w->l->tables[BACKEND_KEY], &w->append);
    return rc != 0 ? rc : mdb_cursor_put(w->append, key, value, MDB_APPEND | MDB_RESERVE);
}

/* Deletes through a cursor, so that one search also finds the record's size. */
static int delete_revision(struct writer *w, MDB_val key)
{
    MDB_cursor *cursor;
    MDB_val value;
    append_stop(w);
    int rc = mdb_cursor_open(w->txn, w->l->tables[BACKEND_KEY], &cursor);
    if (rc != 0) {
        return rc;
    }
    rc = mdb_cursor_get(cursor, &key, &value, MDB_SET);
    if (rc == 0) {
        w->record_bytes -= lmdb_record_bytes(key.mv_size, value.mv_size);
        rc = mdb_cursor_del(cursor, 0);
    }
    mdb_cursor_close(cursor);
    return rc;
}

/* Reserves space for a record of table `key`, which may replace another. */
static int put_revision(struct writer *w, MDB_val *key, MDB_val *value)
{
    const MDB_val wanted = *value;
    w->record_bytes += lmdb_record_bytes(key->mv_size, wanted.mv_size);
    int rc = put_last(w, key, value);
    if (rc != MDB_KEYEXIST) {
        return rc;
    }
    append_stop(w);
    rc = mdb_get(w->txn, w->l->tables[BACKEND_KEY], key, value);
    if (rc == 0) {
        w->record_bytes -= lmdb_record_bytes(key->mv_size, value->mv_size);
    } else if (rc != MDB_NOTFOUND) {
        return rc;
    }
    *value = wanted;
    return mdb_put(w->txn, w->l->tables[BACKEND_KEY], key, value, MDB_RESERVE);
}

static int put(struct writer *w, enum backend_table table, struct bytes key, struct bytes value)
{
    MDB_val k = lmdb_val(key), v = {.mv_size = value.len + LMDB_ROW_CRC};
    int rc = table == BACKEND_KEY ? put_revision(w, &k, &v) : mdb_put(w->txn, w->l->tables[table], &k, &v, MDB_RESERVE);
    if (rc == 0) {
        mem_prefault(v.mv_data, v.mv_size);
        lmdb_row_seal(table, key, value, v.mv_data);
    }
    return rc;
}

static int delete_row(struct writer *w, enum backend_table table, struct bytes key)
{
    MDB_val k = lmdb_val(key);
    int rc = table == BACKEND_KEY ? delete_revision(w, k) : mdb_del(w->txn, w->l->tables[table], &k, NULL);
    return rc == MDB_NOTFOUND ? 0 : rc;
}

static int put_position(struct writer *w, const struct backend_batch *batch)
{
    uint8_t number[8];
    if (batch->index == 0) {
        return 0;
    }
    put_be64(number, batch->index);
    int rc = put(w, BACKEND_META, bytes_str(BACKEND_CONSISTENT_INDEX), bytes_of(number, 8));
    if (rc == 0 && batch->term != 0) {
        put_be64(number, batch->term);
        rc = put(w, BACKEND_META, bytes_str(BACKEND_TERM), bytes_of(number, 8));
    }
    return rc;
}

static int put_all(void *writer)
{
    struct writer *w = writer;
    const struct backend_batch *batch = w->batch;
    int rc = 0;
    for (size_t i = 0; i < batch->count && rc == 0; i++) {
        const struct backend_op *op = &batch->ops[i];
        if (op->kind == BACKEND_PUT) {
            FAILPOINT(beforeBucketPut);
            rc = put(w, op->table, op->key, op->value);
        } else {
            rc = delete_row(w, op->table, op->key);
        }
    }
    if (rc == 0) {
        FAILPOINT(commitBeforePreCommitHook);
        rc = put_position(w, batch);
        FAILPOINT_IF(rc == 0, commitAfterPreCommitHook);
    }
    append_stop(w);
    return rc;
}

int lmdb_commit(struct backend *b, const struct backend_batch *batch)
{
    struct lmdb *l = (struct lmdb *)b;
    struct writer w = {.l = l, .batch = batch};
    CHECK(!l->read_only);
    if (l->failed) {
        return ERR_IO;
    }
    int error = lmdb_lazy_verify_settle(l);
    error = error != 0 ? error : lmdb_txn_begin(l, &w.txn, "commit");
    if (error != 0) {
        return error;
    }
    w.record_bytes = l->record_bytes;
    if (batch->bytes > atomic_load(&l->largest)) {
        atomic_store(&l->largest, batch->bytes);
    }
    struct lmdb_guard *before = lmdb_guard_enter(l->guard);
    int rc = lmdb_expect_deletes(l, w.txn, batch);
    rc = rc != 0 ? rc : lmdb_repack_with(l, w.txn, batch, put_all, &w);
    if (rc != 0) {
        mdb_txn_abort(w.txn);
        error = lmdb_commit_failed(l, rc, "commit");
    } else {
        error = lmdb_txn_finish(l, w.txn, w.record_bytes);
    }
    lmdb_guard_leave(before);
    return error;
}
