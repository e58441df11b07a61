/* Which of several members a snapshot is best taken from. etcdctl refuses more than one endpoint; who has all of a
 * cluster's in a variable wants a snapshot all the same. */
#ifndef CMD_KEDGECTL_SNAPSHOT_SNAPSHOT_SOURCE_H
#define CMD_KEDGECTL_SNAPSHOT_SNAPSHOT_SOURCE_H

#include "cmd/common/session.h"

/* Leaves the session with one endpoint: the first that is up to date and not the leader, which has enough to do; else
 * what there is. NULL, or the error's text: nobody answers, or they are not of one cluster. */
const char *snapshot_source_choose(struct session *session);

#endif
