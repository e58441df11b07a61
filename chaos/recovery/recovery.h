/* The simulator's second world: several generations of a cluster, with their backups, from a seed, in virtual time and in
 * memory. The cores, the backup agents, the S3 client, the restore planner, the restore and --force-new-cluster are the
 * shipped code. The disks, the network and the object server are simulated.
 *
 *   scenario.c   what the operator does: restores, forced new clusters, drills, rollbacks
 *   faults.c     what goes wrong meanwhile
 *   history.c    the oracle: the states that each incarnation of the cluster really had
 *   check.c      what must hold
 *   point.c      what must hold for the recovery point and the times of writes
 *   age.c        instead of the generations, for seeds that end in 07: an old and slow destination
 *
 * The same seed gives the same run. */
#ifndef CHAOS_RECOVERY_RECOVERY_H
#define CHAOS_RECOVERY_RECOVERY_H

#include "chaos/sim/sim.h"

#define RECOVERY_COUNTERS(X)                                                                                           \
    X(BOOTSTRAPPED, "generations", "bootstrapped")                                                                     \
    X(SAME_TOKEN, NULL, "restored with the same token")                                                                \
    X(NEW_TOKEN, NULL, "restored with a new token")                                                                    \
    X(FORCED, NULL, "forced")                                                                                          \
    X(COPIED, NULL, "started from copied data directories")                                                            \
    X(DRILLS, NULL, "of all these beside production")                                                                  \
    X(MATCHED, "restores", "matched")                                                                                  \
    X(REFUSED, NULL, "refused")                                                                                        \
    X(REQUIRED, NULL, "had to succeed")                                                                                \
    X(REPLAYED, NULL, "replayed WAL segments")                                                                         \
    X(TIMED, NULL, "to a time were exact")                                                                             \
    X(INEXACT, NULL, "to a time warned of missing writes")                                                             \
    X(UNDELETES, NULL, "times looked up for an undelete")                                                              \
    X(SECONDS_PLANNED, NULL, "seconds of spans planned")                                                               \
    X(WRITES, "work", "writes acknowledged")                                                                           \
    X(BACKUPS, NULL, "backups")                                                                                        \
    X(SEGMENTS, NULL, "WAL segments")                                                                                  \
    X(REMOVED, NULL, "files removed by retention")                                                                     \
    X(SAVES, NULL, "saves")                                                                                            \
    X(JOINS, NULL, "members joined")                                                                                   \
    X(RAFT_SNAPSHOTS, NULL, "Raft snapshots installed")                                                                \
    X(CRASHES, "faults", "crashes")                                                                                    \
    X(CRASHES_IN_JOBS, NULL, "of them between two S3 requests")                                                        \
    X(STOPS, NULL, "clean stops")                                                                                      \
    X(TRANSFERS, NULL, "leadership transfers")                                                                         \
    X(LOST_VOLUMES, NULL, "lost volumes")                                                                              \
    X(LAGS, NULL, "lagging members")                                                                                   \
    X(PARTITIONS, NULL, "partitions")                                                                                  \
    X(WRONG_CLOCKS, NULL, "wrong clocks")                                                                              \
    X(LOST_FILES, NULL, "lost files")                                                                                  \
    X(CORRUPT_FILES, NULL, "corrupt files")                                                                            \
    X(UNREADABLE_FILES, NULL, "unreadable files")                                                                      \
    X(FAILED_REQUESTS, NULL, "failed S3 requests")                                                                     \
    X(FAILED_SAVES, NULL, "failed saves")                                                                              \
    X(MIXED, NULL, "members with other data than their peers")

#define RECOVERY_NUMBER(name, heading, text) RECOVERY_##name,
enum recovery_count { RECOVERY_COUNTERS(RECOVERY_NUMBER) RECOVERY_COUNTS };
#undef RECOVERY_NUMBER
extern const struct sim_counter recovery_counters[RECOVERY_COUNTS];

/* verbose: tells the story on stderr. */
void recovery_run(uint64_t seed, bool verbose, struct sim_result *result);

#endif
