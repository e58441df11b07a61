/* Finds the initial members when --initial-cluster is not set (beside.md "Discovery"), through DNS SRV records or a
 * discovery service. The result becomes the config's initial cluster. Both methods block, and apply only to a member
 * that has no data. */
#ifndef SERVER_STARTUP_DISCOVER_H
#define SERVER_STARTUP_DISCOVER_H

#include "server/config/config.h"

/* --discovery-srv. NULL, or why not: this member is not among them, for one. */
const char *discover_by_dns(struct config *c);

/* --discovery-endpoints: enters this member there and waits, as long as it takes, until as many are there as whoever
 * chose the token has asked for. */
const char *discover_by_cluster(struct config *c, uint64_t member_id);

#endif
