/* What the files of this directory share. */
#ifndef CHAOS_MATRIX_MATRIX_IMPL_H
#define CHAOS_MATRIX_MATRIX_IMPL_H

#include "chaos/host/host.h"
#include "chaos/matrix/write_set.h"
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

/* What goes wrong with a restore or a recovery (mistakes.c). */
enum mistake {
    MISTAKE_NONE,
    MISTAKE_ABANDONED,
    MISTAKE_CUT_OFF,
    MISTAKE_REPEATED,
    MISTAKE_EMPTIED,
    MISTAKE_EVERYWHERE,
    MISTAKE_OLD_COPY,
    MISTAKE_RECOVER,
    MISTAKE_RANDOM,
    MISTAKE_LATE_LINK,
    MISTAKE_REIMAGED,
    MISTAKE_REMOVED,
    MISTAKE_EARLY_LEARNER,
    MISTAKE_WRONG_CLOCK,
    MISTAKE_COUNT,
};

enum { CLOCK_PATTERNS = 3, CELL_NAME_BYTES = 100, NO_SLOT = MACHINES_MAX };

struct cell {
    unsigned members;
    enum member_state states[MACHINES_MAX];
    unsigned order[MACHINES_MAX];
    enum self_heal self_heal;
    enum mistake mistake;
    bool grown;  /* from one member, with flags as kubeadm writes them */
    bool faults; /* crashes, full disks, partitions and pauses during the recovery */
};

/* What the cluster was like before its members got their faults. */
struct origin_options {
    unsigned members;
    unsigned lagging; /* the slot that lacks the last write, or NO_SLOT */
    unsigned clocks;  /* which offsets the hosts' clocks have; 0 = none */
    bool grown, short_wal, keeps_spare;
    bool stored; /* the databases have every write; otherwise the last ones are only in the WAL */
    bool old;    /* the founders start on the files of chaos/old/old_member.h */
};

/* These follow from the cell and a seed. */
struct cell_options {
    struct origin_options origin;
    bool initial_check, scrubs;
    bool latent;      /* a corrupt database opens, and the scrub finds it */
    bool wrong_alike; /* wrong members have the same value */
    bool keeps_force; /* --force-new-cluster stays in the configuration */
    bool takes_flags; /* the operator uses the flags that `member replace` prints */
    bool keeps_other; /* given the choice, the operator keeps a stopped member's history instead of the running one */
    bool has_config_file; /* so the advice names `kedgeutl restore` and `recover` */
    bool omits_majority;  /* most mistaken restores lack --require-majority */
    uint64_t pause_ms;    /* between two starts */
    uint64_t write_ms;    /* between the writes to a member, in addition to those after each step */
};

uint64_t cell_count(unsigned members);
/* False if another number gives the same run, because the two differ only in the turn of a member that stays down. */
bool cell_at(unsigned members, uint64_t number, struct cell *out);
struct cell cell_sample(unsigned members, uint64_t seed);
struct cell cell_sample_mistake(unsigned members, uint64_t seed);
void cell_name(const struct cell *cell, char name[CELL_NAME_BYTES]);
bool cell_parse(const char *name, struct cell *out);
struct cell_options cell_options(const struct cell *cell, struct random *random);

/* --- results ------------------------------------------------------------------------------------------------------ */

/* A cell counts at most once for each. */
#define MATRIX_COUNTERS(X)                                                                                             \
    X(NO_OPERATOR, "cells", "needed no operator")                                                                      \
    X(NO_LOSS, NULL, "lost no write that a file held")                                                                 \
    X(ANNOUNCED_LOSS, NULL, "lost what the advice said")                                                               \
    X(EXCUSED, NULL, "were excused")                                                                                   \
    X(MISTAKE, NULL, "had a restore or recovery with writes and a mistake")                                            \
    X(LIMIT_FORGOTTEN, "undetectable", "elected a leader with votes of members that had lost entries unnoticed")       \
    X(LIMIT_UNCOMPARED, NULL, "kept a wrong value that no comparison looked for")                                      \
    X(LIMIT_MAJORITY, NULL, "had a majority that was wrong in the same way")                                           \
    X(LIMIT_ONLY_SOURCE, NULL, "had the right value only on members that needed a copy")                               \
    X(LIMIT_PURGED, NULL, "purged the only copy outside a corrupt database")                                           \
    X(REBASE, "members", "rebased a WAL")                                                                              \
    X(DOWNLOAD, NULL, "downloaded a database")                                                                         \
    X(REPLAY, NULL, "replayed a WAL")                                                                                  \
    X(SPARE, NULL, "used a spare database")                                                                            \
    X(SECOND_BOOTSTRAP, NULL, "bootstrapped again")                                                                    \
    X(CORRUPT_RESTART, NULL, "restarted after a scrub")                                                                \
    X(OVERTAKEN, NULL, "found a restore overtaken")                                                                    \
    X(DISMISSED, NULL, "were dismissed by a recovery")                                                                 \
    X(CRASH, NULL, "crashed")                                                                                          \
    X(FULL_DISK, NULL, "had a full disk")                                                                              \
    X(PARTITION, NULL, "were partitioned")                                                                             \
    X(PAUSE, NULL, "were paused")                                                                                      \
    X(CLOCKS, NULL, "had clock offsets")                                                                               \
    X(REPLACE, "the operator", "replaced a member")                                                                    \
    X(REJOIN, NULL, "added one again")                                                                                 \
    X(FLAGS, NULL, "corrected flags")                                                                                  \
    X(MOVE_FILES, NULL, "moved files away")                                                                            \
    X(FORCE, NULL, "forced a cluster")                                                                                 \
    X(RESTORE_FILES, NULL, "restored a member's files")                                                                \
    X(RESTORE_BACKUP, NULL, "restored the backup")                                                                     \
    X(TAKEOVER, NULL, "restored one member for the others to join")                                                    \
    X(RECOVER, NULL, "recovered from one member")                                                                      \
    X(CHOOSE_HISTORY, NULL, "chose a history")                                                                         \
    X(CHOOSE_DATA, NULL, "chose among differing members")

#define MATRIX_IDENTIFIER(identifier, heading, text) COUNT_##identifier,
enum matrix_count { MATRIX_COUNTERS(MATRIX_IDENTIFIER) MATRIX_COUNTS };
#undef MATRIX_IDENTIFIER

/* --- a run -------------------------------------------------------------------------------------------------------- */

/* Each write has a key of its own. These are the writes of the origin, in order. */
enum {
    WRITE_AFTER_BACKUP = 2,
    WRITE_ALTERED = WRITE_AFTER_BACKUP, /* on a wrong member */
    WRITE_AFTER_COPY = 4,
    ORIGIN_WRITES = 8,
    VALUE_BYTES = 120,
};

/* The oracle's name for a history. A forced cluster, an operator's restore and a sole founder each get a new number. */
enum { INCARNATION_NONE, INCARNATION_ORIGIN, INCARNATION_RESTORED, INCARNATION_BOOTSTRAP, INCARNATION_FIRST_NEW };

enum { INCARNATIONS_MAX = 128 };

struct incarnation {
    struct write_set acknowledged;
    uint64_t term;           /* of its last leader */
    bool took_over;          /* by `kedgeutl restore` or `recover` */
    unsigned recovers;       /* the incarnation whose data `recover` continued with */
    bool lost_disk;          /* of one of its members */
    bool needs_majority;     /* of all hosts, to serve */
    unsigned ended_at_write; /* the first that was sent after another such history had taken its place; 0 = none has */
};

/* What a restore starts from. */
struct source {
    struct buffer snapshot;
    struct write_set writes;
    int64_t revision;
};

struct origin {
    struct volume volumes[MACHINES_MAX], old_volumes[MACHINES_MAX];
    struct machine_flags flags[MACHINES_MAX];
    struct source backup;
    uint64_t cluster_id;
    uint64_t last_index, end_ms; /* last_index: of the last acknowledged write */
};

struct member {
    struct machine machine;
    struct trial *trial;
    unsigned incarnation;
    unsigned overtaken; /* the incarnation whose restore it has found to be overtaken */
    unsigned dismissed; /* the one in which a recovery has dismissed it */
    bool founded_alone;
    bool needed_wrong_copy;   /* it lagged, and its leader's snapshot had the wrong value */
    bool forgot;              /* its WAL lacks entries that it acknowledged under its present ID */
    bool stopped;             /* by the operator, or lost: the supervisor does not start it */
    bool serves;              /* linearizable reads, at the last probe */
    struct write_set purged;  /* the writes that only its corrupt database has */
    uint64_t wal_first_index; /* when that was last determined */
    bool cannot_rebuild;      /* its WAL had lost its start before the corruption was noticed */
    uint64_t scrub_ms, full_until_ms;
    struct vitals vitals;
    struct vitals_host vitals_host;
};

struct ledger {
    struct write_set acknowledged; /* without those of the origin that the cell's states have destroyed */
    struct write_set permitted, excused;
    struct write_set forgotten;       /* by a quorum, so the members of one history may disagree about them */
    struct write_set at_reused_index; /* of an entry that the origin had committed */
    unsigned serving; /* the last incarnation that needs a majority and has started to acknowledge writes */
    bool is_due;      /* some member's files have changed, other than by appending */
};

/* The writes that a database has, and those of them whose value is right. */
struct holdings {
    struct write_set present, right;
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
    struct incarnation incarnations[INCARNATIONS_MAX];
    unsigned incarnation_count, takeovers;
    unsigned last_takeover; /* the incarnation of the last `kedgeutl restore` or `recover` */
    bool is_advised;        /* the operator has begun to follow the advice */
    bool over;              /* it has failed */
    bool scrubbed;          /* every running member has scrubbed since the last one started */

    struct core_request writes[WRITES_MAX];
    unsigned write_count;
    uint64_t write_ms; /* of the next periodic writes */
    struct ledger ledger;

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

static inline unsigned member_bit(const struct member *m)
{
    return 1U << m->machine.slot;
}

static inline bool member_is_in(const struct member *m, unsigned slots)
{
    return (slots & member_bit(m)) != 0;
}

static inline struct write_set altered_write(void)
{
    return write_set_range(WRITE_ALTERED, WRITE_ALTERED + 1);
}

static inline bool trial_one_in(struct trial *t, uint64_t n)
{
    return random_below(&t->random, n) == 0;
}

static inline unsigned trial_quorum(const struct trial *t)
{
    return t->cell.members / 2 + 1;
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
unsigned trial_new_incarnation(struct trial *t);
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
void member_start(struct member *m); /* restarts it if it runs */
void member_stop(struct member *m);
void trial_stop_all(struct trial *t);

/* faults.c */
void trial_plan_faults(struct trial *t, unsigned count);
void fault_strike(struct trial *t); /* the next of those */
void fault_crash(struct member *m); /* now, or else during its next start */
void fault_pause(struct member *m);
void fault_partition(struct member *m, uint64_t until_ms); /* from some peers, in one direction or in both */
void fault_isolate(struct member *m);                      /* it reaches no peer until trial_heal */
bool fault_lasts(const struct member *m);
void trial_heal(struct trial *t);

/* origin.c. Origins are made once, and live until origins_free. */
const struct origin *origin_get(const struct origin_options *options);
void origins_free(void);

/* states.c */
void member_give_state(struct member *m, enum member_state state);
void member_empty(struct member *m); /* also stops it */
/* Replaces the member's volume. `slots` is the restore's --initial-cluster. Returns the number of members. */
size_t member_restore(struct member *m, const struct source *source, unsigned slots, unsigned incarnation,
                      struct snapshot_restore_config config);

/* writes.c */
void write_value(unsigned number, uint8_t value[VALUE_BYTES]);
void member_write(struct member *m);
void trial_send_writes(struct trial *t);                /* one to each member */
void trial_write(struct trial *t);                      /* also gives them time to complete */
void trial_probe(struct trial *t);                      /* sets each member's `serves` */
struct holdings member_applied(const struct member *m); /* it must run */
struct write_set
member_holds(struct member *m); /* the right writes in the database that its files give without a peer */
struct write_set member_stores(struct member *m); /* also the WAL's entries after a corrupt or missing database */
/* False if the member's files give no database. The caller frees the snapshot. */
bool source_of(struct member *m, struct source *out);

/* ledger.c */
void ledger_acknowledge(struct member *m, unsigned number);
struct write_set ledger_owed(const struct trial *t);
/* A command calls one of these before it changes anything. */
void ledger_permit(struct trial *t, struct write_set writes);
void ledger_permit_all_but(struct trial *t, struct write_set kept); /* of those that were sent so far */
void ledger_permit_only_copies(struct member *m);
void ledger_excuse(struct trial *t, enum matrix_count limit, struct write_set writes);
void ledger_record_stop(struct member *m);
void ledger_record_purge(struct member *m);         /* after each turn */
void ledger_check(struct trial *t, unsigned slots); /* the members in `slots` have all that is owed */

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
bool status_is_well(const struct status *status); /* it has no finding that the operator acts on */
const struct kv_member *listed_at(const struct member *lister, const struct member *m); /* may be NULL */
struct member *member_with_id(struct trial *t, uint64_t id, unsigned incarnation);      /* one that runs, or NULL */
bool is_expected_by(const struct member *lister, const struct member *m); /* a restore holds a place for it */
unsigned listed_slots(const struct member *lister);
size_t voter_count(const struct member *lister);

/* check.c */
bool check_message(struct machine *from, struct machine *to, const struct raft_message *message);
void check_yield(struct machine *machine, struct machine *other);
void check_restart(struct member *m);
void check_settled(struct trial *t); /* checks 1 to 3; probes */
void check_outcome(struct trial *t);

/* standing.c */
bool must_stop_for_new_learner(const struct member *m, const struct member *other); /* as check 9 demands */
void check_not_stopped(struct member *m, struct member *other); /* it exits because of a dial between the two */
void check_chosen_side(struct trial *t);                        /* every host runs, and the network has healed */

/* commands.c. `home` is a member that serves. False: the command was refused at once, and no time has passed. */
bool command_promote(struct member *home, struct member *m);
bool command_remove(struct member *home, struct member *m);
bool command_add_learner(struct member *home, struct member *m);
/* What the advice says about the data of the member that a command replaces. */
enum loss { LOSS_NONE, LOSS_OF_VALUE /* the one in which it differs */, LOSS_OF_HISTORY /* all that `home` lacks */ };
bool command_replace(struct member *home, struct member *m, enum loss loss);
bool command_rejoin(struct member *home, struct member *m, bool learner, enum loss loss);
void command_move_data(struct member *m, struct write_set kept); /* gives up its other writes, and leaves it stopped */
bool command_disarm(struct member *home);

/* start_over.c. `slots` is for `snapshot restore`. False: the member's files cannot be restored, and nothing was done. */
bool start_over_by_force(struct member *m);
bool start_over_from_survivor(struct member *m);
bool start_over_from_files(struct member *m, unsigned slots);
bool start_over_from_backup(struct member *m, unsigned slots);
void start_over_with(struct member *first); /* starts it, and then the members that are stopped */

/* takeover.c. These stop the member, and do not start it. */
bool command_take_over(struct member *m, const struct source *source, bool requires_majority); /* false: refused */
struct recover_result {
    enum { RECOVER_DONE, RECOVER_NEEDLESS, RECOVER_ELSEWHERE, RECOVER_UNUSABLE } outcome;
    struct member *better; /* with RECOVER_ELSEWHERE */
};
struct recover_result command_recover(struct member *m);

/* mistakes.c */
void mistake_make(struct trial *t);

/* operator.c */
void operator_recover(struct trial *t);

#endif
