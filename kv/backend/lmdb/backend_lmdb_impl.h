/* Internal declarations shared by the files of the LMDB backend.
 *
 * A stored value is the caller's value followed by a CRC-32C (four bytes, little-endian). The checksum covers the
 * table's name, the key's length (two bytes, little-endian), the key and the value. It includes the length to detect
 * corruption that shifts bytes between key and value. */
#ifndef KV_BACKEND_LMDB_BACKEND_LMDB_IMPL_H
#define KV_BACKEND_LMDB_BACKEND_LMDB_IMPL_H

#include "kv/backend/backend_impl.h"
#include "kv/backend/lmdb/lmdb_check.h"
#include "kv/backend/lmdb/lmdb_guard.h"
#include <lmdb.h>
#include <pthread.h>

enum {
    LMDB_ROW_CRC = 4,
    LMDB_READERS = 256, /* reader slots: the limit on read transactions, including pooled ones */
};

/* The readahead state of a scan, with one byte of flags per window of the file. Zeroed = no readahead. */
struct lmdb_ahead {
    uint8_t *windows;
    size_t count;
    struct lmdb_loan *loans; /* ranges to evict again, oldest first; NULL = evict nothing */
    size_t loan_count;
};

struct lmdb_read {
    struct backend_read base;
    MDB_txn *txn;
    struct lmdb_ahead ahead; /* for views and scans of a whole table */
    uint64_t looked_ns;      /* when a tried read last read the clock; 0 = not yet */
    size_t looked_page;      /* the last page that it counted */
    unsigned pages, pages_until_look;
    struct lmdb_left tree;  /* of table `key`, once a tried read has needed it; depth 0 until then */
    struct lmdb_read *next; /* in the pool of idle reads */
};

enum { LMDB_WINDOWS = 256, LMDB_WINDOW_PAGES = 32 };

/* Which system pages of one window of the file were in the page cache a moment ago. */
struct lmdb_window {
    size_t number;
    uint64_t until_ns; /* when this information expires */
    uint32_t cached;   /* one bit per page */
};

struct lmdb {
    struct backend base;
    MDB_env *env;
    char *path;
    int lock_fd; /* holds the flock until the close */
    bool read_only;
    bool failed;         /* a commit failed, and not for lack of space: all later ones fail */
    bool map_full;       /* the warning about exhausted address space was logged */
    unsigned cut_short;  /* short writes since the last good commit, although space was free */
    unsigned page_bytes; /* of this file */
    size_t map_bytes;
    uint64_t cache_bytes; /* lmdb_cache_bytes at the open */
    const uint8_t *map;   /* where LMDB mapped the file */
    /* Until the whole file is verified, table `key` is read with a checked cursor
     * (kv/backend/lmdb/lmdb_checked_cursor.h). `left` describes its tree, and left_bytes is the file's size at the
     * open. */
    atomic_bool unchecked;
    struct lmdb_left left;
    size_t left_bytes;
    struct lmdb_guard *guard;
    MDB_dbi tables[BACKEND_TABLES];
    atomic_uint_fast64_t size, size_in_use, data, largest; /* see struct backend_stats */
    atomic_bool size_held, data_counted;
    /* The sum of lmdb_record_bytes over table `key`. Verification counts it, and each commit updates it. */
    uint64_t record_bytes;
    bool records_counted;
    pthread_mutex_t lock; /* protects `idle` and `fault` */
    struct lmdb_read *idle;
    char *fault;                             /* the first fault's message */
    void (*on_fault)(const char *);          /* from the config; NULL until the open is done */
    bool (*on_corrupt_record)(const char *); /* likewise */
    /* Only for the thread that tries reads (backend_lmdb_cached.c). */
    uint64_t cold_until_ns; /* until then, parts of the file are taken to be missing from the page cache */
    struct lmdb_window windows[LMDB_WINDOWS];
};

static inline MDB_val lmdb_val(struct bytes b)
{
    return (MDB_val){.mv_size = b.len, .mv_data = (void *)(uintptr_t)b.data};
}

static inline struct bytes lmdb_bytes(MDB_val v)
{
    return bytes_of(v.mv_data, v.mv_size);
}

/* --- backend_lmdb_fault.c ----------------------------------------------------------------------------------------- */

/* Maps an LMDB result to 0, ERR_DISK_FULL, ERR_CORRUPT_DATA, ERR_AGAIN (no reader slot) or ERR_IO. */
int lmdb_error(int rc);
/* Formats a message into *reason, unless `reason` is NULL, and returns the error. */
__attribute__((format(printf, 3, 4))) int lmdb_refuse(char **reason, int error, const char *format, ...);
/* Logs "PATH: what: LMDB's message" and keeps it for backend_fault. Returns lmdb_error(rc). rc must not be 0. */
int lmdb_fail(struct lmdb *l, int rc, const char *what);
/* Like lmdb_fail, for a write or sync that failed permanently. The file is not corrupt, so the fault callback is not
 * called; a process that has set one exits here instead. Returns ERR_IO. */
int lmdb_write_failed(struct lmdb *l, int rc, const char *what);
/* Like lmdb_fail, for corruption at `at`, which points into the map or is NULL. Returns ERR_CORRUPT_DATA. */
int lmdb_damage(struct lmdb *l, const void *at, const char *what);

/* --- backend_lmdb_size.c ------------------------------------------------------------------------------------------ */

/* The least that a record takes in etcd's file, where its header has 16 bytes. stored_len includes the checksum. */
static inline uint64_t lmdb_record_bytes(size_t key_len, size_t stored_len)
{
    return 16 + key_len + stored_len - LMDB_ROW_CRC;
}

/* Reads sizes as of the last commit into size, size_in_use and data. */
int lmdb_measure(struct lmdb *l);

/* --- backend_lmdb_env.c ------------------------------------------------------------------------------------------- */

/* Opens l->path with the largest map that is allowed, and sets map_bytes and page_bytes. 0 or an LMDB result. */
int lmdb_env_open(struct lmdb *l, const struct backend_lmdb_config *config);
/* Computes backend_stats.limit_bytes. */
uint64_t lmdb_env_limit(const struct lmdb *l);
/* Sets l->map and l->guard. Table `kedge` must be open and not empty. 0 or an LMDB result. */
int lmdb_env_find_map(struct lmdb *l, MDB_txn *txn);

/* The file offset of the page that contains this mapped address. Never 0 for a record: page 0 is a meta page. */
static inline size_t lmdb_page_at(const struct lmdb *l, const void *p)
{
    return (size_t)((const uint8_t *)p - l->map) & ~((size_t)l->page_bytes - 1);
}

/* --- backend_lmdb_row.c ------------------------------------------------------------------------------------------- */

uint32_t lmdb_row_crc(enum backend_table table, struct bytes key, struct bytes value);
/* Verifies and strips the checksum of a stored value. False if it is wrong or missing. */
bool lmdb_row_open(enum backend_table table, struct bytes key, struct bytes stored, struct bytes *value);
/* Writes value and checksum to `to`, value.len + LMDB_ROW_CRC bytes. */
void lmdb_row_seal(enum backend_table table, struct bytes key, struct bytes value, uint8_t *to);

/* --- backend_lmdb_read.c ------------------------------------------------------------------------------------------ */

int lmdb_read_begin(struct backend *b, struct backend_read **out);
void lmdb_read_end(struct backend_read *r);
int lmdb_get(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);
int lmdb_missing(struct backend *b, enum backend_table table);
int lmdb_scan(struct backend_read *r, enum backend_table table, struct bytes from,
              bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
int lmdb_scan_lengths(struct backend_read *r, enum backend_table table, struct bytes from,
                      bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
uint64_t lmdb_count(struct backend_read *r, enum backend_table table);
void lmdb_reads_close(struct lmdb *l); /* frees the pool */

/* Checks the bounds and checksum of a record from LMDB, and sets *value. 0, or ERR_CORRUPT_DATA after reporting it. */
int lmdb_row_at(struct lmdb *l, enum backend_table table, MDB_val k, MDB_val v, bool may_fail, struct bytes *value);

/* --- backend_lmdb_commit.c ---------------------------------------------------------------------------------------- */

int lmdb_commit(struct backend *b, const struct backend_batch *batch);
/* Handles a failed commit's LMDB result, and returns the error. Any error but ERR_DISK_FULL is permanent. */
int lmdb_commit_failed(struct lmdb *l, int rc, const char *what);
/* Begins a write transaction. `what` names the operation in error messages. */
int lmdb_txn_begin(struct lmdb *l, MDB_txn **txn, const char *what);
/* Commits a write transaction, or aborts it on failure. Every write to an open backend goes through here.
 * record_bytes becomes l->record_bytes if the commit succeeds. */
int lmdb_txn_finish(struct lmdb *l, MDB_txn *txn, uint64_t record_bytes);
/* After a failed write of a meta page, that page refers to pages which the next commit overwrites. If that commit fails
 * too, the file looks corrupt. The disk may even hold the whole page, although the page cache has what LMDB restored.
 * So before anything else is written, the page becomes a durable copy of the newest one, with the previous transaction
 * number. Returns 0 or an errno. */
int lmdb_erase_failed_commit(int fd, const struct lmdb_check *check);

/* --- backend_lmdb_check.c ----------------------------------------------------------------------------------------- */

/* The backend's tables and its record check, for the functions of lmdb_check.h. */
const struct lmdb_check_tables *lmdb_tables(void);
/* Verifies an open file as the config asks, and passes its records to config->rows. 0, ERR_CORRUPT_DATA, ERR_IO or
 * ERR_STOPPED. *out gets the problem and its offset. */
int lmdb_check_file(int fd, const struct backend_lmdb_config *config, struct lmdb_check *out);

/* --- backend_lmdb_lazy_verify.c ----------------------------------------------------------------------------------------- */

/* Must this table still be read through the checked cursor? */
static inline bool lmdb_is_unverified(const struct lmdb *l, enum backend_table table)
{
    return table == BACKEND_KEY && atomic_load(&l->unchecked);
}
int lmdb_lazy_verify_get(struct lmdb *l, struct bytes key, struct bytes *value);
int lmdb_lazy_verify_scan(struct lmdb *l, struct bytes from,
                          bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
/* Completes the verification, before any write. 0, ERR_CORRUPT_DATA or ERR_IO. A server exits on an error. */
int lmdb_lazy_verify_settle(struct lmdb *l);
int lmdb_lazy_verify_check(struct backend *b, const struct backend_rows *rows); /* see backend_check */

/* --- backend_lmdb_readahead.c ----------------------------------------------------------------------------------------- */

/* A smaller file is taken to fit into the page cache. This reads the process's memory limit from files. */
uint64_t lmdb_cache_bytes(void);
bool lmdb_fits_cache(const struct lmdb *l);
/* Enables readahead for lmdb_ahead_touch until lmdb_ahead_end, unless the file is small. passes_by: if the file does not
 * fit into the page cache, evict the pages that this scan loads from the disk after it has read them. */
void lmdb_ahead_begin(const struct lmdb *l, struct lmdb_ahead *ahead, bool passes_by);
/* Call it when a scan starts at the first record, so that a second pass also evicts the pages that it loads. */
void lmdb_ahead_rewind(const struct lmdb *l, struct lmdb_ahead *ahead);
/* Call it with a page's file offset before reading the page. */
void lmdb_ahead_touch(const struct lmdb *l, struct lmdb_ahead *ahead, size_t offset);
/* Likewise for a value, if it is in overflow pages. Its address and length need not be verified. */
void lmdb_ahead_touch_value(const struct lmdb *l, struct lmdb_ahead *ahead, MDB_val value);
void lmdb_ahead_end(struct lmdb_ahead *ahead);

/* --- backend_lmdb_fetch.c ----------------------------------------------------------------------------------------- */

/* Call it before reading a value. It asks the kernel for all pages of a large value at once. */
void lmdb_expect(const struct lmdb *l, MDB_val value);
/* LMDB reads the first page of each large value that it deletes. This requests all of those pages at once. Call it before
 * the transaction changes anything. Returns 0 or LMDB's error. */
int lmdb_expect_deletes(const struct lmdb *l, MDB_txn *txn, const struct backend_batch *batch);
void lmdb_fetch(struct backend_read *r, const struct bytes *keys, size_t count);

/* --- backend_lmdb_cached.c ---------------------------------------------------------------------------------------- */

int lmdb_try_get(struct backend_read *r, struct bytes key, struct bytes *value);
int lmdb_try_scan(struct backend_read *r, struct bytes from,
                  bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);

/* --- backend_lmdb_populate.c -------------------------------------------------------------------------------------- */

/* Loads a file into the page cache and into its map. Returns SIZE_MAX, or the offset of the first unreadable page. */
size_t lmdb_populate(uint8_t *map, size_t len, bool beside_others, const atomic_bool *give_up);
/* Drops a large map's pages in small steps, because unmapping them all at once would stall other threads. */
void lmdb_forget_pages(const uint8_t *map, size_t len);

/* --- backend_lmdb_repack.c ---------------------------------------------------------------------------------------- */

/* Calls `apply`, which makes the batch's changes in the unchanged `txn`, and repacks the leaves that it thins out. Returns
 * LMDB's code. */
int lmdb_repack_with(struct lmdb *l, MDB_txn *txn, const struct backend_batch *batch, int (*apply)(void *arg),
                     void *arg);
int lmdb_repack(struct backend *b, size_t budget_bytes, struct buffer *cursor);

#endif
