/* The state and the internal functions of core/repair/repair*.c. */
#ifndef CORE_REPAIR_IMPL_H
#define CORE_REPAIR_IMPL_H

#include "core/parts_impl.h"
#include "core/repair/repair.h"

#define REPAIR_PEERS 32

/* repair_peers.c. repair_lost_log.c changes the last two fields. */
struct repair_peer {
    uint64_t id, heard_ms;
    uint64_t bootstrap_term; /* it campaigned in this term with only the bootstrap entries in its log */
    bool checked;            /* this peer has confirmed that it does not know this member as started */
};

/* repair_peers.c */
struct repair_peers {
    struct repair_peer items[REPAIR_PEERS];
    size_t count;
    uint64_t unknown_ms; /* a member that is not in the table may have been heard until then */
    uint64_t sample_ms;  /* when the connections are next sampled */
};

/* repair_lost_log.c */
struct repair_lost_log {
    bool lost;     /* repair_lost_log_report was called */
    bool founding; /* the durable log has only the bootstrap entries */
    bool asking, failure_logged;
    struct core_peer_call call;
};

/* repair_replace.c */
struct repair_replace {
    bool running;
    struct core_replacement *caller; /* NULL if the caller has canceled */
    uint64_t old_id, new_id;
    char **peer_urls;
    size_t peer_url_count;
    struct arena arena;
    struct core_request request;
    const char *logged_reason; /* the requester repeats its request, so a reason is logged only when it changes */
};

/* repair_promote.c */
struct repair_promote {
    bool busy, over;
    unsigned timely_reads;     /* consecutive reads that finished in time */
    size_t proposed_at_voters; /* how many voters there were at the proposal that is in flight; 0 = none is */
    uint64_t due_ms;
    struct core_request request;
};

/* second_voter.c */
#define SECOND_VOTER_MS 30000
struct second_voter {
    uint64_t held;          /* the learner that has proposed its promotion; 0 = none */
    uint64_t held_since_ms; /* when it had connected */
    bool busy;
    struct core_request request;
};

enum repair_verdict { REPAIR_PENDING, REPAIR_AGREES, REPAIR_DIFFERS, REPAIR_UNDECIDED };

/* The state of this member's own backend during one comparison attempt. */
struct repair_own {
    struct kv_hash_result hash;
    struct backend_summary before, after; /* before and after asking the peers */
    size_t removed_before, removed_after; /* numbers of removed member IDs */
};

/* repair_doubt.c: what the comparisons have left open. */
struct repair_doubt {
    uint64_t differing[REPAIR_PEERS]; /* the members that differed when they were last compared */
    size_t differing_count;
    int64_t revision;
    bool backed;           /* a majority of independent copies agrees with this member */
    uint64_t compared_ms;  /* when a comparison last ended, or proved impossible; 0 = never */
    uint64_t leader_ms;    /* when this member last had a leader */
    uint64_t follow_up_ms; /* when the last follow-up comparison was started */
    unsigned follow_ups;   /* consecutive follow-up comparisons */
    uint64_t installs;     /* core_stats.snapshots_installed_total when these results were collected */
};

/* repair_hash.c */
struct repair_hash {
    const char *wanted; /* the reason for a comparison that has not begun; NULL = none is wanted */
    const char *reason; /* the reason for the current or last comparison */
    bool running;
    unsigned attempts;
    uint64_t due_ms;
    enum repair_verdict verdict;
    bool unconfirmed; /* the backend was rebuilt, and CORE_REPAIR_HASH_AGREES is still due */
    bool held;        /* the rebuilt backend differs too, so this member serves no clients */
    bool alarm_seen;
    uint64_t alarm_changes; /* core_stats.alarm_changes_total when the alarm was last seen */
    int64_t revision;       /* the revision that the peers were asked for; 0 = their current one */
    struct peer_hashes peers;
    struct repair_own own;
    uint64_t installs; /* core_stats.snapshots_installed_total when the attempt started */
    struct core_request barrier;
    struct core_own disarm;
    uint64_t disarming; /* the member whose alarm is being cleared */
};

struct core_repair {
    struct repair_peers peers;
    struct repair_lost_log log;
    struct repair_replace replace;
    struct repair_promote promote;
    struct second_voter second_voter;
    struct repair_hash hash;
    struct repair_doubt doubt;
    char obstacle[96]; /* core_repair_obstacle's text */
    void (*notify)(void *arg, enum core_repair_outcome outcome);
    void *notify_arg;
};

/* repair.c */
bool repair_enabled(const struct core *core); /* the host repairs this member if the core reports damage */
void repair_notify(struct core *core, enum core_repair_outcome outcome);

/* repair_peers.c */
void repair_peers_init(struct core *core);
void repair_peers_slice(struct core *core);
struct repair_peer *repair_peer_heard(struct core *core, uint64_t id); /* valid until the next call */

/* repair_lost_log.c */
void repair_lost_log_init(struct core *core);
void repair_lost_log_slice(struct core *core);
bool repair_lost_log_admits(struct core *core, const struct raft_message *message); /* false = drop the message */
/* This peer has the same cluster ID, but is fenced off. Its description has a standing. */
void repair_lost_log_refused(struct core *core, const Kedgepb__History *peer);
void repair_lost_log_report(struct core *core, enum core_damage damage, const char *reason);
void repair_lost_log_stop(struct core *core);

/* repair_promote.c */
void repair_promote_slice(struct core *core);
uint64_t repair_promote_deadline(const struct core *core);

/* second_voter.c */
/* True if the caller must drop the message, because its sender would become the second voter too soon. An operator's
 * `member promote` is never held back, because the leader proposes that change itself. */
bool second_voter_holds_back(struct core *core, const struct raft_message *message);
void second_voter_slice(struct core *core);
uint64_t second_voter_deadline(const struct core *core);

/* repair_evidence.c: what the responses of one attempt prove. */
enum repair_relation {
    REPAIR_INCOMPARABLE,
    REPAIR_SAME,
    REPAIR_OTHER_KEYS,
    REPAIR_OTHER_MEMBERS,
    REPAIR_OTHER_AUTH,
    REPAIR_OTHER_LEASES
};
enum repair_relation repair_relation(const struct core *core, const struct peer_hash *peer);
const char *repair_relation_name(enum repair_relation relation); /* what differs: "keys", "membership", … */
struct repair_evidence {
    size_t same, different;           /* numbers of other members */
    size_t same_voters;               /* not counting this member */
    bool complete;                    /* every other voter could be compared */
    bool agrees;                      /* a quorum has this member's data */
    bool backed;                      /* a quorum of independent copies has this member's data */
    bool confirms;                    /* the agreement does not just come from copies of one database */
    const struct peer_hash *majority; /* one of a quorum that agrees on other data, or NULL */
    size_t majority_count;
    bool refuted; /* that quorum is enough evidence to replace this member's data */
};
struct repair_evidence repair_evidence(const struct core *core);
int64_t repair_common_revision(const struct core *core); /* the revision to hash at; 0 = the current one */

/* repair_doubt.c */
void repair_doubt_init(struct core *core);
void repair_doubt_record(struct core *core, const struct repair_evidence *evidence);
void repair_doubt_slice(struct core *core);
bool repair_doubt_unexplained(const struct core *core); /* a running member differs, and no majority backs this one */
const char *repair_doubt_obstacle(struct core *core);   /* NULL, or why this backend must not be copied yet */

/* repair_hash.c */
void repair_hash_published(struct core *core); /* by then, the member knows which alarms are inherited */
void repair_hash_init(struct core *core);
void repair_hash_compare(struct core *core, const char *reason); /* the result comes in repair_hash.verdict */
void repair_hash_hurry(struct core *core, const char *reason);   /* also, unless one will finish soon */
bool repair_hash_unresolved(const struct core *core);            /* the comparison has no conclusive result */
void repair_hash_slice(struct core *core);
uint64_t repair_hash_deadline(const struct core *core);
bool repair_hash_holds_clients(const struct core *core);
void repair_hash_stop(struct core *core);

#endif
