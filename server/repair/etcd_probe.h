/* Finds etcd members that still run on the old data, in the places that a restore holds (core/health/holders.h). Such a
 * member refuses a stream exactly as one does that is joining. Only its member list tells them apart.
 *
 * Thread: the event loop. */
#ifndef SERVER_REPAIR_ETCD_PROBE_H
#define SERVER_REPAIR_ETCD_PROBE_H

#include "raft/peer/peer.h"
#include "server/member/member.h"

struct etcd_probe {
    struct member *member;
    struct loop_timer timer;
    struct etcd_probe_call {
        struct peer_call call;
        bool busy;
    } calls[8];
};

void etcd_probe_start(struct etcd_probe *self, struct member *member);
void etcd_probe_stop(struct etcd_probe *self);

#endif
