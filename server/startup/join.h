/* Checks that this member's flags and version match the cluster that the peer survey found (peer.md "Bootstrap with
 * peers"). Errors are in the config's arena, and keep etcd's wording. */
#ifndef SERVER_STARTUP_JOIN_H
#define SERVER_STARTUP_JOIN_H

#include "core/start/start.h"
#include "server/config/config.h"

/* For start_host.check_cluster. Blocks on requests to the peers. */
const char *join_check(struct config *c, const struct survey *cluster, enum start_entry entry, uint64_t *id);

/* The value of --initial-cluster with which this member can join. */
const char *join_initial_cluster(struct config *c, const struct survey *cluster);

#endif
