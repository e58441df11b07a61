/* An image from the leader, on its way into DIR/member/snap: written by another thread as it comes, then synced and
 * given its name, INDEX.snap.db; raft is told after that (peer.md "/raft/snapshot"). For struct peer_events; owner is a
 * struct peers. */
#ifndef SERVER_CLUSTER_SNAPSHOT_RECEIVE_H
#define SERVER_CLUSTER_SNAPSHOT_RECEIVE_H

#include "server/cluster/peers.h"

int snapshot_receive_begin(void *owner, struct peer_snapshot *image);
bool snapshot_receive_data(void *owner, struct peer_snapshot *image, struct bytes data);
void snapshot_receive_finish(void *owner, struct peer_snapshot *image);
void snapshot_receive_abort(void *owner, struct peer_snapshot *image);

#endif
