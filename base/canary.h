/* Planted bugs (canaries) that the simulator must find. They prove that its checkers can fail. CANARY(NAME) marks
 * the place of a bug and is the constant false, except in the canary build (make canaries: -DKEDGE_CANARIES). That
 * build has its own object directory and is linked only into a simulator and the servers of tests/interop/canaries.
 * One canary is enabled at a time.
 *
 * tests/runners/run-canaries verifies that each bug is found and that no shipped binary contains any of them. */
#ifndef BASE_CANARY_H
#define BASE_CANARY_H

#include <stdbool.h>

/* X(name, what is wrong) */
#define CANARIES(X)                                                                                                    \
    X(ANSWER_BEFORE_SYNC, "a write counts as durable as soon as it is submitted to the disk")                          \
    X(REPORT_BEFORE_SYNC, "a write is reported as durable before it is synced")                                        \
    X(ACCEPT_BEFORE_SYNC, "a follower accepts entries before they are on its disk")                                    \
    X(FORGOTTEN_VOTE, "a vote is granted but not persisted")                                                           \
    X(STALE_CANDIDATE, "a vote is granted to a candidate whose log is behind")                                         \
    X(OLD_TERM_BY_COUNTING, "a leader commits entries of an older term by counting")                                   \
    X(LEARNER_IN_QUORUM, "a learner counts in quorums")                                                                \
    X(READ_WITH_ANY_FOLLOWER, "a leader takes itself and the follower that reads for a quorum, in any cluster")        \
    X(READ_WITHOUT_QUORUM, "a leader returns a read index without confirming it with a quorum")                        \
    X(READ_BEFORE_OWN_TERM, "a leader returns a read index before it has committed in its own term")                   \
    X(APPLIED_TWICE, "the last stored entry is applied again after a restart")                                         \
    X(NO_TAIL_REPAIR, "a torn tail of the log is left in place")                                                       \
    X(WATCH_REPEATS, "a watch that catches up sees a revision again")                                                  \
    X(PROGRESS_AHEAD, "a progress notification is sent before the events that it covers")                              \
    X(WATCH_STARVES, "a watch loses events that took long to collect, and starts again")                               \
    X(OLD_LEADER_REVOKES, "a deposed leader keeps revoking leases")                                                    \
    X(OLD_LEADER_RENEWS, "a leader renews leases without confirming its leadership")                                   \
    X(REVOKED_YET_RENEWED, "a renewal does not wait for a committed revocation of its lease")                          \
    X(LEASES_NOT_EXTENDED, "a new leader counts leases from before its term")                                          \
    X(SNAPSHOT_RESETS_APPLIED, "a snapshot does not advance the applied index")                                        \
    X(SNAPSHOT_OF_TWO_MOMENTS, "the membership sent with a snapshot is newer than the snapshot")                       \
    X(REPLACED_ENTRIES_RETURN, "entries that a snapshot replaced are read back from the log")                          \
    X(REVOKED_YET_ALLOWED, "a read is authorized against the permissions its member knew on arrival")                  \
    X(NESTED_UNJUDGED, "operations of a nested txn skip the permission check")                                         \
    X(INDEX_OF_32_BITS, "the database stores only the low 32 bits of the applied index")                               \
    X(OLD_ID_KEPT, "a member that lost its disk or the end of its log comes back under its old id")                    \
    X(REBUILD_DROPS_TAIL, "a rebuild of the database drops the log entries after the snapshot")                        \
    X(REBUILD_DELETES, "a peer's snapshot overwrites the old database")                                                \
    X(REBUILD_UNVERIFIED, "a rebuilt database serves without a comparison")                                            \
    X(HOLE_IS_TORN, "a hole in the synced part of the log is cut off as a torn write")                                 \
    X(LINEAGE_IS_CLUSTER_ID, "a history is identified by its cluster id, which repeats after a restore")               \
    X(RESTORES_MIX, "members that were restored from different data form one cluster")                                 \
    X(NEWEST_LINEAGE_WINS, "a restore takes the lineage with the newest timestamp")                                    \
    X(BACKUP_WITHOUT_BARRIER, "a member that is behind takes a backup")                                                \
    X(FAILED_SAVE_DELETES, "a failed save deletes the object that had the name")                                       \
    X(WRITES_DATED_BY_APPLY, "a member dates a write by the time at which it applies it")                              \
    X(ARCHIVE_KEEPS_TIMER, "a member archives on a follower's timer after the leader has failed or changed")           \
    X(STOP_WITHOUT_ARCHIVING, "a clean stop leaves the last writes out of the WAL archive")                            \
    X(REPAIR_ACROSS_HISTORIES, "a member repairs itself from a cluster of another history")                            \
    X(RESTART_COSTS_QUORUM, "a corrupt member that still serves restarts without regard for the repair or the quorum") \
    X(HISTORIES_NOT_FENCED, "members of different histories accept each other")                                        \
    X(REPAIR_COPIES_ANY_PEER, "a repair copies any peer, and the copy counts as evidence against other members")       \
    X(SECOND_CLUSTER_SERVES, "a first member that has bootstrapped again keeps serving when its old cluster calls")    \
    X(JOIN_DROPS_NEWER_WRITES, "a member joins a restore although it has later writes")                                \
    X(RESTORE_STOPS_QUORUM, "a member that has a leader stops for a restored member")                                  \
    X(OVERTAKEN_FORGOTTEN, "a restored member forgets that the cluster has moved on")                                  \
    X(RESTORE_SERVES_ALONE, "a member that was restored with --require-majority is the only voter")                    \
    X(QUORUM_STOPS_RECOVERY, "a quorum of old members stops an only voter that has acknowledged writes")               \
    X(RECOVERY_DISMISSES_NOBODY, "the old members keep serving beside a recovery")                                     \
    X(DISMISSAL_FORGOTTEN, "a dismissed member runs again while the recovered one is down")                            \
    X(CLOCK_DECIDES, "one member's wrong clock keeps the others from joining a restore")                               \
    X(ANY_LEARNER_DROPS_WRITES, "a member gives up its writes for a learner that was added before them")

/* Only the soak test finds these, so they come after CANARY_COUNT. */
#define SOAK_CANARIES(X) X(BACKUP_LEAKS, "each backup leaks 1 KB")

#ifdef KEDGE_CANARIES

#define CANARY_NUMBER(name, text) CANARY_##name,
enum canary { CANARY_NONE, CANARIES(CANARY_NUMBER) CANARY_COUNT, SOAK_CANARIES(CANARY_NUMBER) CANARY_END };
#undef CANARY_NUMBER

/* Only an old cluster shows this one, so the simulator starts at its old seeds. */
#define CANARY_OF_OLD_AGE CANARY_INDEX_OF_32_BITS
/* This canary and those after it concern repairs. The simulator finds them in damage mode. */
#define CANARY_FIRST_OF_DAMAGE CANARY_OLD_ID_KEPT
/* This one and those after it are about backups: chaos/recovery finds them. */
#define CANARY_FIRST_OF_RECOVERY CANARY_LINEAGE_IS_CLUSTER_ID
/* chaos/matrix finds this one and those after it. */
#define CANARY_FIRST_OF_MATRIX CANARY_REPAIR_ACROSS_HISTORIES
/* Its restores that go wrong find this one and those after it. */
#define CANARY_FIRST_OF_RESTORES CANARY_JOIN_DROPS_NEWER_WRITES

extern enum canary canary_planted;
const char *canary_name(enum canary canary); /* "answer-before-sync" */
#define CANARY(name) (canary_planted == CANARY_##name)
void canary_leak(unsigned bytes);
#define CANARY_LEAK(name, bytes) (CANARY(name) ? canary_leak(bytes) : (void)0)
/* The simulator's checkers must find a bug on their own, so CHECK_LAW ignores it unless `--laws` is given. */
extern bool canary_trips_laws;
#define CANARY_HIDES_LAWS (canary_planted != CANARY_NONE && !canary_trips_laws)

#else

#define CANARY(name) false
#define CANARY_LEAK(name, bytes) ((void)0)
#define CANARY_HIDES_LAWS false

#endif

#endif
