/* Receives a Raft snapshot from the leader into DIR/member/snap. Another thread saves the data as it arrives
 * (server/storage/incoming.h). Raft is notified only when the file is durable (peer.md "/raft/snapshot"). These are
 * callbacks for struct peer_events; owner is a struct peers. */
#ifndef SERVER_CLUSTER_SNAPSHOT_RECEIVE_H
#define SERVER_CLUSTER_SNAPSHOT_RECEIVE_H

#include "server/cluster/peers.h"

int snapshot_receive_begin(void *owner, struct peer_snapshot *snapshot);
bool snapshot_receive_data(void *owner, struct peer_snapshot *snapshot, struct bytes data);
void snapshot_receive_finish(void *owner, struct peer_snapshot *snapshot);
void snapshot_receive_abort(void *owner, struct peer_snapshot *snapshot);

#endif
