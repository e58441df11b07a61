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
 * Single-threaded. Times are milliseconds of a monotonic clock; wall time is only used for request ids. */
#ifndef CORE_CORE_H
#define CORE_CORE_H

#include "base/containers/heap.h"
#include "core/job.h"
#include "core/self_heal.h"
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
    uint32_t batch_interval_ms;         /* 0 = 100: how long an applied change may wait for its commit to the store */
    bool defer_small_batches;           /* a small batch of keys and leases may wait longer, to spare the disk */
    uint64_t snapshot_count;            /* 0 = 10,000: applied entries between two checkpoints on disk */
    bool checkpoints_told;              /* they are made only where core_checkpoint_at says */
    uint32_t expiry_interval_ms;        /* 0 = 500: how often expired leases are looked for */
    bool strict_reconfig;               /* --strict-reconfig-check */
    unsigned whole_check_turns;         /* tests: each so many turns core_check goes through everything; 0 = never */
    uint64_t auto_compact_period_ms;    /* compaction by itself: history of this time stays, */
    int64_t auto_compact_revisions;     /* or so many revisions; both 0 = none */
    bool initial_corrupt_check;         /* clients wait until the data was compared with the others' */
    uint64_t corrupt_check_ms;          /* the leader compares all members' data so often; 0 = never */
    uint64_t compact_hash_check_ms;     /* or the hashes of compactions; 0 = never */
    uint64_t lineage_seed;              /* random; makes the ids of new lineages unique */
    uint64_t filed_history;             /* in the history file; 0 = there is none */
    enum self_heal self_heal;
    bool promote_self;        /* this learner replaces a voter, and promotes itself once it keeps up (core/repair.h) */
    bool hash_rebuilt;        /* a repair rebuilt the store; CORE_REPAIR_HASH_AGREES is still due */
    bool backend_replayed;    /* that repair used the WAL or the copy for etcd, not a peer's snapshot */
    bool has_leader_priority; /* false: the default priority */
    unsigned leader_priority;
    const char *name; /* published through the log at start; must outlive the core */
    const char *const *client_urls;
    size_t client_url_count;
};

/* Puts the parts together. raft (started, its log restored) and kv (opened) become the core's; hub and env stay the
 * caller's and outlive it. checkpoint_index: of the newest checkpoint in the log. */
struct core *core_new(const struct core_config *config, struct raft *raft, struct kv *kv, struct watch_hub *hub,
                      struct core_env *env, uint64_t checkpoint_index, uint64_t now_ms, int64_t wall_ms);
/* All jobs must be back (core_stopped) and no request open. Frees raft and kv too. */
void core_free(struct core *core);

/* Does a slice of everything that is due. True: call again without waiting. */
bool core_turn(struct core *core, uint64_t now_ms, int64_t wall_ms);
/* When to call core_turn again at the latest if nothing else happens. */
uint64_t core_deadline(const struct core *core);
void core_job_done(struct core *core, struct core_job *job);

/* --- other members (core_env.send is the other direction) --------------------------------------------------------- */

/* A message has come in: before a turn, as requests do. Its entries' data is referenced, everything else is copied. A
 * RAFT_MSG_SNAPSHOT comes after its image has been received and is durable beside the store. */
void core_step(struct core *core, const struct raft_message *message);
/* The transport could not deliver something to a member. */
void core_unreachable(struct core *core, uint64_t id);
/* A member's connections are closed, and its host refuses new ones (raft_peer_gone). */
void core_peer_gone(struct core *core, uint64_t id);
/* A member has connected (raft_peer_connected). */
void core_peer_connected(struct core *core);
/* How core_env.send_snapshot ended: the other member has taken the image, or not. */
void core_snapshot_reported(struct core *core, uint64_t id, bool taken);

/* The first election after a start comes so much earlier, unless there is a leader (limits.tsv "initial tick
 * advance"). */
void core_advance_election(struct core *core, uint64_t by_ms);

/* Stop: everything that is open ends with ERR_STOPPED (inside this function, or soon if a job has it), new requests are
 * refused with it, what is applied goes to the store. core_stopped says when all jobs are back and nothing waits for
 * the store; a store without space is tried once more and then left as it is: the log has it all. */
void core_stop(struct core *core);
bool core_stopped(const struct core *core);

/* Has this member published itself and is the cluster's version known? Only then clients are served. */
bool core_ready(const struct core *core);
/* Called once when core_ready becomes true. */
void core_on_ready(struct core *core, void (*ready)(void *arg), void *arg);

/* The cluster's lineage as far as this member knows. Its id is 0 until the member has learned it, which is at the latest
 * when core_ready becomes true. A restored member knows the fingerprint from the start. */
const struct kv_lineage *core_lineage(const struct core *core);
/* The ID of this member's history (core/fence.h); 0 = unknown. core_env.members_changed reports a change. */
uint64_t core_history(const struct core *core);
/* Another copy of this cluster has written backups under the current lineage: asks the cluster to start a new one. */
void core_lineage_diverged(struct core *core);

/* --- requests ----------------------------------------------------------------------------------------------------- */
struct core_request {
    /* response: the request's response type with its header complete, valid until done returns; NULL for an error, and
     * for core_barrier. */
    void (*done)(struct core_request *request, int error, ProtobufCMessage *response);
    void *owner; /* the caller's */
    /* core_propose: for whom, as the entry says it; judged when it is applied. Valid until core_propose returns; name
     * NULL = nobody has said who it is. */
    struct auth_who who;
    /* core_member_promote: what the client has shown, for the leader if that is another member, which asks again who it
     * is. Valid until done; NULL = nothing. */
    const char *token;
    /* core_propose of a put, a deletion or a txn: its encoded bytes, if the caller has them, so that they are not made
     * again. Valid until core_propose returns. */
    struct bytes encoded;
    /* core_propose: the caller may set above_bytes. It must then check in done whether reads were deferred. */
    struct kv_deferred deferred;
    /* For done, with a response: where it lies. It may be taken over (copied, and this one zeroed), so that the
     * response outlives done. */
    struct arena *arena;
    uint64_t agreed_ns; /* out: when its entry was taken up to be applied, or its read index was reached; 0 = never */
    uint64_t logged_ns; /* out: when the entry was durable in this member's log; 0 = not before that */
    uint64_t id;        /* out: by which its entry is known; of what core_propose has taken */
    /* out: if core_propose fails and this is not NULL, it is the text for the client, in place of the error's own. It
     * names a prefix quota that is reached, or a txn that old members would apply differently. Valid until the next
     * proposal. */
    const char *refusal;

    /* private */
    struct list node;
    struct core_request *next_in_table;
    struct shared *data;          /* of its entry */
    struct core_waiting *waiting; /* while there is no leader */
    uint64_t expires_ms;
    uint64_t begun_ms, begun_ns;
    unsigned kind;  /* core/times.h; 0 = of no interest there */
    bool promotes;  /* a learner, as the leader */
    uint64_t index; /* of its entry, if this member led when it was proposed; 0 = it was forwarded */
    uint8_t state;
    bool reached; /* of a transfer: the other member was taken for active since it began */
};

/* Proposes a change. `internal` has the request in its field (internal->put = message), which was checked before
 * (kv_check_…). 0 = done comes; ERR_NO_SPACE, core_refusal, ERR_TOO_MANY_REQUESTS, ERR_REQUEST_TOO_LARGE,
 * ERR_CORRUPT, ERR_STOPPED. A follower forwards it. While there is no leader, or leadership is being handed over, the
 * proposal waits until its time is over (ERR_CONTEXT_DEADLINE_EXCEEDED, grpc.md). Of a proposal that is on its way
 * nobody knows whether it will be applied: it ends with one of the ERR_TIMEOUT errors, which clients take as that.
 * ERR_TIMEOUT_DUE_TO_LEADER_FAIL comes early, an election timeout after there is a new leader, or at once when another
 * entry was applied in its place. Prefix quotas are checked here, so the errors of quota_admit can come too. */
int core_propose(struct core *core, struct core_request *request, Etcdserverpb__InternalRaftRequest *internal);

/* done comes with 0 once a read made now would be linearizable; ERR_TIMEOUT, ERR_LEADER_CHANGED (a leader was elected
 * while it waited: ask again), ERR_STOPPED. */
int core_barrier(struct core *core, struct core_request *request);

/* --- members: what Cluster.MemberAdd … and Maintenance.MoveLeader ask for (mvcc.md "Membership") ---
 *
 * Each checks as etcd does before it proposes; done comes (response NULL) with what was decided when the change was
 * applied here: kv_members then has it. One change is under way at a time, the others wait for it: raft would drop
 * them. Errors at once or in done: ERR_MEMBER_NOT_FOUND, ERR_MEMBER_EXIST, ERR_PEER_URL_EXIST, ERR_TOO_MANY_LEARNERS,
 * ERR_MEMBER_NOT_LEARNER, ERR_LEARNER_NOT_READY; with core_config.strict_reconfig ERR_NOT_ENOUGH_STARTED_MEMBERS and
 * ERR_UNHEALTHY (core_env.active_since_ms); ERR_TIMEOUT, ERR_STOPPED. */

/* *id: the new member's, from its URLs and the time. */
int core_member_add(struct core *core, struct core_request *request, char *const *peer_urls, size_t peer_url_count,
                    bool learner, uint64_t *id);
int core_member_update(struct core *core, struct core_request *request, uint64_t id, char *const *peer_urls,
                       size_t peer_url_count);
int core_member_remove(struct core *core, struct core_request *request, uint64_t id);
/* Only the leader knows how far a learner is. forward: another member asks the leader (POST /members/promote/ID on its
 * peer port) until it has an answer; done then comes when it was applied here too. Otherwise ERR_NOT_LEADER. */
int core_member_promote(struct core *core, struct core_request *request, uint64_t id, bool forward);

/* Hands leadership over; done with 0 once this member sees `to` lead. ERR_NOT_LEADER, ERR_BAD_LEADER_TRANSFEREE,
 * ERR_TIMEOUT_LEADER_TRANSFER. */
int core_transfer(struct core *core, struct core_request *request, uint64_t to);

/* Takes a request back (its caller is gone): done will not come. What was proposed is applied all the same. No effect
 * on one that is not open (zeroed, or done). */
void core_cancel(struct core *core, struct core_request *request);

/* --- ranges: barrier if it is linearizable, then resolve in slices ------------------------------------------------ */
/* Finds out who asks, in the moment in which the read may be made: all that had been changed of users and roles before
 * it began is known here then. The name lives as long as the request. 0, or the error that ends the read. */
typedef int core_who(void *owner, struct auth_who *who);

struct core_range {
    struct kv_range range; /* open when done comes with 0: the caller reads from it and calls kv_range_end */
    void (*done)(struct core_range *range, int error);
    core_who *who; /* NULL = nobody, who may read nothing while authentication is on */
    void *owner;
    uint64_t agreed_ns; /* out: as a request's */

    /* private */
    const Etcdserverpb__RangeRequest *request;
    struct core_request barrier;
    struct core *core;
    struct list node;
    uint8_t state;
    bool judged; /* too early: by a planted bug */
};

/* request was checked (kv_check_range) and lives until kv_range_end. */
int core_range(struct core *core, struct core_range *range, const Etcdserverpb__RangeRequest *request);
void core_range_cancel(struct core_range *range); /* before done */

/* --- read-only txns ----------------------------------------------------------------------------------------------- */
struct core_txn_read {
    struct kv_txn_read read;
    void (*done)(struct core_txn_read *txn, int error, Etcdserverpb__TxnResponse *response); /* header complete */
    core_who *who;                                                                           /* as a range's */
    void *owner;
    size_t defer_above_bytes; /* becomes read.deferred.above_bytes */
    uint64_t agreed_ns;       /* out: as a request's */

    /* private */
    struct core_request barrier;
    struct core *core;
    struct kv *kv; /* read from, once it runs */
    struct list node;
    uint8_t state;
};

/* request was checked, kv_txn_read_only is true; the response is built in the arena. */
int core_txn_read(struct core *core, struct core_txn_read *txn, const Etcdserverpb__TxnRequest *request,
                  struct arena *arena);
void core_txn_read_cancel(struct core_txn_read *txn);

/* --- leases: what only the leader's clock knows; a follower asks the leader (mvcc.md "Leases") -------------------- */
struct core_lease_call {
    /* 0; ERR_LEASE_NOT_FOUND (the RPCs answer TTL 0, or -1); ERR_NO_LEADER, ERR_TIMEOUT, ERR_STOPPED. A keepalive of a
     * lease that has expired and is not revoked yet waits for what becomes of it. */
    void (*done)(struct core_lease_call *call, int error);
    void *owner;
    int64_t id;
    bool with_keys;      /* of a question: the keys too */
    struct arena *arena; /* for what travels and for the keys; lives until done */

    /* out */
    int64_t ttl_s, granted_ttl_s;
    bool keys_here; /* with_keys, and this member leads: the keys are not copied, ask its table
                     * (kv/lease/lease_query.h) */
    struct bytes *keys;
    size_t key_count;

    /* private */
    struct core *core;
    struct list node;
    struct core_request request;
    struct lease_waiter waiter;
    struct core_peer_call peer;
    uint64_t expires_ms, retry_ms;
    bool question, confirmed, passed_on;
    uint8_t state;
};

/* 0: done comes in a later turn. ERR_STOPPED. */
int core_lease_renew(struct core *core, struct core_lease_call *call);
/* The same for one that another member passed on: ERR_NOT_PRIMARY if this one does not lead. */
int core_lease_renew_passed_on(struct core *core, struct core_lease_call *call);
int core_lease_time_to_live(struct core *core, struct core_lease_call *call);
/* done does not come. No effect on one that is not open (zeroed, or done). */
void core_lease_cancel(struct core_lease_call *call);

/* --- compaction: core_propose, and for `physical` this afterwards: done comes when its deletes are stored --------- */
void core_wait_compacted(struct core *core, struct core_request *request, int64_t revision);

/* Gives free space of the store's file back to the file system: done with 0 (also when there was little to give), or
 * ERR_DISK_FULL, ERR_IO, ERR_CORRUPT_DATA, ERR_STOPPED; the store is unharmed by all of them. */
int core_defragment(struct core *core, struct core_request *request);

/* With checkpoints_told: a checkpoint may be made at this position, which is that of a view. */
void core_checkpoint_at(struct core *core, struct raft_position at);
uint64_t core_checkpoint_index(const struct core *core);  /* of the newest one */
uint64_t core_checkpoint_wanted(const struct core *core); /* the last entry that has asked for one behind it */

/* --- views: the whole store at one position of the log, for work that lasts (hash, snapshot, images for members) -- */

/* Owned by the caller, embedded in a struct of its own that lives until `closed` is called. Zeroed before the open. Any
 * callback may close the view, and may start other requests. */
struct core_view {
    /* 0: open, and all of `out` is filled. Else nothing is, and core_view_close has still to be called: ERR_STOPPED,
     * or ERR_TIMEOUT if the store did not reach the position within 5 minutes. */
    void (*opened)(struct core_view *view, int error);
    /* The view has to be given up: ERR_TIMEOUT after 30 s without progress, ERR_STOPPED. The owner closes it, soon.
     * NULL = it is never cut (work that waits for nobody). */
    void (*cut)(struct core_view *view, int reason);
    void (*closed)(struct core_view *view); /* the last one: nobody uses the struct any more. NULL = nothing */
    void *owner;
    bool for_client; /* of these only one is open at a time, so that clients cannot keep images from members */
    /* If the store cannot commit, the view includes entries that are applied but not stored. Its position is then no
     * checkpoint. */
    bool may_be_unstored;

    /* out, until it is closed */
    struct backend_read *read;   /* for `run` of core_view_work; on the core's thread only a few rows */
    struct raft_position at;     /* the last entry applied in it */
    struct raft_conf_state conf; /* the configuration at that entry */
    int64_t revision, compact_revision;
    const char *storage_version; /* "3.7.0", "" if not set yet */

    /* private */
    struct core *core;
    struct list node;
    struct core_job job;
    struct arena arena;
    struct backend_overlay *unstored; /* until the view is open */
    uint64_t index;
    uint64_t progress_ms, opened_ns;
    void (*work_done)(struct core_view *view, int result);
    uint8_t state;
    bool closing;
};

/* Opens a view that has at least the entries up to index applied (0 = all that are applied now): a commit is forced,
 * and at most two views are open, so this may wait. ERR_STOPPED, or 0: `opened` comes. */
int core_view_open(struct core *core, struct core_view *view, uint64_t index);
/* Runs run(arg) on a worker, one at a time; it may read from view->read, and should take no more than some
 * milliseconds: other work waits behind it. done(view, result) comes unless the view was closed meanwhile; then run's
 * arg is in use until `closed`. Counts as progress. */
void core_view_work(struct core_view *view, int (*run)(void *arg), void *arg,
                    void (*done)(struct core_view *view, int result));
/* Whoever waits for it took something: 30 s more. */
void core_view_progress(struct core_view *view);
/* At any time after core_view_open returned 0, once. `closed` comes inside of it, or when the job that has it is
 * back. */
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
    bool cancelled;      /* nobody waits for it any more: the core frees it */
    atomic_bool give_up; /* read by the worker */
};

/* kind KV_HASH_ALL or KV_HASH_KV (revision 0 = current). `hash` is heap memory of the caller's and is freed by the core
 * itself if it was cancelled while a worker had it: allocate it with mem_zalloc. */
#define CORE_READY 1 /* result is filled already, done does not come */
int core_hash(struct core *core, struct core_hash *hash, enum kv_hash_kind kind, int64_t revision);
void core_hash_cancel(struct core_hash *hash);

/* --- facts -------------------------------------------------------------------------------------------------------- */
struct kv *core_kv(struct core *core);
struct watch_hub *core_watch(struct core *core);
struct raft_status core_raft_status(const struct core *core);
int64_t core_wall_ms(const struct core *core); /* since 1970, as the last turn was given it */
uint64_t core_now_ms(const struct core *core);
uint64_t core_member_id(const struct core *core);
uint64_t core_cluster_id(const struct core *core);
bool core_has_leader(const struct core *core); /* that this member keeps up with: not while core_refusal says why */
/* 0 if this member can serve. Otherwise the error with which it refuses proposals and linearizable reads, so that its
 * clients use another member: ERR_MEMBER_FULL, ERR_MEMBER_STALLED or ERR_MEMBER_FILES_MISSING (core/serving.c). A
 * proposal that ends with one of these has reached no log. */
int core_refusal(const struct core *core);
/* Reports whether the WAL or the database is no longer at its path. While one is missing, the member accepts no writes
 * and takes no part in Raft. If it is the only voter, it still serves reads and logins, for a snapshot. */
void core_set_files_missing(struct core *core, bool missing);
bool core_files_missing(const struct core *core);
/* Its disk is full, and the others are a quorum that has room. Proposals and linearizable reads end with
 * ERR_MEMBER_FULL: nothing that is written comes here until there is room again. */
bool core_degraded(const struct core *core);
/* A snapshot from the leader could not be received or installed, because the disk is full. */
void core_snapshot_does_not_fit(struct core *core);
/* Its disk is full, or too full for the snapshot that it needs. */
bool core_disk_full(const struct core *core);
/* Its disk hangs: what it applies waits, and so do linearizable reads. */
bool core_disk_hangs(const struct core *core);
/* How far a member is. False if this one does not lead. */
bool core_progress(const struct core *core, uint64_t id, struct raft_progress *out);
/* Asked of the leader: another member's disk is full, by its own account. */
bool core_member_full(const struct core *core, uint64_t id);
uint64_t core_next_id(struct core *core); /* a fresh request id (mvcc.md "What goes through raft") */
/* Fills ids and term; revision too if `revision` is true. */
void core_header(const struct core *core, Etcdserverpb__ResponseHeader *header, bool revision);

/* What the core has done by itself, for the log: it speaks to nobody. The newest 64 are kept until they are taken. */
enum core_event_kind {
    CORE_EVENT_NONE,
    CORE_EVENT_COMPACT_BEGIN,    /* revision */
    CORE_EVENT_COMPACT_END,      /* revision, took_ms, error */
    CORE_EVENT_OWN_HASH_CHANGED, /* own, other: two hashes of the same revision */
    CORE_EVENT_REVISION_AHEAD,   /* member, own, other: a follower has what its leader hasn't */
    CORE_EVENT_COMPACT_AHEAD,    /* the same */
    CORE_EVENT_HASH_DIFFERS,     /* the same */
    CORE_EVENT_DATA_CHECKED,     /* count: of members that answered */
    CORE_EVENT_INITIAL_BEGIN,
    CORE_EVENT_INITIAL_DIFFERS,   /* member, own, other */
    CORE_EVENT_INITIAL_COMPACTED, /* the same: not to be compared */
    CORE_EVENT_INITIAL_UNKNOWN,   /* member, own: it did not tell */
    CORE_EVENT_INITIAL_END,       /* error: this member must not serve */
    CORE_EVENT_COMPACTIONS_BEGIN,
    CORE_EVENT_COMPACTIONS_CHECKED, /* count: of hashes */
    CORE_EVENT_COMPACTION_SAME,     /* count, own */
    CORE_EVENT_COMPACTION_SKIPPED,  /* count, own: not all could be compared, an older one may do */
    CORE_EVENT_COMPACTION_DIFFERS,  /* member, own, other, quorum: there is a majority to go by */
    /* Self-repair (core/repair.h) */
    CORE_EVENT_FOUNDER_CHECKED,   /* member: the peer that was asked; error: it did not answer */
    CORE_EVENT_REPLACE_REFUSED,   /* member, reason */
    CORE_EVENT_REPLACE_REMOVED,   /* member */
    CORE_EVENT_REPLACE_ADDED,     /* member: the learner */
    CORE_EVENT_PROMOTING,         /* this learner proposes its promotion */
    CORE_EVENT_PROMOTED,          /* it is a voter */
    CORE_EVENT_COMPARE_BEGIN,     /* reason */
    CORE_EVENT_COMPARE_AGREES,    /* own; count: of the other voters that agree */
    CORE_EVENT_COMPARE_DIFFERS,   /* own, other; count: of the voters that agree on `other` */
    CORE_EVENT_COMPARE_UNDECIDED, /* reason; error: ERR_AGAIN if it will be repeated */
    CORE_EVENT_COMPARE_CONFLICT,  /* member, own, other; reason: what differs. Nothing is discarded */
    CORE_EVENT_BACKEND_CONFIRMED, /* the store now counts as an independent copy */
    CORE_EVENT_REBUILD_HELD,      /* a rebuilt store differs, so this member serves no clients */
    CORE_EVENT_REBUILD_FAILED,    /* as CORE_EVENT_COMPARE_DIFFERS, after a rebuild: this member must stop */
    CORE_EVENT_ALARM_CLEARED,     /* member */
    CORE_EVENT_ALARM_KEPT,        /* member, reason */
    CORE_EVENT_HISTORY_FILED,     /* error: the history file could not be written, and is tried again */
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
bool core_take_event(struct core *core, struct core_event *note); /* false: there is none */

#define CORE_READ_RETRY_MS 500 /* mvcc.md "Linearizable reads" */

/* How long something takes, from turn to turn: what ended since the start, the nanoseconds of all together, and since
 * when one is under way that has not ended (0 = none is). */
struct core_pace {
    uint64_t count, ns, since_ms;
};

struct core_stats {
    struct core_pace writes; /* proposals that were made here, until they were applied */
    struct core_pace syncs;  /* of the log: until what was given to it was durable */
    uint64_t proposals_pending, reads_pending, applied_total, commits_total, saves_total, turns_total;
    uint64_t checkpoints_total, expired_leases_total, snapshots_installed_total;
    uint64_t leader_changes_total; /* that were seen: a leader became known that was not the one before */
    uint64_t proposals_failed_total, proposals_committed; /* the latter: the commit index */
    uint64_t reads_failed_total, reads_slow_total;        /* read rounds: ended by a new leader; by their time */
    uint64_t reads_repeated_total;                        /* that had no answer within CORE_READ_RETRY_MS */
    uint64_t alarm_changes_total;                         /* entries that changed the set of alarms */
    uint64_t lease_checkpoints_total;
    uint64_t defragments_total;
    uint64_t terms_led;        /* of which the own first entry was applied */
    uint64_t promotions_total; /* of learners, by this member as their leader */
    struct {
        int error;
        uint64_t count;
    } promotions_failed[16]; /* the same; by why, and there are fewer reasons. error 0: none so far */
    size_t views;            /* that are open */
    bool installing, defragmenting;
};
struct core_stats core_stats(const struct core *core);
/* Services add what they know of reads. */
struct core_times *core_times(struct core *core);

/* Aborts if an invariant does not hold. Called by each turn. */
void core_check(const struct core *core);

#endif
