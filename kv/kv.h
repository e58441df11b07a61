/* The replicated state machine: the MVCC key-value store, leases, members, alarms and cluster metadata. Only Raft
 * entries change it, in log order (mvcc.md, backend.md). This header is its whole interface to core/ and chaos/sim.
 *
 * One `struct kv` is a generation: {backend, index, leases, members, alarms} as of one applied index. kv_open builds it
 * from a backend, on any thread. After that the core thread owns it, with two exceptions: hash jobs run on a worker,
 * and the store thread reads a closed batch. This code uses no clock, randomness or I/O except through `struct
 * backend`, so the same entries give the same state, the same responses and the same bytes in the backend.
 *
 * Long work is split into calls of a *_step(job, budget) function. The budget counts the keys, records or changes
 * touched (about 0.1 to 1 us each; records read from the backend count more). KV_BUDGET keeps a step well under a
 * millisecond. A step returns KV_DONE, KV_MORE (call again), or a negative error. */
#ifndef KV_KV_H
#define KV_KV_H

#include "base/arena.h"
#include "base/containers/list.h"
#include "base/error.h"
#include "kv/auth/auth.h"
#include "kv/backend/backend.h"
#include "kv/lease/lease.h"
#include "kv/mvcc/row.h"
#include "kv/raft_internal.pb-c.h"
#include "kv/rpc.pb-c.h"
#include "kv/usage/timeline.h"
#include "kv/usage/traffic.h"
#include "kv/watch/watch.h"

struct kv;
struct kv_fetch;

enum kv_progress {
    KV_DONE = 0,
    KV_MORE = 1,
    KV_COLD = 2,       /* the next records are not in memory; only from ranges and kv/mvcc/response.h */
    KV_UNRESOLVED = 3, /* only from kv_response_read */
};
#define KV_BUDGET 1000
/* Reading this many bytes of a record costs one unit of budget, so 256 KiB use up KV_BUDGET. */
#define KV_BUDGET_BYTES 256

/* --- generation --------------------------------------------------------------------------------------------------- */

#define KV_NO_LEARNERS UINT32_MAX

/* Collects the records of table `key` before the state machine exists. kv_open reports an invalid record. */
struct kv_rows;
struct kv_rows *kv_rows_new(void);
/* A consumer for backend_open_lmdb, which reads every record anyway to verify it. */
const struct backend_rows *kv_rows_reader(struct kv_rows *rows);
/* The alternative to kv_rows_reader: adds the records one by one, in the backend's order. */
void kv_rows_add(struct kv_rows *rows, struct bytes key, struct bytes value);
void kv_rows_free(struct kv_rows *rows); /* NULL is allowed */

/* Use kv_rows_count instead of kv_rows_new if an earlier run saved an index cache (index_cache_read). It only counts
 * and validates the records. kv_rows_from_cache then takes ownership of the cache (NULL = it was unreadable). kv_open
 * brings the cache up to date, and reads the records again if it does not match them. If no records were added, kv_open
 * compares the cache with the digest that is stored in the backend. */
struct index_cache;
struct kv_rows *kv_rows_count(void);
void kv_rows_from_cache(struct kv_rows *rows, struct index_cache *cache);

/* For a large backend whose records are verified only after kv_open. Call kv_rows_again before any entry is applied,
 * and add all records to its result. kv_rows_wrong then says why they are invalid or do not match the index, or returns
 * NULL. */
struct kv;
struct kv_rows *kv_rows_again(const struct kv *kv);
const char *kv_rows_wrong(const struct kv_rows *rows);

struct kv_config {
    uint64_t member_id;         /* this member's, for its NOSPACE alarm */
    int64_t quota_bytes;        /* --quota-backend-bytes: 0 = 2 GiB, negative = no limit */
    uint32_t max_txn_ops;       /* 0 = 128 */
    uint32_t max_request_bytes; /* 0 = 1.5 MiB */
    uint32_t max_learners;      /* 0 = 1; KV_NO_LEARNERS = none */
    struct lease_config lease;
    struct kv_rows *rows;         /* the backend's records; kv_open frees them. NULL = it reads them itself */
    uint32_t bulk_delete_keys;    /* deleting this many keys at once is a bulk delete; 0 = 10,000 */
    uint64_t index_cache_changes; /* minimum number of changes for kv_index_cache_due; 0 = 1,000,000 */
    uint64_t token_ttl_ms;        /* of simple tokens; 0 = TOKEN_TTL_MS */
    struct auth_signer *signer;   /* for signed tokens (JWT); NULL = simple tokens */
    struct watch_hub *watch;      /* receives the events of each write transaction; may be NULL (kv_set_watch) */
    struct traffic *traffic;      /* counts the writes; may be NULL */
    bool prefetches_history; /* the host runs kv_history_fetch; otherwise watchers wait for the disk in watch_step */
};

/* Builds the generation by scanning the backend (an empty backend becomes an empty store at revision 1). The caller
 * keeps the backend, which must outlive kv. On failure *reason (may be NULL) gets a message that the caller frees. 0,
 * ERR_CORRUPT_DATA, ERR_IO. */
int kv_open(const struct kv_config *config, struct backend *backend, struct kv **out, char **reason);
/* No batch may be in flight to the store thread, and no job may be open. Does not close the backend. */
void kv_close(struct kv *kv);
/* CHECKs the invariants that hold between steps. With `whole`, it also visits every record and key. */
void kv_check(const struct kv *kv, bool whole);

struct kv_stats {
    uint64_t applied_index, applied_term;                /* of the last entry applied */
    uint64_t members_since;                              /* no later entry has changed the membership */
    uint64_t stored_index, stored_term;                  /* of the last batch that the backend made durable */
    int64_t revision;                                    /* current */
    int64_t compact_revision;                            /* -1 = never compacted */
    uint64_t size_bytes, size_in_use_bytes, quota_bytes; /* as in Status: without padding; quota 0 = no limit */
    uint64_t enforced_bytes;                             /* quota_bytes, unless kv_set_peer_quota raised it */
    size_t pending_bytes;                                /* see kv_pending_bytes */
    uint64_t keys;                                       /* that exist at the current revision */
    uint64_t revisions;                                  /* changes in the index, tombstones included */
    /* Operations since this generation was opened, also inside txns. `txns` counts those with several operations. */
    struct kv_counts {
        uint64_t puts, put_bytes, deletes, ranges, txns;
    } counts;
};
struct kv_stats kv_stats(const struct kv *kv);
/* Iterates over the space that keys use, by key group (kv/usage/traffic.h) in name order. Keys and generation may
 * change between steps. A group with both its own keys and subgroups is returned in several parts. */
struct kv_usage {
    struct buffer prefix, at, end;
    unsigned parts;
    struct buffer group, behind; /* the last result's group, and the key after its end */
    bool over;
};
struct kv_group {
    struct bytes name;                   /* valid until the next step */
    uint64_t keys, bytes, history_bytes; /* of the live keys, and of all other changes */
    bool direct;                         /* these keys are directly in the group, not in its subgroups */
};
/* Groups the keys under `prefix` by their next `parts` path segments; 0 = the default groups of traffic.h. */
void kv_usage_begin(struct kv_usage *usage, struct bytes prefix, unsigned parts);
bool kv_usage_next(struct kv *kv, struct kv_usage *usage, struct kv_group *out); /* false at the end */
void kv_usage_end(struct kv_usage *usage);
bool kv_traffic(const struct kv *kv, struct bytes prefix, bool direct, struct traffic_counts *out); /* see traffic_of */
struct bytes kv_busiest(struct kv *kv, uint64_t *writes); /* see traffic_busiest */
void kv_count_read(struct kv *kv, struct bytes key,
                   uint64_t bytes); /* counts a read that starts at `key` and returns `bytes` */

/* Lists the history of keys: the changes of each key, newest first, back to the last compaction. */
struct kv_change {
    struct bytes key; /* valid until `each` returns */
    int64_t revision;
    int64_t created, version; /* both 0 = a deletion */
    uint32_t bytes;           /* size of the encoded KeyValue */
};
struct kv_changes {
    void (*each)(void *arg, const struct kv_change *change);
    void *arg;
    /* private */
    struct buffer at, end;
    int64_t below; /* resume the key `at` below this revision; 0 = at its newest */
    bool single;
};
/* `end` is as in a RangeRequest. Set `each` and `arg` after this call. */
void kv_changes_begin(struct kv_changes *changes, struct bytes key, struct bytes end);
bool kv_changes_step(struct kv *kv, struct kv_changes *changes, size_t budget); /* true when done */
void kv_changes_end(struct kv_changes *changes);

/* Map a revision to the time of its write, and a time to a revision (kv/usage/timeline.h). */
int64_t kv_time_of(struct kv *kv, int64_t revision);
int kv_moment_at(struct kv *kv, int64_t time_s, struct moment *out);
int64_t kv_last_write_s(const struct kv *kv); /* no applied request is dated later; 0 = none is dated */

int64_t kv_revision(const struct kv *kv);
int64_t kv_compact_revision(const struct kv *kv);
uint64_t kv_applied_index(const struct kv *kv);
/* Memory of the changes that are not committed yet, except for a bulk delete's. Apply should pause above 64 MiB. */
size_t kv_pending_bytes(const struct kv *kv);
/* An estimate of the pages that a compaction's uncommitted deletes touch. Each delete adds at most one. */
size_t kv_pending_delete_pages(const struct kv *kv);

struct lease_table *kv_leases(struct kv *kv); /* the core drives keepalives, expiry and promotion */

/* The watch hub reads history from this generation, which publishes to the hub. To switch generations, call
 * kv_set_watch on the new one, give the hub its source, and call watch_restore. */
struct watch_source kv_watch_source(struct kv *kv);
void kv_set_watch(struct kv *kv, struct watch_hub *hub);

/* Enforces this storage quota if it is larger than the configured one; UINT64_MAX = no limit. While `suspended`, only
 * the backend's limit refuses writes. The quota never changes what an entry does to the data. */
void kv_set_peer_quota(struct kv *kv, uint64_t quota_bytes, bool suspended);
/* Do unsynced watchers wait for records that are not in memory? Check it after watch_step. If so, prefetch them with
 * kv_history_fetch (see kv_range_fetch), and then call watch_source_ready. */
bool kv_history_is_cold(const struct kv *kv);
struct kv_fetch *kv_history_fetch(struct kv *kv);

/* May this replaced generation be closed? True if it has no open range, txn, view, lease query or batch in flight. */
bool kv_unused(const struct kv *kv);
struct backend *kv_backend(const struct kv *kv);
/* Switches to another backend that has the same records. A batch in flight is committed to the new one. Returns the old
 * backend, which may still have open reads. */
struct backend *kv_replace_backend(struct kv *kv, struct backend *backend);

/* --- requests before proposing ------------------------------------------------------------------------------------ */

/* etcd's validation before it proposes or reads: 0, or the error with etcd's text (errors.tsv). */
int kv_check_range(const Etcdserverpb__RangeRequest *request);
int kv_check_put(const Etcdserverpb__PutRequest *request);
int kv_check_delete_range(const Etcdserverpb__DeleteRangeRequest *request);
int kv_check_txn(const Etcdserverpb__TxnRequest *request, uint32_t max_ops);
/* For RangeStream: kv_check_range, plus ERR_STREAM_SORTED and ERR_STREAM_FILTERED, because it cannot sort or filter. */
int kv_check_range_stream(const Etcdserverpb__RangeRequest *request);

/* A txn is read-only if both top-level branches contain only ranges. It skips the Raft log and runs as a kv_txn_read.
 * It needs a read index first, unless it is serializable. */
bool kv_txn_read_only(const Etcdserverpb__TxnRequest *request);
bool kv_txn_serializable(const Etcdserverpb__TxnRequest *request);

/* The bytes that etcd charges against the quota for this request (mvcc.md "Quota"); 0 = it always passes. */
uint64_t kv_request_cost(const Etcdserverpb__InternalRaftRequest *request);
/* May this request be proposed now? 0, ERR_CORRUPT or ERR_NO_SPACE. *raise_no_space asks the caller to propose the
 * NOSPACE alarm, which is not active yet. The caller checks the encoded size separately, with kv_check_size. */
int kv_admit(const struct kv *kv, const Etcdserverpb__InternalRaftRequest *request, bool *raise_no_space);
int kv_check_size(const struct kv *kv, size_t encoded_bytes); /* ERR_REQUEST_TOO_LARGE */

/* --- apply -------------------------------------------------------------------------------------------------------- */

enum kv_entry_type { KV_ENTRY_NORMAL, KV_ENTRY_CONF_CHANGE, KV_ENTRY_CONF_CHANGE_V2 }; /* raft.proto, EntryType */

/* What the core must do after an entry is applied, besides responding. */
enum kv_effect {
    KV_EFFECT_RAISE_NO_SPACE = 1,  /* over quota at apply: propose the NOSPACE alarm */
    KV_EFFECT_ALARMS = 2,          /* the set of alarms changed */
    KV_EFFECT_CLUSTER_VERSION = 4, /* kv_cluster_version changed */
    KV_EFFECT_MEMBERS = 8,         /* members or their attributes changed */
    KV_EFFECT_CONF_CHANGE = 16,    /* pass apply->conf_change to Raft */
    KV_EFFECT_COMPACTION = 32,     /* kv_compact_step has work */
    KV_EFFECT_LEASES = 64,         /* leases granted or revoked: the lease clock may have a new deadline */
    KV_EFFECT_DOWNGRADE = 128,     /* kv_downgrade changed */
    KV_EFFECT_CHECKPOINT = 256,    /* the log's entries up to this one are not for who starts here later */
    KV_EFFECT_SKIPPED = 512,       /* the entry is invalid, and changed nothing */
};

/* ConfChangeType of raft.proto */
struct kv_conf_change {
    int type;
    uint64_t node_id; /* 0 = apply rejected the change, and Raft ignores it */
};

/* The reads that were left out of a response because they are large, slow or not in memory: ranges of a txn, and previous key-value
 * pairs. Such a response is incomplete, and only kv/mvcc/response.h can encode it. */
struct kv_deferred {
    size_t above_bytes;          /* in: the most bytes of records to put into the response; 0 = nothing is deferred */
    struct deferred_read *first; /* out: NULL = the response is complete. In the response's arena */

    /* private */
    struct deferred_read *last;
    struct kv *kv;
    size_t built_bytes, spent_budget;
};

/* The state of one entry while it is applied. The caller owns it, zeroes it and sets the "in" fields. */
struct kv_apply {
    /* in */
    uint64_t index, term;
    enum kv_entry_type type;
    struct bytes data;           /* of the entry; valid until the apply is done */
    struct arena *arena;         /* holds the decoded request and the response; keep it until that is encoded */
    bool wanted;                 /* a client waits on this member; set it between steps, once request_id is known */
    uint64_t now_ms;             /* monotonic, for the lease clock */
    int64_t wall_s;              /* Unix time, for the timeline; 0 = record no time */
    bool late;                   /* this member is catching up, so the entry may be much older than wall_s */
    struct kv_deferred deferred; /* of the response; set above_bytes together with `wanted` */
    /* Whether the member that proposed this request has a slow clock. May be NULL. */
    bool (*has_slow_clock)(void *arg, uint64_t request_id);
    void *clock_arg;

    /* out, after kv_apply_begin. A long entry needs a few more steps to be decoded, which change nothing. */
    uint64_t request_id;                              /* identifies the waiting request; 0 for an empty entry */
    const Etcdserverpb__InternalRaftRequest *request; /* NULL for empty and conf change entries */

    /* out, after kv_apply_step returned KV_DONE */
    int error; /* 0, or the error for the client */
    /* The response for the request's type (put -> PutResponse, …), or NULL. Its header has only the revision; the core
     * adds the ids and the term. It may be set together with ERR_NO_SPACE: etcd executes a request over quota but
     * returns the error. */
    ProtobufCMessage *response;
    unsigned effects; /* enum kv_effect */
    struct kv_conf_change conf_change;

    /* private */
    int state;
    void *work;
};

/* Decodes the entry. One that would make etcd panic is skipped, with ERR_MALFORMED (base/violation.h). */
void kv_apply_begin(struct kv *kv, struct kv_apply *apply);
/* Apply entries in index order, one at a time: begin the next after KV_DONE. A read between two steps sees the state
 * before the entry. An entry at or below the stored index has only the in-memory effects that it has in etcd. */
int kv_apply_step(struct kv *kv, struct kv_apply *apply, size_t budget);

/* Continues a bulk delete (kv/mvcc/bulk_delete.h) while later entries are applied. KV_DONE: none is in progress. */
int kv_bulk_delete_step(struct kv *kv, size_t budget);
bool kv_bulk_deleting(const struct kv *kv);

/* --- batches for the backend -------------------------------------------------------------------------------------- */

/* Is a batch ready to be committed? One that only advances the applied index counts. */
bool kv_batch_wanted(const struct kv *kv);
bool kv_batch_full(const struct kv *kv); /* the same, and another batch is already queued after it */
/* Lends the oldest batch to the store thread, closing it if it is still open. False if none is ready or one is already
 * in flight. Its contents stay valid until kv_batch_done. */
bool kv_batch_close(struct kv *kv, struct backend_batch *batch);
/* Reports the commit's result. 0: the records are no longer pending. ERR_DISK_FULL: nothing was stored, and
 * kv_batch_close lends the same batch again. After any other error the member must exit instead of calling this. */
void kv_batch_done(struct kv *kv, int error);
/* Frees part of the memory of committed batches. True = call again. */
bool kv_free_committed(struct kv *kv);

/* --- range -------------------------------------------------------------------------------------------------------- */

/* Keeps compaction from deleting what a read at this revision needs. Private to kv/. */
struct kv_pin {
    struct list node;
    int64_t revision;
};

/* A range read. Start it and resolve it in slices, which yields count, more and the exact length of the encoded kvs.
 * Then read the bytes in slices. Its revision is pinned, so compaction's deletes wait for kv_range_end. The caller
 * therefore ends it if its client stops reading. The caller owns it, and zeroes it before the start. */
struct kv_range {
    /* out, after start: */
    struct kv *kv;
    int64_t header_revision; /* current revision at the read */
    int64_t revision;        /* the revision that is read */
    /* out, after kv_range_resolve returned KV_DONE */
    int64_t count; /* keys that match at that revision, before filters and limit */
    bool more;
    uint64_t kvs;       /* number of kvs in the response */
    uint64_t kvs_bytes; /* exact length of all `kvs` fields: tag 0x12, varint length, KeyValue, one after the other */

    /* private */
    struct kv_pin pin;
    struct kv_range_work *work;
};

/* Checks the user's permission to read the range (kv/auth/auth.h). Returns auth_permit's errors, and also
 * ERR_AUTH_OLD_REVISION for a token with an auth revision that this member has not reached. */
int kv_permit_range(struct kv *kv, const struct auth_who *who, const Etcdserverpb__RangeRequest *request);

/* request (key, range_end) must live until kv_range_end. 0, ERR_COMPACTED, ERR_FUTURE_REV. After an error nothing is
 * open. */
int kv_range_start(struct kv *kv, const Etcdserverpb__RangeRequest *request, struct kv_range *range);
/* KV_DONE, KV_MORE or ERR_CORRUPT_RECORD. A sort by value may also return KV_COLD. */
int kv_range_resolve(struct kv_range *range, size_t budget);
/* Copies the next *n bytes of the encoded kvs: at most `cap`, and at most 64 KiB of backend records per call. Returns
 * KV_DONE at the end of the kvs (or of the chunk), KV_MORE, or ERR_CORRUPT_RECORD, which fails the range. KV_COLD means
 * that the next records are not in memory: prefetch them, so that the core does not wait for the disk. */
int kv_range_read(struct kv_range *range, uint8_t *out, size_t cap, size_t *n);
/* Prefetches records after KV_COLD. The range's thread creates and ends the fetch. kv_fetch_run is optional, and runs
 * on a thread that may block. The range continues after kv_fetch_end, but may be ended earlier. A fetch holds a read
 * transaction, of which there are few. */
struct kv_fetch *kv_range_fetch(struct kv_range *range);
void kv_fetch_run(struct kv_fetch *fetch);
void kv_fetch_end(struct kv_fetch *fetch);
void kv_range_end(struct kv_range *range);

/* For RangeStream: measures the next chunk, which ends after `rows` kvs or once it has max_bytes. On KV_DONE,
 * *chunk_rows and *chunk_bytes describe it, and kv_range_read returns KV_DONE at its end. *chunk_rows 0 = no kvs are
 * left. */
int kv_range_chunk(struct kv_range *range, uint64_t rows, uint64_t max_bytes, size_t budget, uint64_t *chunk_rows,
                   uint64_t *chunk_bytes);

/* The fast path for a get of one key, in a single call. *row is the encoded KeyValue, in the arena, with `around` spare
 * bytes before and after it; data NULL = no such key. False if the request has a range end, a filter or the like, or if
 * the record is not in memory: use kv_range. */
bool kv_get(struct kv *kv, const Etcdserverpb__RangeRequest *request, struct arena *arena, size_t around,
            struct bytes *row, int *error);

/* A read-only txn, which runs in steps on the current state, without a Raft entry. */
struct kv_txn_read {
    const Etcdserverpb__TxnRequest *request;
    struct auth_who who; /* the user whose permissions are checked first */
    struct arena *arena;
    int error;
    Etcdserverpb__TxnResponse *response;
    struct kv_deferred deferred;
    /* private */
    struct kv_pin pin;
    void *authorization;
    bool allowed;
    void *work;
};
int kv_txn_read_step(struct kv *kv, struct kv_txn_read *read,
                     size_t budget);                              /* first call starts; KV_DONE or KV_MORE */
void kv_txn_read_cancel(struct kv *kv, struct kv_txn_read *read); /* ends it before KV_DONE */

/* --- compaction --------------------------------------------------------------------------------------------------- */

/* Physical compactions run one at a time, in log order. This state tells the caller what to do next. */
enum kv_compact_state {
    KV_COMPACT_IDLE,
    KV_COMPACT_WAIT, /* blocked, as by an older pin or too many pending bytes: try again later */
    KV_COMPACT_HASH, /* run the job from kv_compact_hash, then call kv_compact_hashed */
    KV_COMPACT_RUN,  /* call kv_compact_step */
};
enum kv_compact_state kv_compact_state(struct kv *kv);
/* kv_compact_hash creates the job that hashes the running compaction and sorts its deletes. Its view must include the
 * entry kv_compact_index. */
uint64_t kv_compact_index(const struct kv *kv);
struct kv_hash *kv_compact_hash(struct kv *kv, struct backend_read *view);
/* Call it after the job is freed. If !ok, the job failed or never ran, and the compaction continues without a hash. */
void kv_compact_hashed(struct kv *kv, bool ok, uint32_t hash);
/* Runs one slice. KV_MORE: another step or the hash job can run now. */
int kv_compact_step(struct kv *kv, size_t budget);
/* Are enough deletes queued to keep the backend busy? More of them would only delay later writes. */
bool kv_compact_backlogged(const struct kv *kv);
/* Is a compaction deleting records, with no other one waiting behind it? */
bool kv_compact_deleting_last(const struct kv *kv);
/* Have all compactions finished, and are their deletes committed to the backend? */
bool kv_compact_stored(const struct kv *kv);
/* Has the compaction at `revision` finished and been stored? (For CompactionRequest.physical.) */
bool kv_compact_finished(const struct kv *kv, int64_t revision);
uint64_t kv_compact_rows(const struct kv *kv); /* records that the last finished compaction deleted */
/* Returns true once each time that compactions have deleted enough records to leave half-empty leaf pages. The caller
 * then runs backend_repack on the store thread. */
bool kv_repack_wanted(struct kv *kv);

/* --- the index cache ---------------------------------------------------------------------------------------------- */

/* A chunk of the index cache file (kv/index/index_cache_format.h), for the caller to write. */
struct kv_cache_chunk {
    enum kv_cache_chunk_kind {
        KV_CACHE_CHUNK_FIRST,    /* starts a new cache; the old one stays valid until the last chunk */
        KV_CACHE_CHUNK_NEXT,     /* continues the new cache */
        KV_CACHE_CHUNK_APPENDED, /* tombstones to append to the existing cache */
    } kind;
    bool last;
    struct buffer bytes; /* initially empty; the caller frees it */
};

bool kv_index_cache_exists(const struct kv *kv); /* is there a cache that a start could use? */
/* Has enough changed since the last cache to justify writing a new one? stops: the member is shutting down. */
bool kv_index_cache_due(const struct kv *kv, bool stops);
/* Starts a new cache, and abandons an unfinished one. False during an entry, a bulk delete or a compaction. */
bool kv_index_cache_begin(struct kv *kv);
/* Abandons the unfinished cache, if there is one. The previous cache stays valid. */
void kv_index_cache_stop(struct kv *kv);
bool kv_index_cache_writing(const struct kv *kv); /* an unfinished cache can continue now; compactions wait for it */
/* Runs one slice. True: a chunk is complete. Report its write with kv_index_cache_state before the next step. */
bool kv_index_cache_step(struct kv *kv, size_t budget, struct kv_cache_chunk *chunk);
void kv_index_cache_state(struct kv *kv, const struct kv_cache_chunk *chunk, bool kept);
/* True if nothing is in progress and the backend has all applied changes. A cache written now matches its records. */
bool kv_all_stored(const struct kv *kv);

/* --- hash --------------------------------------------------------------------------------------------------------- */

enum kv_hash_kind { KV_HASH_ALL, KV_HASH_KV, KV_HASH_COMPACTION };

struct kv_hash_result {
    uint32_t hash;
    int64_t compact_revision;
    int64_t hash_revision;
    int64_t current_revision; /* header.revision */
    /* No key exists at this revision. Then, as in etcd, the hash changes once exactly this revision is compacted. */
    bool bare;
};

/* Looks HashKV up among the hashes of finished compactions. Returns 0 and *result, ERR_COMPACTED, ERR_FUTURE_REV, or
 * ERR_ABSENT if a job has to compute it. */
int kv_hash_cached(const struct kv *kv, int64_t revision, struct kv_hash_result *result);

/* Copies the hashes of finished compactions above revision `after`, newest first. Returns their number. */
size_t kv_compact_hashes(const struct kv *kv, int64_t after, struct kv_hash_result *out, size_t capacity);
/* Parses another member's response to /members/hashkv. False if it is malformed. */
bool kv_parse_hash_response(struct bytes page, struct kv_hash_result *out);

/* A hash job. It reads only its view (backend_view_open), which must include the current applied index, so it can run
 * on any thread. revision 0 = current. For KV_HASH_COMPACTION, use kv_compact_hash. */
struct kv_hash;
struct kv_hash *kv_hash_new(enum kv_hash_kind kind, int64_t revision, struct backend_read *view);
/* Errors: ERR_COMPACTED, ERR_FUTURE_REV (both as of the view), ERR_CORRUPT_DATA. The budget counts records. */
int kv_hash_step(struct kv_hash *hash, size_t budget);
struct kv_hash_result kv_hash_result(const struct kv_hash *hash);
void kv_hash_free(struct kv_hash *hash);

/* --- members, alarms, versions ------------------------------------------------------------------------------------ */

struct kv_member {
    uint64_t id;
    const char *name; /* "" until it is known */
    char *const *peer_urls;
    size_t peer_url_count;
    char *const *client_urls;
    size_t client_url_count;
    bool learner;
    uint64_t unsettled_lineage; /* last published without a history ID (kv/cluster/lineage.h); not stored */
};

/* By ascending id; never NULL. The array and what it points to are valid until the next entry is applied. */
const struct kv_member *kv_members(const struct kv *kv, size_t *count);
size_t kv_voter_count(const struct kv *kv);
const struct kv_member *kv_member(const struct kv *kv, uint64_t id); /* NULL if there is none */
bool kv_member_removed(const struct kv *kv, uint64_t id);
const uint64_t *kv_members_removed(const struct kv *kv, size_t *count); /* ascending; valid as for kv_members */
/* The member list for the responses of Cluster.MemberList, MemberAdd and so on. */
Etcdserverpb__Member **kv_member_list(const struct kv *kv, struct arena *arena, size_t *count);
/* The data of the conf change entry that adds one initial member of a new cluster (wal.md). The core appends these
 * entries to an empty log. The JSON in it becomes the record in table `members`. */
struct bytes kv_bootstrap_conf_change(uint64_t id, const char *name, const char *const *peer_urls, size_t count,
                                      struct arena *arena);

bool kv_alarm(const struct kv *kv, Etcdserverpb__AlarmType alarm); /* is it active for any member? */
/* The active alarms of this type (NONE = all), ascending. For Alarm GET and for Status. */
Etcdserverpb__AlarmMember **kv_alarms(const struct kv *kv, Etcdserverpb__AlarmType alarm, struct arena *arena,
                                      size_t *count);

const char *kv_cluster_version(const struct kv *kv); /* "3.7.0"; NULL until set */
bool kv_cluster_too_new(const struct kv *kv);        /* newer than this program, so the member must exit */
const char *
kv_storage_version(const struct kv *kv); /* as Status shows it: "3.7.0", or "3.5.0" before the first migration */
/* Updates meta/storageVersion to follow the cluster version (backend.md "Storage version"). Call it every 4 s and when
 * the cluster version changes. The storage version is local, not replicated. */
void kv_update_storage_version(struct kv *kv);
bool kv_downgrade(const struct kv *kv, const char **target_version); /* true during a downgrade; target "" if none */

struct auth *kv_auth(struct kv *kv); /* users, roles and permissions; only entries change them */

/* Parses one field ("etcdserver", "etcdcluster") of a member's response to /version. False if it is missing. */
bool kv_parse_version_response(struct bytes page, const char *field, unsigned *major, unsigned *minor);

/* Raft's initial configuration: the voters and learners of table `members`, ascending, in the arena. */
void kv_conf_state(const struct kv *kv, struct arena *arena, uint64_t **voters, size_t *voter_count,
                   uint64_t **learners, size_t *learners_count);

/* --- single records ----------------------------------------------------------------------------------------------- */

/* Appends the key's KeyValue as of a revision to `out`. 0, ERR_ABSENT, ERR_COMPACTED, ERR_CORRUPT_DATA. */
int kv_row_at(struct kv *kv, struct bytes key, int64_t revision, struct buffer *out);

#endif
