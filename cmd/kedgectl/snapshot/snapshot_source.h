/* Chooses the member to take a snapshot from. etcdctl rejects multiple endpoints, but users often have all members
 * in ETCDCTL_ENDPOINTS. */
#ifndef CMD_KEDGECTL_SNAPSHOT_SNAPSHOT_SOURCE_H
#define CMD_KEDGECTL_SNAPSHOT_SNAPSHOT_SOURCE_H

#include "cmd/common/session.h"

/* Narrows the session to one endpoint: preferably the first that is up to date and not the leader, which is the
 * busiest member. Returns NULL, or an error message if no endpoint responds or the endpoints belong to different
 * clusters. */
const char *snapshot_source_choose(struct session *session);

#endif
