/* `snapshot save --freeze`: makes a cluster refuse writes, so that its snapshot lacks none. */
#ifndef CMD_KEDGECTL_SNAPSHOT_FREEZE_H
#define CMD_KEDGECTL_SNAPSHOT_FREEZE_H

#include "cmd/common/session.h"

/* Returns NULL once the session's member has applied every write that the cluster will acknowledge, or else an error
 * message in the call's arena. The cluster may already be frozen. */
const char *freeze_cluster(struct session *session);

#endif
