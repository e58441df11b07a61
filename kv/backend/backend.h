/* The backend: the storage under the state machine, in the role of etcd's bbolt backend. It has tables of ordered keys,
 * written in atomic batches. All use of LMDB goes through this interface. An in-memory implementation for the simulator
 * behaves the same, and can simulate a crash that keeps a prefix of the batches.
 *
 * Threads: backend_commit is called by one thread at a time (the store thread). Reads may run on any thread during a
 * commit. A read sees all batches committed before it began, and nothing of later ones.
 *
 * A batch carries the log position of its last entry. The same transaction writes it to the table `meta`
 * (consistent_index, term: backend.md), so the backend always reflects a prefix of the log. */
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

/* Keys have 1 to BACKEND_KEY_MAX bytes, LMDB's limit. Names of users and roles may have BACKEND_NAME_MAX, bbolt's limit
 * (kv/backend/backend_long.h). A commit CHECKs both. Values have 0 bytes to 4 GiB minus 64 KiB. */
enum { BACKEND_KEY_MAX = 511, BACKEND_NAME_MAX = 32768 };

enum backend_kind { BACKEND_PUT, BACKEND_DELETE };

/* One change. key and value are not copied: their owner keeps them valid until the batch is committed. */
struct backend_op {
    uint8_t kind;  /* enum backend_kind */
    uint8_t table; /* enum backend_table */
    struct bytes key;
    struct bytes value; /* empty for a delete */
};

struct backend_batch {
    struct backend_op *ops; /* applied in order; deleting a missing key is not an error */
    size_t count;
    uint64_t index, term; /* log position after this batch. Index 0 keeps the stored position, and term 0 the term */
    size_t bytes;         /* keys and values, for limits */
};

struct backend_stats {
    uint64_t size_bytes;        /* used pages x page size at the last commit */
    uint64_t size_in_use_bytes; /* size_bytes less the free pages */
    uint64_t limit_bytes;       /* above this size, only deletes may be admitted; 0 = the disk is the limit */
    uint64_t largest_bytes;     /* the largest commit since the open; LMDB keeps that much memory */
    uint64_t data_bytes;        /* size_in_use_bytes less the padding: the unused parts of table `key`'s pages */
    bool data_estimated;        /* the file is not verified yet, so data_bytes is an estimate, too low or too high */
};

struct backend;
struct backend_overlay; /* kv/backend/backend_overlay.h */

/* Commits the batch atomically and durably. Returns 0, ERR_DISK_FULL, ERR_IO or ERR_CORRUPT_DATA. After ERR_DISK_FULL
 * nothing was stored, and the commit may be retried. After any other error the member must exit. */
int backend_commit(struct backend *b, const struct backend_batch *batch);

/* A read transaction. Keep it within one slice (at most 256 KiB of values) and one event loop iteration, because a long
 * one prevents the reuse of pages. To read whole tables, use a view. */
struct backend_read;
int backend_read_begin(struct backend *b, struct backend_read **out);
void backend_read_end(struct backend_read *r);

/* *value points into the backend, and is valid until the read ends. 0, ERR_ABSENT, ERR_CORRUPT_DATA (wrong checksum).
 * Corruption on the path to a record can look like ERR_ABSENT: see backend_get_known. */
int backend_get(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);

/* The same for a record that must exist because the index lists it. A missing one is reported as corruption. 0,
 * ERR_CORRUPT_DATA. */
int backend_get_known(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);

/* A record of eight bytes as a big-endian number; 0 if it is missing, unreadable or of another size. */
uint64_t backend_get_number(struct backend_read *r, enum backend_table table, const char *name);

/* Declares that the owner of this read or view handles ERR_CORRUPT_DATA, so a record with a wrong checksum need not stop
 * the member (backend_lmdb_config.corrupt_record). Never for a read whose result decides what an entry does. */
void backend_read_may_fail(struct backend_read *r);

/* backend_get_known and backend_scan on table `key`, for the one thread that must not wait for the disk. They also
 * return ERR_AGAIN if the next record is not in memory; another thread should then prefetch it. They still wait for the
 * first such record after a long time without any. Not for views. */
int backend_try_get(struct backend_read *r, struct bytes key, struct bytes *value);
int backend_try_scan(struct backend_read *r, struct bytes from,
                     bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
/* Loads these records of table `key` into memory, skipping missing ones. Any thread that may block. */
void backend_fetch(struct backend_read *r, const struct bytes *keys, size_t count);

/* Visits the records with key >= from in key order, until the table ends or `visit` returns false. Key and value are
 * valid only during the visit. 0 or ERR_CORRUPT_DATA. A full scan also checks the table's record count. */
int backend_scan(struct backend_read *r, enum backend_table table, struct bytes from,
                 bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
/* The same if only keys and value lengths are needed. Values may have data == NULL, and are neither read nor
 * verified. */
int backend_scan_lengths(struct backend_read *r, enum backend_table table, struct bytes from,
                         bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
uint64_t backend_count(struct backend_read *r, enum backend_table table);

/* Completes a postponed verification now, and passes all records of table `key` to `rows`. Returns 0, ERR_CORRUPT_DATA,
 * ERR_IO, or ERR_ABSENT if the backend is already verified: use backend_scan then. */
struct backend_rows;
int backend_check(struct backend *b, const struct backend_rows *rows);

/* A view is a long-lived read transaction for hashes, snapshots and backups. Open it on the store thread between two
 * commits, and read it like any other read. At most two may be open; a third gets ERR_AGAIN. */
int backend_view_open(struct backend *b, struct backend_read **out);
void backend_view_close(struct backend_read *r);

bool backend_has_readers(const struct backend *b); /* is a read or a view open? Any thread */

struct backend_stats backend_stats(const struct backend *b); /* any thread */

/* The file, offset and reason of the first ERR_CORRUPT_DATA or ERR_IO, or NULL. The caller frees it. The fault was
 * already logged when it occurred. Any thread. */
char *backend_fault(const struct backend *b);

/* Reclaims pages after many deletes: rewrites runs of leaves of table `key` that are less than half full. One call
 * moves about `budget_bytes` of records in at most one durable commit. *cursor is the resume position: empty at the
 * start, and again at the table's end. Leaves with overflow values are skipped. Store thread. Errors as for
 * backend_commit. */
int backend_repack(struct backend *b, size_t budget_bytes, struct buffer *cursor);

/* All reads and views must have ended. NULL is allowed. */
void backend_close(struct backend *b);

/* --- LMDB (kv/backend/lmdb/backend_lmdb.c) ----------------------------------------------------------------------------- */

/* Opening a file verifies all its pages and records. This consumer receives each record of table `key` meanwhile, once
 * and in order, which saves a second scan. Two threads share the work: one calls `look` right after verifying the
 * checksum, to summarize the record in a `note`. The other passes the notes to `take`. If the open fails, discard the
 * results. */
struct backend_rows {
    /* Key and value stay valid until the open returns. False = no note was written. */
    bool (*look)(void *arg, struct bytes key, struct bytes value, void *note);
    void (*take)(void *arg, const void *notes, size_t count); /* on the opening thread, in batches */
    void *arg;
    size_t note_bytes; /* size of one note; a multiple of 8 */
};

struct backend_lmdb_config {
    const char *path;   /* of the file, DIR/member/snap/db; its lock file is `PATH-lock` */
    uint64_t map_bytes; /* address space to map, raised if the file needs more; 0 = automatic */
    bool read_only;
    bool unsafe_no_sync; /* --unsafe-no-fsync: tests only */
    bool beside_others;  /* open more slowly, so that the process's other threads are not stalled */
    /* Called on any thread that finds corruption or a failed read, with the message of backend_fault, after it was
     * logged. A server exits here (architecture.md, law 6), so no caller has to handle the error. If it is set, a
     * failed write, which is not corruption, exits the process without calling it. May be NULL. */
    void (*fault)(const char *text);
    /* Called first, on any thread, if a read that may fail finds a wrong checksum. If it returns true, only that read
     * fails, and `fault` is not called. May be NULL. */
    bool (*corrupt_record)(const char *text);
    const struct backend_rows *rows; /* receives the records of table `key`; may be NULL; not with `unchecked` */
    /* For a file larger than this, the open skips the leaves of table `key`, and `rows` receives nothing.
     * backend_lmdb_check verifies them later. 0 = verify everything in the open. */
    uint64_t check_later_above;
    const atomic_bool *give_up; /* set it to cancel the verification with ERR_STOPPED; may be NULL */
    /* Tests only: verify only the meta pages. A server verifies all pages and records at every start, even after a
     * clean shutdown. That takes 0.09 s for a million records of 300 bytes. */
    bool unchecked;
};

/* Opens or creates the file, and holds an exclusive flock on it until the close (a shared one if read_only). Errors:
 * ERR_LOCKED, ERR_CORRUPT_DATA, ERR_DISK_FULL, ERR_IO, ERR_ABSENT (read_only only), ERR_INVALID (a newer format). A
 * failed open has written nothing to the file. *reason (may be NULL) then gets a message with the file and, for
 * ERR_CORRUPT_DATA, the offset; the caller frees it. A new backend has one record, "format" in table `kedge`. */
int backend_open_lmdb(const struct backend_lmdb_config *config, struct backend **out, char **reason);

/* Completes the verification that check_later_above postponed, if any. Until then, table `key` is read through a
 * checked cursor instead of LMDB, and a commit completes the verification itself first. rows, give_up, *reason and the
 * errors are as for an open, plus ERR_STOPPED. Store thread. */
int backend_lmdb_check(struct backend *b, const struct backend_rows *rows, const atomic_bool *give_up, char **reason);
bool backend_lmdb_is_checked(const struct backend *b); /* any thread */

/* Durably renames an open backend's file and lock file within their directory, replacing any files there. The backend
 * stays open, and so does a backend on the replaced file. No read may be open. 0, ERR_DISK_FULL, ERR_IO. Store
 * thread. */
int backend_lmdb_rename(struct backend *b, const char *path);
/* The backend's path, if its file is no longer there; otherwise NULL. The caller frees it. The writer's thread only. */
char *backend_lmdb_missing_path(struct backend *b);

/* Writes a consistent copy without free pages to `path`, replacing any file there, and syncs it. The writes are paced,
 * to leave disk bandwidth to others. Batches may be committed meanwhile. An error removes the copy, and is not a fault
 * of the backend. 0, ERR_DISK_FULL, ERR_IO, ERR_CORRUPT_DATA, or ERR_STOPPED once *give_up (may be NULL) is true. Any
 * thread. */
int backend_lmdb_copy(struct backend *b, const char *path, const atomic_bool *give_up);

/* Freezes size_bytes while a copy is made. Freed pages cannot be reused during the copy, so the file grows with every
 * write. The quota should not see that growth, because it disappears when the copy replaces the file. */
void backend_lmdb_hold_size(struct backend *b, bool hold);

/* Verifies all pages and records of a file that is not in use (it takes no lock), for `kedgeutl check`. 0,
 * ERR_CORRUPT_DATA, ERR_ABSENT, ERR_IO. *out (kv/backend/lmdb/lmdb_check.h) gets the problem and its offset, or the
 * file's statistics. */
struct lmdb_check;
int backend_check_file(const char *path, struct lmdb_check *out);

/* --- in memory (kv/backend/backend_memory.c), deterministic ------------------------------------------------------- */
struct backend *backend_open_memory(void);
/* backend_memory_commits counts the commits since the last crash. backend_memory_crash closes the backend, and returns
 * a new one that has only the first `batches` of them. */
size_t backend_memory_commits(const struct backend *b);
struct backend *backend_memory_crash(struct backend *b, size_t batches);
/* The next commit returns this error once (0 = none). */
void backend_memory_fail(struct backend *b, int error);

#endif
