/* What the files of this directory share. */
#ifndef CHAOS_MATRIX_MATRIX_IMPL_H
#define CHAOS_MATRIX_MATRIX_IMPL_H

#include "chaos/host/host.h"
#include "chaos/sim/sim.h"
#include "core/health/diagnosis.h"
#include "core/health/finding_kinds.h"

/* --- cells (cell.c) ----------------------------------------------------------------------------------------------- */

enum member_state {
    STATE_INTACT,
    STATE_EMPTY,
    STATE_CORRUPT,
    STATE_WRONG, /* one value, with valid checksums */
    STATE_WAL_GAP,
    STATE_WAL_END,
    STATE_OLD,
    STATE_RESTORED,
    STATE_FORCED,
    STATE_DOWN, /* for good: the operator can only put an empty machine in its place */
    STATE_COUNT,
};

enum { CELL_NAME_BYTES = 100, NO_SLOT = MACHINES_MAX };

struct cell {
    unsigned members;
    enum member_state states[MACHINES_MAX];
    unsigned order[MACHINES_MAX];
    enum self_heal self_heal;
    bool grown;  /* from one member, with flags as kubeadm writes them */
    bool faults; /* crashes and full disks during the recovery */
};

/* What the cluster was like before its members got their faults. */
struct origin_options {
    unsigned members;
    unsigned lagging; /* the slot that lacks the last write, or NO_SLOT */
    bool grown, short_wal, keeps_spare;
    bool stored; /* the databases have every write; otherwise the last ones are only in the WAL */
};

/* These follow from the cell and a seed. */
struct cell_options {
    struct origin_options origin;
    bool initial_check, scrubs;
    bool latent;       /* a corrupt database opens, and the scrub finds it */
    bool wrong_alike;  /* wrong members have the same value */
    bool keeps_force;  /* --force-new-cluster stays in the configuration */
    bool takes_flags;  /* the operator uses the flags that `member replace` prints */
    bool keeps_other;  /* given the choice, the operator keeps a stopped member's history instead of the running one */
    uint64_t pause_ms; /* between two starts */
};

uint64_t cell_count(unsigned members);
/* False if another number gives the same run, because the two differ only in the turn of a member that stays down. */
bool cell_at(unsigned members, uint64_t number, struct cell *out);
struct cell cell_sample(unsigned members, uint64_t seed);
void cell_name(const struct cell *cell, char name[CELL_NAME_BYTES]);
bool cell_parse(const char *name, struct cell *out);
struct cell_options cell_options(const struct cell *cell, struct random *random);

/* --- results ------------------------------------------------------------------------------------------------------ */

/* A cell counts at most once for each. */
#define MATRIX_COUNTERS(X)                                                                                             \
    X(NO_OPERATOR, "cells", "needed no operator")                                                                      \
    X(NO_LOSS, NULL, "lost no write that a file held")                                                                 \
    X(ANNOUNCED_LOSS, NULL, "lost what the advice said")                                                               \
    X(LIMIT_FORGOTTEN, "undetectable", "elected a leader with votes of members that had lost entries unnoticed")       \
    X(LIMIT_UNCOMPARED, NULL, "kept a wrong value that no comparison looked for")                                      \
    X(LIMIT_MAJORITY, NULL, "had a majority that was wrong in the same way")                                           \
    X(LIMIT_ONLY_SOURCE, NULL, "had the right value only on members that needed a copy")                               \
    X(LIMIT_PURGED, NULL, "purged the only intact copy from a WAL while the corruption was unnoticed")                 \
    X(REBASE, "members", "rebased a WAL")                                                                              \
    X(DOWNLOAD, NULL, "downloaded a database")                                                                         \
    X(REPLAY, NULL, "replayed a WAL")                                                                                  \
    X(SPARE, NULL, "used a spare database")                                                                            \
    X(SECOND_BOOTSTRAP, NULL, "bootstrapped again")                                                                    \
    X(CORRUPT_RESTART, NULL, "restarted after a scrub")                                                                \
    X(CRASH, NULL, "crashed")                                                                                          \
    X(FULL_DISK, NULL, "had a full disk")                                                                              \
    X(REPLACE, "the operator", "replaced a member")                                                                    \
    X(REJOIN, NULL, "added one again")                                                                                 \
    X(FLAGS, NULL, "corrected flags")                                                                                  \
    X(MOVE_FILES, NULL, "moved files away")                                                                            \
    X(FORCE, NULL, "forced a cluster")                                                                                 \
    X(RESTORE_FILES, NULL, "restored a member's files")                                                                \
    X(RESTORE_BACKUP, NULL, "restored the backup")                                                                     \
    X(TAKEOVER, NULL, "restored one member for the others to join")                                                    \
    X(CHOOSE_HISTORY, NULL, "chose a history")                                                                         \
    X(CHOOSE_DATA, NULL, "chose among differing members")

#define MATRIX_IDENTIFIER(identifier, heading, text) COUNT_##identifier,
enum matrix_count { MATRIX_COUNTERS(MATRIX_IDENTIFIER) MATRIX_COUNTS };
#undef MATRIX_IDENTIFIER

/* --- a run -------------------------------------------------------------------------------------------------------- */

/* Each write has a key of its own, so a set of writes is a bit mask. These are the writes of the origin, in order. */
enum {
    WRITE_AFTER_BACKUP = 2,
    WRITE_ALTERED = WRITE_AFTER_BACKUP, /* on a wrong member */
    WRITE_AFTER_COPY = 4,
    ORIGIN_WRITES = 8,
    WRITES_MAX = 64,
    VALUE_BYTES = 120,
};

/* The oracle's name for a history. A forced cluster, an operator's restore and a sole founder each get a new number. */
enum { INCARNATION_NONE, INCARNATION_ORIGIN, INCARNATION_RESTORED, INCARNATION_BOOTSTRAP, INCARNATION_FIRST_NEW };

struct origin {
    struct volume volumes[MACHINES_MAX], old_volumes[MACHINES_MAX];
    struct machine_flags flags[MACHINES_MAX];
    struct buffer backup;
    uint64_t cluster_id;
    uint64_t last_index, end_ms; /* last_index: of the last acknowledged write */
};

struct member {
    struct machine machine;
    struct trial *trial;
    unsigned incarnation;
    bool founded_alone;
    bool got_snapshot; /* from its leader, because it lagged */
    bool forgot;       /* its WAL lacks entries that it acknowledged under its present ID */
    bool stopped;      /* by the operator, or lost: the supervisor does not start it */
    bool serves;       /* linearizable reads, at the last probe */
    bool unaware;      /* its database has been corrupt from the start, and nothing has read the corrupt part yet */
    uint64_t held;     /* the writes that its files had at the start, except those that it purged while unaware */
    uint64_t scrub_ms, full_until_ms;
    struct vitals vitals;
    struct vitals_host vitals_host;
};

struct write {
    struct core_request request;
    unsigned incarnation;
};

/* The writes that a database has, and those of them whose value is right. */
struct holdings {
    uint64_t present, right;
};

/* One run of a cell, or the making of an origin. */
struct trial {
    struct cell cell;
    struct cell_options options;
    const struct origin *origin; /* NULL while it is made */
    struct sim_result *result;
    struct random random;
    uint64_t now_ms, second_ms;
    struct network network;
    struct member members[MACHINES_MAX];
    unsigned incarnations;
    bool over;     /* it has failed, or has reached a limit after which nothing can be expected */
    bool led;      /* the origin's history has had a leader with every acknowledged entry */
    bool scrubbed; /* every running member has scrubbed since the last one started */

    struct write writes[WRITES_MAX];
    unsigned write_count;
    uint64_t acknowledged;
    uint64_t required;  /* acknowledged, and held by some member's files */
    uint64_t announced; /* the advice said that these would be lost */

    unsigned kept;        /* the incarnation that the operator has chosen, if any */
    unsigned differences; /* that the operator has acted on */
    unsigned faults_left;
    uint64_t fault_ms;
};

#define each_member(m, t) for (struct member *m = (t)->members; m < (t)->members + (t)->cell.members; m++)

static inline struct member *member_of(struct machine *machine)
{
    return container_of(machine, struct member, machine);
}

static inline bool member_runs(const struct member *m)
{
    return m->machine.core != NULL;
}

static inline uint64_t write_bit(unsigned number)
{
    return UINT64_C(1) << number;
}

static inline unsigned trial_slots(const struct trial *t)
{
    return (1U << t->cell.members) - 1;
}

static inline void trial_count(struct trial *t, enum matrix_count count)
{
    t->result->counts[count] = 1;
}

/* trial.c */
struct trial *trial_new(const struct cell *cell, const struct cell_options *options, uint64_t seed, bool verbose,
                        struct sim_result *result);
void trial_free(struct trial *t);
void trial_run(const struct cell *cell, uint64_t seed, bool verbose, struct sim_result *result);
#define trial_note(t, ...) sim_result_note((t)->result, (t)->now_ms, (t)->network.verbose, __VA_ARGS__)
#define trial_fail(t, ...)                                                                                             \
    do {                                                                                                               \
        if (!(t)->over) {                                                                                              \
            (t)->over = true;                                                                                          \
            sim_result_fail((t)->result, (t)->now_ms, __VA_ARGS__);                                                    \
        }                                                                                                              \
    } while (0)

/* clock.c */
void trial_advance(struct trial *t, uint64_t ms);
void trial_settle(struct trial *t); /* until the members have done all that they do automatically */
void trial_scrub(struct trial *t);
void trial_plan_faults(struct trial *t, unsigned count);
void member_start(struct member *m); /* restarts it if it runs */
void member_stop(struct member *m);

/* origin.c. Origins are made once, and live until origins_free. */
const struct origin *origin_get(const struct origin_options *options);
void origins_free(void);

/* states.c */
void member_give_state(struct member *m, enum member_state state);
/* Replaces the member's volume. `slots` is the restore's --initial-cluster. */
void member_restore(struct member *m, const struct buffer *snapshot, unsigned slots, unsigned incarnation,
                    const struct snapshot_takeover *takeover);

/* writes.c */
void write_value(unsigned number, uint8_t value[VALUE_BYTES]);
void member_write(struct member *m);
void trial_probe(struct trial *t); /* sets each member's `serves` */
struct holdings holdings_of(struct kv *kv);
/* The database that the member's files give without any peer, or NULL. The caller closes it. */
struct backend *member_recover(struct member *m);
uint64_t member_holds(struct member *m); /* the right writes in that database */

/* status.c */
void status_attach(struct member *m);
struct status {
    struct diagnosis_member members[MACHINES_MAX];
    size_t count;
    struct diagnosis diagnosis;
};
/* `kedgectl status` against a running member. */
struct status status_of(struct member *m, struct arena *arena);
const Kedgepb__Finding *status_finding(const struct status *status, enum finding_kind kind); /* may be NULL */
const struct kv_member *listed_at(const struct member *lister, const struct member *m);      /* may be NULL */
struct member *member_with_id(struct trial *t, uint64_t id, unsigned incarnation); /* one that runs, or NULL */
unsigned listed_slots(const struct member *lister);
size_t voter_count(const struct member *lister);

/* check.c */
bool check_message(struct machine *from, struct machine *to, const struct raft_message *message);
void check_restart(struct member *m);
void check_excuse_purge(struct member *m); /* after each step of the member */
void check_settled(struct trial *t);       /* checks 1 and 3; probes */
void check_nothing_destroyed(struct trial *t);
void check_outcome(struct trial *t);

/* commands.c. `home` is a member that serves. False: the command was refused at once, and no time has passed. */
bool command_promote(struct member *home, struct member *m);
bool command_replace(struct member *home, struct member *m);
bool command_rejoin(struct member *home, struct member *m, bool learner);
bool command_disarm(struct member *home);
void command_force(struct member *m);
void command_restore(struct trial *t, const struct buffer *snapshot, unsigned slots);

/* operator.c */
void operator_recover(struct trial *t);

#endif
