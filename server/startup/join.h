/* Whether this member's flags and version fit the cluster that a survey has found (peer.md "Bootstrap with peers").
 * Texts are in the config's arena, and keep etcd's words. */
#ifndef SERVER_STARTUP_JOIN_H
#define SERVER_STARTUP_JOIN_H

#include "core/start/start.h"
#include "server/config/config.h"

/* For start_host.check_cluster. Blocks on requests to the peers. */
const char *join_check(struct config *c, const struct survey *cluster, enum start_entry entry, uint64_t *id);

/* The value of --initial-cluster with which this member can join. */
const char *join_initial_cluster(struct config *c, const struct survey *cluster);

#endif
