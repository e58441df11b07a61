/* Sends a Raft snapshot to another member. A read transaction of the backend is exported as a bbolt file while it is
 * being sent (peer.md "/raft/snapshot").
 *
 * Thread: the event loop. Workers generate the pages. */
#ifndef SERVER_CLUSTER_SNAPSHOT_SEND_H
#define SERVER_CLUSTER_SNAPSHOT_SEND_H

#include "core/core.h"
#include "server/cluster/peers.h"

/* Implements core_env.send_snapshot. */
void snapshot_send_start(struct peers *peers, const struct raft_message *message, struct core_view *view);

#endif
