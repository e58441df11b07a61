/* Internal declarations shared by the files of raft/. Not for users of raft.h.
 *
 *   raft.c             lifecycle, WAL completions, the update
 *   raft_check.c       invariants
 *   raft_time.c        deadlines and ticks
 *   raft_election.c    roles and campaigns              step_vote.c             vote requests and responses
 *   raft_propose.c     entries into the log, forwarding
 *   raft_replicate.c   what a leader sends              step_append.c, step_append_response.c, step_heartbeat.c
 *   raft_progress.c    what a leader knows of a follower
 *   raft_fetch.c       evicting entries, and reading them back from the WAL
 *   raft_commit.c, raft_quorum.c
 *   raft_read.c        read index
 *   raft_transfer.c    leadership transfer, also by a leader whose disk stalls or is full
 *   raft_disk_full.c   members whose disks are full
 *   fitness.c          the wire form of priorities and sync times
 *   raft_members.c, raft_conf.c                         members and their changes
 *   raft_snapshot.c    snapshots, both sides
 *   raft_out.c         outgoing messages */
#ifndef RAFT_RAFT_IMPL_H
#define RAFT_RAFT_IMPL_H

#include "base/random.h"
#include "raft/fitness.h"
#include "raft/inflight.h"
#include "raft/raft.h"
#include "raft/raft_log.h"

#define RAFT_NEVER UINT64_MAX              /* the deadline of a timer that is not running */
#define RAFT_FETCH_BYTES ((size_t)4 << 20) /* limit on one WAL read for a follower */

/* Entries that were read back from the WAL for one follower. */
struct fetched {
    struct raft_entry *entries; /* each holds a reference to its data */
    size_t count;
    uint64_t from;   /* index of the first entry */
    uint64_t wanted; /* where the next WAL read should start; 0 = none is needed */
};

enum ballot { BALLOT_PRE_VOTE, BALLOT_VOTE, BALLOTS };
enum vote { VOTE_UNKNOWN, VOTE_GRANTED, VOTE_REJECTED };

/* A leader's state for each member, itself included, and that member's votes in the current election. */
struct member {
    struct raft_progress progress; /* .active is filled in for queries only */
    enum vote votes[BALLOTS];
    bool heard;                     /* a message arrived since the last quorum check */
    uint64_t heard_ms;              /* when its last message arrived */
    bool paused;                    /* send no MsgApp until it responds (raft.md "Appending") */
    bool probed;                    /* in state RAFT_PROBE: it was sent entries, and has not responded yet */
    bool append_wanted;             /* send a MsgApp even if there are no entries */
    uint64_t sent_commit;           /* the highest commit index sent to it */
    uint64_t commit_awaited;        /* its clients wait for this index, so commits up to it are sent at once */
    uint64_t pending_snapshot;      /* in state RAFT_SNAPSHOT: the index of the requested snapshot */
    uint64_t read_ack;              /* how many of this leader's reads it has confirmed */
    uint64_t fitness;               /* encoded, from its last heartbeat response */
    bool has_fitness;               /* there was such a response in this term */
    uint64_t timed_index, timed_ms; /* the entry whose acknowledgement is being timed (0 = none), and since when */
    uint64_t ack_ms;                /* how long recent acknowledgements took */
    struct inflight inflight;
    struct fetched fetched;
};

/* A pending read index request. */
struct read_request {
    uint64_t from;       /* the requesting member; RAFT_NONE = this member */
    uint64_t context;    /* for a local request: the caller's context */
    struct shared *data; /* for a remote request: a reference to the sender's request ID */
    uint64_t index;
};

struct read_queue {
    struct read_request *list;
    size_t head, count, capacity; /* the queue is list[head] to list[head + count - 1] */
};

/* A block of entries that are not in the log, and that outgoing messages point to. */
struct attached {
    struct attached *next;
    size_t used;
    struct raft_entry entries[64];
};

struct held_message {
    uint64_t sequence; /* the WAL job that the message waits for; 0 = set at the next update */
    struct raft_message message;
};

/* In a heartbeat's log_term: it only carries a read hint, and its response would wake the leader for nothing. */
#define RAFT_HINT_ONLY 1

struct raft {
    uint64_t id;
    uint32_t heartbeat_ms, election_ms, notice_ms;
    size_t message_bytes;
    bool pre_vote, started;
    bool left_over; /* while loading the log: the remaining entries were superseded by a snapshot */
    struct random random;
    struct raft_fitness fitness;

    uint64_t term, vote, commit, applied;
    enum raft_role role;
    uint64_t leader, transferee;
    bool counts_votes; /* this member campaigned in this term, and has not won or lost yet */
    struct raft_log log;
    uint64_t pending_conf_index; /* a configuration change at or below this index may be unapplied */

    struct raft_conf_state conf;
    struct member *members; /* voters and learners, sorted by ID */
    size_t member_count;
    uint64_t *quorum_scratch; /* scratch space for quorum calculations: one value per member */

    /* Timers. A deadline is RAFT_NEVER if its timer is not running. */
    uint64_t now_ms;
    uint64_t election_timeout_ms;  /* the current randomized timeout */
    uint64_t election_due_ms;      /* not a leader: when to campaign */
    uint64_t early_due_ms;         /* after raft_peer_gone for the leader: when to request pre-votes */
    uint64_t leader_heard_ms;      /* follower: when the leader's last message arrived */
    uint64_t heartbeat_due_ms;     /* leader: when to send heartbeats */
    uint64_t notice_due_ms;        /* leader: when to send a delayed commit index */
    uint64_t check_due_ms;         /* leader: when to check that a quorum responds */
    uint64_t transfers;            /* for raft_status */
    uint64_t transfer_due_ms;      /* leader: when to abort the transfer */
    uint64_t disk_since_ms;        /* since when a WAL sync has been pending without progress */
    bool lateness_forgiven;        /* the current timeout was already extended once after a pause */
    bool full, quorum_full;        /* see raft_disk_full.c */
    unsigned checks_without_space; /* leader: consecutive quorum checks that found no quorum with free space */
    unsigned passed_over;          /* campaigns skipped for a full disk since a leader was last heard from */
    bool heartbeat_wanted;         /* send heartbeats with the next update */
    bool notice_held;              /* a follower's commit index is delayed until notice_due_ms */

    /* held_reads wait until a leader is known and has committed an entry of its term. `confirming` wait for a quorum to
     * confirm this leader. `asked` were forwarded to the leader, and have their request ID in .index. */
    struct read_queue held_reads, confirming, asked;
    uint64_t read_hint;       /* the bits that no message has carried yet (raft_read_hint) */
    bool hint_wanted;         /* a read needed no heartbeat, but the members must still get its hint */
    uint64_t confirmed_reads; /* since this member became the leader */
    uint64_t next_read_id;    /* starts at random, so that a response from before a restart matches no request */

    /* WAL jobs. The log was truncated at cut_index just before job cut_sequence, so earlier jobs make only the entries
     * below cut_index durable. */
    struct raft_save save;
    uint64_t durable_sequence, cut_sequence, cut_index;
    uint64_t sync_sequence;  /* the last job that needs a sync */
    uint64_t state_sequence; /* the job that saves the current term and vote */
    struct raft_hard_state saved_state;

    /* A follower's pending acknowledgement: its log matches the leader's up to `index`. It is sent once durable. */
    struct {
        uint64_t to, index, sent;
        bool owed;
    } ack;

    /* Reading entries back from the WAL. */
    uint64_t apply_wants; /* the evicted entry that apply waits for; 0 = none */
    bool fetch_out;       /* a log_read is in flight */
    uint64_t fetch_for;   /* the member that the log_read is for; RAFT_NONE = it is for apply */
    uint64_t fetch_next;  /* the index in `members` of the follower to serve next */

    /* The snapshot that is being installed. */
    bool installing, install_shown;
    struct raft_message install;
    struct raft_conf_state install_conf;

    /* The update. */
    struct raft_update update;
    bool update_open, dirty;
    struct raft_read *reads;
    size_t read_count, read_capacity;
    uint64_t shown_commit, shown_leader, shown_term;
    enum raft_role shown_role;

    struct raft_message *out;
    size_t out_count, out_capacity;
    struct raft_message *snapshots;
    size_t snapshot_count, snapshot_capacity;
    struct held_message *held;
    size_t held_count, held_capacity;
    struct attached *attached; /* in use, newest first */
    struct attached *spare;    /* free blocks, kept for reuse */
    size_t propose_bytes;      /* size of the last message in `out` if it forwards proposals; otherwise 0 */
};

/* raft.c */
void raft_event(const struct raft *r);               /* CHECKs that an event is allowed now */
bool raft_state_durable(const struct raft *r);       /* term and vote are synced */
void raft_log_cut(struct raft *r, uint64_t from);    /* truncates the log, allowing for WAL jobs in flight */
void raft_commit_to(struct raft *r, uint64_t index); /* follower; capped at the last index */

/* raft_time.c */
uint64_t raft_deadline(const struct raft *r);
void raft_draw_election_timeout(struct raft *r);         /* restarts the timer with a new random timeout */
void raft_leader_heard(struct raft *r, uint64_t leader); /* follower: a message came from the leader */
void raft_arm_timers(struct raft *r);                    /* after the role or the membership changed */
void raft_vote_saved(struct raft *r);                    /* term and vote have become durable */
void raft_campaign_if_able(struct raft *r);              /* unless its disk is stalled or full */
bool raft_leader_gone(const struct raft *r);
bool raft_in_lease(const struct raft *r); /* the leader was heard from within an election timeout */

/* raft_election.c */
enum campaign { CAMPAIGN_PRE, CAMPAIGN_ELECTION, CAMPAIGN_TRANSFER };
bool raft_alone(const struct raft *r); /* this member is the only voter, even in a joint configuration */
bool raft_is_voter(const struct raft *r, uint64_t id);
void raft_campaign_if_alone(struct raft *r);            /* a sole voter needs no election timeout */
void raft_campaign(struct raft *r, enum campaign kind); /* does nothing if this member is not eligible */
void raft_poll(struct raft *r, enum ballot ballot, uint64_t from, bool granted);
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader);

/* Handlers for messages of the current term, or without a term. They are in step_*.c, raft_propose.c, raft_read.c,
 * raft_transfer.c and raft_snapshot.c. */
void raft_step_vote(struct raft *r, const struct raft_message *m);
void raft_step_append(struct raft *r, const struct raft_message *m);
void raft_step_append_response(struct raft *r, const struct raft_message *m);
void raft_step_heartbeat(struct raft *r, const struct raft_message *m);
void raft_step_heartbeat_response(struct raft *r, const struct raft_message *m);
void raft_step_read_index(struct raft *r, const struct raft_message *m);
void raft_step_read_index_response(struct raft *r, const struct raft_message *m);
void raft_step_propose(struct raft *r, const struct raft_message *m);
void raft_step_transfer(struct raft *r, const struct raft_message *m);
void raft_step_timeout_now(struct raft *r, const struct raft_message *m);
void raft_step_snapshot(struct raft *r, const struct raft_message *m);

/* raft_quorum.c. The first two return the highest value that a majority has reached, in both halves if joint. */
uint64_t raft_quorum_match(struct raft *r);
uint64_t raft_quorum_read_ack(struct raft *r);
bool raft_quorum_with(const struct raft *r, uint64_t id); /* true if this member and that one are a quorum */
bool raft_quorum_heard(struct raft *r);
bool raft_quorum_has_space(struct raft *r); /* a quorum has responded and has free disk space */
bool raft_quorum_of(struct raft *r, uint64_t (*counts)(const struct raft *r, const struct member *m));
enum vote_outcome { OUTCOME_OPEN, OUTCOME_WON, OUTCOME_LOST };
enum vote_outcome raft_vote_outcome(struct raft *r, enum ballot ballot);

/* raft_commit.c */
void raft_maybe_commit(struct raft *r); /* leader: commits what a quorum has, if it is of the current term */

/* raft_read.c */
bool raft_own_term_committed(const struct raft *r);
void raft_reads_begin(struct raft *r, struct read_request request); /* leader: takes over the data reference */
void raft_reads_confirm(struct raft *r);                            /* responds to the reads that a quorum confirmed */
void raft_reads_release(struct raft *r); /* resumes the held reads once a leader can serve them */
void raft_reads_reset(struct raft *r);   /* after the role or term changed */
uint64_t raft_reads_position(const struct raft *r);
void raft_read_answer(struct raft *r, uint64_t context, uint64_t index, int error);
void raft_reads_free(struct raft *r);

/* raft_members.c */
void raft_build_members(struct raft *r); /* after a configuration change; keeps existing progress */
struct member *raft_member(const struct raft *r, uint64_t id);
bool raft_member_active(const struct raft *r, const struct member *m); /* heard from within an election timeout */
void raft_free_members(struct raft *r);

/* raft_propose.c */
struct raft_position raft_append_own(struct raft *r, enum raft_entry_type type, struct shared *data);
void raft_leave_joint(struct raft *r); /* leader: proposes to leave a joint configuration, if that is due */

/* raft_replicate.c */
void raft_replicate(struct raft *r); /* leader: builds the messages for all followers, at each update */
void raft_commit_awaited(struct raft *r, uint64_t member, uint64_t index); /* see member.commit_awaited */

/* raft_progress.c */
void progress_reset(struct raft *r, struct member *m); /* at a change of role or term */
void progress_probe(struct member *m);
void progress_replicate(struct member *m);
void progress_snapshot(struct member *m, uint64_t index);
bool progress_acknowledged(struct member *m, uint64_t index); /* false: nothing new was acknowledged */
bool progress_rejected(struct member *m, uint64_t rejected, uint64_t hint);
void progress_sent(struct member *m, size_t entries, size_t bytes);
void progress_time(const struct raft *r, struct member *m);             /* at each update */
uint64_t progress_ack_ms(const struct raft *r, const struct member *m); /* its recent acknowledgement latency */

/* raft_fetch.c */
void raft_evict(struct raft *r); /* the entries that nobody needs, and then those over the limit */
void fetched_clear(struct fetched *f);
const struct raft_entry *raft_fetched(struct raft *r, struct member *m, size_t *count); /* from m's next index */
void raft_fetched_drop_sent(struct raft *r);                                            /* after the update */
void raft_fetch_fill(struct raft *r, struct raft_update *u);

/* raft_transfer.c */
void raft_transfer_progress(struct raft *r, struct member *m); /* after m acknowledged entries */
void raft_transfer_timeout(struct raft *r);
bool raft_disk_stalled(const struct raft *r);
void raft_leave_if_stalled(struct raft *r); /* leader: transfers leadership if its disk is stalled */
void raft_leave(struct raft *r);            /* leader with a full disk: transfers leadership or steps down */

/* raft_disk_full.c */
bool raft_quorum_full(const struct raft *r);
bool raft_degraded(const struct raft *r);
bool raft_passes_over(struct raft *r);                 /* true: skip this campaign because the disk is full */
void raft_check_space(struct raft *r);                 /* leader: updates quorum_full at each quorum check */
void raft_space_reported(struct member *m, bool full); /* leader: m has reported whether its disk is full */

/* raft_snapshot.c */
void raft_want_snapshot(struct raft *r, struct member *m);

/* raft_out.c. A new message has only type, to, from and term set. The pointer is valid until the next is added. */
struct raft_message *raft_message_now(struct raft *r, enum raft_message_type type, uint64_t to);
struct raft_message *raft_message_durable(struct raft *r, enum raft_message_type type, uint64_t to);
void raft_forward(struct raft *r, enum raft_message_type type, uint64_t from, const struct raft_entry *entry);
void raft_attach(struct raft *r, struct raft_message *m,
                 struct shared *data); /* adds one entry, with a new reference to data */
void raft_owe_ack(struct raft *r, uint64_t to, uint64_t index);
void raft_out_release(struct raft *r); /* queues the held messages whose WAL jobs are durable */
void raft_out_drop(struct raft *r);    /* drops the held messages, which are obsolete */
void raft_out_done(struct raft *r);
void raft_out_free(struct raft *r);

#endif
