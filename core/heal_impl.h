/* The state and the internal functions of core/heal*.c. */
#ifndef CORE_HEAL_IMPL_H
#define CORE_HEAL_IMPL_H

#include "core/heal.h"
#include "core/parts_impl.h"

#define HEAL_PEERS 32

/* heal_peers.c. heal_log.c changes the last two fields. */
struct heal_peer {
    uint64_t id, heard_ms;
    uint64_t bootstrap_term; /* it campaigned in this term with only the bootstrap entries in its log */
    bool checked;            /* it does not know this member as started */
};

/* heal_peers.c */
struct heal_peers {
    struct heal_peer items[HEAL_PEERS];
    size_t count;
    uint64_t unknown_ms; /* a member that is not in the table may have been heard until then */
    uint64_t sample_ms;  /* when the connections are next sampled */
};

/* heal_log.c */
struct heal_log {
    bool lost;     /* heal_log_report was called */
    bool founding; /* the durable log has only the bootstrap entries */
    bool asking, failure_logged;
    struct core_peer_call call;
};

/* heal_replace.c */
struct heal_replace {
    bool running;
    struct core_replacement *caller; /* NULL if it was cancelled */
    uint64_t old_id, new_id;
    char **peer_urls;
    size_t peer_url_count;
    struct arena arena;
    struct core_request request;
    const char *logged_reason; /* the requester repeats its request, so a reason is logged only when it changes */
};

/* heal_promote.c */
struct heal_promote {
    bool busy, over;
    unsigned timely_reads; /* in a row */
    uint64_t due_ms;
    struct core_request request;
};

enum heal_verdict { HEAL_PENDING, HEAL_AGREES, HEAL_DIFFERS, HEAL_UNDECIDED };

/* What this member knew of its own store during one attempt. */
struct heal_own {
    struct kv_hash_result hash;
    struct store_summary before, after;   /* it asked its peers */
    size_t removed_before, removed_after; /* member IDs */
};

/* heal_doubt.c: what the comparisons have left open. */
struct heal_doubt {
    uint64_t differing[HEAL_PEERS]; /* the members that differed when they were last compared */
    size_t differing_count;
    int64_t revision;
    bool backed;           /* a majority of independent copies sides with this member */
    uint64_t compared_ms;  /* when a comparison last ended, or proved impossible; 0 = never */
    uint64_t leader_ms;    /* when this member last had a leader */
    uint64_t follow_up_ms; /* when the last follow-up comparison was started */
    unsigned follow_ups;   /* in a row */
    uint64_t installs;     /* core_stats.snapshots_installed_total that all this is about */
};

/* heal_hash.c */
struct heal_hash {
    const char *wanted; /* the reason for a comparison that has not begun; NULL = none is wanted */
    const char *reason; /* of the current or last one */
    bool running;
    unsigned attempts;
    uint64_t due_ms;
    enum heal_verdict verdict;
    bool unconfirmed; /* the store was rebuilt, and CORE_HEAL_HASH_AGREES is still due */
    bool held;        /* it differs too, and no peer backs it */
    bool alarm_seen;
    uint64_t alarm_changes; /* core_stats.alarm_changes_total when the alarm was last seen */
    int64_t revision;       /* that the peers were asked for; 0 = their current one */
    struct peer_hashes peers;
    struct heal_own own;
    uint64_t installs; /* core_stats.snapshots_installed_total when the attempt started */
    struct core_request barrier;
    struct core_own disarm;
    uint64_t disarming; /* the member whose alarm is being cleared */
};

struct core_heal {
    struct heal_peers peers;
    struct heal_log log;
    struct heal_replace replace;
    struct heal_promote promote;
    struct heal_hash hash;
    struct heal_doubt doubt;
    char obstacle[96]; /* core_repair_obstacle's text */
    void (*notify)(void *arg, enum core_heal_outcome outcome);
    void *notify_arg;
};

/* heal.c */
bool heal_enabled(const struct core *core); /* the host repairs this member if the core reports damage */
void heal_notify(struct core *core, enum core_heal_outcome outcome);

/* heal_peers.c */
void heal_peers_init(struct core *core);
void heal_peers_slice(struct core *core);
struct heal_peer *heal_peer_heard(struct core *core, uint64_t id); /* valid until the next call */

/* heal_log.c */
void heal_log_init(struct core *core);
void heal_log_slice(struct core *core);
bool heal_log_admits(struct core *core, const struct raft_message *message); /* false: Raft must not see it */
void heal_log_report(struct core *core, enum core_damage damage, const char *reason);
void heal_log_stop(struct core *core);

/* heal_promote.c */
void heal_promote_slice(struct core *core);
uint64_t heal_promote_deadline(const struct core *core);

/* heal_evidence.c: what the responses of one attempt prove. */
enum heal_relation {
    HEAL_INCOMPARABLE,
    HEAL_SAME,
    HEAL_OTHER_KEYS,
    HEAL_OTHER_MEMBERS,
    HEAL_OTHER_AUTH,
    HEAL_OTHER_LEASES
};
enum heal_relation heal_relation(const struct core *core, const struct peer_hash *peer);
const char *heal_relation_name(enum heal_relation relation); /* what differs: "keys", "membership", … */
struct heal_tally {
    size_t same, different;           /* other members */
    size_t same_voters;               /* without this member */
    bool complete;                    /* every other voter could be compared */
    bool agrees;                      /* a quorum has this member's data */
    bool backed;                      /* a quorum of independent copies has */
    bool confirms;                    /* the agreement does not just come from copies of one database */
    const struct peer_hash *majority; /* one of a quorum that agrees on other data, or NULL */
    size_t majority_count;
    bool refuted; /* that quorum is evidence enough to give up this member's data */
};
struct heal_tally heal_tally(const struct core *core);
int64_t heal_common_revision(const struct core *core); /* at which this member should hash; 0 = its current one */

/* heal_doubt.c */
void heal_doubt_init(struct core *core);
void heal_doubt_record(struct core *core, const struct heal_tally *tally);
void heal_doubt_slice(struct core *core);
bool heal_doubt_unexplained(const struct core *core); /* a running member differs, and no majority backs this one */
const char *heal_doubt_obstacle(struct core *core);   /* NULL, or why this store must not be copied yet */

/* heal_hash.c */
void heal_hash_init(struct core *core);
void heal_hash_compare(struct core *core, const char *reason); /* the result comes in heal_hash.verdict */
void heal_hash_hurry(struct core *core, const char *reason);   /* the same, unless one is about to end */
bool heal_hash_unresolved(const struct core *core); /* it has neither cleared this member nor led to a repair */
void heal_hash_slice(struct core *core);
uint64_t heal_hash_deadline(const struct core *core);
bool heal_hash_holds_clients(const struct core *core);
void heal_hash_stop(struct core *core);

#endif
