/* An image for another member: a view of the store, exported as a bbolt file while it is sent (peer.md
 * "/raft/snapshot"). Thread: the loop's; the pages are made by workers. */
#ifndef SERVER_CLUSTER_SNAPSHOT_SEND_H
#define SERVER_CLUSTER_SNAPSHOT_SEND_H

#include "core/core.h"
#include "server/cluster/peers.h"

/* core_env.send_snapshot */
void snapshot_send_start(struct peers *peers, const struct raft_message *message, struct core_view *view);

#endif
