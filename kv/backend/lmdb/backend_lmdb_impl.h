/* Internal declarations shared by the files of the LMDB backend.
 *
 * A row in the file is the caller's key, and the caller's value followed by its CRC-32C, four bytes little-endian,
 * over: the table's name, the key's length (two bytes little-endian), the key, the value. The length is in it so that
 * bytes which a damaged length moves from key to value are noticed. */
#ifndef KV_BACKEND_LMDB_BACKEND_LMDB_IMPL_H
#define KV_BACKEND_LMDB_BACKEND_LMDB_IMPL_H

#include "kv/backend/backend_impl.h"
#include "kv/backend/lmdb/lmdb_check.h"
#include "kv/backend/lmdb/lmdb_guard.h"
#include <lmdb.h>
#include <pthread.h>

enum {
    LMDB_ROW_CRC = 4,
    LMDB_READERS = 256, /* slots of the lock file: read transactions at a time, idle ones in the pool too */
};

/* What a read in order has asked the kernel for: a byte for each window of the file. Zeroed = nothing is asked for. */
struct lmdb_ahead {
    uint8_t *windows;
    size_t count;
    struct lmdb_loan *loans; /* oldest first; NULL = all that is read stays */
    size_t loan_count;
};

struct lmdb_read {
    struct backend_read base;
    MDB_txn *txn;
    struct lmdb_ahead ahead; /* of a view, and during the scan of a whole table */
    const void *last;        /* value that was read */
    uint64_t looked_ns;      /* when lmdb_waited looked at the clock; 0 = not yet */
    size_t looked_page;      /* the last one that it counted */
    unsigned pages, pages_until_look;
    struct lmdb_read *next; /* in the pool of idle ones */
};

struct lmdb {
    struct backend base;
    MDB_env *env;
    char *path;
    int lock_fd; /* holds the flock for life */
    bool read_only;
    bool failed;         /* a commit failed for another reason than space: none is tried again */
    bool map_full;       /* it was told that the address space is used up */
    unsigned cut_short;  /* commits since the last good one whose writes were, though there was room a moment later */
    unsigned page_bytes; /* of this file */
    size_t map_bytes;
    const uint8_t *map; /* where LMDB mapped the file */
    /* Until the whole file was checked: what the look at table `key` needs (kv/backend/lmdb/lmdb_checked_cursor.h), with all of the file
     * that there was. */
    atomic_bool unchecked;
    struct lmdb_left left;
    size_t left_bytes;
    struct lmdb_guard *guard;
    MDB_dbi tables[BACKEND_TABLES];
    atomic_uint_fast64_t size, size_in_use, largest; /* largest: of a commit */
    atomic_bool size_held;
    pthread_mutex_t lock; /* of the two below */
    struct lmdb_read *idle;
    char *fault;                             /* the first one met */
    void (*on_fault)(const char *);          /* of the config; NULL until the open is done */
    bool (*on_corrupt_record)(const char *); /* the same */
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

/* An LMDB result as an error of ours: 0, ERR_DISK_FULL, ERR_CORRUPT_DATA, ERR_AGAIN (no reader slot), else ERR_IO. */
int lmdb_error(int rc);
/* Says *reason (which may be NULL) and returns the error. */
__attribute__((format(printf, 3, 4))) int lmdb_refuse(char **reason, int error, const char *format, ...);
/* Remembers and logs "PATH: what: LMDB's words" for backend_fault, and returns lmdb_error(rc), which may not be 0. */
int lmdb_fail(struct lmdb *l, int rc, const char *what);
/* Like lmdb_fail, for a write or sync that failed for good. The file is not corrupt, so the fault callback is not
 * called; a process that has set one exits here instead. Returns ERR_IO. */
int lmdb_write_failed(struct lmdb *l, int rc, const char *what);
/* Like lmdb_fail, for damage at a place in the file; returns ERR_CORRUPT_DATA. `at` points into the map or is NULL. */
int lmdb_damage(struct lmdb *l, const void *at, const char *what);

/* --- backend_lmdb_size.c ------------------------------------------------------------------------------------------ */

/* Reads sizes as of the last commit into size and size_in_use. */
int lmdb_measure(struct lmdb *l);

/* --- backend_lmdb_env.c ------------------------------------------------------------------------------------------- */

/* Opens l->path with as much address space as there may be, and says what there is in l. 0 or an LMDB result. */
int lmdb_env_open(struct lmdb *l, const struct backend_lmdb_config *config);
/* backend_stats.limit_bytes */
uint64_t lmdb_env_limit(const struct lmdb *l);
/* Sets l->map and l->guard, by a row in the page of this number. 0 or an LMDB result. */
int lmdb_env_find_map(struct lmdb *l, uint64_t page, const void *row);

/* The place in the file of the page that something in the map stands in. Never 0: meta pages have no rows. */
static inline size_t lmdb_page_at(const struct lmdb *l, const void *p)
{
    return (size_t)((const uint8_t *)p - l->map) & ~((size_t)l->page_bytes - 1);
}

/* --- backend_lmdb_row.c ------------------------------------------------------------------------------------------- */

uint32_t lmdb_row_crc(enum backend_table table, struct bytes key, struct bytes value);
/* Cuts the checksum off what LMDB gave. False when it is wrong or missing. */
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

/* Where LMDB says that a row is: without its checksum, which was right. 0 or ERR_CORRUPT_DATA, reported. */
int lmdb_row_at(struct lmdb *l, enum backend_table table, MDB_val k, MDB_val v, bool may_fail, struct bytes *value);

/* --- backend_lmdb_commit.c ---------------------------------------------------------------------------------------- */

int lmdb_commit(struct backend *b, const struct backend_batch *batch);
/* A commit failed with this result of LMDB's: the error for its caller. Any but ERR_DISK_FULL is the end of the
 * store. */
int lmdb_commit_failed(struct lmdb *l, int rc, const char *what);
/* A transaction for writing; what: as lmdb_commit_failed. */
int lmdb_txn_begin(struct lmdb *l, MDB_txn **txn, const char *what);
/* Commits an LMDB transaction whatever it holds: the one way to disk. On failure it is aborted. */
int lmdb_txn_finish(struct lmdb *l, MDB_txn *txn);
/* After a failed write of a meta page, that page refers to pages which the next commit overwrites. If that commit fails
 * too, the file looks corrupt. The disk may even hold the whole page, although the page cache has what LMDB restored.
 * So before anything else is written, the page becomes a durable copy of the newest one, with the previous transaction
 * number. Returns 0 or an errno. */
int lmdb_erase_failed_commit(int fd, const struct lmdb_check *check);

/* --- backend_lmdb_check.c ----------------------------------------------------------------------------------------- */

/* The tables and rows of a store, for lmdb_check_contents. */
const struct lmdb_check_tables *lmdb_tables(void);
/* Walks an open file, or only its meta pages if config has it unchecked, and gives its rows to config->row. 0,
 * ERR_CORRUPT_DATA, ERR_IO; *out says what and where. */
int lmdb_check_file(int fd, const struct backend_lmdb_config *config, struct lmdb_check *out);

/* --- backend_lmdb_lazy_verify.c ----------------------------------------------------------------------------------------- */

/* Is this table read without LMDB for now? */
static inline bool lmdb_is_unverified(const struct lmdb *l, enum backend_table table)
{
    return table == BACKEND_KEY && atomic_load(&l->unchecked);
}
int lmdb_lazy_verify_get(struct lmdb *l, struct bytes key, struct bytes *value);
int lmdb_lazy_verify_scan(struct lmdb *l, struct bytes from,
                          bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
/* Before anything is written. 0 or ERR_CORRUPT_DATA, ERR_IO, which ended a server. */
int lmdb_lazy_verify_settle(struct lmdb *l);
int lmdb_lazy_verify_check(struct backend *b, const struct backend_rows *rows); /* backend_check */

/* --- backend_lmdb_readahead.c ----------------------------------------------------------------------------------------- */

/* From now on, until the end, what is touched is read ahead. No effect on a small file. passes_by: what has to come
 * from the disk from now on doesn't stay in memory. */
void lmdb_ahead_begin(const struct lmdb *l, struct lmdb_ahead *ahead, bool passes_by);
/* Before a page is looked at: its place in the file. */
void lmdb_ahead_touch(const struct lmdb *l, struct lmdb_ahead *ahead, size_t offset);
void lmdb_ahead_end(struct lmdb_ahead *ahead);

/* --- backend_lmdb_fetch.c ----------------------------------------------------------------------------------------- */

/* A value is about to be read: a long one is asked for as a whole. */
void lmdb_expect(const struct lmdb *l, MDB_val value);
/* LMDB reads the first page of each large value that it deletes. This requests all of those pages at once. Call it before
 * the transaction changes anything. Returns 0 or LMDB's error. */
int lmdb_expect_deletes(const struct lmdb *l, MDB_txn *txn, const struct backend_batch *batch);
bool lmdb_waited(struct backend_read *r);
bool lmdb_fetch(struct backend_read *r, const struct bytes *keys, size_t count);

/* --- backend_lmdb_populate.c -------------------------------------------------------------------------------------- */

/* Reads a file's pages into memory and into its map. SIZE_MAX, or the offset of the first that can't be read. */
size_t lmdb_populate(uint8_t *map, size_t len, bool beside_others, const atomic_bool *give_up);
/* Before a large map is given back: out of it with the pages, little by little. */
void lmdb_forget_pages(const uint8_t *map, size_t len);

/* --- backend_lmdb_repack.c ---------------------------------------------------------------------------------------- */

int lmdb_repack(struct backend *b, size_t budget_bytes, struct buffer *cursor);

#endif
