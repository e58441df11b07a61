/* The Raft algorithm as a deterministic state machine, like etcd's RawNode. Events and the time go in; an update
 * (etcd's Ready) and the next deadline come out. It has no I/O, threads, clock or randomness of its own.
 *
 * In each event loop iteration, the caller does this:
 *
 *     raft_tick(r, now); raft_propose(r, …); raft_step(r, …); raft_durable(r, …); …      any number of events
 *     const struct raft_update *u = raft_update(r);                                     the work to do now
 *        - give u->append and u->hard_state to the WAL thread (one job, in this order; u->save identifies it)
 *        - send u->messages, and start sending u->snapshots
 *        - respond to u->reads
 *        - start u->log_read, if wanted
 *        - apply entries up to u->commit: raft_entry(r, applied + 1) …
 *        - call raft_tick again by u->deadline_ms
 *     raft_update_done(r);
 *
 * Rules that every caller relies on (raft.md "Persistence order", Raft thesis 3.8, 10.2.1):
 *   - WAL jobs become durable in the order in which updates issued them. Several may be in flight.
 *   - Anything that depends on the disk waits inside Raft for raft_durable: this member's own vote and match index,
 *     and MsgAppResp, MsgVoteResp, MsgPreVote and MsgPreVoteResp. So every message in an update may be sent at once.
 *     MsgApp, heartbeats and heartbeat responses never wait for the disk.
 *   - Messages are built when an update is taken, so the events of one iteration share as few messages as possible.
 *   - Committed entries may be applied before the local sync (a quorum has them), unless this member is the only voter.
 *
 * Time is in milliseconds of a monotonic clock. Indexes start at 1; index 0 has term 0. Use it from one thread. */
#ifndef RAFT_RAFT_H
#define RAFT_RAFT_H

#include "raft/types.h"

struct raft;

struct raft_config {
    uint64_t id;
    uint64_t seed; /* for the randomized election timeouts */
    uint64_t now_ms;
    uint32_t heartbeat_ms; /* 0 = 100 */
    uint32_t election_ms;  /* 0 = 1000 */
    bool pre_vote;
    uint32_t notice_ms;   /* how long a leader may delay a new commit index to send it with entries; 0 = no delay */
    size_t message_bytes; /* limit on the entries in a message, which holds at least one; 0 = 1 MiB (limits.tsv) */
    size_t log_bytes;     /* limit on entry data in memory; 0 = 64 MiB. Entries that are not durable yet always stay */

    struct raft_conf_state conf;       /* the membership at index `applied`; copied */
    struct raft_hard_state hard_state; /* as last saved; a commit index below `applied` is raised */
    struct raft_position snapshot;     /* the log starts after this position */
    uint64_t applied;                  /* the backend's applied index, from snapshot.index to the last entry */
};

struct raft *raft_new(const struct raft_config *config);
/* Loads the saved log, one entry at a time, in order and without gaps from snapshot.index + 1. Raft takes its own
 * references. Then call raft_start once, before any other event. It CHECKs that the applied and commit indexes are
 * inside the log, so the caller must have refused any other directory (storage.md "Startup"). A sole voter campaigns at
 * once (limits.tsv "initial tick advance"). */
void raft_restore_entry(struct raft *r, const struct raft_entry *entry);
/* Like raft_restore_entry, for applied entries at the start of the log. Their data is read from the WAL on demand. */
void raft_restore_term(struct raft *r, uint64_t index, uint64_t term);
void raft_start(struct raft *r);
void raft_free(struct raft *r); /* NULL is allowed */

/* --- events ------------------------------------------------------------------------------------------------------- */

/* Advances the time, which never decreases. Cheap when nothing is due. All other events happen at the time of the last
 * tick. If a tick comes long after the deadline, this process was paused. Raft then extends the timeout briefly, so
 * that the messages that arrived meanwhile are read first. */
void raft_tick(struct raft *r, uint64_t now_ms);

/* Shortens the time until this member campaigns. Call it once after startup, when a peer is reachable, with the
 * election timeout minus two heartbeats (limits.tsv "initial tick advance"). Does nothing while a leader is known. */
void raft_advance_election(struct raft *r, uint64_t by_ms);

/* Handles a message from another member. Entry data is referenced, not copied. Invalid messages are ignored: for
 * example, those for another member, responses from unknown members, and appends whose entries are not consecutive.
 * Step a RAFT_MSG_SNAPSHOT only when its database has arrived completely. The `snapshot` field of the next update says
 * whether to install it; if not, discard the database. */
void raft_step(struct raft *r, const struct raft_message *message);

/* Proposes an entry. Raft takes its own reference to `data` (NULL = an empty entry).
 * A leader appends the entry at once and sets *at to its position. The proposal has succeeded when that index is
 * applied with that term. A follower forwards the entry, which may get lost, and sets *at to {0, 0}.
 * As in etcd, a RAFT_ENTRY_CONF_CHANGE is replaced by an empty entry if an earlier change is not applied yet. *at is
 * then the position of the empty entry, and the proposer times out.
 * Returns 0; ERR_NO_LEADER if no leader is known (retry later); or ERR_PROPOSAL_DROPPED during a leadership transfer or
 * after this member was removed. */
int raft_propose(struct raft *r, enum raft_entry_type type, struct shared *data, struct raft_position *at);

/* Identifies a WAL job. `sequence` increases; `term` and `index` are the current term and last index after the job. */
struct raft_save {
    uint64_t sequence;
    uint64_t term, index;
};

/* Reports that this job and all earlier ones are synced. Jobs without must_sync need not be reported. */
void raft_durable(struct raft *r, struct raft_save save);

/* Completes a log_read with the entries from `from` on that fit into max_bytes (at least one), or with count 0 and
 * ERR_ABSENT if their WAL segments are gone. Raft takes its own references. Complete each log_read exactly once, even
 * if the entries are no longer needed. */
void raft_log_entries(struct raft *r, uint64_t from, const struct raft_entry *entries, size_t count, int error);

/* Everything up to index has been applied to the state machine. Those entries leave memory once they are durable, and
 * on a leader once every active member has them. */
void raft_applied(struct raft *r, uint64_t index);

/* A committed change of members was applied (before raft_applied of its index): from now on it decides quorums
 * (raft.md "Configuration changes"). node_id 0 does nothing. Fills *after (overwritten, the caller's to free) with
 * the configuration; NULL if not wanted. A change that would leave no voter is ignored (base/violation.h). */
void raft_apply_conf_change(struct raft *r, const struct raft_conf_change *change, struct raft_conf_state *after);
/* The same for ConfChangeV2, which can enter and leave a joint configuration (Raft thesis 4.3). With auto_leave, the
 * leader proposes the entry that leaves it once this change is applied. etcd never proposes a ConfChangeV2, and etcd
 * members exit when they see one. */
void raft_apply_conf_change_v2(struct raft *r, const struct raft_conf_change_v2 *change, struct raft_conf_state *after);

/* Requests the index that a linearizable read must wait for. The result arrives in an update's `reads`, with the same
 * context. The caller chooses the context, and may retry with it, because a request can get lost. A follower asks its
 * leader. The request waits until a leader is known and has committed an entry of its own term. */
void raft_read_index(struct raft *r, uint64_t context);
/* Adds bits to the hint of the next read request. They mean nothing to Raft. The leader's next heartbeat has a context,
 * the union of the hints in reject_hint, and the leader's last index in `index`. etcd ignores both fields. A request
 * from etcd stands for all bits, and so does a heartbeat with a context but no index. */
void raft_read_hint(struct raft *r, uint64_t bits);

/* Transfers leadership to a voter (Raft thesis 3.10); RAFT_NONE = the best reachable one. A follower forwards the
 * request to its leader. Returns 0, ERR_BAD_LEADER_TRANSFEREE (not an eligible voter) or ERR_NO_LEADER. The transfer
 * ends when an update shows another leader, or is aborted after an election timeout. Meanwhile proposals are
 * dropped. */
int raft_transfer(struct raft *r, uint64_t to);

/* Sets whether this member's disk is full. A full member still votes, but is degraded: it reports that in its heartbeat
 * responses (in a field that etcd ignores), is sent no entries, transfers leadership if it leads, and campaigns only if
 * no other member does. This holds while the members with free space are a quorum (see raft_status.quorum_full). */
void raft_set_full(struct raft *r, bool full);

/* The transport reports a lost message, or the outcome of a snapshot (once for each of an update's `snapshots`). */
void raft_unreachable(struct raft *r, uint64_t id);
void raft_snapshot_reported(struct raft *r, uint64_t id, bool success);

/* Reports that a member's process seems to have exited: its connections are closed, and its host refuses new ones. If
 * it is the leader, this member requests pre-votes within a heartbeat interval, and grants those of others. The
 * leader's next message cancels that. An election still needs a quorum, so a wrong report affects only timing. */
void raft_peer_gone(struct raft *r, uint64_t id);
/* A member has connected. It may complete a quorum, so a pre-candidate asks again instead of waiting for its timeout. */
void raft_peer_connected(struct raft *r);

/* Report the outcome of installing an update's `snapshot`. raft_snapshot_done: the snapshot at position `at` is durable
 * and in use, and the log now starts after it. raft_snapshot_failed: this member continues with its old state. */
void raft_snapshot_done(struct raft *r, struct raft_position at, const struct raft_conf_state *conf);
void raft_snapshot_failed(struct raft *r);

/* Reports that the WAL no longer holds the entries up to `index`. Raft forgets their terms, and followers that need
 * them get a snapshot. `index` must not exceed the applied index or the last checkpoint. */
void raft_compact(struct raft *r, uint64_t index);

/* --- the update --------------------------------------------------------------------------------------------------- */

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

struct raft_read {
    uint64_t context;
    uint64_t index; /* the read may be served once this index is applied */
    int error;      /* 0, or ERR_AGAIN if the role or term changed first: retry */
};

struct raft_update {
    /* To be written to the WAL, in this order. The entries are views, so the job must take its own references. */
    const struct raft_entry *append;
    size_t append_count;
    struct raft_hard_state hard_state;
    bool hard_state_changed; /* hard_state is to be written */
    bool must_sync;          /* there are entries, or term or vote changed (raft.md); otherwise no sync is needed */
    struct raft_save save;   /* the latest WAL job; it is new if append_count > 0 or hard_state_changed */

    /* Messages to send now, in this order. None is a RAFT_MSG_SNAPSHOT. */
    const struct raft_message *messages;
    size_t message_count;
    /* RAFT_MSG_SNAPSHOT messages without data or configuration: member `to` needs a snapshot at message.snapshot or
     * later. The sender completes each from a view of the backend, and calls raft_snapshot_reported afterwards. */
    const struct raft_message *snapshots;
    size_t snapshot_count;

    /* Entries up to this index are committed: read them with raft_entry, from applied + 1 on. */
    uint64_t commit;
    bool commit_changed;

    const struct raft_read *reads;
    size_t read_count;

    /* A request to read entries from..to from the WAL: at least one, then up to max_bytes. One is in flight at a
     * time. */
    struct {
        bool wanted;
        uint64_t from, to;
        size_t max_bytes;
    } log_read;

    /* A received snapshot to install, or NULL. It appears in one update only. Until raft_snapshot_done or
     * raft_snapshot_failed, the log accepts no entries and the commit index does not advance. */
    const struct raft_message *snapshot;

    /* Soft state. */
    uint64_t leader; /* RAFT_NONE if unknown */
    uint64_t term;
    enum raft_role role;
    bool soft_changed; /* leader, term or role differ from the previous update */

    uint64_t deadline_ms; /* UINT64_MAX = no timer is running, as for the leader of a one-member cluster */
};

/* raft_update returns the work that the events since the last update require. The result is valid until
 * raft_update_done, and no event except raft_entry may come in between. raft_update_pending cheaply checks for work. */
bool raft_update_pending(const struct raft *r);
const struct raft_update *raft_update(struct raft *r);
void raft_update_done(struct raft *r);

/* --- queries ------------------------------------------------------------------------------------------------------ */

/* Returns a committed entry, valid until the next event. CHECKs applied < index <= commit. NULL if the data was
 * evicted: the next update then requests a log_read, and the caller retries after raft_log_entries. */
const struct raft_entry *raft_entry(struct raft *r, uint64_t index);
/* Like raft_entry, but never requests a log_read. NULL unless the entry is committed, unapplied and in memory. */
const struct raft_entry *raft_peek_entry(struct raft *r, uint64_t index);

uint64_t raft_last_index(const struct raft *r);
uint64_t raft_first_index(const struct raft *r);               /* the oldest entry that is not compacted */
uint64_t raft_term_at(const struct raft *r, uint64_t index);   /* 0 = unknown: compacted, or past the end */
const struct raft_conf_state *raft_conf(const struct raft *r); /* valid until the next event */

struct raft_status {
    uint64_t id, leader, term, vote, commit, applied, last_index, durable_index;
    enum raft_role role;
    bool voter, learner;      /* in the applied configuration; both false = not a member */
    bool leader_gone;         /* after raft_peer_gone; proposals fail with ERR_NO_LEADER */
    bool installing;          /* a snapshot is being installed */
    bool hangs;               /* a WAL sync has been pending for an election timeout */
    bool full;                /* this member's disk is full (raft_set_full) */
    bool degraded;            /* its disk is full, and the others are a quorum without it */
    bool quorum_full;         /* some disks are full, and the reachable members with free space are not a quorum */
    bool conf_is_current;     /* it leads, and has applied every configuration change in its log */
    uint64_t leader_heard_ms; /* on a follower: when the leader's last message arrived */
    uint64_t transferee;      /* RAFT_NONE = no transfer in progress */
    uint64_t transfers;       /* elections that this member saw start with a leadership transfer */
    uint64_t pending_reads;   /* read index requests without a result yet */
    size_t log_bytes;         /* entry data in memory */
    uint64_t log_freed_bytes; /* entry data that has left memory since the start */
};

struct raft_status raft_status(const struct raft *r);

/* A leader's view of another member. */
enum raft_progress_state { RAFT_PROBE, RAFT_REPLICATE, RAFT_SNAPSHOT };

struct raft_progress {
    uint64_t id, match, next;
    enum raft_progress_state state;
    bool learner, active; /* active: heard from within the last election timeout */
    bool full;            /* it reports that its disk is full */
};

/* Fills in *out. False if `id` is not in the configuration, or if this member is not the leader. */
bool raft_progress(const struct raft *r, uint64_t id, struct raft_progress *out);

/* Aborts if an invariant is broken, such as applied <= commit <= last index, or a term, vote or commit index that went
 * back. Runs at each update, and in the tests and the simulator. */
void raft_check(const struct raft *r);

const char *raft_role_name(enum raft_role role); /* "follower", "pre-candidate", "candidate", "leader" */

#endif
