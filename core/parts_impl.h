/* The state that each file of core/ keeps between event-loop iterations. Only the file named in a struct's comment
 * changes that struct; the others may read it. */
#ifndef CORE_PARTS_IMPL_H
#define CORE_PARTS_IMPL_H

#include "core/core.h"
#include "kv/lease/lease.h"
#include "kv/watch/watch.h"

/* Where a proposal of the core's own stands (publishing, alarms). */
struct core_own {
    struct core_request request;
    struct core *core;
    uint64_t retry_ms; /* not before */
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

/* propose.c. The lists are of core_request.node, in order of expires_ms, which all reckon alike. */
struct proposals {
    uint64_t first_id; /* this run's ids are above it */
    uint64_t next_id;  /* mvcc.md: high 16 bits from the member's id, then a millisecond clock, then a counter */
    struct core_request *table[CORE_TABLE_BUCKETS];
    struct list fresh; /* came since the last turn; their time begins with the next one */
    struct list timeouts;
    struct list doubtful;   /* on their way when another leader came, maybe lost */
    struct list waiting;    /* of core_waiting */
    uint64_t held_until_ms; /* after a pause of this process */
};

/* forwarded.c: what other members sent that cannot be taken up yet. */
struct forwarded {
    struct list held; /* proposals */
    size_t count, bytes;
    struct raft_message stand; /* a leader's wish that this member takes over, while much is to be applied first */
    bool stand_waits;
};

/* members.c */
struct members {
    struct list waiting; /* of core_waiting: changes that wait for the one under way */
    uint64_t change_id;  /* request id of the one under way */
    struct raft_position change_at;
    struct list transfers; /* core_request.node; .id = who shall lead */
};

/* Barriers that share one read index. */
struct core_read_batch {
    struct list node;
    struct list requests;
    uint64_t context;
    uint64_t index; /* known once answered */
    uint64_t begun_ms, asked_ms;
    bool answered;
    bool asked; /* raft was asked for the index and has not answered */
    bool lost;  /* the question has to be put again */
};

/* read.c */
struct reads {
    struct core_read_batch *gathering; /* takes new barriers until the turn asks for an index */
    struct list batches;               /* asked or answered, oldest first */
    unsigned asked;                    /* batches that wait for their index */
    uint64_t next_context;
    uint64_t check_ms;  /* when the next of them is to be asked again */
    struct list ranges; /* core_range.node: to be resolved */
    struct list txns;   /* core_txn_read.node */
};

/* watch_readers.c */
struct watch_readers {
    bool waiting;
    uint64_t index; /* the last entry that a waiting reader may have seen */
};

/* lease_call.c. The lists are of core_lease_call.node. */
struct lease_calls {
    struct list queued, delayed, out, held;
    unsigned asking;
};

/* --- the log ------------------------------------------------------------------------------------------------------ */

/* updates.c: when a leader became known last, and of which term it was. */
struct elected {
    uint64_t ms, term;
    uint64_t leader, previous; /* the one before it; RAFT_NONE = none is known */
    bool is_news;              /* those who wait have still to be told */
};

/* wal_jobs.c */
struct saves {
    struct core_job *spare;        /* a small pool */
    struct raft_hard_state commit; /* commit-only state that rides on the next save */
    bool commit_waits;
    bool refused; /* stopping, and there was no space in the log for the last ones */
    size_t bytes; /* of entries that are on their way to the log */
    struct {
        uint64_t index, at_ns;
    } logged[64]; /* the last saves, by their last entry: a ring */
    size_t logged_count;
    /* For core_stats.syncs. Those that ended since the last turn, whose time is known with the next one: how many, and
     * the sum of their beginnings. */
    uint64_t out, ended, ended_begun_ns;
};

/* updates.c: entries that come back from the log's segments. */
struct log_read {
    struct core_job job;
    bool out;
};

/* log_evict.c: what of the log was applied long ago */
struct eviction_state {
    uint64_t index, recent; /* what was applied at the last two looks; up to `index` it leaves memory */
    uint64_t due_ms;        /* the next look */
    size_t bytes;           /* in memory at the last one */
    bool running;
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
    struct arena spent;          /* freed a few blocks a turn */
    uint64_t members_changed_at; /* index of the last change of members that was applied here */
};

/* --- the store ---------------------------------------------------------------------------------------------------- */

/* batches.c */
struct commits {
    struct core_job job;
    bool out;
    bool wanted;           /* somebody needs the store up to date */
    uint64_t due_ms;       /* 0 = nothing waits */
    uint64_t retry_ms;     /* after a full disk */
    uint64_t since_ms;     /* when the batch began to wait */
    uint64_t urgent_index; /* the last entry whose commit must not be deferred */
    bool given_up;         /* stopping, and there was no space for the rest */
};

/* batches.c */
struct checkpoints {
    struct core_job job;
    bool out;
    uint64_t index;
    uint64_t wanted_index;     /* one at this entry or a later one does not wait for snapshot_count of them */
    struct raft_position told; /* by core_checkpoint_at */
};

/* batches.c */
struct repacks {
    struct core_job job;
    bool out, wanted;
};

/* index_cache.c: the index for a later start */
struct index_cache_state {
    struct core_job job;
    struct kv_cache_chunk piece;
    struct kv *kv;          /* whose index it is of; NULL = one that was replaced meanwhile */
    uint64_t not_before_ms; /* after a piece that could not be kept, on a full disk for one, a new index begins */
    bool out;
};

/* view.c */
struct views {
    struct list waiting; /* core_view.node: not open yet */
    struct list open;    /* core_view.node: open, or a job has them */
    size_t out, client_out;
};

/* hash.c */
struct hashes {
    struct list waiting; /* core_hash.node: until a compaction is over */
    struct list open;    /* core_hash.node: with a view, or waiting for one */
};

/* defragment.c: giving space back */
struct defragmentation {
    struct list waiting; /* core_request.node */
    struct core_job job;
    bool out;
    bool next; /* it begins when no repacking is out */
    uint64_t asked_ms, at_ms, begun_ns;
    struct backend **old_backends; /* replaced by a copy, and still read from */
    size_t old_backend_count;
    struct core_request after_deletion;
};

/* install.c: images that are installed here */
struct install {
    enum { INSTALL_NONE, INSTALL_BUILDING, INSTALL_WAITING, INSTALL_RECORDING, INSTALL_PLACING } stage;
    struct core_job job;
    struct raft_position at;
    struct raft_conf_state conf;
    struct kv *kv;       /* built */
    struct kv **retired; /* generations that somebody still reads from */
    size_t retired_count;
};

/* compact.c */
struct compaction {
    struct core_hash *hash;
    struct list waiting; /* core_request.node */
    uint64_t check_ms;   /* while it waits for a pin */
};

/* --- what a member does by itself --------------------------------------------------------------------------------- */

/* auto_compact.c */
struct auto_compact {
    int64_t *samples; /* a ring: the store's revision at each tick of the last period */
    size_t room, first, count;
    uint64_t due_ms, last_ms;
    int64_t last_revision;
    bool first_is_over; /* a whole period has passed since the start */
    int64_t revision;   /* of the one under way */
    uint64_t begun_ms;
    struct core_own own;
};

/* The state that the KV hash does not cover. */
struct backend_summary {
    uint64_t applied;               /* the index at which it holds; 0 = unknown */
    uint64_t members, auth, leases; /* a digest of the IDs and learner flags; revision and switch; their number */
};

/* The question for members' hashes at one revision (peer_hashes.c). */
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
    void (*done)(struct peer_hashes *asked); /* when all have answered, or cannot */
    uint32_t timeout_ms;                     /* 0 = the request timeout */
    bool connected_only;                     /* do not wait for members that are down */
    struct peer_hash *peers;
    size_t count, open;
    const char *body;
    struct arena arena;
};

#define CORRUPT_COMPACTIONS 10
#define CORRUPT_ACCUSED 16

/* corrupt_check.c: do all members hold the same? */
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
        int64_t latest; /* the newest revision that was found the same everywhere */
        struct kv_hash_result own[CORRUPT_COMPACTIONS];
        size_t count, at;
        struct peer_hashes peers;
    } compactions;
    uint64_t accused[CORRUPT_ACCUSED]; /* alarms to raise */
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
    struct core_request confirm; /* a read round before leases are revoked: is this member still the leader? */
    bool confirming;
    uint64_t confirmed_ms; /* 0 = not */
    struct core_own checkpoint;
};

/* space.c: room */
struct space {
    bool disk_full;             /* the store's last commit found no space */
    bool full;                  /* raft was told so: the store or the log has no room */
    bool degraded, quorum_full; /* as raft_status had it at the last look */
    uint64_t check_ms;
    uint64_t snapshot_failed_ms, snapshot_applied; /* when a snapshot last did not fit, and the applied index then */
};

/* serving.c: whether clients are sent to other members */
struct core_serving {
    uint64_t leader_commit; /* in the last append */
    uint64_t applied;       /* at the last slice */
    uint64_t stalls_at_ms;  /* unless it applies an entry first; 0 = it is not behind */
    bool stalled, files_missing;
    int refusal; /* at the last slice */
};

/* alarm.c: this member's NOSPACE alarm */
struct alarm {
    bool judged;             /* the one that was on when this member started */
    bool ours;               /* raised by this member itself */
    bool over_quota;         /* for the quota's sake */
    bool refused_write;      /* met_quota, and a client was refused */
    bool met_quota;          /* something was refused, or done, over quota since the last slice */
    bool raise_waits;        /* this member wants its alarm on, and could not ask for it yet */
    bool raise_open;         /* nobody knows whether the alarm that was proposed comes yet */
    uint64_t room_since_ms;  /* this member wants no alarm since then */
    uint64_t quorum_full_ms; /* when a quorum last had no room */
    struct core_own raise, clear;
    struct core_request copy; /* of the store, to make its file smaller */
    uint64_t copy_retry_ms;
};

/* publish.c */
struct publish {
    struct core_own own;
    bool done, ready;
    void (*on_ready)(void *arg);
    void *on_ready_arg;
    uint64_t version_check_ms;
    struct kv_lineage lineage;          /* outlives the store, which a Raft snapshot replaces with one that has none */
    uint64_t diverged;                  /* the lineage that this member asks the cluster to leave; 0 = none */
    uint64_t proposed_id, published_id; /* the lineage in the entry that is under way, and in the last one applied */
};

#define FENCE_CONFLICTS 8

/* fence.c */
struct fence {
    uint64_t history, filed; /* core_history, and what the history file says */
    uint64_t start_commit;   /* the commit index when this run started */
    struct core_job job;
    bool out;
    uint64_t retry_ms; /* 0 = the last job did not fail */
    struct fence_conflict {
        uint64_t member_id, until_ms;
        struct buffer description; /* an encoded Kedgepb__History */
    } conflicts[FENCE_CONFLICTS];
};

/* cluster_version.c: the cluster's version, decided by the leader */
struct cluster_version {
    struct core_own own;
    struct core_version_round *rounds; /* all that are in progress */
    bool asking;                       /* one of them is the leader's */
    uint64_t due_ms;
    unsigned lifted_to; /* a restore or a downgrade has lifted the hold up to this minor version; 0 = neither has */
};

#endif
