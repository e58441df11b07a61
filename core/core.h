/* The core joins Raft and the state machine, much like etcd's EtcdServer. It is deterministic: requests, time and
 * completed jobs come in; responses and new jobs (core/job.h) go out. It uses neither the network nor the operating
 * system, so the server and the simulator (chaos/sim) run the same code.
 *
 * In each event-loop iteration (a "turn"), the caller submits any number of requests (core_propose, core_barrier, …)
 * and completed jobs (core_job_done), then calls core_turn once. A turn does a bounded amount of work and reports
 * whether more is ready.
 *
 * The caller owns its requests and embeds them in its own structs. Each request finishes exactly once: the function
 * that starts it returns an error, or `done` is called later (never from inside that function), or core_cancel
 * cancels it. `done` may free the request and start others.
 *
 * Single-threaded. Times are milliseconds of a monotonic clock; wall time only dates requests and events. */
#ifndef CORE_CORE_H
#define CORE_CORE_H

#include "base/containers/heap.h"
#include "core/job.h"
#include "core/repair/self_heal.h"
#include "core/takeover.h"
#include "core/times.h"
#include "kv/cluster/lineage.h"
#include "kv/kv.h"
#include "kv/lease/lease.h"
#include <stdatomic.h>

struct core;
struct watch_hub;

struct core_config {
    uint64_t member_id, cluster_id;
    uint32_t heartbeat_ms, election_ms; /* 0 = 100, 1000 */
    uint32_t request_timeout_ms;        /* 0 = 5 s + 2 x election timeout (limits.tsv) */
    uint32_t batch_interval_ms;         /* 0 = 100: how long an applied change may wait for a backend commit */
    bool defer_small_batches;           /* delay the commit of small batches of keys and leases, to spare the disk */
    size_t max_pending_bytes;           /* 0 = 64 MiB: apply pauses while more than this waits for a backend commit */
    uint64_t snapshot_count;            /* 0 = 10,000: applied entries between two checkpoints */
    bool explicit_checkpoints;          /* take checkpoints only at the positions given to core_checkpoint_at */
    uint32_t expiry_interval_ms;        /* 0 = 500: interval between scans for expired leases */
    unsigned lease_connections;      /* 0 = 32: concurrent lease requests to the leader, each on its own connection */
    bool strict_reconfig;            /* --strict-reconfig-check */
    unsigned whole_check_turns;      /* for tests: turns between two full runs of core_check; 0 = never */
    uint64_t auto_compact_period_ms; /* periodic auto compaction: how much history to keep; 0 = off */
    int64_t auto_compact_revisions;  /* auto compaction by revision: how many to keep; 0 = off */
    bool initial_corrupt_check;      /* compare hashes with the peers before serving clients */
    uint64_t corrupt_check_ms;       /* interval of the leader's check of all members' hashes; 0 = never */
    uint64_t compact_hash_check_ms;  /* interval of its check of their compaction hashes; 0 = never */
    uint64_t lineage_seed;           /* random; makes the ids of new lineages unique */
    uint64_t filed_history;          /* the history ID in the history file; 0 = there is no such file */
    enum self_heal self_heal;
    struct takeover_state takeover;
    bool promote_self;        /* this learner replaces a voter, and promotes itself once it has caught up */
    bool hash_rebuilt;        /* a repair rebuilt the backend, and its hash is not verified yet */
    bool backend_replayed;    /* that repair used this member's own files, not a peer's snapshot */
    bool has_leader_priority; /* false: the default priority */
    unsigned leader_priority;
    const char *name; /* published through the log at start; must outlive the core */
    const char *const *client_urls;
    size_t client_url_count;
};

/* Creates a core. It takes ownership of raft (started, with its log restored) and kv (open). The caller keeps hub and
 * env, which must outlive the core. checkpoint_index is the index of the newest checkpoint in the WAL. */
struct core *core_new(const struct core_config *config, struct raft *raft, struct kv *kv, struct watch_hub *hub,
                      struct core_env *env, uint64_t checkpoint_index, uint64_t now_ms, int64_t wall_ms);
/* All jobs must have returned (core_stopped), and no request may be in progress. Also frees raft and kv. */
void core_free(struct core *core);

/* Runs one slice of all work that is due. Returns true if more is ready: then call it again without waiting. */
bool core_turn(struct core *core, uint64_t now_ms, int64_t wall_ms);
/* The latest time at which to call core_turn again, if no event arrives before. */
uint64_t core_deadline(const struct core *core);
void core_job_done(struct core *core, struct core_job *job);

/* --- messages from other members (core_env.send handles outgoing ones) -------------------------------------------- */

/* Delivers a Raft message. Call it before a turn, as for requests. The core takes references to the entries' data and
 * copies everything else. Deliver a RAFT_MSG_SNAPSHOT only after the snapshot file is received and durable. */
void core_step(struct core *core, const struct raft_message *message);
/* Reports that the transport could not deliver a message to this member. */
void core_unreachable(struct core *core, uint64_t id);
/* A member's connections are closed, and its host refuses new ones (raft_peer_gone). */
void core_peer_gone(struct core *core, uint64_t id);
/* A member has connected (raft_peer_connected). */
void core_peer_connected(struct core *core);
/* Reports the outcome of core_env.send_snapshot. `taken` is true if the follower accepted the snapshot. */
void core_snapshot_reported(struct core *core, uint64_t id, bool taken);

/* Moves the first election after a start forward by by_ms, unless there is a leader (limits.tsv "initial tick
 * advance"). */
void core_advance_election(struct core *core, uint64_t by_ms);

/* Starts the shutdown. Requests in progress fail with ERR_STOPPED, inside this call or when their job returns, and so
 * do new ones. Applied changes are committed to the backend; on a full disk that is tried only once more, because the
 * WAL has them all. core_stopped is true once all jobs have returned and nothing is left to commit. */
void core_stop(struct core *core);
bool core_stopped(const struct core *core);

/* True once this member has published its attributes and knows the cluster version. Only then may it serve clients. */
bool core_ready(const struct core *core);
/* Called once when core_ready becomes true. */
void core_on_ready(struct core *core, void (*ready)(void *arg), void *arg);

/* The cluster's lineage as far as this member knows. Its id is 0 until the member has learned it, which is at the
 * latest when core_ready becomes true. A restored member knows the fingerprint from the start. */
const struct kv_lineage *core_lineage(const struct core *core);
/* The ID of this member's history (core/fence.h); 0 = unknown. core_env.members_changed reports a change. */
uint64_t core_history(const struct core *core);
/* Another copy of this cluster has written backups under the current lineage: asks the cluster to start a new one. */
void core_lineage_diverged(struct core *core);

/* --- requests ----------------------------------------------------------------------------------------------------- */
struct core_request {
    /* `response` has the request's response type and a complete header. It is valid until done returns. It is NULL
     * after an error, and for core_barrier. */
    void (*done)(struct core_request *request, int error, ProtobufCMessage *response);
    void *owner; /* for the caller's use */
    /* For core_propose: the user to record in the entry. Permissions are checked when the entry is applied. Must be
     * valid until core_propose returns. A NULL name means that the client is not authenticated. */
    struct auth_who who;
    /* For core_member_promote: the client's auth token, or NULL. A follower forwards it, so that the leader can
     * authenticate the client again. Must be valid until done is called. */
    const char *token;
    /* For core_propose of a put, a delete or a txn: the encoded request, if the caller has it, which saves encoding it
     * again. Must be valid until core_propose returns. */
    struct bytes encoded;
    bool cleans_up; /* for core_propose: nobody would retry this write, so it is never held back */
    /* core_propose: the caller may set above_bytes. It must then check in done whether reads were deferred. */
    struct kv_deferred deferred;
    /* Inside done: the arena that holds the response. To keep the response longer, the caller may take over the arena
     * by copying this struct and zeroing the original. */
    struct arena *arena;
    uint64_t agreed_ns; /* out: when apply of its entry started, or its read index was applied; 0 = never */
    uint64_t logged_ns; /* out: when the entry became durable in this member's WAL; 0 = not before apply */
    uint64_t id;        /* out: the request ID in the entry, if core_propose succeeded */
    /* out: if core_propose fails and this is not NULL, send this text to the client instead of the error's own. It
     * names an exceeded prefix quota, or a txn that older members would apply differently. Valid until the next
     * proposal. */
    const char *refusal;

    /* private */
    struct list node;
    struct core_request *next_in_table;
    struct shared *data;          /* of its entry */
    struct core_waiting *waiting; /* while there is no leader */
    uint64_t expires_ms;
    uint64_t begun_ms, begun_ns;
    unsigned kind;  /* the kind for metrics (core/times.h); 0 = not measured */
    bool promotes;  /* this leader proposes to promote a learner */
    uint64_t index; /* its entry's index; 0 if the proposal was forwarded to the leader */
    uint8_t state;
    uint16_t subject; /* of a narrow barrier (core/unapplied.h) */
    bool reached;     /* for a transfer: the transferee was connected at some time since the start */
};

/* Proposes a write. One field of `internal` holds the request, which has passed its kv_check_… function. Returns 0 if
 * done will be called; otherwise ERR_NO_SPACE, ERR_TOO_MANY_REQUESTS, ERR_REQUEST_TOO_LARGE, ERR_CORRUPT, ERR_STOPPED,
 * or an error of core_refusal or quota_admit.
 *
 * A follower forwards the proposal. While there is no leader, or during a leadership transfer, it waits until it times
 * out (ERR_CONTEXT_DEADLINE_EXCEEDED, grpc.md). After it was sent, a timeout gives one of the ERR_TIMEOUT errors, which
 * mean that it may or may not be applied. ERR_TIMEOUT_DUE_TO_LEADER_FAIL comes early: an election timeout after a
 * leader change, or as soon as another entry is applied at its index. */
int core_propose(struct core *core, struct core_request *request, Etcdserverpb__InternalRaftRequest *internal);

/* Calls done with 0 once a local read would be linearizable. Errors: ERR_TIMEOUT, ERR_STOPPED, core_refusal. */
int core_barrier(struct core *core, struct core_request *request);
/* A barrier before a read that starts at `key`. The members learn of it, and report progress to that key's watches. */
int core_key_barrier(struct core *core, struct core_request *request, struct bytes key);
/* Call this when a read of that one key has run. */
void core_key_read(struct core *core, struct bytes key, bool found);
/* Like core_barrier, but only users, roles and permissions are certain to be current. It need not wait for writes. */
int core_auth_barrier(struct core *core, struct core_request *request);

/* --- membership: Cluster.MemberAdd and the like, and Maintenance.MoveLeader (mvcc.md "Membership") ---
 *
 * Each function makes etcd's checks and then proposes the change. done gets the result (and no response) when this
 * member has applied it, so kv_members shows it. Changes run one at a time, because Raft drops concurrent ones. Errors,
 * returned or passed to done: ERR_MEMBER_NOT_FOUND, ERR_MEMBER_EXIST, ERR_PEER_URL_EXIST, ERR_TOO_MANY_LEARNERS,
 * ERR_MEMBER_NOT_LEARNER, ERR_LEARNER_NOT_READY, ERR_TIMEOUT, ERR_STOPPED. With core_config.strict_reconfig, also
 * ERR_NOT_ENOUGH_STARTED_MEMBERS and ERR_UNHEALTHY (core_env.active_since_ms). */

/* Sets *id to the new member's ID, which is derived from its peer URLs and the time. */
int core_member_add(struct core *core, struct core_request *request, char *const *peer_urls, size_t peer_url_count,
                    bool learner, uint64_t *id);
int core_member_update(struct core *core, struct core_request *request, uint64_t id, char *const *peer_urls,
                       size_t peer_url_count);
int core_member_remove(struct core *core, struct core_request *request, uint64_t id);
/* Only the leader knows a learner's progress, so a follower returns ERR_NOT_LEADER. With `forward`, it instead asks the
 * leader (POST /members/promote/ID) until it gets a response, and calls done once it has applied the change. */
int core_member_promote(struct core *core, struct core_request *request, uint64_t id, bool forward);

/* Transfers leadership. Calls done with 0 once this member sees `to` as the leader. Errors: ERR_NOT_LEADER,
 * ERR_BAD_LEADER_TRANSFEREE, ERR_TIMEOUT_LEADER_TRANSFER. */
int core_transfer(struct core *core, struct core_request *request, uint64_t to);

/* Cancels a request, so that done is not called. An entry that was already proposed may still be applied. Has no effect
 * on a request that is zeroed or finished. */
void core_cancel(struct core *core, struct core_request *request);

/* --- ranges: wait for a barrier if the range is linearizable, then look up the keys in slices --------------------- */
/* Identifies the user of a read. It is called just before the read runs, when all earlier changes to users and roles
 * are applied. The name must live as long as the request. Returns 0, or an error that fails the read. */
typedef int core_who(void *owner, struct auth_who *who);

struct core_range {
    struct kv_range range; /* open if done gets 0; the caller then reads it and calls kv_range_end */
    void (*done)(struct core_range *range, int error);
    /* Called if the range needs records that are not in memory before it is resolved. Prefetch them (kv_range_fetch),
     * and call core_range_resume in a later turn. NULL = the core waits for the disk. */
    void (*cold)(struct core_range *range);
    core_who *who; /* NULL = anonymous, which is denied while auth is enabled */
    void *owner;
    uint64_t agreed_ns; /* out: see core_request.agreed_ns */

    /* private */
    const Etcdserverpb__RangeRequest *request;
    struct core_request barrier;
    struct core *core;
    struct list node;
    uint8_t state;
    bool authorized; /* only for a planted bug: the permissions are checked already */
};

/* The request must have passed kv_check_range, and must live until kv_range_end. */
int core_range(struct core *core, struct core_range *range, const Etcdserverpb__RangeRequest *request);
void core_range_resume(struct core_range *range);
void core_range_cancel(struct core_range *range); /* only before done is called */

/* --- read-only txns ----------------------------------------------------------------------------------------------- */
struct core_txn_read {
    struct kv_txn_read read;
    void (*done)(struct core_txn_read *txn, int error, Etcdserverpb__TxnResponse *response); /* with its header */
    core_who *who;                                                                           /* see core_range.who */
    void *owner;
    size_t defer_above_bytes; /* becomes read.deferred.above_bytes */
    uint64_t agreed_ns;       /* out: see core_request.agreed_ns */

    /* private */
    struct core_request barrier;
    struct core *core;
    struct kv *kv; /* the generation that it reads; NULL until it starts */
    struct list node;
    uint8_t state;
};

/* The request must be validated and satisfy kv_txn_read_only. The response is built in the arena. */
int core_txn_read(struct core *core, struct core_txn_read *txn, const Etcdserverpb__TxnRequest *request,
                  struct arena *arena);
void core_txn_read_cancel(struct core_txn_read *txn);

/* --- leases: only the leader tracks expiry, so a follower asks the leader (mvcc.md "Leases") ---------------------- */
struct core_lease_call {
    /* Errors: ERR_LEASE_NOT_FOUND (the RPCs then respond with a TTL of 0 or -1), ERR_NO_LEADER, ERR_TIMEOUT,
     * ERR_STOPPED. A keepalive for an expired lease waits for the outcome of the pending revocation. */
    void (*done)(struct core_lease_call *call, int error);
    void *owner;
    int64_t id;
    bool with_keys;      /* for time-to-live: also return the lease's keys */
    struct arena *arena; /* for time-to-live: holds the keys; must live until done */

    /* out */
    int64_t ttl_s, granted_ttl_s;
    bool keys_here; /* with_keys on the leader: `keys` is not filled; use kv/lease/lease_query.h */
    struct bytes *keys;
    size_t key_count;

    /* private */
    struct core *core;
    struct list node;
    struct core_request request;
    struct lease_waiter waiter;
    struct lease_forward *forward; /* the request to the leader that carries this call */
    unsigned position;             /* in that request */
    int result;                    /* from the leader */
    uint64_t expires_ms, retry_ms;
    bool ttl_query, confirmed, passed_on;
    uint8_t state;
};

/* Returns 0 if done will be called in a later turn; otherwise ERR_STOPPED or ERR_MEMBER_FILES_MISSING. */
int core_lease_renew(struct core *core, struct core_lease_call *call);
/* Renews a lease for a follower that forwarded the request. Fails with ERR_NOT_PRIMARY unless this member leads. */
int core_lease_renew_passed_on(struct core *core, struct core_lease_call *call);
int core_lease_time_to_live(struct core *core, struct core_lease_call *call);
/* Cancels the call, so that done is not called. Has no effect on a call that is zeroed or finished. */
void core_lease_cancel(struct core_lease_call *call);

/* --- physical compaction: call this after core_propose; done is called once the deletes are committed ------------- */
void core_wait_compacted(struct core *core, struct core_request *request, int64_t revision);

/* Returns the backend file's free space to the file system. done gets 0 (also if there was too little to reclaim),
 * ERR_DISK_FULL, ERR_IO, ERR_CORRUPT_DATA or ERR_STOPPED. None of these errors harms the backend. */
int core_defragment(struct core *core, struct core_request *request);

/* With core_config.explicit_checkpoints: allows a checkpoint at this position, which must be the position of a view. */
void core_checkpoint_at(struct core *core, struct raft_position at);
uint64_t core_checkpoint_index(const struct core *core);  /* of the newest checkpoint */
uint64_t core_checkpoint_wanted(const struct core *core); /* the last entry that requires a checkpoint */

/* --- views: the whole backend at one log position, for long work such as hashes and snapshots --------------------- */

/* The caller owns the view, zeroes it before opening it, and keeps it allocated until `closed` is called. Any callback
 * may close the view or start other requests. */
struct core_view {
    /* With 0, the view is open and the `out` fields are set. The errors are ERR_STOPPED, and ERR_TIMEOUT if the backend
     * did not reach the position within 5 minutes. The owner must call core_view_close after an error too. */
    void (*opened)(struct core_view *view, int error);
    /* Asks the owner to close the view soon. The reason is ERR_STOPPED, or ERR_TIMEOUT after 30 s without progress.
     * NULL = never ask, for work that does not depend on a receiver. */
    void (*cut)(struct core_view *view, int reason);
    void (*closed)(struct core_view *view); /* the last callback, which may free the view; may be NULL */
    void *owner;
    bool for_client; /* at most one such view is open, so that clients cannot block snapshots for members */
    /* Allows the view to include applied entries that the backend cannot commit. Its position must then not be used for
     * a checkpoint. */
    bool may_be_unstored;
    /* After 30 s without progress, the view is cut only once it delays another view or costs disk space. */
    bool patient;

    /* out: valid until the view is closed */
    struct backend_read *read;   /* for core_view_work; the core's thread may read only a few records */
    struct raft_position at;     /* the last entry that the view includes */
    struct raft_conf_state conf; /* the configuration at that entry */
    int64_t revision, compact_revision;
    const char *storage_version; /* "3.7.0", "" if not set yet */

    /* private */
    struct core *core;
    struct list node;
    struct core_job job;
    struct arena arena;
    struct backend_overlay *unstored; /* applied but uncommitted changes, held until the view is open */
    uint64_t index;
    uint64_t progress_ms, opened_ns;
    uint64_t recheck_ms;    /* the next check of a patient view that has stalled */
    uint64_t allowed_bytes; /* the database's size at which that view is cut */
    void (*work_done)(struct core_view *view, int result);
    uint8_t state;
    bool closing;
};

/* Opens a view that includes at least the entries up to `index` (0 = all that are applied now). This may take a while,
 * because it forces a commit and at most two views are open. Returns ERR_STOPPED, or 0 if `opened` follows. */
int core_view_open(struct core *core, struct core_view *view, uint64_t index);
/* Runs run(arg) on a worker thread, one call at a time. It may read view->read, and should take only milliseconds
 * because it delays other work. Then done(view, result) is called, unless the view was closed meanwhile; in that case,
 * arg must stay valid until `closed`. Counts as progress. */
void core_view_work(struct core_view *view, int (*run)(void *arg), void *arg,
                    void (*done)(struct core_view *view, int result));
/* Reports that the receiver has consumed data, which restarts the view's 30 s timeout. */
void core_view_progress(struct core_view *view);
/* Call once, at any time after core_view_open returned 0. `closed` is called inside this call or, if a job is using the
 * view, when that job returns. */
void core_view_close(struct core_view *view);

/* --- hashes ------------------------------------------------------------------------------------------------------- */
struct core_hash {
    void (*done)(struct core_hash *hash, int error);
    void *owner;
    struct kv_hash_result result;

    /* private */
    struct core *core;
    struct core_view view;
    struct list node;
    struct kv_hash *work;
    uint64_t index, begun_ns;
    int64_t revision;
    enum kv_hash_kind kind;
    int error;
    uint8_t state;
    bool cancelled;      /* the caller has canceled it, so the core frees it */
    atomic_bool give_up; /* tells the worker to stop */
};

/* `kind` is KV_HASH_ALL or KV_HASH_KV (revision 0 = the current one). Allocate `hash` with mem_zalloc: the caller frees
 * it after done, but the core frees it after core_hash_cancel. */
#define CORE_READY 1 /* from core_hash: `result` is already set, and done will not be called */
int core_hash(struct core *core, struct core_hash *hash, enum kv_hash_kind kind, int64_t revision);
void core_hash_cancel(struct core_hash *hash);

/* --- status ------------------------------------------------------------------------------------------------------- */
struct kv *core_kv(struct core *core);
struct watch_hub *core_watch(struct core *core);
struct raft_status core_raft_status(const struct core *core);
int64_t core_wall_ms(const struct core *core); /* Unix time, as passed to the last turn */
uint64_t core_now_ms(const struct core *core);
uint64_t core_member_id(const struct core *core);
uint64_t core_cluster_id(const struct core *core);
bool core_has_leader(const struct core *core); /* also false while core_refusal returns an error */
/* 0 if this member can serve. Otherwise the error with which it refuses proposals and linearizable reads, so that its
 * clients use another member: ERR_MEMBER_FULL, ERR_MEMBER_STALLED or ERR_MEMBER_FILES_MISSING (core/serving.c). A
 * proposal that ends with one of these has reached no log. */
int core_refusal(const struct core *core);
uint32_t core_request_timeout_ms(const struct core *core);
/* Reports whether the WAL or the database is no longer at its path. While one is missing, the member accepts no writes
 * and takes no part in Raft. If it is the only voter, it still serves reads and logins, for a snapshot. */
void core_set_files_missing(struct core *core, bool missing);
bool core_files_missing(const struct core *core);
/* True if this member's disk is full and the other members are a quorum with free space. It then accepts no entries, so
 * proposals and linearizable reads fail with ERR_MEMBER_FULL. */
bool core_degraded(const struct core *core);
/* Reports that a snapshot from the leader could not be received or installed, because the disk is full. */
void core_snapshot_does_not_fit(struct core *core);
/* True if this member's disk is full, or has no space for the snapshot that it needs. */
bool core_disk_full(const struct core *core);
/* True if this member's disk does not respond, which delays apply and linearizable reads. */
bool core_disk_hangs(const struct core *core);
/* Gets a member's replication progress. Returns false unless this member is the leader. */
bool core_progress(const struct core *core, uint64_t id, struct raft_progress *out);
/* On the leader: whether another member has reported a full disk. */
bool core_member_full(const struct core *core, uint64_t id);
uint64_t core_next_id(struct core *core); /* a fresh request id (mvcc.md "What goes through raft") */
/* Sets the header's cluster ID, member ID and term, and its revision if `revision` is true. */
void core_header(const struct core *core, Etcdserverpb__ResponseHeader *header, bool revision);

/* Events of the core's background work, for the server to log. The newest 64 are kept until they are taken. The
 * comments name the fields of struct core_event that each kind sets. */
enum core_event_kind {
    CORE_EVENT_NONE,
    CORE_EVENT_COMPACT_BEGIN,    /* revision */
    CORE_EVENT_COMPACT_END,      /* revision, took_ms, error */
    CORE_EVENT_OWN_HASH_CHANGED, /* own, other: two hashes of the same revision */
    CORE_EVENT_REVISION_AHEAD,   /* member, own, other: a follower's revision is above the leader's */
    CORE_EVENT_COMPACT_AHEAD,    /* member, own, other: so is its compact revision */
    CORE_EVENT_HASH_DIFFERS,     /* member, own, other */
    CORE_EVENT_DATA_CHECKED,     /* count: members that responded */
    CORE_EVENT_INITIAL_BEGIN,
    CORE_EVENT_INITIAL_DIFFERS,   /* member, own, other */
    CORE_EVENT_INITIAL_COMPACTED, /* member, own, other: the compact revisions differ */
    CORE_EVENT_INITIAL_UNKNOWN,   /* member, own: the member reported no hash */
    CORE_EVENT_INITIAL_END,       /* error: this member must not serve */
    CORE_EVENT_COMPACTIONS_BEGIN,
    CORE_EVENT_COMPACTIONS_CHECKED, /* count: hashes checked */
    CORE_EVENT_COMPACTION_SAME,     /* count, own */
    CORE_EVENT_COMPACTION_SKIPPED,  /* count, own: some members could not be compared */
    CORE_EVENT_COMPACTION_DIFFERS,  /* member, own, other; quorum: a majority agrees on one hash */
    /* Self-repair (core/repair/repair.h) */
    CORE_EVENT_FOUNDER_CHECKED,   /* member: the peer that was asked; error: it did not respond */
    CORE_EVENT_REPLACE_REFUSED,   /* member, reason */
    CORE_EVENT_REPLACE_REMOVED,   /* member */
    CORE_EVENT_REPLACE_ADDED,     /* member: the learner */
    CORE_EVENT_PROMOTING,         /* this learner proposes its promotion */
    CORE_EVENT_PROMOTED,          /* this member is now a voter */
    CORE_EVENT_COMPARE_BEGIN,     /* reason */
    CORE_EVENT_COMPARE_AGREES,    /* own; count: other voters that agree */
    CORE_EVENT_COMPARE_DIFFERS,   /* own, other; count: voters that agree on `other` */
    CORE_EVENT_COMPARE_UNDECIDED, /* reason; error: ERR_AGAIN if it will be repeated */
    CORE_EVENT_COMPARE_CONFLICT,  /* member, own, other; reason: what differs. Nothing is discarded */
    CORE_EVENT_BACKEND_CONFIRMED, /* the backend now counts as an independent copy */
    CORE_EVENT_REBUILD_HELD,      /* a rebuilt backend differs, so this member serves no clients */
    CORE_EVENT_REBUILD_FAILED,    /* as CORE_EVENT_COMPARE_DIFFERS, after a rebuild: this member must stop */
    CORE_EVENT_ALARM_CLEARED,     /* member */
    CORE_EVENT_ALARM_KEPT,        /* member, reason */
    CORE_EVENT_HISTORY_FILED,     /* error: the history file could not be written; it is retried */
};
struct core_event {
    enum core_event_kind kind;
    uint64_t member;
    struct kv_hash_result own, other;
    int64_t revision;
    uint64_t index;
    const char *reason; /* static */
    uint64_t took_ms;
    size_t count;
    int error;
    bool quorum;
};
bool core_take_event(struct core *core, struct core_event *note); /* false if there is no event */

#define CORE_READ_RETRY_MS 500 /* mvcc.md "Linearizable reads" */

/* The latency of an operation, measured in whole turns: how many have finished, their total duration, and the start of
 * the oldest one in progress (0 = none). */
struct core_pace {
    uint64_t count, ns, since_ms;
};

struct core_stats {
    struct core_pace writes; /* this member's proposals, until they are applied */
    struct core_pace syncs;  /* WAL writes, until they are durable */
    uint64_t proposals_pending, reads_pending, applied_total, commits_total, saves_total, turns_total;
    uint64_t checkpoints_total, expired_leases_total, snapshots_installed_total;
    uint64_t leader_changes_total;                        /* leader changes that this member has seen */
    uint64_t proposals_failed_total, proposals_committed; /* proposals_committed is the commit index */
    uint64_t reads_failed_total, reads_slow_total;        /* ReadIndex rounds ended by a leader change; by a timeout */
    uint64_t reads_repeated_total;                        /* ReadIndex requests sent again after CORE_READ_RETRY_MS */
    uint64_t alarm_changes_total;                         /* entries that changed the set of alarms */
    uint64_t lease_checkpoints_total;
    uint64_t defragments_total;
    uint64_t terms_led;        /* terms in which this member led and applied its first entry */
    uint64_t promotions_total; /* learners that this member promoted as the leader */
    struct {
        int error;
        uint64_t count;
    } promotions_failed[16]; /* failed promotions by error; unused slots have error 0 */
    size_t views;            /* open views */
    bool installing, defragmenting;
};
struct core_stats core_stats(const struct core *core);
/* The latency histograms. The gRPC services add the durations of reads to them. */
struct core_times *core_times(struct core *core);

/* Aborts if an invariant does not hold. Called by each turn. */
void core_check(const struct core *core);

#endif
