/* Runs lmdb_check_slice on a sparse copy of the file: address space of the file's size, into which the pages are read from
 * the disk as the check reaches them. */
#include "kv/backend/lmdb/backend_lmdb_scrub.h"

#include "base/error.h"
#include "base/os/direct_file.h"
#include "base/os/read_error.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "kv/backend/lmdb/lmdb_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_AHEAD_BYTES ((uint64_t)128 << 10)
#define PIN_TRIES 8
#define META_TXN_AT 144

struct extent {
    uint64_t from, to;
};

struct copy {
    struct lmdb_check_slice slice;
    struct backend_scrub *scrub;
    struct lmdb *l;
    MDB_txn *txn;
    char *path;
    struct direct_file file;
    uint8_t *contents;
    uint64_t file_bytes;
    uint64_t unit; /* reads are aligned to it, for O_DIRECT and for mprotect */
    struct extent *loaded;
    size_t loaded_count;
    uint64_t read_bytes;
};

static int fail(struct copy *c, int error, const char *what)
{
    snprintf(c->scrub->reason, sizeof c->scrub->reason, "%s: %s", c->path, what);
    return error;
}

static int corrupt(struct copy *c, uint64_t offset, const char *what)
{
    snprintf(c->scrub->reason, sizeof c->scrub->reason, "%s: offset %" PRIu64 ": %s", c->path, offset, what);
    return ERR_CORRUPT_DATA;
}

static uint64_t round_up(const struct copy *c, uint64_t bytes)
{
    return (bytes + c->unit - 1) / c->unit * c->unit;
}

/* --- loading pages ------------------------------------------------------------------------------------------------ */

static int read_extent(struct copy *c, uint64_t from, uint64_t to)
{
    to = round_up(c, to < c->file_bytes ? to : c->file_bytes);
    if (mprotect(c->contents + from, to - from, PROT_READ | PROT_WRITE) != 0) {
        return fail(c, ERR_IO, strerror(errno));
    }
    ssize_t got = direct_file_read(&c->file, c->contents + from, to - from, from);
    if (got < 0) {
        return read_error_is_corruption(errno) ? corrupt(c, from, strerror(errno)) : fail(c, ERR_IO, strerror(errno));
    }
    c->loaded = mem_realloc(c->loaded, (c->loaded_count + 1) * sizeof *c->loaded);
    c->loaded[c->loaded_count++] = (struct extent){from, to};
    c->read_bytes += to - from;
    c->slice.full = c->read_bytes >= c->scrub->slice_bytes;
    return 0;
}

/* Readahead may load pages that a commit is writing. The check never reads those. */
static int load(struct lmdb_check_slice *slice, uint64_t offset, uint64_t len)
{
    struct copy *c = container_of(slice, struct copy, slice);
    uint64_t from = offset / c->unit * c->unit, to = offset + len;
    bool sequential = false;
    for (size_t i = c->loaded_count; i-- > 0;) {
        const struct extent *e = &c->loaded[i];
        if (e->from <= from && to <= e->to) {
            return 0;
        }
        if (e->from <= from && from <= e->to) {
            from = e->to;
            sequential = true;
        }
    }
    if (sequential && to < from + READ_AHEAD_BYTES && read_extent(c, from, from + READ_AHEAD_BYTES) == 0) {
        return 0;
    }
    return read_extent(c, from, to); /* also after failed readahead, which may have hit an unused page */
}

/* --- the commit to check ------------------------------------------------------------------------------------------ */

/* Is the transaction still the newest? Then its meta page is intact, because only the second commit after it overwrites
 * that page. */
static bool is_newest(const struct copy *c)
{
    MDB_envinfo info;
    atomic_thread_fence(memory_order_acquire);
    mdb_env_info(c->l->env, &info);
    return info.me_last_txnid == mdb_txn_id(c->txn);
}

/* The offset of a transaction ID that is impossible while `id` is the last commit, or 0. The other meta page is that of
 * an earlier commit, or of the next one while it is being synced. */
static uint64_t impossible_txn_at(const struct copy *c, uint64_t id)
{
    for (uint64_t page = 0; page < 2; page++) {
        uint64_t offset = page * c->l->page_bytes + META_TXN_AT, stored;
        memcpy(&stored, c->l->map + offset, sizeof stored);
        if (page == (id & 1) ? stored != id : (stored & 1) != page || stored > id + 1) {
            return offset;
        }
    }
    return 0;
}

/* Copies the transaction's meta page from LMDB's map. */
static int pin_meta(struct copy *c, uint8_t meta[LMDB_FILE_META_END])
{
    uint64_t impossible_at = 0;
    bool always_impossible = true;
    for (unsigned i = 0; i < PIN_TRIES; i++) {
        const uint64_t id = mdb_txn_id(c->txn);
        c->slice.meta = (unsigned)(id & 1);
        memcpy(meta, c->l->map + (size_t)c->slice.meta * c->l->page_bytes, LMDB_FILE_META_END);
        impossible_at = impossible_txn_at(c, id);
        if (impossible_at == 0 && is_newest(c)) {
            return 0;
        }
        mdb_txn_reset(c->txn);
        int rc = mdb_txn_renew(c->txn);
        if (rc != 0) {
            return fail(c, ERR_IO, mdb_strerror(rc));
        }
        always_impossible = always_impossible && impossible_at != 0 && mdb_txn_id(c->txn) == id;
    }
    if (always_impossible) {
        return corrupt(c, impossible_at, "the meta page has a wrong transaction ID");
    }
    return fail(c, ERR_AGAIN, "no read transaction sees the newest commit");
}

static int load_metas(struct copy *c, const uint8_t meta[LMDB_FILE_META_END])
{
    uint64_t offset = (uint64_t)c->slice.meta * c->l->page_bytes;
    int error = read_extent(c, 0, 2 * (uint64_t)c->l->page_bytes);
    if (error != 0) {
        return error;
    }
    if (is_newest(c) && memcmp(c->contents + offset, meta, LMDB_FILE_META_END) != 0) {
        return corrupt(c, offset, "the meta page on the disk differs from the one in memory");
    }
    memcpy(c->contents + offset, meta, LMDB_FILE_META_END);
    return 0;
}

/* --- a slice ------------------------------------------------------------------------------------------------------ */

static void advance(struct backend_scrub *scrub, struct lmdb_check_cursor cursor)
{
    bool in_keys = cursor.tree == BACKEND_KEY + 1 && cursor.key_len >= 8;
    if (in_keys && get_be64(cursor.key) > (uint64_t)scrub->last_revision) {
        cursor = (struct lmdb_check_cursor){.tree = cursor.tree + 1};
    }
    scrub->cursor = cursor;
    scrub->done = cursor.tree > BACKEND_TABLES;
}

static int check_contents(struct copy *c, const uint8_t meta[LMDB_FILE_META_END])
{
    struct lmdb_check check = {.class = LMDB_CHECK_FINE};
    int error = load_metas(c, meta);
    if (error == 0) {
        error =
            lmdb_check_slice(bytes_of(c->contents, c->file_bytes), c->l->page_bytes, lmdb_tables(), &c->slice, &check);
    }
    if (error != 0) {
        return check.class != LMDB_CHECK_FINE ? corrupt(c, check.offset, check.reason) : error;
    }
    c->scrub->checked_bytes += c->slice.pages * c->l->page_bytes;
    advance(c->scrub, c->slice.cursor);
    return 0;
}

static int check_file(struct copy *c)
{
    uint8_t meta[LMDB_FILE_META_END];
    struct stat named, own;
    int error = pin_meta(c, meta); /* first, so that the size covers the commit's pages */
    if (error != 0) {
        return error;
    }
    if (fstat(c->file.fd, &named) != 0 || fstat(c->l->lock_fd, &own) != 0) {
        return fail(c, ERR_IO, strerror(errno));
    }
    if (named.st_dev != own.st_dev || named.st_ino != own.st_ino) {
        return fail(c, ERR_AGAIN, "this is no longer the file that the member has open");
    }
    c->file_bytes = (uint64_t)named.st_size;
    if (c->file_bytes < 2 * (uint64_t)c->l->page_bytes) {
        return corrupt(c, c->file_bytes, "the file ends in its meta pages");
    }
    size_t map_bytes = round_up(c, c->file_bytes);
    c->contents = mmap(NULL, map_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (c->contents == MAP_FAILED) {
        return fail(c, ERR_IO, strerror(errno));
    }
    error = check_contents(c, meta);
    munmap(c->contents, map_bytes);
    return error;
}

int backend_lmdb_scrub(struct backend_read *read, struct backend_scrub *scrub)
{
    uint64_t system_page = (uint64_t)sysconf(_SC_PAGESIZE);
    struct copy c = {.slice = {.cursor = scrub->cursor, .load = load},
                     .scrub = scrub,
                     .l = (struct lmdb *)read->backend,
                     .txn = ((struct lmdb_read *)read)->txn,
                     .unit = system_page > DIRECT_FILE_BLOCK ? system_page : DIRECT_FILE_BLOCK};
    pthread_mutex_lock(&c.l->lock);
    c.path = mem_strdup(c.l->path);
    pthread_mutex_unlock(&c.l->lock);
    int error;
    if (direct_file_open(&c.file, c.path) != 0) {
        error = fail(&c, ERR_IO, strerror(errno));
    } else {
        error = check_file(&c);
        scrub->cached = scrub->cached || !c.file.direct;
        scrub->read_bytes += c.read_bytes;
        close(c.file.fd);
    }
    free(c.loaded);
    free(c.path);
    return error;
}
