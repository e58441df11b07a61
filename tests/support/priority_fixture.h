/* Clusters whose members have leader priorities, for the tests of core/priority.c. An election timeout is 1 s. */
#ifndef TESTS_SUPPORT_PRIORITY_FIXTURE_H
#define TESTS_SUPPORT_PRIORITY_FIXTURE_H

#include "tests/support/cluster_fixture.h"

#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)

/* Opens a zeroed cluster, and runs it until all members serve clients. */
void priority_fixture_open(struct cluster_fixture *c, size_t count, const unsigned *priorities);
/* Members 0 and 1 with the default priority, and member 2 as an arbiter 50 ms away. All syncs take 20 ms. */
void priority_fixture_open_with_arbiter(struct cluster_fixture *c);
/* Transfers leadership as move-leader does. */
void priority_fixture_move_leader(struct cluster_fixture *c, size_t to);
/* Writes through a member, and returns the latency. The write must succeed. */
uint64_t priority_fixture_write(struct cluster_fixture *c, size_t through);
/* Runs the cluster with one write per second through the leader. Returns the number of elections. */
uint64_t priority_fixture_run(struct cluster_fixture *c, uint64_t ms);
/* Runs two members and an arbiter with noisy disks and with short outages of the arbiter. Returns the number of
 * elections. */
uint64_t priority_fixture_run_with_noise(uint64_t ms);

#endif
