/* Several cores in one process, each a core_fixture, and a network between them that delivers in order after a while, or
 * not at all. Time stands still until it is moved. */
#ifndef TESTS_SUPPORT_CLUSTER_FIXTURE_H
#define TESTS_SUPPORT_CLUSTER_FIXTURE_H

#include "tests/support/core_fixture.h"

#define CLUSTER_FIXTURE_MAX 5
#define CLUSTER_FIXTURE_NONE SIZE_MAX

struct cluster_fixture {
    struct core_fixture beds[CLUSTER_FIXTURE_MAX]; /* bed i is member i + 1 */
    size_t count;
    uint64_t now_ms;
    uint64_t delay_ms;                     /* of each message; 0 = 1 */
    uint64_t call_ms;                      /* until a call of a page comes back; 0 = the delay there and back */
    uint64_t far_ms[CLUSTER_FIXTURE_MAX];  /* added to the delay of each message to or from this member */
    uint64_t sync_ms[CLUSTER_FIXTURE_MAX]; /* how long its WAL takes for the jobs that wait; once set, never 0 again */
    struct {
        size_t jobs;
        uint64_t due_ms;
    } syncing[CLUSTER_FIXTURE_MAX];
    bool cut[CLUSTER_FIXTURE_MAX][CLUSTER_FIXTURE_MAX]; /* nothing goes from the first to the second */
    uint64_t active_ms[CLUSTER_FIXTURE_MAX];            /* since when others reach it; 0 = from the start */
    bool silent[CLUSTER_FIXTURE_MAX];                   /* not taken for active by the others, though messages pass */
    struct list messages, calls;                        /* on their way */
    bool paused[CLUSTER_FIXTURE_MAX];                   /* takes no turn; what is sent to it waits */
    size_t snapshots;                                   /* that leaders wanted to send */
    bool snapshots_arrive;                              /* all at once, with their message; else they are lost */
    void (*damage)(struct buffer *snapshot);            /* on the way; NULL: nothing happens to them */
    size_t delivered, lost, lease_calls, calls_open;
    /* A page of a member's peer port other than those that the bed has: fills in status and response. NULL: none. */
    bool (*page)(struct core_fixture *bed, struct core_peer_call *call);
    bool (*drop)(const struct raft_message *message); /* NULL: none are lost besides */
};

/* Zeroed before, but for fields of beds that are to differ. All members, started, no turn taken yet. */
void cluster_fixture_open(struct cluster_fixture *c, size_t count);
void cluster_fixture_close(struct cluster_fixture *c);
void cluster_fixture_advance(struct cluster_fixture *c, uint64_t ms);
/* Until all members serve clients; the leader's number. */
size_t cluster_fixture_ready(struct cluster_fixture *c);
/* The member that leads and knows it, of the highest term; CLUSTER_FIXTURE_NONE. */
size_t cluster_fixture_leader(const struct cluster_fixture *c);
/* Until there is a leader that isn't `not`, and its own first entry is applied. Fails after 20 s. */
size_t cluster_fixture_elect(struct cluster_fixture *c, size_t not_this);
/* Nothing goes to it or comes from it. */
void cluster_fixture_isolate(struct cluster_fixture *c, size_t i, bool isolated);

#endif
