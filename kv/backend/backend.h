/* The backend: the storage under the state machine, in the role of etcd's bbolt backend. It has tables of ordered
 * keys, written in atomic batches. All use of LMDB is behind this interface. An in-memory implementation for the
 * simulator behaves the same, and can simulate a crash that keeps a prefix of the batches.
 *
 * Threads: backend_commit is called by one thread at a time (the store thread). Reads may run on any thread at the same
 * time as a commit; a read sees all of the batches committed before it began and nothing of later ones.
 *
 * Batches carry the log position that they bring the tables to, and put it into the table `meta` (consistent_index,
 * term: backend.md) in the same transaction, so that what is stored is always a prefix of the log. */
#ifndef KV_BACKEND_BACKEND_H
#define KV_BACKEND_BACKEND_H

#include "base/bytes.h"
#include "base/containers/list.h"
#include <stdatomic.h>

/* etcd's buckets (backend.md) and kedge's own table, which is never exported and in no hash. */
enum backend_table {
    BACKEND_KEY,
    BACKEND_META,
    BACKEND_LEASE,
    BACKEND_ALARM,
    BACKEND_CLUSTER,
    BACKEND_MEMBERS,
    BACKEND_MEMBERS_REMOVED,
    BACKEND_AUTH,
    BACKEND_AUTH_USERS,
    BACKEND_AUTH_ROLES,
    BACKEND_KEDGE,
    BACKEND_TABLES,
};

const char *
backend_table_name(enum backend_table table); /* etcd's bucket name: "key", "meta", … "authRoles", "kedge" */

/* Keys have 1 to BACKEND_KEY_MAX bytes, LMDB's limit; in the tables of users and roles up to BACKEND_NAME_MAX, which is
 * bbolt's (kv/backend/backend_long.h). A commit CHECKs it. Values: up to 4 GiB less 64 KiB, may be empty. */
enum { BACKEND_KEY_MAX = 511, BACKEND_NAME_MAX = 32768 };

enum backend_kind { BACKEND_PUT, BACKEND_DELETE };

/* One change. key and value are views; their owner (pending, the batch's own arena) keeps them until the batch is
 * done. */
struct backend_op {
    uint8_t kind;  /* enum backend_kind */
    uint8_t table; /* enum backend_table */
    struct bytes key;
    struct bytes value; /* empty for a delete */
};

struct backend_batch {
    struct backend_op *ops; /* applied in order; deleting what is not there is no error */
    size_t count;
    uint64_t index, term; /* log position after this batch; index 0 = leave the stored position alone. A term of 0 is
                             not written. */
    size_t bytes;         /* keys and values, for limits */
};

struct backend_stats {
    uint64_t size_bytes;        /* used pages x page size at the last commit (etcd's dbSize, and what quota looks at) */
    uint64_t size_in_use_bytes; /* size_bytes less the free pages */
    uint64_t limit_bytes;       /* above this size only deletes find room; 0 = the disk is the limit */
    uint64_t largest_bytes;     /* of a commit since it was opened: as much memory is kept for the next one like it */
};

struct backend;
struct backend_overlay; /* kv/backend/backend_overlay.h */

/* Makes the batch durable, all of it or nothing. Retrying after ERR_DISK_FULL is allowed (nothing of the batch was
 * kept); after any other error the member must end. Returns 0, ERR_DISK_FULL, ERR_IO, ERR_CORRUPT_DATA. */
int backend_commit(struct backend *b, const struct backend_batch *batch);

/* A read transaction. Short: one slice, at most 256 KiB of values, never across turns of the loop (a long one stops all
 * reuse of pages). For whole-table work use a view. */
struct backend_read;
int backend_read_begin(struct backend *b, struct backend_read **out);
void backend_read_end(struct backend_read *r);

/* *value is a view into the store, valid until the read ends. 0, ERR_ABSENT, ERR_CORRUPT_DATA (row checksum). Damage to
 * what leads to a row shows as ERR_ABSENT: see backend_get_known. */
int backend_get(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);

/* The same for a row that the caller knows to be there (the index names it): one that isn't is damage, and reported as
 * that. 0, ERR_CORRUPT_DATA. */
int backend_get_known(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);

/* A record of eight bytes as a big-endian number; 0 if it is missing, unreadable or of another size. */
uint64_t backend_get_number(struct backend_read *r, enum backend_table table, const char *name);

/* Declares that the owner of this read or view handles ERR_CORRUPT_DATA, so a record with a wrong checksum need not stop
 * the member (backend_lmdb_config.corrupt_record). Never for a read whose result decides what an entry does. */
void backend_read_may_fail(struct backend_read *r);

/* For who reads many rows and mustn't wait for the disk with each. True: since the last call one of them, or what led to
 * it, was not in memory, so the next ones probably aren't either; another thread fetches them first. The first call of a
 * read begins to look. */
bool backend_waited(struct backend_read *r);
/* Brings rows of table `key` into memory, those of these keys that are there. Returns whether that took the disk. Any
 * thread that may wait for it. */
bool backend_fetch(struct backend_read *r, const struct bytes *keys, size_t count);

/* Visits rows with key >= from in key order until the table ends or visit returns false. visit gets views valid during
 * the call. Returns 0 or ERR_CORRUPT_DATA. Checks that a full scan sees as many rows as the table counts. */
int backend_scan(struct backend_read *r, enum backend_table table, struct bytes from,
                 bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
/* The same for who needs keys and lengths alone: values may come without their bytes (data NULL) and unchecked, so that
 * nothing of them is read. */
int backend_scan_lengths(struct backend_read *r, enum backend_table table, struct bytes from,
                         bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
uint64_t backend_count(struct backend_read *r, enum backend_table table);

/* For who needs all rows of table `key` and did not get them at the open: a store whose check was left for later is checked
 * now, and gives them. ERR_ABSENT: there is nothing left to check, backend_scan has them. ERR_CORRUPT_DATA, ERR_IO. */
struct backend_rows;
int backend_check(struct backend *b, const struct backend_rows *rows);

/* A view: a read transaction for work on whole tables that lasts (hash, snapshot, backup), opened on the store thread
 * between two commits. The same functions read from it. At most two at a time: ERR_AGAIN for a third. */
int backend_view_open(struct backend *b, struct backend_read **out);
void backend_view_close(struct backend_read *r);

bool backend_has_readers(const struct backend *b); /* is a read or a view open? Any thread */

struct backend_stats backend_stats(const struct backend *b); /* any thread */

/* What ERR_CORRUPT_DATA or ERR_IO was about: file, offset and reason of the first fault that was met, as a heap text
 * for the caller to free, or NULL. It was also logged when it was met. Any thread. */
char *backend_fault(const struct backend *b);

/* After many deletes: rewrites runs of leaves of table `key` that are less than half full, at most `budget_bytes` of
 * rows, as one durable commit (none if there is nothing to do); *cursor says where to go on (empty at first) and is
 * empty again when the table's end was reached. Leaves whose rows lie in pages of their own are left alone. Store
 * thread. 0 or an error as backend_commit. */
int backend_repack(struct backend *b, size_t budget_bytes, struct buffer *cursor);

/* All reads and views must have ended. NULL is allowed. */
void backend_close(struct backend *b);

/* --- LMDB (kv/backend/lmdb/backend_lmdb.c) ----------------------------------------------------------------------------- */

/* An open walks all pages and rows of the file. Whoever needs all rows of table `key` gets them meanwhile and is spared
 * a scan: each once, whole, in order. Two threads share the work: one looks at a row right after its checksum and notes
 * what is to be known of it, the other one takes the notes in. If the open fails, they are worth nothing. */
struct backend_rows {
    /* Key and value stay where they are until the open is over. False: there is nothing to take in. */
    bool (*look)(void *arg, struct bytes key, struct bytes value, void *note);
    void (*take)(void *arg, const void *notes, size_t count); /* on the thread that opens; some at a time */
    void *arg;
    size_t note_bytes; /* of each; a multiple of 8 */
};

struct backend_lmdb_config {
    const char *path;   /* of the file, DIR/member/snap/db; `PATH-lock` stands beside it */
    uint64_t map_bytes; /* address space, at least what the file needs and some more; 0 = as much as is useful */
    bool read_only;
    bool unsafe_no_sync; /* --unsafe-no-fsync: tests only */
    bool beside_others;  /* the open takes longer, and does not hold up the process's other threads */
    /* Called on any thread that meets corruption or a failed read, with the text of backend_fault, after it was logged.
     * A server exits here (architecture.md, law 6), so no caller has to handle the error. If it is set, a failed write,
     * which is not corruption, exits the process without calling it. May be NULL. */
    void (*fault)(const char *text);
    /* Called first, on any thread, if a read that may fail finds a wrong checksum. If it returns true, only that read
     * fails, and `fault` is not called. May be NULL. */
    bool (*corrupt_record)(const char *text);
    const struct backend_rows *rows; /* who needs all rows of table `key`; not with `unchecked`. NULL = nobody does */
    /* A file that is larger than this is open as soon as all is checked that leads to the rows of table `key`. Whoever
     * needs all of them gets none; the rest is for backend_lmdb_check. 0 = everything is checked first. */
    uint64_t check_later_above;
    const atomic_bool *give_up; /* when it becomes true a check ends with ERR_STOPPED; NULL = never */
    /* Tests only: look at the meta pages and nothing else. A server walks all pages and rows before the first use, at
     * each start, however it was stopped: 0.09 s for a million rows of 300 bytes. */
    bool unchecked;
};

/* Opens or creates the file, takes flock(EX) on it for life (SH if read_only). Errors: ERR_LOCKED, ERR_CORRUPT_DATA,
 * ERR_DISK_FULL, ERR_IO, ERR_ABSENT (read_only only), ERR_INVALID (a later format, or an unsupported LMDB). A
 * refused open has written nothing to the file. *reason (may be NULL) then gets a heap text that names the file and,
 * for ERR_CORRUPT_DATA, the offset; the caller frees it. A new store has one row, "format" in table `kedge`. */
int backend_open_lmdb(const struct backend_lmdb_config *config, struct backend **out, char **reason);

/* The rest of the check of a store that was opened before it was whole (check_later_above); else it does nothing. Until it
 * is over rows of table `key` are read without LMDB, each page checked before, and a commit makes it itself. rows, give_up:
 * as for an open. 0, ERR_STOPPED, or what an open returns, and *reason as it does. Store thread. */
int backend_lmdb_check(struct backend *b, const struct backend_rows *rows, const atomic_bool *give_up, char **reason);
bool backend_lmdb_is_checked(const struct backend *b); /* any thread */

/* An open store's file, and its lock's, get these names in the same folder, in place of what is there; durable. The
 * store stays open. Whoever has the replaced file open goes on with it. 0, ERR_IO. Store thread. */
int backend_lmdb_rename(struct backend *b, const char *path);
/* The backend's path, if its file is no longer there; otherwise NULL. The caller frees it. The writer's thread only. */
char *backend_lmdb_missing_path(struct backend *b);

/* Writes the rows of one moment to a new file without free space, synced; what was at the path is replaced. Takes as
 * long as reading and writing all of it, and more, to leave the disk to others. Batches may be committed meanwhile. No
 * fault of the store: an error leaves no file and the store as it was. 0, ERR_DISK_FULL, ERR_IO, ERR_CORRUPT_DATA, or
 * ERR_STOPPED when *give_up (may be NULL) became true. Any thread. */
int backend_lmdb_copy(struct backend *b, const char *path, const atomic_bool *give_up);

/* While a copy is made, pages that become free can't be used again, and the file grows by whatever is written. That is
 * over when the copy takes its place, so quotas need not see it: size_bytes stays as it is while this is held. */
void backend_lmdb_hold_size(struct backend *b, bool hold);

/* Walks all pages and rows of a file that nobody has open (it takes no lock). 0, ERR_CORRUPT_DATA, ERR_ABSENT, ERR_IO;
 * *out (kv/backend/lmdb/lmdb_check.h) says what is wrong and where, or what is there. For `kedgeutl check`. */
struct lmdb_check;
int backend_check_file(const char *path, struct lmdb_check *out);

/* --- in memory (kv/backend/backend_memory.c), deterministic ------------------------------------------------------- */
struct backend *backend_open_memory(void);
/* What a crash leaves: a new backend with the first `batches` commits since the last crash applied (the others are
 * lost). backend_memory_commits says how many there are. The old one must not be used any more. */
size_t backend_memory_commits(const struct backend *b);
struct backend *backend_memory_crash(struct backend *b, size_t batches);
/* The next commit returns this error once (0 = none). */
void backend_memory_fail(struct backend *b, int error);

#endif
