/* Finds the initial members when --initial-cluster is not set (beside.md "Discovery"), through DNS SRV records or a
 * discovery service. The result becomes the config's initial cluster. Both methods block, and apply only to a member
 * that has no data. */
#ifndef SERVER_STARTUP_DISCOVER_H
#define SERVER_STARTUP_DISCOVER_H

#include "server/config/config.h"

/* --discovery-srv. Returns NULL or the error, for example that this member is not in the records. */
const char *discover_by_dns(struct config *c);

/* --discovery-endpoints: registers this member and waits, without a timeout, until the expected number of members
 * have registered. */
const char *discover_by_cluster(struct config *c, uint64_t member_id);
/* Loads --discovery-cert, --discovery-key and --discovery-cacert. Returns NULL or the error. */
const char *discover_check_files(struct config *c);

#endif
