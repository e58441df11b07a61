/* Hosts clusters in memory for the recovery world and the recovery matrix. It does what server/ does around the core: it
 * runs the start procedure, keeps members of different histories apart, and ends a member that asks for a repair.
 *
 * Disks are fast here: a member's jobs finish within its turn. Slow disks and reordered messages are chaos/sim's subject. */
#ifndef CHAOS_HOST_HOST_H
#define CHAOS_HOST_HOST_H

#include "base/random.h"
#include "chaos/old/old_member.h"
#include "core/health/vitals.h"
#include "core/member/log_jobs.h"
#include "raft/peer/identity.h"
#include "snapshot/restore/restore.h"
#include "tests/support/memory_fs.h"
#include "tests/support/memory_member.h"
#include "tests/support/memory_start.h"

#define HOST_EPOCH_MS INT64_C(1803680000000) /* in 2027: a restore derives its term and revision from the date */
#define HOST_NEVER UINT64_MAX
#define HOST_DATA_DIR "data"
#define HOST_WAL_DIR "wal"
#define HOST_SNAP_DIR "snap"
enum { MACHINES_MAX = 5 };

/* --- volumes ------------------------------------------------------------------------------------------------------ */

/* The in-memory database has no blocks, so its corruption is modeled by the effect. */
enum volume_fault {
    BACKEND_SOUND,
    BACKEND_LATENT, /* it opens, and a scrub or an export finds the corruption */
    BACKEND_CORRUPT,
};

/* A member's data directory. */
struct volume {
    struct memory_fs *disk;  /* NULL = there is no volume */
    struct backend *backend; /* NULL = there is no database */
    enum volume_fault fault;
    struct buffer spare; /* the copy that --etcd-readable keeps; empty = none */
};

struct volume volume_new(void);
struct volume volume_copy(const struct volume *from);
void volume_free(struct volume *volume);
void volume_drop_backend(struct volume *volume);
void volume_allow_forcing(struct volume *volume); /* removes the mark, as the log advises before a second force */
uint64_t volume_applied_index(const struct volume *volume);
struct backend *volume_open_spare(const struct volume *volume); /* as a new backend */

/* --- machines ----------------------------------------------------------------------------------------------------- */

/* Why a running member ends its process. */
enum machine_exit {
    EXIT_NONE,
    EXIT_FOR_REPAIR,
    EXIT_CORRUPT,  /* also for a repair: a scrub has found the database corrupt */
    EXIT_CONFLICT, /* to repeat its start decision, because it has met another history */
    EXIT_REMOVED,
    EXIT_DIFFERS, /* the initial corruption check failed, or a downloaded database differs too */
};

struct machine_flags {
    unsigned initial; /* --initial-cluster, with one bit for each slot */
    bool joins, forces;
};

/* How the last run of the start procedure ended. */
struct machine_verdict {
    enum start_result result;
    struct start_decision decision;
    bool foreign;     /* the advice says that the peers lack, or may lack, this member's data */
    bool only_copy;   /* the peers' databases are corrupt */
    uint64_t history; /* the peers' */
    unsigned listed;  /* the slots in the peers' member list */
};

/* A machine with one member on it. It must not move. */
struct machine {
    struct network *network;
    unsigned slot;
    struct volume volume;
    struct machine_flags flags;
    uint64_t start_ms;                       /* of the next attempt, while it does not run */
    uint64_t cut_until_ms;                   /* from all others, in both directions */
    uint64_t blocked_until_ms[MACHINES_MAX]; /* its messages and requests to that slot; it still responds to requests */
    uint64_t paused_until_ms;                /* as by SIGSTOP */
    int64_t clock_error_ms;

    struct machine_verdict verdict;
    enum machine_exit exit, last_exit; /* of this run, and of the one before */

    /* While it runs. */
    struct core *core;
    uint64_t id, cluster_id, started_ms;
    struct peer_identity identity; /* as its transport has it */
    struct core_env env;
    struct watch_hub *hub;
    struct log_jobs log;
    struct list log_jobs, other_jobs;
    struct buffer raft_snapshot; /* the last one that arrived */
    struct repair_log repairs;
    bool dirty, dying, disk_full;
    bool keeps_backend; /* start.kept_backend */

    /* While it waits in the start procedure. */
    struct memory_start starting;
    struct start_host memory_host; /* what `starting` does without this host's additions */
    struct start_member initial[MACHINES_MAX];
    bool waiting;
};

/* What a world adds to the host. Each may be NULL. */
struct network_hooks {
    void (*acted)(struct machine *m, enum start_action action); /* also one that failed, and may have taken effect */
    void (*started)(struct machine *m);                         /* before its first turn */
    void (*turned)(struct machine *m);                          /* the WAL has the entries of this turn */
    void (*stopping)(struct machine *m);
    void (*stopped)(struct machine *m); /* the core is about to be freed */
    void (*installed)(struct machine *m, struct raft_position at);
    void (*overtaken)(struct machine *m);                     /* it has found that its restore must not take effect */
    void (*dismissed)(struct machine *m);                     /* by a recovery */
    void (*yields)(struct machine *m, struct machine *other); /* it exits because of a dial between the two */
    /* The transport has accepted the message. False drops it. */
    bool (*delivers)(struct machine *from, struct machine *to, const struct raft_message *message);
    /* Responds to a request that the host does not know. False: 404. */
    bool (*serves)(struct machine *to, struct core_peer_call *call, struct arena *arena);
};

struct network_settings {
    uint32_t heartbeat_ms, restart_ms; /* restart_ms: the supervisor's pause */
    enum self_heal self_heal;
    bool short_wal, keeps_spare, initial_check, strict_reconfig, defers_commits;
    bool fills_disks;
};

/* Machines that reach each other. It must not move. */
struct network {
    const uint64_t *now_ms;
    struct random *random;
    const struct network_hooks *hooks;
    struct network_settings settings;
    bool verbose;

    struct machine *machines[MACHINES_MAX];
    unsigned count;
    struct start_member members[MACHINES_MAX]; /* by slot */
    const char *token;
    struct arena arena;
    struct list packets, calls;
    uint64_t dial_ms;
};

static inline uint64_t machine_now_ms(const struct machine *m)
{
    return *m->network->now_ms;
}

static inline int64_t machine_wall_ms(const struct machine *m)
{
    return HOST_EPOCH_MS + (int64_t)machine_now_ms(m) + m->clock_error_ms;
}

static inline bool machine_is_paused(const struct machine *m)
{
    return machine_now_ms(m) < m->paused_until_ms;
}

/* Adds it to the network, in the next slot. It has no volume yet. */
void machine_init(struct machine *m, struct network *network);
struct wal_config machine_wal(const struct machine *m, const struct volume *volume);
__attribute__((format(printf, 2, 3))) void machine_note(const struct machine *m, const char *format, ...);

struct start_settings machine_settings(struct machine *m); /* from its flags */
/* Runs the start procedure once, and the member if that succeeds. Otherwise it sets start_ms. */
void machine_start(struct machine *m);
/* Fills in what this host gets from the reply's URL, when it asks under that member ID. */
void machine_ask(struct machine *m, uint64_t member_id, struct arena *arena, struct survey_reply *reply);
/* Kills the process, if there is one. start_ms stays as it is. */
void machine_kill(struct machine *m);
void machine_turn(struct machine *m);
/* Does what is due: a turn, an exit, or the supervisor's next start. */
void machine_tick(struct machine *m);
uint64_t machine_deadline(const struct machine *m);

/* A snapshot of a running member, with every applied entry. False if it cannot make one now. */
bool machine_export(struct machine *m, struct buffer *out, struct raft_position *at);
void machine_scrub(struct machine *m);

/* Fills the machine's empty volume with the files of a founder of an old cluster. `members` has one bit for each slot. */
void machine_age(struct machine *m, unsigned members, struct old_counters counters);

/* `kedgeutl snapshot restore` for this machine, into *out, which the caller frees in any case. The caller sets the source
 * in `config`; `members` has one bit for each slot. Returns NULL, or an error in the arena. */
const char *machine_restore(const struct machine *m, unsigned members, struct snapshot_restore_config config,
                            struct volume *out, struct snapshot_restore_result *result, struct arena *arena);

/* --- the network -------------------------------------------------------------------------------------------------- */

/* The caller has set the fields up to `verbose`. */
void network_init(struct network *network);
/* The site decides the peer URLs. No machine may run or wait. */
void network_name(struct network *network, unsigned site, unsigned token);
/* Kills the machines, frees their volumes and forgets them. */
void network_free(struct network *network);

/* Delivers what was sent before this call, and lets the members dial their peers if that is due. */
void network_deliver(struct network *network);
/* Delivers and takes turns until nothing is left to do at this moment. */
void network_settle(struct network *network);
bool network_is_idle(const struct network *network);

struct machine *network_machine_at(const struct network *network, const char *peer_url);
unsigned network_slots(const struct network *network, const struct kv_member *members, size_t count);

enum link { LINK_UP, LINK_DOWN, LINK_OTHER_CLUSTER, LINK_REMOVED, LINK_CONFLICT };
/* How `to` responds to a request of `from`. Either may be NULL. */
enum link network_link(const struct machine *from, const struct machine *to);

#endif
