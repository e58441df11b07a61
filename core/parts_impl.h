/* The state that each file of core/ keeps between event-loop iterations. Only the file named in a struct's comment
 * changes that struct; the others may read it. */
#ifndef CORE_PARTS_IMPL_H
#define CORE_PARTS_IMPL_H

#include "core/commit_limit.h"
#include "core/core.h"
#include "core/unapplied.h"
#include "kv/lease/lease.h"
#include "kv/watch/watch.h"

/* The state of a proposal that the core makes for itself, such as publishing or an alarm. */
struct core_own {
    struct core_request request;
    struct core *core;
    uint64_t retry_ms; /* the earliest time for the next attempt */
    bool in_flight;
};

/* --- requests ----------------------------------------------------------------------------------------------------- */

/* In-flight proposals by request id. Ids ascend by one, so the low bits spread them without hashing. */
#define CORE_TABLE_BUCKETS 4096

/* A proposal that waits for a leader. */
struct core_waiting {
    struct list node;
    struct core_request *request;
};

/* abandoned.c. Only the newer run grows, so that steady cancellations do not keep the older one from ending. */
struct abandoned {
    struct abandoned_run {
        size_t bytes;
        uint64_t index; /* the bytes count until it is applied */
    } older, newer;
};

/* propose.c. The first three lists link core_request.node, and are sorted by expires_ms. */
struct proposals {
    uint64_t first_id; /* this run's ids are above it */
    uint64_t next_id;  /* mvcc.md: high 16 bits from the member's id, then a millisecond clock, then a counter */
    struct core_request *table[CORE_TABLE_BUCKETS];
    struct list fresh; /* made since the last turn; their timeouts start with the next one */
    struct list timeouts;
    struct list doubtful;   /* in flight during a leader change, and possibly lost */
    struct list waiting;    /* of core_waiting */
    uint64_t held_until_ms; /* proposals wait until then, after a pause of this process */
    struct abandoned abandoned;
    struct list behind_abandoned; /* of core_waiting */
};

/* forwarded.c: messages from other members that Raft cannot handle yet. */
struct forwarded {
    struct list held; /* forwarded proposals */
    size_t count, bytes;
    struct raft_message stand; /* a MsgTimeoutNow, held until all committed entries are applied */
    bool stand_waits;
};

/* members.c */
struct members {
    struct list waiting; /* of core_waiting: changes queued after the one in progress */
    uint64_t change_id;  /* request ID of the change in progress */
    struct raft_position change_at;
    struct list transfers; /* of core_request.node; `id` is the transferee */
};

/* Barriers that share one read index. */
struct core_read_batch {
    struct list node;
    struct list requests;
    struct list narrow; /* barriers that may pass before the read index is applied */
    uint64_t context;
    uint64_t slots; /* of the keys that its ranges read (watch_slot) */
    uint64_t index; /* the read index, once `answered` is set */
    uint64_t begun_ms, asked_ms;
    bool answered;
    bool asked; /* a ReadIndex request is outstanding */
    bool lost;  /* Raft dropped the request, so it must be sent again */
};

/* read.c */
struct reads {
    struct core_read_batch *gathering; /* collects new barriers until its ReadIndex request is sent */
    struct list batches;               /* those whose request was sent, oldest first */
    unsigned asked;                    /* batches that wait for their index */
    uint64_t next_context;
    uint64_t check_ms;  /* when the next outstanding request is due for a retry */
    struct list ranges; /* of core_range.node: ready to run */
    struct list txns;   /* of core_txn_read.node: ready to run */
    struct unapplied unapplied;
};

/* watch_readers.c */
struct watch_readers {
    uint64_t index[WATCH_SLOTS]; /* the last entry that a reader of a key in this slot may have seen */
    uint64_t waiting;            /* the slots whose index is not applied yet */
};

/* lease_call.c and lease_forward.c. The lists are of core_lease_call.node. */
struct lease_calls {
    struct list queued, delayed, out;
    struct list held_renewals, held_queries; /* wait to be forwarded */
    unsigned forwards, batches;              /* requests to the leader, and the batches among them */
    uint64_t unbatched_term;                 /* the leader of this term does not serve batches */
    bool queries_first;                      /* the held lists take turns */
};

/* --- the Raft log ------------------------------------------------------------------------------------------------- */

/* updates.c: the last leader that became known, when, and in which term. */
struct elected {
    uint64_t ms, term;
    uint64_t leader, previous;   /* previous: the leader before it, or RAFT_NONE */
    bool previous_was_connected; /* at the time of the election */
    bool unannounced;            /* waiting requests have not been notified yet */
};

/* wal_jobs.c */
struct saves {
    struct core_job *spare;        /* a list of unused jobs */
    struct raft_hard_state commit; /* a hard state with only a new commit index, deferred to the next save */
    bool commit_waits;
    bool refused; /* the last saves failed on a full disk during shutdown */
    size_t bytes; /* of the entries that are being written to the WAL */
    struct {
        uint64_t index, at_ns;
    } logged[64]; /* a ring of recent saves: last index, and completion time */
    size_t logged_count;
    /* For core_stats.syncs: the saves in progress, those that finished since the last turn, and the sum of the start
     * times of the finished ones. */
    uint64_t out, ended, ended_begun_ns;
    uint64_t first_ended_begun_ms; /* when the oldest of the `ended` saves began */
};

/* updates.c: the job that reads evicted entries back from the WAL. */
struct log_read {
    struct core_job job;
    bool out;
};

/* heap_trim.c */
struct heap_trim {
    uint64_t due_ms;               /* of the next check */
    uint64_t applied, total_bytes; /* the applied index and raft_status.log_freed_bytes at the last check */
    uint64_t busiest_bytes;        /* the most that was freed between two checks since the last trim */
};

/* apply.c */
struct apply {
    bool running;     /* an entry is under way, between two steps */
    bool foreign;     /* no request of this member waits for it */
    int64_t revision; /* the store's before it */
    struct kv_apply entry;
    uint64_t begun_ns;
    struct shared *data;
    struct arena arena;
    struct arena spent;          /* the memory of large entries, freed a few blocks per turn */
    uint64_t members_changed_at; /* index of the last applied membership change */
    uint64_t drained_ms;         /* when all committed entries were last applied */
    uint64_t late_until_ms;      /* until then, an entry may have been committed long before it is applied */
};

/* --- the backend -------------------------------------------------------------------------------------------------- */

/* batches.c */
struct commits {
    struct core_job job;
    bool out;
    bool wanted;           /* commit as soon as possible */
    uint64_t due_ms;       /* of the next commit; 0 = nothing is pending */
    uint64_t retry_ms;     /* the next attempt after a full disk */
    uint64_t since_ms;     /* when the batch began to wait */
    uint64_t urgent_index; /* the last entry whose commit must not be deferred */
    bool given_up;         /* the last commit failed on a full disk during shutdown */
    struct commit_limit limit;
    uint64_t busy_until_ms; /* clients count as writing until then */
};

/* batches.c */
struct checkpoints {
    struct core_job job;
    bool out;
    uint64_t index;
    uint64_t wanted_index;          /* take a checkpoint at or after this index, regardless of snapshot_count */
    struct raft_position requested; /* the position last given to core_checkpoint_at */
};

/* batches.c */
struct repacks {
    struct core_job job;
    bool out, wanted;
    uint64_t due_ms; /* the next slice waits until then; 0 = no wait */
};

/* index_cache.c */
struct index_cache_state {
    struct core_job job;
    struct kv_cache_chunk chunk;
    struct kv *kv;          /* the state machine whose index is written; NULL if it was replaced */
    uint64_t not_before_ms; /* the earliest time for a new attempt after a failed write */
    bool out;
};

/* view.c */
struct views {
    struct list waiting; /* of core_view.node: not open yet */
    struct list open;    /* of core_view.node: open, or being opened */
    size_t out, client_out;
};

/* hash.c */
struct hashes {
    struct list waiting; /* of core_hash.node: waiting for a compaction to finish */
    struct list open;    /* of core_hash.node: using a view, or waiting for one */
};

/* defragment.c: giving space back */
struct defragmentation {
    struct list waiting; /* core_request.node */
    struct core_job job;
    bool out;
    bool next; /* start as soon as no repack job is running */
    uint64_t asked_ms, at_ms, begun_ns;
    struct backend **old_backends; /* replaced backends that still have readers */
    size_t old_backend_count;
    struct core_request after_deletion;
};

/* install.c: installation of a snapshot from the leader */
struct install {
    enum { INSTALL_NONE, INSTALL_BUILDING, INSTALL_WAITING, INSTALL_RECORDING, INSTALL_PLACING } stage;
    struct core_job job;
    struct raft_position at;
    struct raft_conf_state conf;
    struct kv *kv;       /* the new generation, once it is built */
    struct kv **retired; /* replaced generations that still have readers */
    size_t retired_count;
};

/* compact.c */
struct compaction {
    struct core_hash *hash;
    struct list waiting; /* core_request.node */
    uint64_t check_ms;   /* when to poll the compaction's state again; 0 = no need */
};

/* --- background tasks --------------------------------------------------------------------------------------------- */

/* auto_compact.c */
struct auto_compact {
    int64_t *samples; /* a ring of the revisions sampled during the last period */
    size_t capacity, first, count;
    uint64_t due_ms, last_ms;
    int64_t last_revision;
    bool first_is_over; /* a whole period has passed since the start */
    int64_t revision;   /* of the compaction in progress */
    uint64_t begun_ms;
    struct core_own own;
};

/* The state that the KV hash does not cover. */
struct backend_summary {
    uint64_t applied;               /* the applied index that it describes; 0 = unknown */
    uint64_t members, auth, leases; /* digest of IDs and learner flags; auth revision and enabled bit; lease count */
};

/* peer_hashes.c: the request for one peer's hash at a revision, and its response. */
struct peer_hash {
    struct core_peer_call call;
    struct peer_hashes *asked;
    struct kv_hash_result result;
    bool answered;
    /* etcd and older releases leave these zero. */
    uint64_t history;
    bool independent;
    struct backend_summary summary;
};
struct peer_hashes {
    struct core *core;
    void (*done)(struct peer_hashes *asked); /* called when every request has finished or failed */
    uint32_t timeout_ms;                     /* 0 = the request timeout */
    bool connected_only;                     /* do not wait for members that are down */
    struct peer_hash *peers;
    size_t count, open;
    const char *body;
    struct arena arena;
};

#define CORRUPT_COMPACTIONS 10
#define CORRUPT_ACCUSED 16

/* corrupt_check.c */
struct corrupt_check {
    enum { INITIAL_NONE, INITIAL_RUNS, INITIAL_DISPUTED, INITIAL_OVER, INITIAL_FAILED } initial;
    struct {
        bool running;
        uint64_t due_ms;
        struct kv_hash_result before, after, *into;
        void (*then)(struct core *core);
        struct peer_hashes peers;
        struct core_request barrier;
    } data;
    struct {
        bool running;
        uint64_t due_ms;
        int64_t latest; /* the newest revision at which all members agreed */
        struct kv_hash_result own[CORRUPT_COMPACTIONS];
        size_t count, at;
        struct peer_hashes peers;
    } compactions;
    uint64_t accused[CORRUPT_ACCUSED]; /* the members to raise CORRUPT alarms for */
    size_t accused_count;
    struct core_own alarm;
};

#define CORE_EVENTS 64

/* events.c */
struct events_state {
    struct core_event items[CORE_EVENTS];
    size_t first, count;
};

/* lease_expiry.c: the leader's lease clock */
struct lease_clock {
    uint64_t expiry_due_ms;
    size_t expiries_out;
    struct core_request confirm; /* a barrier that confirms leadership before leases are revoked */
    bool confirming;
    uint64_t confirmed_ms; /* 0 = not confirmed */
    struct core_own checkpoint;
};

/* space.c: free disk space */
struct space {
    bool disk_full;             /* the last backend commit ran out of space */
    bool full;                  /* the backend or the WAL is out of space, as reported to Raft */
    bool degraded, quorum_full; /* from raft_status at the last check */
    uint64_t check_ms;
    uint64_t snapshot_failed_ms, snapshot_applied; /* when a snapshot last did not fit, and the applied index then */
};

/* serving.c: whether clients are sent to other members */
struct core_serving {
    uint64_t leader_commit; /* the commit index in the leader's last append */
    uint64_t applied;       /* the applied index at the last slice */
    uint64_t stalls_at_ms;  /* when it counts as stalled unless it applies an entry; 0 = it is not behind */
    bool stalled, files_missing;
    bool left_with_hung_disk; /* it began a leadership transfer during the WAL sync that is still pending */
    int refusal;              /* core_refusal at the last slice */
};

/* alarm.c: this member's NOSPACE alarm */
struct alarm {
    bool caught_up;             /* the entries from before this start are applied (alarm_started) */
    bool ours;                  /* this member raised the alarm, so it also clears it */
    bool over_quota;            /* the cause is the quota */
    bool refused_write;         /* met_quota, and a client was refused */
    bool met_quota;             /* a write exceeded the quota since the last slice */
    bool raise_waits;           /* the alarm is needed, but could not be proposed yet */
    bool raise_open;            /* the proposal to raise it failed, but may still be applied */
    uint64_t unneeded_since_ms; /* since when the alarm has been unnecessary */
    uint64_t quorum_full_ms;    /* when there was last no quorum with free space */
    struct core_own raise, clear;
    struct core_request copy; /* the automatic defragmentation */
    uint64_t copy_retry_ms;
};

/* join_quota.c */
struct join_quota {
    bool started_empty, is_new;
    bool outgrown; /* when it started, the cluster had accepted more data than its quota allows */
    bool asked;    /* a round has ended */
    struct peer_quotas {
        size_t no_larger; /* the number of other voters whose quota is at most this member's */
        uint64_t largest; /* of the other voters' quotas; 0 = none is known, UINT64_MAX = no limit */
        bool hidden;      /* a running voter does not report its quota, like etcd */
        bool incomplete;  /* a voter did not respond */
    } known, round;
    struct core_peer_call *calls; /* NULL between two rounds */
    size_t call_count, open_count;
    uint64_t due_ms;
};

/* publish.c */
struct publish {
    struct core_own own;
    bool done, ready;
    void (*on_ready)(void *arg);
    void *on_ready_arg;
    uint64_t version_check_ms;
    uint64_t bootstrap_end;    /* the index at which this run saw the cluster stop being new */
    struct kv_lineage lineage; /* kept here because a Raft snapshot replaces the backend with one that has none */
    uint64_t diverged;         /* the lineage that this member asks the cluster to leave; 0 = none */
    uint64_t proposed_id, published_id; /* the lineage in the entry in flight, and in the last applied one */
};

#define FENCE_CONFLICTS 8

/* fence.c */
struct fence {
    uint64_t history, filed; /* core_history, and what the history file says */
    uint64_t start_commit;   /* the commit index when this run started */
    uint64_t start_last;     /* the last index of the log at that time */
    struct core_job job;
    bool out;
    uint64_t retry_ms; /* 0 = the last job did not fail */
    struct takeover_state takeover;
    int64_t clock_base_ms;  /* the wall clock minus the monotonic one, when this run started */
    struct core_own own;    /* the write that shows that this cluster has served beside a restore */
    uint64_t quorum_ms;     /* when it last had a quorum, to within a heartbeat; 0 = not in this run */
    uint64_t turn_ms;       /* of the previous turn */
    uint64_t stale_ms;      /* messages that it read up to this time may have waited during a pause */
    uint64_t reconsider_ms; /* no restart for a restore before this time */
    uint64_t warned_by;     /* the history for which CORE_CONFLICT_WARNED was reported */
    bool has_early_learner; /* CORE_CONFLICT_UNWARNED was */
    struct fence_conflict {
        uint64_t member_id, until_ms;
        struct buffer description; /* an encoded Kedgepb__History */
    } conflicts[FENCE_CONFLICTS];
};

/* cluster_version.c: the cluster's version, decided by the leader */
struct cluster_version {
    struct core_own own;
    struct core_version_round *rounds; /* all that are in progress */
    bool asking;                       /* one of them is the leader's periodic poll */
    uint64_t due_ms;
    unsigned lifted_to; /* a restore or a downgrade has lifted the hold up to this minor version; 0 = neither has */
};

#endif
