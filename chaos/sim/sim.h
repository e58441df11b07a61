/* The simulator: a cluster's whole life from a seed, in virtual time, in one thread. Each member is the real core,
 * consensus, state machine, watch hub, leases and write-ahead log on a simulated disk (tests/support/memory_fs.h) and
 * with the store in memory (kv/backend/backend.h). Between them stands a simulated network that carries the bytes of
 * raft/message.h. Simulated clients write, read, watch, hold leases and compact at any member.
 *
 * Faults (nemesis.c): messages lost, late, doubled, out of order; members cut off, one way or both, in every shape;
 * images cut off midway; processes killed, machines without power at any call to the disk or at any time, with unsynced
 * writes lost or torn; members paused, their clocks fast or slow, their disks stalled or full; leadership handed over;
 * members added, promoted and removed. Storms of such faults take turns with calm, in which all must work again soon.
 *
 * What must hold is judged by checkers in files of their own:
 *   check_log.c       logs match; what was synced is still there at the next start
 *   check_leader.c    one leader a term, one vote a term, leaders have all that was committed, and commit by counting
 *                     only entries of their own term
 *   check_commit.c    each member applies the same sequence; nothing is applied that a quorum has not durable, or that
 *                     nobody proposed, or twice
 *   check_history.c   what clients were told is linearizable
 *   check_state.c     rows, leases and hashes are the model's (model.c), which is fed with nothing but the applied log
 *   check_watch.c     each event once, in order, no progress before its events; no silent stream
 *   check_lease.c     no lease ends sooner than its holder was told
 *   archive.c         a backup and the archived log behind it give the model's hash at any revision
 *   check_liveness.c    a majority that is well commits something soon
 *   check_damage.c    a damaged member repairs itself where that is safe, and stops where it is not
 *
 * The same seed gives the same run: the trace is a hash over all that happened. A canary is a planted fault that the
 * checkers must find; it proves that they can fail. Those of this header are planted in the simulator; those of
 * base/canary.h in the program itself, in a build of its own. */
#ifndef CHAOS_SIM_SIM_H
#define CHAOS_SIM_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SIM_MEMBERS_MAX = 7 };

/* A seed with this bit starts with an old cluster (chaos/old/old_member.h). It is the highest bit of a fresh seed. */
#define SIM_SEED_OLD (UINT64_C(1) << 48)

enum sim_canary {
    SIM_CANARY_NONE,
    SIM_CANARY_LYING_SYNC,  /* the disk says synced and isn't */
    SIM_CANARY_LOST_EVENT,  /* now and then an event gets lost on its way to a watcher */
    SIM_CANARY_FAST_CLOCK,  /* the members' clocks run fast: leases end too early */
    SIM_CANARY_WRONG_APPLY, /* the state machine and the model disagree about one put in a hundred */
    SIM_CANARIES,
};
const char *sim_canary_name(enum sim_canary canary);

/* Each simulator lists its counters as X(name, heading, text). */
struct sim_counter {
    const char *heading, *text; /* a heading starts a new line of the totals; NULL continues the line */
};
#define SIM_COUNTER(name, heading, text) {heading, text},
#define SIM_COUNTER_NAME(name, heading, text) name,
void sim_counters_print(const char *prefix, const struct sim_counter *counters, size_t count, const uint64_t *values);

#define SIM_FAULTS_OF(X)                                                                                               \
    X(SIM_KILL, "faults", "kills")                                                                                     \
    X(SIM_POWER_LOSS, NULL, "power losses")                                                                            \
    X(SIM_DISK_DEAD, NULL, "of those two at a disk call")                                                              \
    X(SIM_ALL_DOWN, NULL, "crashes of all members")                                                                    \
    X(SIM_PAUSE, NULL, "pauses")                                                                                       \
    X(SIM_STALL, NULL, "disk stalls")                                                                                  \
    X(SIM_FULL, NULL, "full disks")                                                                                    \
    X(SIM_REFUSED, NULL, "writes refused for those")                                                                   \
    X(SIM_DRIFT, NULL, "clock drifts")                                                                                 \
    X(SIM_STEP, NULL, "wall clock steps")                                                                              \
    X(SIM_ISOLATE, NULL, "isolations")                                                                                 \
    X(SIM_SPLIT, NULL, "splits")                                                                                       \
    X(SIM_ONE_WAY, NULL, "one-way cuts")                                                                               \
    X(SIM_LINK, NULL, "link cuts")                                                                                     \
    X(SIM_LOST, NULL, "messages lost")                                                                                 \
    X(SIM_LATE, NULL, "messages later than a heartbeat")                                                               \
    X(SIM_DOUBLED, NULL, "messages duplicated")                                                                        \
    X(SIM_OVERTAKEN, NULL, "messages reordered")                                                                       \
    X(SIM_CUT_SNAPSHOT, NULL, "snapshots interrupted")                                                                 \
    X(SIM_SNAPSHOT, NULL, "snapshots received")                                                                        \
    X(SIM_TRANSFER, NULL, "leader transfers")                                                                          \
    X(SIM_ADD_VOTER, NULL, "voters added")                                                                             \
    X(SIM_ADD_LEARNER, NULL, "learners added")                                                                         \
    X(SIM_PROMOTE, NULL, "promotions")                                                                                 \
    X(SIM_REMOVE, NULL, "removals")

enum sim_fault { SIM_FAULTS_OF(SIM_COUNTER_NAME) SIM_FAULTS };
extern const struct sim_counter sim_fault_counters[SIM_FAULTS];

#define SIM_DAMAGE_COUNTS_OF(X)                                                                                        \
    X(SIM_HIT_WAL, "damage to", "WAL segments")                                                                        \
    X(SIM_HIT_WAL_END, NULL, "last writes of a WAL")                                                                   \
    X(SIM_HIT_SNAP_FILE, NULL, ".snap files")                                                                          \
    X(SIM_HIT_SNAPSHOT, NULL, "received snapshots")                                                                    \
    X(SIM_HIT_INDEX_CACHE, NULL, "index caches")                                                                       \
    X(SIM_HIT_REPAIR_LOG, NULL, "repair logs")                                                                         \
    X(SIM_WHILE_RUNNING, NULL, "running members")                                                                      \
    X(SIM_WHILE_STOPPED, NULL, "stopped members")                                                                      \
    X(SIM_BIT_FLIPPED, "damage", "bits flipped")                                                                       \
    X(SIM_BLOCK_ZEROED, NULL, "blocks zeroed")                                                                         \
    X(SIM_BLOCK_UNREADABLE, NULL, "blocks unreadable")                                                                 \
    X(SIM_BLOCK_ROLLED_BACK, NULL, "blocks rolled back")                                                               \
    X(SIM_BLOCK_MISPLACED, NULL, "blocks misplaced")                                                                   \
    X(SIM_FILE_TRUNCATED, NULL, "files truncated")                                                                     \
    X(SIM_FILE_LOST, NULL, "files lost")                                                                               \
    X(SIM_WAL_LOST, NULL, "WALs lost")                                                                                 \
    X(SIM_DISK_LOST, NULL, "disks lost")                                                                               \
    X(SIM_DISK_ROLLED_BACK, NULL, "disks rolled back")                                                                 \
    X(SIM_BACKEND_UNOPENABLE, "stores", "corrupt at open")                                                             \
    X(SIM_BACKEND_UNREADABLE, NULL, "corrupt at a later read")                                                         \
    X(SIM_BACKEND_LOST, NULL, "lost")                                                                                  \
    X(SIM_BACKEND_ROLLED_BACK, NULL, "rolled back")                                                                    \
    X(SIM_ROW_ALTERED, NULL, "with an altered row")                                                                    \
    X(SIM_REPAIR_IN_PLACE, "repairs", "of a WAL in place")                                                             \
    X(SIM_REPAIR_WAL, NULL, "of a WAL at a start")                                                                     \
    X(SIM_REPAIR_BACKEND, NULL, "of a corrupt store")                                                                  \
    X(SIM_REPAIR_HASH, NULL, "of a diverged store")                                                                    \
    X(SIM_REPAIR_REPLACE, NULL, "by replacement")                                                                      \
    X(SIM_REPAIR_FETCHED, NULL, "with a peer's snapshot")                                                              \
    X(SIM_REPAIR_RESTART, NULL, "restarts to repair")                                                                  \
    X(SIM_REPAIR_INTERRUPTED, NULL, "interrupted by a crash")                                                          \
    X(SIM_REPAIR_REFUSED, NULL, "refused as unsafe")                                                                   \
    X(SIM_REPAIR_LIMITED, NULL, "refused by the rate limit")                                                           \
    X(SIM_NEW_ID, "starts", "under a new ID")                                                                          \
    X(SIM_STARTED_UNAWARE, NULL, "unaware of lost entries")                                                            \
    X(SIM_STARTED_ALONE, NULL, "empty and alone")                                                                      \
    X(SIM_ENDED_WHOLE, "episodes", "ended whole")                                                                      \
    X(SIM_ENDED_STOPPED, NULL, "ended with stopped members")                                                           \
    X(SIM_ENDED_OUTSIDE, NULL, "left the fault model")

enum sim_damage_count { SIM_DAMAGE_COUNTS_OF(SIM_COUNTER_NAME) SIM_DAMAGE_COUNTS };
extern const struct sim_counter sim_damage_counters[SIM_DAMAGE_COUNTS];

/* When a member commits small batches to its store, and when it sends watch progress. */
enum sim_timing {
    SIM_TIMING_BY_SEED,
    SIM_TIMING_SHIPPED, /* the server's defaults: commits are deferred, and progress is prompt */
    SIM_TIMING_ETCD,    /* a commit after every batch interval, and progress only at its interval */
};

struct sim_config {
    uint64_t seed;
    unsigned members; /* at the beginning; 0 = 1 */
    unsigned lives;   /* one member: crashes before the last, quiet life; 0 = a number from the seed */
    unsigned seconds; /* more members: simulated seconds before the quiet end; 0 = a number from the seed */
    bool fair;        /* no faults: for measuring */
    bool unarchived;  /* nobody archives the log: what a target holds makes a long run slow */
    enum sim_canary canary;
    enum sim_timing timing;
    bool damage;   /* files and disks are damaged, and members repair themselves (damage.h) */
    bool recovery; /* the other world, chaos/recovery: of this struct it takes `seed` and `verbose` */
    bool matrix;   /* chaos/matrix: it also takes `members` */
    bool mistakes; /* with `matrix`: its restores and recoveries that go wrong */
    bool verbose;  /* tells the story on stderr */
};

enum { SIM_HEAL_BUCKETS = 100, SIM_HEAL_BUCKET_MS = 100, SIM_COUNTS_MAX = SIM_DAMAGE_COUNTS };

/* Of a run of any simulator. The fields after `counts` are the cluster simulator's. */
struct sim_result {
    bool failed;
    char message[1000];
    uint64_t trace, simulated_ms;
    uint64_t counts[SIM_COUNTS_MAX];
    unsigned crashes, power_losses; /* crashes in all; those that were power losses */
    uint64_t acknowledged, reads, events, expired, entries, revision;
    uint64_t messages, elections, turns, hashes;
    uint64_t restores;              /* of an archived log, up to a random revision */
    uint64_t indexes, indexes_used; /* that an earlier life had left at a start */
    uint64_t busy_ms;               /* with clients at work */
    uint64_t old, crossed;          /* runs that began old; those that took index, term and revision past 2^32 */
    uint64_t faults[SIM_FAULTS];
    uint32_t heals[SIM_HEAL_BUCKETS]; /* how long it took from calm to the first commit; the last one: longer */
};

/* Only the first failure of a run is kept. */
__attribute__((format(printf, 3, 4))) void sim_result_fail(struct sim_result *result, uint64_t now_ms,
                                                           const char *format, ...);
/* Adds a line to the trace, and prints it if `verbose`. */
__attribute__((format(printf, 4, 5))) void sim_result_note(struct sim_result *result, uint64_t now_ms, bool verbose,
                                                           const char *format, ...);

/* Runs the cluster simulator, or the recovery world if the config selects it. */
void sim_run(const struct sim_config *config, struct sim_result *result);

#endif
