/* Who begins the cluster, where --initial-cluster doesn't say so (beside.md "Discovery"): DNS knows it, or the members find one
 * another in a cluster that runs already. What is found becomes the config's initial cluster. Both block, and are of
 * meaning for a member without data only. */
#ifndef SERVER_STARTUP_DISCOVER_H
#define SERVER_STARTUP_DISCOVER_H

#include "server/config/config.h"

/* --discovery-srv. NULL, or why not: this member is not among them, for one. */
const char *discover_by_dns(struct config *c);

/* --discovery-endpoints: enters this member there and waits, as long as it takes, until as many are there as whoever
 * chose the token has asked for. */
const char *discover_by_cluster(struct config *c, uint64_t member_id);

#endif
